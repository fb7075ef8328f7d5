package main

import (
	"errors"
	"fmt"
	"strings"
)

// streamGroups returns the groups for fan-out, subscriber memory and evaluation throughput.
func streamGroups() []baselineGroup {
	const fanout = "fanout --compare-baseline --subscribers 10000"
	const evaluation = " --compare-baseline --tls --rounds 9 --round 500ms"
	return []baselineGroup{
		{"fanout", strings.Fields(fanout + " --rounds 21"), fanoutRows("without TLS", 1.25, 10)},
		{"fanout-tls", strings.Fields(fanout + " --rounds 21 --tls"), fanoutRows("with TLS", 1.25, 17)},
		{"fanout-sdk", strings.Fields(fanout + " --rounds 11 --tls --sdk"),
			fanoutRows("with TLS and the HTTP client of the Go SDK and edges", 1.7, 17)},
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

func fanoutRows(how string, maxRatio, maxKB float64) func([]byte) ([]baselineRow, error) {
	return fromJSON(func(out fanoutOutput) ([]baselineRow, error) {
		if len(out.Results) != 1 || out.Results[0].RatioToBaseline <= 0 || out.Results[0].KBPerSubscriber <= 0 {
			return nil, errors.New("expected one result with a ratio and the memory per subscriber")
		}
		r := out.Results[0]
		return []baselineRow{
			{fmt.Sprintf("a change to the last of %d subscribers, %s", r.Subscribers, how),
				fmt.Sprintf("%.0f ms", r.LastP50Ms), fmt.Sprintf("%.0f ms", r.BaselineLastP50Ms),
				r.RatioToBaseline, atMost(maxRatio, "%.2f ×")},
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
func throughputRow(work string, minRatio float64) func([]byte) ([]baselineRow, error) {
	return fromJSON(func(out throughputOutput) ([]baselineRow, error) {
		r := out.Results
		if len(r) < 2 || r[0].RatioToBaseline <= 0 || !strings.HasPrefix(r[1].Name, "base") {
			return nil, errors.New("expected a target and its baseline")
		}
		return []baselineRow{{work, fmt.Sprintf("%.0f per s", r[0].PerSecond), fmt.Sprintf("%.0f per s", r[1].PerSecond),
			r[0].RatioToBaseline, atLeast(minRatio, "%.2f ×")}}, nil
	})
}
