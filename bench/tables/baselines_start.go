package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

const (
	startFlags  = 1000
	startRounds = 21
)

// startGroups returns the group that compares the start of `hoist dev` with the same flags in JSON and in YAML.
func startGroups(hoist string) []baselineGroup {
	return []baselineGroup{{name: "start", rows: func([]byte) ([]baselineRow, error) { return measureStart(hoist) }}}
}

const (
	yamlFlag = `  - key: flag-%d
    type: boolean
    enabled: true
    variants: [{key: "on", value: true}, {key: "off", value: false}]
    off: "off"
    rules:
      - id: staff
        if: [{attribute: email, operator: ends-with, values: ["@shop.example"]}]
        then: {variant: "on"}
      - id: countries
        if: [{attribute: country, operator: in, values: [DE, FR, NL]}]
        then: {variant: "on"}
    default: {variant: "off"}
`
	jsonFlag = `  {
    "key": "flag-%d",
    "type": "boolean",
    "enabled": true,
    "variants": [{"key": "on", "value": true}, {"key": "off", "value": false}],
    "off": "off",
    "rules": [
      {"id": "staff", "if": [{"attribute": "email", "operator": "ends-with", "values": ["@shop.example"]}], "then": {"variant": "on"}},
      {"id": "countries", "if": [{"attribute": "country", "operator": "in", "values": ["DE", "FR", "NL"]}], "then": {"variant": "on"}}
    ],
    "default": {"variant": "off"}
  }`
)

func measureStart(hoist string) (rows []baselineRow, err error) {
	dir, err := os.MkdirTemp("", "hoist-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	items := func(format string) (all []string) {
		for i := range startFlags {
			all = append(all, fmt.Sprintf(format, i))
		}
		return all
	}
	files := [2]string{filepath.Join(dir, "flags.json"), filepath.Join(dir, "flags.yaml")}
	if err := errors.Join(os.WriteFile(files[0], []byte("{\"flags\": [\n"+strings.Join(items(jsonFlag), ",\n")+"\n]}\n"), 0o600),
		os.WriteFile(files[1], []byte("flags:\n"+strings.Join(items(yamlFlag), "")), 0o600)); err != nil {
		return nil, err
	}
	var ms, mb [2][]float64
	for round := range startRounds {
		for _, i := range []int{round % 2, 1 - round%2} {
			took, peak, err := startOnce(hoist, files[i])
			if err != nil {
				return nil, err
			}
			ms[i], mb[i] = append(ms[i], took.Seconds()*1000), append(mb[i], peak)
		}
	}
	row := func(work, unit string, samples [2][]float64) baselineRow {
		ratios := make([]float64, startRounds)
		for i := range ratios {
			ratios[i] = samples[0][i] / samples[1][i]
		}
		return baselineRow{
			work, fmt.Sprintf(unit, harness.Median(samples[0])), fmt.Sprintf(unit, harness.Median(samples[1])),
			harness.Median(ratios), atMost(1.1, "%.2f ×"),
		}
	}
	return []baselineRow{
		row(fmt.Sprintf("`hoist dev` until it is ready, with %d flags in JSON, over the same flags in YAML", startFlags), "%.0f ms", ms),
		row("its peak resident memory", "%.0f MB", mb),
	}, nil
}

var peakMemory = regexp.MustCompile(`VmHWM:\s*(\d+) kB`)

// startOnce measures `hoist dev` until it prints its address, which it does when the flags are loaded. Reading the memory needs Linux.
func startOnce(hoist, file string) (took time.Duration, peakMB float64, err error) {
	dev := exec.Command(hoist, "dev", file, "--http", "127.0.0.1:0", "--stop-with-stdin")
	var stderr strings.Builder
	dev.Stderr = &stderr
	stdin, stdinErr := dev.StdinPipe()
	stdout, stdoutErr := dev.StdoutPipe()
	start := time.Now()
	if err := errors.Join(stdinErr, stdoutErr, dev.Start()); err != nil {
		return 0, 0, err
	}
	_, readErr := bufio.NewReader(stdout).ReadString('\n')
	took = time.Since(start)
	status, statusErr := os.ReadFile(fmt.Sprintf("/proc/%d/status", dev.Process.Pid))
	if err := errors.Join(readErr, statusErr, stdin.Close(), dev.Wait()); err != nil {
		return 0, 0, fmt.Errorf("hoist dev: %w\n%s", err, &stderr)
	}
	if !strings.Contains(strings.ReplaceAll(stderr.String(), ",", ""), fmt.Sprintf(" %d flags ", startFlags)) {
		return 0, 0, fmt.Errorf("hoist dev did not load the flags:\n%s", &stderr)
	}
	found := peakMemory.FindSubmatch(status)
	if found == nil {
		return 0, 0, errors.New("the status of the process has no VmHWM")
	}
	kB, err := strconv.ParseFloat(string(found[1]), 64)
	return took, kB / 1000, err
}
