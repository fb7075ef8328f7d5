package main

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

// benchResult is one result of "hoist bench".
type benchResult struct {
	Clients, Subscribers int
	PerSecond, LastP50Ms float64
}

func (b *benchmark) measureOFREP() ([]row, error) {
	return b.measureThroughput("OFREP evaluations", "ofrep --flag static --rounds 3 --round 400ms",
		func(r benchResult) float64 { return r.PerSecond })
}

func (b *benchmark) measureFanout() ([]row, error) {
	return b.measureThroughput("deliveries of a change to 1,000 subscribers", "fanout --subscribers 1000 --rounds 21",
		func(r benchResult) float64 {
			if r.LastP50Ms == 0 {
				return 0
			}
			return float64(r.Subscribers) / r.LastP50Ms * 1000
		})
}

func (b *benchmark) measureWrites() ([]row, error) {
	return b.measureThroughput("writes of 64 clients to three servers", "writes --rounds 3 --round 300ms",
		func(r benchResult) float64 {
			if r.Clients != 64 {
				return 0
			}
			return r.PerSecond
		})
}

// measureThroughput runs a command of "hoist bench" with both binaries. The sample is the first positive rate among its results.
func (b *benchmark) measureThroughput(what, command string, rate func(benchResult) float64) ([]row, error) {
	samples, err := interleave(b.rounds, func(binary int) (float64, error) {
		text, err := harness.Output(exec.Command(b.binaries[binary], strings.Fields("bench "+command+" -o json")...))
		if err != nil {
			return 0, err
		}
		var report struct{ Results []benchResult }
		if err := json.Unmarshal([]byte(text), &report); err != nil {
			return 0, err
		}
		for _, r := range report.Results {
			if rate(r) > 0 {
				return rate(r), nil
			}
		}
		return 0, fmt.Errorf("hoist bench %s reported no throughput", command)
	})
	if err != nil {
		return nil, err
	}
	ratios := make([]float64, b.rounds) // comparing adjacent rounds cancels out slow periods of the machine
	for i := range ratios {
		ratios[i] = samples[0][i] / samples[1][i]
	}
	const minRatio = 0.95
	return []row{{what: what + ", per second", limit: fmt.Sprintf("at least %g ×; is %.2f ×", minRatio, harness.Median(ratios)),
		figures: [2]string{fmt.Sprintf("%.0f", harness.Median(samples[0])), fmt.Sprintf("%.0f", harness.Median(samples[1]))},
		met:     harness.Median(ratios) >= minRatio}}, nil
}
