package collector

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/agnivade/levenshtein"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
	"github.com/hoistflags/hoist/internal/format/spelling"
)

// Each server counts the results of the events that it received for a subject, and proposes the increments. The counts are diagnostics:
// those of a server that stops, or whose proposal fails, are lost.

const (
	// Reports follow every Record while a round is new and operators check its instrumentation, and once per slowReports afterwards.
	fastReportsFor = 10 * time.Minute
	slowReports    = time.Minute

	maxUnmatched     = 50_000 // outcomes that wait for an exposure; further ones stay counted as unmatched
	maxUnknownEvents = 64     // names per report that are compared with the events of the metrics
	maxEventName     = 80     // bytes of an unknown name
)

// intake holds a subject's counts since this server's last report. Collector.mu guards it.
type intake struct {
	outcomes   []model.OutcomeIntake // by metric
	rejected   map[Result]int64
	unknown    map[string]bool    // event names
	unmatched  []outcomes.Outcome // outcomes whose exposure may still arrive
	reportedAt time.Time

	newestRound int // of the weight records that were received; reports do not reset it

	badAttributes atomic.Int64 // of this server's own evaluations, which take no lock
	withoutUnit   atomic.Int64 // this server's own evaluations that lacked the subject's attribute; needs no lock
}

func newIntake(metrics int) *intake {
	return &intake{outcomes: make([]model.OutcomeIntake, metrics), rejected: map[Result]int64{}, unknown: map[string]bool{}}
}

// rejectOutcome counts outcomes that a metric could not attribute to a user's window.
func (in *intake) rejectOutcome(metric int, r Result, n int64) {
	in.rejected[r] += n
	in.outcomes[metric].Rejected += n
}

// match relates an outcome to its user's first exposure, or to the first at the current weight if that is in its window. It also returns
// the arm of the later one of these exposures.
func (s *subject) match(o outcomes.Outcome) (match outcomes.Match, arm int) {
	match = s.account.Match(o)
	for _, account := range s.accounts() {
		if first, ok := account.FirstExposure(o.User); ok {
			arm = first.Arm
		}
		if account.Match(o) == outcomes.InWindow {
			match = outcomes.InWindow
		}
	}
	return match, arm
}

// addToIntake counts an outcome by how it relates to its user's exposure.
func (s *subject) addToIntake(o outcomes.Outcome) {
	in := s.intake
	match, arm := s.match(o)
	if match != outcomes.NotExposed {
		s.addToWeightIntake(o)
	}
	switch match {
	case outcomes.InWindow:
		in.outcomes[o.Metric].Matched++
	case outcomes.BeforeExposure:
		in.rejectOutcome(o.Metric, BeforeExposure, 1)
	case outcomes.AfterWindow:
		in.rejected[Outside]++
		if arm == 0 {
			in.outcomes[o.Metric].LateControl++
		} else {
			in.outcomes[o.Metric].LateTreatment++
		}
	case outcomes.NotExposed:
		in.outcomes[o.Metric].Unmatched++
		if len(in.unmatched) < maxUnmatched {
			in.unmatched = append(in.unmatched, o)
		}
	}
}

// rematch counts again the unmatched outcomes whose exposure has arrived, and drops those for which it is too late.
func (s *subject) rematch(now time.Time) {
	in, openFor := s.intake, s.openFor
	if len(in.unmatched) > maxUnmatched/2 { // most exposures arrive soon, so recent outcomes take precedence
		openFor = min(openFor, outcomes.Late)
	}
	in.unmatched = slices.DeleteFunc(in.unmatched, func(o outcomes.Outcome) bool {
		if s.account.Match(o) == outcomes.NotExposed {
			return now.Sub(o.At) > openFor+slowReports
		}
		in.outcomes[o.Metric].Unmatched--
		s.addToIntake(o)
		return true
	})
}

// batchIntake collects the counts of one batch without a lock.
type batchIntake struct {
	rejected       map[subjectResult]int64
	rejectedFor    map[metricResult]int64
	belowThreshold map[subjectMetric]int64
	fromPages      map[subjectMetric]int64
	unknown        map[string]int64 // by event name; they concern every subject of the environment
}

type subjectResult struct {
	subject *subject
	result  Result
}

type subjectMetric struct {
	subject *subject
	metric  int
}

type metricResult struct {
	subjectMetric
	result Result
}

func increment[K comparable](counts *map[K]int64, key K) {
	if *counts == nil {
		*counts = map[K]int64{}
	}
	(*counts)[key]++
}

// reject counts an exposure that a subject could not use.
func (in *ingestion) reject(s *subject, r Result) {
	increment(&in.intake.rejected, subjectResult{s, r})
}

// rejectFor counts an outcome that a metric could not use.
func (in *ingestion) rejectFor(s *subject, metric int, r Result) {
	increment(&in.intake.rejectedFor, metricResult{subjectMetric{s, metric}, r})
}

// rejectOutcome counts an outcome for every metric of its event.
func (in *ingestion) rejectOutcome(o *Outcome, r Result) {
	for _, s := range in.running.byScope[in.scope] {
		for i := range s.metrics {
			if in.counts(&s.metrics[i], o) {
				in.rejectFor(s, i, r)
			}
		}
	}
}

// storeIntake adds the counts of the batch to those of its subjects.
func (in *ingestion) storeIntake() {
	b := &in.intake
	if len(b.rejected)+len(b.rejectedFor)+len(b.belowThreshold)+len(b.fromPages)+len(b.unknown) == 0 {
		return
	}
	in.c.mu.Lock()
	defer in.c.mu.Unlock()
	for key, n := range b.rejected {
		key.subject.intake.rejected[key.result] += n
	}
	for key, n := range b.rejectedFor {
		key.subject.intake.rejectOutcome(key.metric, key.result, n)
	}
	for key, n := range b.belowThreshold {
		key.subject.intake.outcomes[key.metric].BelowThreshold += n
	}
	for key, n := range b.fromPages {
		key.subject.intake.outcomes[key.metric].FromPages += n
	}
	for _, s := range in.running.byScope[in.scope] {
		if !in.concerns(s) {
			continue
		}
		for name, n := range b.unknown {
			s.intake.rejected[UnknownEvent] += n
			if len(s.intake.unknown) < maxUnknownEvents {
				s.intake.unknown[strings.Clone(name[:min(len(name), maxEventName)])] = true
			}
		}
	}
}

// reportDue reports whether counts that were last reported at a time are due again.
func (s *subject) reportDue(reportedAt, now time.Time) bool {
	return now.Sub(s.roundStartedAt()) < fastReportsFor || now.Sub(reportedAt) >= slowReports
}

// intakeReport returns this server's pending report about a subject, or nil, and resets its counts.
func (c *Collector) intakeReport(s *subject, now time.Time, leads bool) *model.Intake {
	c.mu.Lock()
	in := s.intake
	s.rematch(now)
	report := &model.Intake{}
	if halvings := s.halvings(); halvings > s.storedHalvings() {
		report.Halvings = halvings
	}
	if leads && s.lostUsers() {
		report.UsersLostAt = now.UnixMilli()
	}
	urgent := report.Halvings > 0 || report.UsersLostAt > 0
	due := urgent || s.reportDue(in.reportedAt, now)
	if !due || !countsUsers(s.metrics) {
		c.mu.Unlock()
		return nil
	}
	if n := in.badAttributes.Swap(0); n > 0 {
		in.rejected[BadAttribute] += n
	}
	if n := in.withoutUnit.Swap(0); n > 0 {
		in.rejected[NoUnit] += n
	}
	counts, rejected, unknown := in.outcomes, in.rejected, in.unknown
	in.outcomes, in.rejected, in.unknown, in.reportedAt =
		make([]model.OutcomeIntake, len(counts)), map[Result]int64{}, map[string]bool{}, now
	exposed, twoVariants := s.account.Exposed()
	c.mu.Unlock()

	if stored := s.storedIntake; leads && (stored == nil || !slices.Equal(stored.Exposed, exposed) || stored.TwoVariants != twoVariants) {
		report.Exposed, report.TwoVariants = exposed, twoVariants
	}
	if slices.ContainsFunc(counts, func(o model.OutcomeIntake) bool { return o != model.OutcomeIntake{} }) {
		report.Outcomes = counts
	}
	for _, result := range slices.Sorted(maps.Keys(rejected)) {
		r := model.Rejection{}
		if result == UnknownEvent {
			r = s.nearestEvent(slices.Sorted(maps.Keys(unknown)))
		}
		r.Reason, r.Events = string(result), rejected[result]
		report.Rejected = append(report.Rejected, r)
	}
	if !urgent && len(report.Exposed)+len(report.Outcomes)+len(report.Rejected) == 0 {
		return nil
	}
	return report
}

// lostUsers reports whether the state has counted users although this server knows none of them, and does not record that yet. Backups
// hold the counts but not the journal, so this happens after a restore into a new cluster. The caller holds Collector.mu.
func (s *subject) lostUsers() bool {
	if s.storedIntake != nil && s.storedIntake.UsersLostAt > 0 {
		return false
	}
	counted := s.metrics
	if s.weight != nil {
		counted = slices.Concat(counted, s.rollout.AtWeight.Metrics)
	}
	return slices.ContainsFunc(counted, func(m model.MetricOutcomes) bool {
		return m.Metric.PerUser() && m.Seq > 0 && !s.account.ExposedBefore(time.UnixMilli(m.Until))
	})
}

// nearestEvent returns the received name that is most similar to the event of one of the subject's metrics, if any is similar.
func (s *subject) nearestEvent(received []string) (nearest model.Rejection) {
	for _, name := range received {
		for _, m := range s.metrics {
			for _, event := range []string{m.Metric.Event, m.Metric.Denominator} {
				got, want := strings.ToLower(name), strings.ToLower(event)
				similar := event != "" && (spelling.Nearest(got, []string{want}) != "" || strings.Contains(got, want))
				if d := levenshtein.ComputeDistance(got, want); similar && (nearest.Event == "" || d < nearest.Distance) {
					nearest = model.Rejection{Event: sanitize(name), Nearest: event, Distance: d}
				}
			}
		}
	}
	return nearest
}
