package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// reconnectOptions holds the options of `bench reconnect`.
type reconnectOptions struct {
	subscribers, flags, rounds int
	kill                       bool          // stop the server with SIGKILL
	timeout                    time.Duration // how long to wait for all subscribers to receive a change
}

func benchReconnectCommand(a *command.App) *cobra.Command {
	r := &reconnectOptions{}
	c := &cobra.Command{
		Use:   "reconnect",
		Short: "Measure how fast subscribers reconnect after a server restart",
		Long: `Start a server process and subscribe to an environment from a known position, over one connection per subscriber. Then restart the server
and change a flag as soon as it accepts writes. Subscribers reconnect like the Go client: at a random time within the window that a stopping
server announces, or with jittered backoff if the server is down or rejects them.

DOWN is the time from the stop to the write's response. P50, P99 and LAST measure from that response until a subscriber has the change.
SNAPSHOTS counts the full snapshots sent; every subscriber has a position, so each should receive only a delta. REFUSED counts rejected
connection attempts. Server memory is shown BEFORE the restart, at its PEAK during reconnection, and AFTER. Each subscriber needs two file
descriptors on this machine, one per process.`,
		Example: "  hoist bench reconnect\n  hoist bench reconnect --subscribers 1000 --flags 10000 --kill -o json",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.subscribers < 1 || r.flags < 1 || r.rounds < 1 {
				return failure.Usage(cmd, "--subscribers, --flags and --rounds must be at least 1")
			}
			if r.timeout < time.Second {
				return failure.Usage(cmd, "--patience must be at least 1s")
			}
			return benchReconnect(cmd.Context(), a, r)
		},
	}
	f := c.Flags()
	f.IntVar(&r.subscribers, "subscribers", 5000, "number of subscribers")
	f.IntVar(&r.flags, "flags", 1000, "flags in the environment")
	f.IntVar(&r.rounds, "rounds", 3, "restarts")
	f.BoolVar(&r.kill, "kill", false, "kill the server instead of stopping it, so that subscribers get no reconnect window")
	input.DurationFlag(f, &r.timeout, "patience", 0, 2*time.Minute, "how long to wait for all subscribers to catch up")
	return a.Printing(c, "table", "json", "yaml")
}

// reconnectResult holds the results of one restart.
type reconnectResult struct {
	Subscribers int     `json:"subscribers"`
	Flags       int     `json:"flags"`
	Killed      bool    `json:"killed"`
	Down        float64 `json:"downMs"`
	P50         float64 `json:"currentP50Ms"`
	P99         float64 `json:"currentP99Ms"`
	Last        float64 `json:"currentLastMs"`
	Snapshots   int64   `json:"snapshots"`
	Rejected    int64   `json:"refused"`
	Before      float64 `json:"memoryBeforeMiB"`
	Peak        float64 `json:"memoryPeakMiB"`
	After       float64 `json:"memoryAfterMiB"`
}

// benchReconnect starts the server and the subscribers once, and restarts the server in each round. A subscriber that receives an
// inconsistent delta cancels ctx with the cause, which ends the benchmark.
func benchReconnect(ctx context.Context, a *command.App, r *reconnectOptions) (err error) {
	children, stop, err := processes.Start(1, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	server := children[0]
	key, err := loadGeneratedFlags(ctx, a, server.Node, r.flags)
	if err != nil {
		return err
	}
	h := &reconnectGroup{server: server, key: key, enabled: true}
	ctx, cancelAll := context.WithCancelCause(ctx)
	defer func() { cancelAll(nil); h.closeAll() }()
	h.fail = cancelAll
	a.Notef("%s …", english.Plural(r.subscribers, "subscriber", ""))
	if err := h.startSubscribers(ctx, r); err != nil {
		return err
	}
	var all []reconnectResult
	for round := range r.rounds {
		a.Notef("restart %d of %d …", round+1, r.rounds)
		result, err := h.restart(ctx, r)
		if err != nil {
			return err
		}
		all = append(all, result)
	}
	return showReconnect(a, all)
}

func showReconnect(a *command.App, all []reconnectResult) error {
	if a.Output != "table" {
		return a.ShowJSON(map[string]any{"results": all})
	}
	v := output.View{
		Header: []string{
			"SUBSCRIBERS", "FLAGS", "HOW", "DOWN MS", "P50 MS", "P99 MS", "LAST MS", "SNAPSHOTS", "REFUSED", "MIB BEFORE", "PEAK", "AFTER",
		},
	}
	for _, m := range all {
		stopMode := "stopped"
		if m.Killed {
			stopMode = "killed"
		}
		row := []string{fmt.Sprint(m.Subscribers), fmt.Sprint(m.Flags), stopMode}
		for _, ms := range []float64{m.Down, m.P50, m.P99, m.Last} {
			row = append(row, fmt.Sprintf("%.0f", ms))
		}
		row = append(row, fmt.Sprint(m.Snapshots), fmt.Sprint(m.Rejected))
		for _, size := range []float64{m.Before, m.Peak, m.After} {
			row = append(row, fmt.Sprintf("%.0f", size))
		}
		v.Rows = append(v.Rows, row)
	}
	return a.Show(v)
}

// restart measures one restart. It changes a flag as soon as the server accepts writes. A subscriber counts as reconnected when it has that
// change, since an open stream alone does not prove that it has caught up.
func (g *reconnectGroup) restart(ctx context.Context, r *reconnectOptions) (reconnectResult, error) {
	result := reconnectResult{Subscribers: r.subscribers, Flags: r.flags, Killed: r.kill}
	before, err := readUsage(ctx, g.server)
	if err != nil {
		return result, err
	}
	g.snapshots.Store(0)
	g.rejected.Store(0)
	began := time.Now()
	if r.kill {
		err = g.server.Kill()
	} else {
		err = g.server.Stop()
	}
	if err == nil {
		err = g.server.Start()
	}
	if err == nil {
		err = remote.AwaitLeader(ctx, g.server.Node)
	}
	if err != nil {
		return result, err
	}
	peak, stop := g.watchMemory(ctx)
	acknowledged, times, err := g.toggleFlag(ctx, r.timeout)
	stop()
	if err != nil {
		return result, err
	}
	after, err := readUsage(ctx, g.server)
	if err != nil {
		return result, err
	}
	quantiles := timing.QuantilesOf(times)
	result.Down, result.P50, result.P99, result.Last =
		timing.Milliseconds(acknowledged.Sub(began)), quantiles.P50, quantiles.P99, timing.Milliseconds(slices.Max(times))
	result.Snapshots, result.Rejected = g.snapshots.Load(), g.rejected.Load()
	const mib = 1 << 20
	result.Before, result.Peak, result.After = before.memory/mib, max(float64(peak.Load()), after.memory)/mib, after.memory/mib
	return result, nil
}

// watchMemory tracks the server's peak memory until done is called.
func (g *reconnectGroup) watchMemory(ctx context.Context) (peak *atomic.Int64, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	peak = new(atomic.Int64)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for timing.SleepUntil(ctx, time.Now().Add(100*time.Millisecond)) {
			if usage, err := readUsage(ctx, g.server); err == nil { // a failed scrape is retried on the next tick
				peak.Store(max(peak.Load(), int64(usage.memory)))
			}
		}
	}()
	return peak, func() { cancel(); <-ended }
}

// toggleFlag toggles the flag and waits until every subscriber has the change. times are measured from the write's response, and are 0 for
// subscribers that received the change earlier.
func (g *reconnectGroup) toggleFlag(ctx context.Context, timeout time.Duration) (acknowledged time.Time, times []time.Duration, err error) {
	g.enabled = !g.enabled
	written, err := g.server.Node.Flags.SetEnabled(ctx, &hoistv1.SetEnabledRequest{
		Environment: remote.DefaultEnvironment,
		Key:         g.key,
		Enabled:     g.enabled,
	})
	if err != nil {
		return acknowledged, nil, err
	}
	acknowledged = time.Now()
	for _, s := range g.subscribers {
		for {
			at := s.reached(written.GetReceipt().GetRevision())
			if !at.IsZero() {
				times = append(times, max(0, at.Sub(acknowledged)))
				break
			}
			if time.Since(acknowledged) > timeout {
				return acknowledged, nil, failure.New("a longer --patience, or fewer subscribers",
					"not all subscribers received the change within %s", timeout)
			}
			if !timing.SleepUntil(ctx, time.Now().Add(10*time.Millisecond)) {
				return acknowledged, nil, cmp.Or(context.Cause(ctx), ctx.Err())
			}
		}
	}
	return acknowledged, times, nil
}
