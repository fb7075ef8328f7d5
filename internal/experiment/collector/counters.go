package collector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// Counters reads the request counters of a metric from Prometheus.
type Counters interface {
	// Increase returns how much both counters grew between two times, by variant. A variant without a series is omitted.
	Increase(ctx context.Context, c model.Counters, from, until time.Time) (events, total map[string]int64, err error)
	// FindMissingName returns which name in the selector of the events Prometheus lacks, or "".
	FindMissingName(ctx context.Context, c model.Counters) (string, error)
}

// missingNameError is the problem of a metric whose events could never be counted.
type missingNameError string

func (e missingNameError) Error() string {
	return string(e) + "; correct the name, or initialize that series to 0 in the application"
}

// A block of counters exceeds shortestBlock while an arm has no requests, and after an outage of Prometheus.
const (
	shortestBlock = time.Minute
	longestBlock  = 10 * time.Minute
	readTimeout   = 8 * time.Second // for all queries together; below recordInterval, so that other metrics are not delayed
)

// counterReading is the result of querying the counters of one metric.
type counterReading struct {
	index   int // index of the metric in its subject
	metric  *model.MetricOutcomes
	block   *model.OutcomeBlock // nil: nothing can be counted yet
	problem string              // shown in the results; empty if there is no problem

	missingSeries bool // the problem is a missingNameError, and the cluster can announce it
}

// readCounters concurrently queries all Prometheus metrics that are due.
func (c *Collector) readCounters(ctx context.Context, running *subjects, now time.Time) map[*subject][]*counterReading {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var request sync.WaitGroup
	defer request.Wait()
	out := map[*subject][]*counterReading{}
	for _, s := range running.byID {
		for i := range s.metrics {
			m := &s.metrics[i]
			if m.Metric.PerUser() {
				continue
			}
			if stretch, due := s.nextInterval(m, now); due {
				r := &counterReading{index: i, metric: m}
				out[s] = append(out[s], r)
				request.Go(func() {
					if err := r.queryCounters(ctx, c.cfg.Counters, s, stretch); err != nil {
						r.problem, r.missingSeries = sanitize(err.Error()), errors.As(err, new(missingNameError))
					}
				})
			}
		}
	}
	return out
}

// nextInterval returns the next time range to count. It lies in the latest round and ends at a pause, during which every request gets the
// control. It is derived from the state alone, so a new leader resumes where the previous one stopped.
func (s *subject) nextInterval(m *model.MetricOutcomes, now time.Time) (_ outcomes.TimeRange, due bool) {
	from := max(m.Until, s.since.Add(propagationDelay).UnixMilli())
	end := from + longestBlock.Milliseconds()
	if s.experiment.State == model.ExperimentPaused {
		end = min(end, s.experiment.Since)
	}
	ready := now.Add(-outcomes.Late).Sub(time.UnixMilli(from)).Truncate(shortestBlock) // samples, like events, may arrive late
	until := min(end, from+ready.Milliseconds())
	return outcomes.TimeRange{From: time.UnixMilli(from), Until: time.UnixMilli(until), Ends: until == end}, until > from
}

// queryCounters queries the counters and sets the block, unless waiting for a longer range could give a more complete one. It may set the
// block and also return an error.
func (r *counterReading) queryCounters(ctx context.Context, source Counters, s *subject, stretch outcomes.TimeRange) error {
	if source == nil {
		return errors.New("this server cannot query Prometheus")
	}
	q := r.metric.Metric.Prometheus
	q.Events, q.Total = q.Events.For(s.scope.Environment, s.experiment.Key, s.flag),
		q.Total.For(s.scope.Environment, s.experiment.Key, s.flag)
	events, total, err := source.Increase(ctx, q, stretch.From, stretch.Until)
	if err != nil {
		return err
	}
	block := &model.OutcomeBlock{Metric: r.metric.Metric.Key, Seq: r.metric.Seq + 1, Until: stretch.Until.UnixMilli()}
	for _, variant := range s.arms {
		n, found := total[variant]
		if !found {
			err = cmp.Or(err, fmt.Errorf("%s has no series for variant %q", q.Total, variant))
		}
		block.Arms = append(block.Arms, model.OutcomeCount{Users: n, Events: min(events[variant], n)})
		block.Excess += max(events[variant]-n, 0)
	}
	if events[""] > 0 {
		err = cmp.Or(err, fmt.Errorf("%s has series without the label of the variant; they are not counted", q.Events))
	}
	if err == nil && len(events) == 0 {
		err = checkNames(ctx, source, q)
	}
	whole := block.Excess == 0 && !slices.ContainsFunc(block.Arms, func(a model.OutcomeCount) bool { return a.Users == 0 })
	if whole || stretch.Ends || len(total) == 0 {
		s.score(r.index, *r.metric, block)
		r.block = block
	}
	return err
}

// checkNames tells a wrong name from requests without the event, because neither has a series.
func checkNames(ctx context.Context, source Counters, q model.Counters) error {
	missing, err := source.FindMissingName(ctx, q)
	if missing != "" {
		return missingNameError(missing)
	}
	return err
}

// addTo adds the new block, and any change of the problem, to the experiment's command.
func (r *counterReading) addTo(command *fsm.RecordOutcomes) {
	if r.block != nil {
		command.Blocks = append(command.Blocks, *r.block)
	}
	if r.problem != r.metric.Problem || r.missingSeries && !r.metric.ReportedMissingSeries {
		command.Problems = append(command.Problems,
			fsm.MetricProblem{Metric: r.metric.Metric.Key, Problem: r.problem, MissingSeries: r.missingSeries})
	}
}

// sanitize makes external text valid for the state machine, which would otherwise reject the whole command with its counts.
func sanitize(text string) string {
	text = strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), " ")
	return strings.ToValidUTF8(text[:min(len(text), model.MaxReason)], "")
}
