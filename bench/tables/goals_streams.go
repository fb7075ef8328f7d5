package main

import (
	"errors"
	"fmt"
	"strings"
)

// streamGoals returns the groups for fan-out, subscriber memory and evaluation throughput.
func streamGoals() []goalGroup {
	const fanout = "fanout --compare-baseline --subscribers 10000"
	const evaluation = " --compare-baseline --tls --rounds 9 --round 500ms"
	return []goalGroup{
		{"fanout", strings.Fields(fanout + " --rounds 21"), fanoutRows("without TLS", 10)},
		{"fanout-tls", strings.Fields(fanout + " --rounds 21 --tls"), fanoutRows("with TLS", 17)},
		{"fanout-sdk", strings.Fields(fanout + " --rounds 11 --tls --sdk"),
			fanoutRows("with TLS and the HTTP client of the Go SDK and edges", 17)},
		{"grpc", strings.Fields("connect --grpc" + evaluation),
			throughputRow("gRPC evaluations with TLS, over a bare HTTP/2 handler", 1.05)},
		{"ofrep-tls", strings.Fields("ofrep --flag static" + evaluation),
			throughputRow("OFREP evaluations with TLS, over a bare HTTP/1.1 handler", 1.25)},
	}
}

type fanoutOutput struct {
	Results []struct {
		Subscribers                                   int
		LastP50Ms, BaselineLastP50Ms, RatioToBaseline float64
		KBPerSubscriber, BaselineKBPerSubscriber      float64
	}
}

func fanoutRows(how string, maxKB float64) func([]byte) ([]goalRow, error) {
	return fromJSON(func(out fanoutOutput) ([]goalRow, error) {
		if len(out.Results) != 1 || out.Results[0].RatioToBaseline <= 0 || out.Results[0].KBPerSubscriber <= 0 {
			return nil, errors.New("expected one result with a ratio and the memory per subscriber")
		}
		r := out.Results[0]
		return []goalRow{
			{fmt.Sprintf("a change to the last of %d subscribers, %s", r.Subscribers, how),
				fmt.Sprintf("%.0f ms", r.LastP50Ms), fmt.Sprintf("%.0f ms", r.BaselineLastP50Ms),
				r.RatioToBaseline, atMost(1.25, "%.2f ×")},
			{"resident memory per subscriber",
				fmt.Sprintf("%.1f kB", r.KBPerSubscriber), fmt.Sprintf("%.1f kB", r.BaselineKBPerSubscriber),
				r.KBPerSubscriber, atMost(maxKB, "%.1f kB")},
		}, nil
	})
}

// throughputOutput is the output of the benchmarks that load a server with requests.
type throughputOutput struct {
	Results []struct {
		Name                       string
		Clients                    int
		PerSecond, RatioToBaseline float64
	}
}

// throughputRow compares the first target of an evaluation benchmark with the second, its baseline.
func throughputRow(work string, minRatio float64) func([]byte) ([]goalRow, error) {
	return fromJSON(func(out throughputOutput) ([]goalRow, error) {
		r := out.Results
		if len(r) < 2 || r[0].RatioToBaseline <= 0 || !strings.HasPrefix(r[1].Name, "base") {
			return nil, errors.New("expected a target and its baseline")
		}
		return []goalRow{{work, fmt.Sprintf("%.0f per s", r[0].PerSecond), fmt.Sprintf("%.0f per s", r[1].PerSecond),
			r[0].RatioToBaseline, atLeast(minRatio, "%.2f ×")}}, nil
	})
}
