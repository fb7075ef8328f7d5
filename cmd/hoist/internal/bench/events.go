package bench

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
)

// eventOptions holds the options of `bench events`.
type eventOptions struct {
	benchmark     // rate is the evaluation rate
	events    int // events per second during the evaluations
	users     int // users sent at the maximum rate
}

// maxEvents is below the number of users at which an experiment starts sampling.
const maxEvents = 4_000_000

// eventsResult is the report of `bench events`. Per-round values are medians, and times are in milliseconds.
type eventsResult struct {
	MaxPerSecond   float64 `json:"mostEventsPerSecond"`
	BytesPerUser   float64 `json:"bytesPerPerson"`
	PerSecond      float64 `json:"eventsPerSecond"` // during the evaluations
	Cores          float64 `json:"cores"`           // server CPU used for the events
	IdleP99        float64 `json:"p99AloneMs"`
	P99WithEvents  float64 `json:"p99BesideEventsMs"`
	P99WithCPULoad float64 `json:"p99BesideBurnerMs"`
}

func benchEventsCommand(a *command.App) *cobra.Command {
	q := &eventOptions{}
	c := &cobra.Command{
		Use:   "events",
		Short: "Benchmark event ingestion and its effect on evaluation latency",
		Args:  command.Takes(),
		Long: `Send events to a disk-backed server process as JSON batches of 100: exposures of 90 new users, and purchases by 10 of them. The first phase
sends at the maximum rate and also measures memory per user. The second sends at a fixed rate while a flag is evaluated. Each round measures
evaluation latency alone, with the events, and with a busy loop that uses as much CPU as the events did. The command fails unless every
event was counted.`,
		Example: "  hoist bench events\n  hoist bench events --people 100000 --rounds 3 -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := q.check(cmd); err != nil {
				return err
			}
			total := float64(q.users) + float64(q.events)*float64(q.rounds)*q.duration.Seconds()
			if min(q.users, q.events, q.rate) < batchEvents || total > maxEvents {
				return failure.Usage(cmd,
					"--people, --events and --rate must be at least %d, and a run sends at most %d events", batchEvents, maxEvents)
			}
			figures, err := q.measure(cmd.Context(), a)
			if err != nil {
				return err
			}
			return figures.show(a)
		},
	}
	f := c.Flags()
	f.IntVar(&q.users, "people", 1_000_000, "number of users to send at the maximum rate")
	f.IntVar(&q.events, "events", 50_000, "events per second during the evaluations")
	f.IntVar(&q.rate, "rate", 2000, "evaluations per second")
	f.IntVar(&q.rounds, "rounds", 7, "number of rounds; medians are reported")
	input.DurationFlag(f, &q.duration, "round", 0, 2*time.Second, "duration of each of the three phases of a round")
	return a.Printing(c, "table", "json", "yaml")
}

func (r *eventsResult) show(a *command.App) error {
	if a.Output != "table" {
		return a.ShowJSON(r)
	}
	return a.Show(output.View{Header: []string{"WHAT", "MEASURED"}, Rows: [][]string{
		{"maximum events per second", fmt.Sprintf("%.0f", r.MaxPerSecond)},
		{"live heap per user", fmt.Sprintf("%.0f bytes", r.BytesPerUser)},
		{"evaluation p99 alone", fmt.Sprintf("%.3f ms", r.IdleP99)},
		{fmt.Sprintf("with %.0f events per second", r.PerSecond), fmt.Sprintf("%.3f ms", r.P99WithEvents)},
		{fmt.Sprintf("with a busy loop that uses the same %.2f cores", r.Cores), fmt.Sprintf("%.3f ms", r.P99WithCPULoad)},
	}})
}

func (o *eventOptions) measure(ctx context.Context, a *command.App) (_ *eventsResult, err error) {
	s, stop, err := startEventServer(ctx, a)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	a.Notef("%d users …", o.users)
	out := &eventsResult{}
	out.MaxPerSecond, out.BytesPerUser, err = s.fill(ctx, o.users)
	if err != nil {
		return nil, err
	}
	// Give the busy loops their own threads, so that they compete with the evaluating clients as another process would.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + eventSenders))
	rounds := make([]eventsResult, o.rounds)
	for i := range rounds {
		a.Notef("round %d of %d …", i+1, o.rounds)
		if rounds[i], err = o.round(ctx, s); err != nil {
			return nil, err
		}
	}
	out.PerSecond = median(rounds, func(r eventsResult) float64 { return r.PerSecond })
	out.Cores = median(rounds, func(r eventsResult) float64 { return r.Cores })
	out.IdleP99 = median(rounds, func(r eventsResult) float64 { return r.IdleP99 })
	out.P99WithEvents = median(rounds, func(r eventsResult) float64 { return r.P99WithEvents })
	out.P99WithCPULoad = median(rounds, func(r eventsResult) float64 { return r.P99WithCPULoad })
	return out, s.checkAllCounted(ctx)
}

// round measures evaluations alone, with events, and with a busy loop that runs on the same schedule as the batches.
func (o *eventOptions) round(ctx context.Context, s *eventServer) (r eventsResult, err error) {
	var idle, busy float64
	r.IdleP99, idle, err = o.evaluate(ctx, s, func() error { return nil })
	if err != nil {
		return r, err
	}
	interval := time.Second * batchEvents / time.Duration(o.events)
	batches := s.batches(max(1, int(o.duration/interval)))
	r.P99WithEvents, busy, err = o.evaluate(ctx, s, func() error {
		elapsed, err := s.send(ctx, batches, interval)
		r.PerSecond = float64(len(batches)*batchEvents) / max(elapsed, o.duration).Seconds()
		return err
	})
	if err != nil {
		return r, err
	}
	r.Cores = max(0, busy-idle) / o.duration.Seconds()
	r.P99WithCPULoad, _, err = o.evaluate(ctx, s, func() error {
		return runOnSchedule(ctx, len(batches), interval, func(_, _ int) error {
			for began := time.Now(); time.Since(began).Seconds() < r.Cores*interval.Seconds(); {
			}
			return nil
		})
	})
	return r, err
}

// evaluate returns the p99 evaluation latency while background runs, and the CPU seconds that the server used meanwhile.
func (o *eventOptions) evaluate(ctx context.Context, s *eventServer, background func() error) (p99, cpu float64, err error) {
	const cpuMetric, connections = "process_cpu_seconds_total", 16
	before, err := s.metric(ctx, cpuMetric)
	if err != nil {
		return 0, 0, err
	}
	done := make(chan error, 1)
	go func() { done <- background() }()
	evaluated, err := s.evaluations.runLoad(ctx, connections, o.duration, o.rate)
	if err := errors.Join(err, <-done); err != nil {
		return 0, 0, err
	}
	after, err := s.metric(ctx, cpuMetric)
	return evaluated.latency.P99, after - before, err
}

// runOnSchedule runs count work items at a fixed interval, assigning them to the senders round-robin.
func runOnSchedule(ctx context.Context, count int, interval time.Duration, work func(sender, batch int) error) error {
	var all sync.WaitGroup
	errs, start := make([]error, eventSenders), time.Now()
	for sender := range eventSenders {
		all.Go(func() {
			for batch := sender; batch < count && errs[sender] == nil && ctx.Err() == nil; batch += eventSenders {
				time.Sleep(time.Until(start.Add(time.Duration(batch) * interval)))
				errs[sender] = work(sender, batch)
			}
		})
	}
	all.Wait()
	return errors.Join(append(errs, ctx.Err())...)
}
