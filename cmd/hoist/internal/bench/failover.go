package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// failoverBench holds the options of "hoist bench failover".
type failoverBench struct {
	*command.App
	kills, rollingRestarts int   // leader kills and rolling restarts
	flags                  []int // flag counts for which startup time is measured
}

// failoverResult is the report. Times are in milliseconds.
type failoverResult struct {
	Kills    int              `json:"kills"`
	Failover timing.Quantiles `json:"nextWriteAfterKillMs"`
	Restarts int              `json:"gracefulRestarts"`
	Gap      timing.Quantiles `json:"longestWriteGapMs"`
	Writes   int              `json:"writesDuringRestarts"`
	Failed   int              `json:"failedWrites"` // not acknowledged within 10 s of retries
	Startups []startupResult  `json:"restarts"`
}

// startupResult is the time that a killed server needs to serve evaluations again.
type startupResult struct {
	Flags int     `json:"flags"`
	Ms    float64 `json:"servesAfterMs"` // median of three
}

func benchFailoverCommand(a *command.App) *cobra.Command {
	b := &failoverBench{App: a}
	c := &cobra.Command{
		Use:   "failover",
		Short: "Measure write unavailability during leader kills and rolling restarts",
		Long: `Start three server processes on loopback. Kill the leader repeatedly with SIGKILL and measure the time to the next acknowledged write, which
is retried on the other servers every 5 ms with the same request ID. Then restart each server gracefully while four clients write, and
measure the longest gap between acknowledged writes during each restart. Finally, kill a server that holds many flags and measure the time
from its start to its first evaluation.`,
		Example: "  hoist bench failover\n  hoist bench failover --kills 100 -o json",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if b.kills < 1 || b.rollingRestarts < 0 {
				return failure.Usage(cmd, "--kills must be at least 1 and --rolls at least 0")
			}
			return b.run(cmd.Context())
		},
	}
	c.Flags().IntVar(&b.kills, "kills", 100, "number of leader kills")
	c.Flags().IntVar(&b.rollingRestarts, "rolls", 10, "number of rolling restarts of all three servers")
	c.Flags().IntSliceVar(&b.flags, "flags", []int{10_000, 100_000}, "flag counts for which to measure startup time")
	return a.Printing(c, "table", "json", "yaml")
}

// run measures leader failover, graceful restarts, and the startup of a server with many flags, in that order.
func (b *failoverBench) run(ctx context.Context) (err error) {
	children, stop, err := processes.Start(processes.ClusterSize, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	if err := processes.AwaitCurrent(ctx, children); err != nil {
		return err
	}
	result := failoverResult{}
	if err := b.measureFailovers(ctx, children, &result); err != nil {
		return err
	}
	if err := b.measureRollingRestarts(ctx, children, &result); err != nil {
		return err
	}
	if err := processes.StopAll(children); err != nil {
		return err
	}
	for _, count := range b.flags {
		s, err := b.measureStartup(ctx, count)
		if err != nil {
			return err
		}
		result.Startups = append(result.Startups, s)
	}
	return b.show(result)
}

// configWriter writes configs. It retries each write on the next server, with the same request ID, until the write is acknowledged.
type configWriter struct {
	children []*processes.Server

	mu           sync.Mutex
	lastAck      time.Time     // time of the last acknowledgement
	longestGap   time.Duration // longestGap gap between acknowledgements since the last reset
	acknowledged int           // acknowledged writes
	failed       int           // writes that were not acknowledged within ten seconds
}

// write returns when the write is acknowledged, or after ten seconds.
func (w *configWriter) write(ctx context.Context, key string, first int) {
	request := &hoistv1.PutFlagRequest{Environment: remote.DefaultEnvironment,
		Flag: &hoistv1.Flag{
			Key:   key,
			Kind:  "config",
			Type:  "number",
			Value: structpb.NewNumberValue(float64(time.Now().UnixNano() % 1e9)),
		},
		Write: &hoistv1.WriteOptions{RequestId: fsm.NewRequestID(time.Now().UnixMilli(), uuid.New())}}
	// Finish a write in progress even after the load has stopped. Canceling it would count as a failure.
	writeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	for attempt := first; writeCtx.Err() == nil; attempt++ {
		c := w.children[attempt%len(w.children)]
		if !c.Serves.Load() {
			continue
		}
		attemptCtx, done := context.WithTimeout(writeCtx, 3*time.Second)
		_, err := c.Node.Flags.Put(attemptCtx, request)
		done()
		if err == nil {
			w.recordAck()
			return
		}
		timing.SleepUntil(writeCtx, time.Now().Add(5*time.Millisecond))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failed++
}

func (w *configWriter) recordAck() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if !w.lastAck.IsZero() {
		w.longestGap = max(w.longestGap, now.Sub(w.lastAck))
	}
	w.lastAck = now
	w.acknowledged++
}

// reset starts a new measurement and returns the longest gap of the previous one.
func (w *configWriter) reset() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	longest := w.longestGap
	w.longestGap = 0
	return longest
}

// measureFailovers kills the leader repeatedly and times the next write, which is first sent to the following server. The killed server
// catches up before the next kill, because three servers tolerate only one failure.
func (b *failoverBench) measureFailovers(ctx context.Context, children []*processes.Server, result *failoverResult) error {
	var times []time.Duration
	for len(times) < b.kills {
		victim := processes.LeaderOf(ctx, children)
		if victim == nil {
			if !timing.SleepUntil(ctx, time.Now().Add(50*time.Millisecond)) {
				return ctx.Err()
			}
			continue
		}
		at := time.Now()
		if err := victim.Kill(); err != nil {
			return err
		}
		s := &configWriter{children: children}
		s.write(ctx, fmt.Sprint("after-kill-", len(times)%50), processes.IndexOf(children, victim)+1)
		if s.failed > 0 {
			return failure.New("check the logs in the data directory", "no write was acknowledged within 10 s of a kill")
		}
		times = append(times, s.lastAck.Sub(at))
		if len(times)%10 == 0 {
			b.Notef("%d kills …", len(times))
		}
		if err := errors.Join(victim.Start(), processes.AwaitCurrent(ctx, children)); err != nil {
			return err
		}
	}
	result.Kills, result.Failover = len(times), timing.QuantilesOf(times)
	return nil
}

// measureRollingRestarts restarts every server under load, the leader last.
func (b *failoverBench) measureRollingRestarts(ctx context.Context, children []*processes.Server, result *failoverResult) error {
	s := &configWriter{children: children}
	load, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	for client := range 4 {
		clients.Go(func() {
			for i := client; timing.SleepUntil(load, time.Now().Add(2*time.Millisecond)); i++ {
				s.write(load, fmt.Sprintf("load-%d-%d", client, i%20), i)
			}
		})
	}
	var gaps []time.Duration
	err := func() error {
		for round := range b.rollingRestarts {
			b.Notef("rolling restart %d of %d …", round+1, b.rollingRestarts)
			order := slices.Clone(children)
			if leader := processes.LeaderOf(ctx, children); leader != nil {
				order = append(slices.DeleteFunc(order, func(c *processes.Server) bool { return c == leader }), leader)
			}
			for _, c := range order {
				s.reset() // measure only this restart
				if err := errors.Join(c.Stop(), c.Start(), processes.AwaitCurrent(ctx, children)); err != nil {
					return err
				}
				gaps = append(gaps, s.reset())
			}
		}
		return nil
	}()
	stop()
	clients.Wait()
	result.Restarts, result.Gap, result.Writes, result.Failed = len(gaps), timing.QuantilesOf(gaps), s.acknowledged, s.failed
	return err
}

// measureStartup loads count flags into one server, kills it three times, and returns the median time from start to the first evaluation.
func (b *failoverBench) measureStartup(ctx context.Context, count int) (s startupResult, err error) {
	all, stop, err := processes.Start(1, "")
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	c := all[0]
	if err := processes.AwaitCurrent(ctx, all); err != nil {
		return s, err
	}
	b.Notef("%d flags …", count)
	content := generateFlags(count)
	const batchSize = 5000
	for rest := content.Flags; len(rest) > 0; rest = rest[min(batchSize, len(rest)):] {
		_, err := c.Node.Manifest.Apply(ctx, &hoistv1.ApplyRequest{Environment: remote.DefaultEnvironment,
			Manifest: flagfiles.Manifest(fsm.Content{Flags: rest[:min(batchSize, len(rest))]}), Write: &hoistv1.WriteOptions{}})
		if err != nil {
			return s, err
		}
	}
	var times []time.Duration
	for range 3 {
		if err := c.Kill(); err != nil {
			return s, err
		}
		start := time.Now()
		if err := c.Start(); err != nil {
			return s, err
		}
		if err := awaitEvaluation(ctx, c, content.Flags[count-1].Key); err != nil {
			return s, err
		}
		times = append(times, time.Since(start))
	}
	slices.Sort(times)
	return startupResult{Flags: count, Ms: float64(times[1].Microseconds()) / 1000}, nil
}

// awaitEvaluation waits until the server can evaluate the flag.
func awaitEvaluation(ctx context.Context, c *processes.Server, key string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		_, err := c.Node.Eval.Evaluate(ctx, &hoistv1.EvaluateRequest{Environment: remote.DefaultEnvironment, Key: key})
		if err == nil {
			return nil
		}
		if !timing.SleepUntil(ctx, time.Now().Add(2*time.Millisecond)) {
			return fmt.Errorf("%s cannot evaluate: %w", c.Name, err)
		}
	}
}

func (b *failoverBench) show(r failoverResult) error {
	if b.Output != "table" {
		return b.ShowJSON(r)
	}
	v := output.View{Header: []string{"WHAT", "P50 MS", "P99 MS", "COUNT"}}
	row := func(description string, q timing.Quantiles, count int) {
		v.Rows = append(v.Rows, []string{description, fmt.Sprintf("%.0f", q.P50), fmt.Sprintf("%.0f", q.P99), fmt.Sprint(count)})
	}
	row("next write after SIGKILL of the leader", r.Failover, r.Kills)
	row("longest write gap of a graceful restart", r.Gap, r.Restarts)
	for _, s := range r.Startups {
		row(fmt.Sprintf("first evaluation after SIGKILL, %d flags", s.Flags), timing.Quantiles{P50: s.Ms, P99: s.Ms}, 3)
	}
	if err := b.App.Show(v); err != nil {
		return err
	}
	fmt.Fprintf(b.Stdout, "%d writes during the restarts, %d failed\n", r.Writes, r.Failed)
	return nil
}
