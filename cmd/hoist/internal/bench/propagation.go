package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

// propagationOptions holds the options of `bench propagation`.
type propagationOptions struct {
	sizes         []int         // flag counts, each measured on a new cluster
	nodes, rounds int           // number of servers; changes per flag count
	pause         time.Duration // delay between the delivery of a change and the next write
}

func benchPropagationCommand(a *command.App) *cobra.Command {
	p := &propagationOptions{}
	c := &cobra.Command{
		Use:   "propagation",
		Short: "Measure how fast a flag change reaches one subscriber",
		Long: `Start server processes on loopback, fill an environment, subscribe to it on the last server, and change one flag repeatedly through the
first server. This is repeated for each flag count. WRITE is the time from sending the write to its response. HEARD is the time from sending
the write until the subscriber has read the change. AFTER is the time from the response until then, or 0 if the subscriber was first.`,
		Example: "  hoist bench propagation\n  hoist bench propagation --nodes 3 --flags 100,10000",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, size := range p.sizes {
				if size < 1 {
					return failure.Usage(cmd, "--flags must be at least 1")
				}
			}
			if p.nodes < 1 || p.rounds < 1 || p.pause < 0 {
				return failure.Usage(cmd, "--nodes and --rounds must be at least 1 and --pause not negative")
			}
			return benchPropagation(cmd.Context(), a, p)
		},
	}
	f := c.Flags()
	f.IntSliceVar(&p.sizes, "flags", []int{100, 100_000}, "flag counts, separated by commas")
	f.IntVar(&p.nodes, "nodes", 1, "number of servers in the cluster")
	f.IntVar(&p.rounds, "rounds", 300, "changes")
	input.DurationFlag(f, &p.pause, "pause", 0, 5*time.Millisecond, "delay between the delivery of a change and the next change")
	return a.Printing(c, "table", "json", "yaml")
}

// propagationResult holds the results for one flag count.
type propagationResult struct {
	Flags      int               `json:"flags"`
	Nodes      int               `json:"nodes"`
	Write      timing.Quantiles  `json:"writeMs"`
	Received   timing.Quantiles  `json:"heardMs"`
	AfterWrite timing.Quantiles  `json:"afterMs"`
	Histogram  []histogramBucket `json:"histogram"` // distribution of Heard
}

func benchPropagation(ctx context.Context, a *command.App, p *propagationOptions) error {
	var all []propagationResult
	for _, size := range p.sizes {
		result, err := measurePropagation(ctx, a, p, size)
		if err != nil {
			return err
		}
		all = append(all, result)
	}
	if a.Output != "table" {
		return a.ShowJSON(map[string]any{"results": all})
	}
	v := output.View{Header: []string{"FLAGS", "NODES", "WRITE P50 MS", "P99", "HEARD P50 MS", "P99", "AFTER P50 MS", "P99"}}
	for _, m := range all {
		row := []string{fmt.Sprint(m.Flags), fmt.Sprint(m.Nodes)}
		for _, q := range []timing.Quantiles{m.Write, m.Received, m.AfterWrite} {
			row = append(row, fmt.Sprintf("%.2f", q.P50), fmt.Sprintf("%.2f", q.P99))
		}
		v.Rows = append(v.Rows, row)
	}
	return a.Show(v)
}

// measurePropagation measures one flag count. It writes to the first server and subscribes to the last, so in a cluster the latency
// includes replication.
func measurePropagation(ctx context.Context, a *command.App, p *propagationOptions, flags int) (_ propagationResult, err error) {
	children, stop, err := processes.Start(p.nodes, "")
	if err != nil {
		return propagationResult{}, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	a.Notef("%s …", english.Plural(flags, "flag", ""))
	first, last := children[0], children[len(children)-1]
	key, err := loadGeneratedFlags(ctx, a, first.Node, flags)
	if err != nil {
		return propagationResult{}, err
	}
	if err := processes.AwaitCurrent(ctx, children); err != nil {
		return propagationResult{}, err
	}
	pool := &subscriberPool{addr: last.HTTP, key: key, enabled: true}
	defer pool.closeAll()
	if err := pool.grow(ctx, 1); err != nil {
		return propagationResult{}, err
	}
	var write, received, after []time.Duration
	for range p.rounds {
		writeLatency, arrived, err := pool.toggleFlag(ctx, first)
		if err != nil {
			return propagationResult{}, err
		}
		write, received, after = append(write, writeLatency), append(received, arrived[0]), append(after, max(0, arrived[0]-writeLatency))
		timing.SleepUntil(ctx, time.Now().Add(p.pause))
	}
	return propagationResult{
		Flags:      flags,
		Nodes:      p.nodes,
		Write:      timing.QuantilesOf(write),
		Received:   timing.QuantilesOf(received),
		AfterWrite: timing.QuantilesOf(after),
		Histogram:  histogram(received),
	}, nil
}
