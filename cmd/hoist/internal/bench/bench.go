// Package bench implements "hoist bench", which measures this binary on this machine and compares it with minimal baselines.
package bench

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

// benchmark holds the options that the bench commands share.
type benchmark struct {
	compare  bool          // also measure the baseline
	rounds   int           // measurements per target; medians are reported
	duration time.Duration // length of one round for one target
	rate     int           // total requests per second; 0 means unlimited
}

func (b *benchmark) flags(c *cobra.Command, against string) {
	f := c.Flags()
	f.BoolVar(&b.compare, "compare-baseline", false, "measure "+against+" too, in alternating rounds, and print the ratio")
	f.IntVar(&b.rounds, "rounds", 5, "number of rounds; medians are reported")
	input.DurationFlag(f, &b.duration, "round", 0, 2*time.Second, "duration of one round")
}

func (b *benchmark) check(cmd *cobra.Command) error {
	if b.rounds < 1 || b.duration < 10*time.Millisecond {
		return failure.Usage(cmd, "--rounds must be at least 1 and --round at least 10ms")
	}
	return nil
}

// Command returns "hoist bench", which has one subcommand per benchmark.
func Command(a *command.App) *cobra.Command {
	return command.Noun("bench", "Measure the performance of hoist on this machine", "  hoist bench ofrep --compare-baseline", nil,
		benchOFREPCommand(a), benchBulkCommand(a), benchConnectCommand(a), benchFanoutCommand(a),
		benchReconnectCommand(a), benchFailoverCommand(a), benchPropagationCommand(a),
		benchWritesCommand(a), benchApplyCommand(a), benchPromoteCommand(a), benchGrowthCommand(a),
		benchEventsCommand(a), bareNodeCommand())
}

// measurement is one row of a benchmark report. Times are in milliseconds.
type measurement struct {
	Name      string            `json:"name"`
	Clients   int               `json:"clients"`
	PerSecond float64           `json:"perSecond"` // median of the rounds
	Lowest    float64           `json:"lowestPerSecond"`
	Highest   float64           `json:"highestPerSecond"`
	P50       float64           `json:"p50Ms"` // medians of the rounds' quantiles
	P99       float64           `json:"p99Ms"`
	Ratio     float64           `json:"ratioToBaseline,omitempty"`    // throughput relative to the baseline
	P99Ratio  float64           `json:"p99RatioToBaseline,omitempty"` // p99 latency relative to the baseline
	Latency   []histogramBucket `json:"histogram"`                    // over all rounds
}

func showMeasurements(a *command.App, all []measurement) error {
	if a.Output != "table" {
		return a.ShowJSON(map[string]any{"results": all})
	}
	v := output.View{
		Header: []string{"WHAT", "CLIENTS", "PER SECOND", "LOWEST", "HIGHEST", "P50 MS", "P99 MS", "OF BASELINE", "P99 OF BASELINE"},
	}
	for _, m := range all {
		ratio, p99Ratio := "-", "-"
		if m.Ratio > 0 {
			ratio, p99Ratio = fmt.Sprintf("%.2f", m.Ratio), fmt.Sprintf("%.2f", m.P99Ratio)
		}
		v.Rows = append(v.Rows, []string{m.Name, fmt.Sprint(m.Clients), fmt.Sprintf("%.0f", m.PerSecond), fmt.Sprintf("%.0f", m.Lowest),
			fmt.Sprintf("%.0f", m.Highest), fmt.Sprintf("%.3f", m.P50), fmt.Sprintf("%.3f", m.P99), ratio, p99Ratio})
	}
	return a.Show(v)
}

// measureTargets loads the targets in alternating rounds, so that background noise affects all of them equally. Ratios are relative to the
// first target with base set.
func (b *benchmark) measureTargets(ctx context.Context, logf func(string, ...any), clients int, targets []target) ([]measurement, error) {
	rounds := make([][]roundResult, len(targets))
	for round := range b.rounds {
		logf("%s, round %d of %d …", english.Plural(clients, "client", ""), round+1, b.rounds)
		for i := range targets {
			// Rotate the starting target, so that the order does not favor any target.
			at := (i + round) % len(targets)
			result, err := targets[at].runLoad(ctx, clients, b.duration, b.rate)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", targets[at].name, err)
			}
			rounds[at] = append(rounds[at], result)
		}
	}
	base := slices.IndexFunc(targets, func(t target) bool { return t.isBaseline })
	var all []measurement
	for i, t := range targets {
		m := summarize(t.name, clients, rounds[i])
		if base >= 0 && i != base {
			m.Ratio = medianRatio(rounds[i], rounds[base], func(b roundResult) float64 { return b.perSecond })
			m.P99Ratio = medianRatio(rounds[i], rounds[base], func(b roundResult) float64 { return b.latency.P99 })
		}
		all = append(all, m)
	}
	return all, nil
}

// summarize aggregates the rounds of one target. It uses medians, which are less sensitive to an outlier round than means.
func summarize(name string, clients int, rounds []roundResult) measurement {
	throughput := func(b roundResult) float64 { return b.perSecond }
	m := measurement{Name: name, Clients: clients, PerSecond: median(rounds, throughput),
		P50: median(rounds, func(b roundResult) float64 { return b.latency.P50 }),
		P99: median(rounds, func(b roundResult) float64 { return b.latency.P99 })}
	slowest := func(x, y roundResult) int { return cmp.Compare(x.perSecond, y.perSecond) }
	m.Lowest, m.Highest = throughput(slices.MinFunc(rounds, slowest)), throughput(slices.MaxFunc(rounds, slowest))
	var times []time.Duration
	for _, r := range rounds {
		times = append(times, r.times...)
	}
	m.Latency = histogram(times)
	return m
}

// medianRatio returns the median of the per-round ratios to the baseline. Comparing adjacent rounds cancels out slow periods of the
// machine.
func medianRatio(rounds, base []roundResult, of func(roundResult) float64) float64 {
	var ratios []float64
	for i := range rounds {
		if of(base[i]) > 0 {
			ratios = append(ratios, of(rounds[i])/of(base[i]))
		}
	}
	if len(ratios) == 0 {
		return 0
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}

// median returns the median of one value over all rounds.
func median[R any](all []R, of func(R) float64) float64 {
	sorted := slices.SortedFunc(slices.Values(all), func(x, y R) int { return cmp.Compare(of(x), of(y)) })
	return of(sorted[len(sorted)/2])
}

// histogramBucket is a histogram bucket. It counts the latencies above the previous bucket's bound, up to and including UpTo.
type histogramBucket struct {
	UpTo  float64 `json:"upToMs"`
	Count int     `json:"count"`
}

// histogram sorts latencies into four buckets per doubling, with bounds of 1, 1.19, 1.41, 1.68, 2 µs and so on. It omits empty buckets at
// both ends.
func histogram(times []time.Duration) []histogramBucket {
	var buckets []histogramBucket
	sorted := slices.Clone(times)
	slices.Sort(sorted)
	const perOctave = 4
	steps := [perOctave]float64{1, 1.189207115, 1.414213562, 1.681792831} // powers of the fourth root of two
	for i := 0; len(sorted) > 0; i++ {
		limit := time.Duration(steps[i%perOctave] * float64(time.Microsecond<<(i/perOctave)))
		n, _ := slices.BinarySearch(sorted, limit+1)
		if n > 0 || len(buckets) > 0 {
			buckets = append(buckets, histogramBucket{UpTo: timing.Milliseconds(limit), Count: n})
		}
		sorted = sorted[n:]
	}
	return buckets
}
