package model

import (
	"fmt"
	"math"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// OutcomeMetric defines what an experiment measures for each user, and which direction is an improvement.
type OutcomeMetric struct {
	Key  string      `json:"key"`
	Name string      `json:"name,omitempty"`
	Kind OutcomeKind `json:"kind"`
	// Name of the event that applications report for this metric, such as purchase.
	Event string `json:"event,omitempty"`
	// Whether higher values (`up`) or lower values (`down`) are better.
	Good Direction `json:"good"`
	// How long a user's events are counted after the user was first served a variant, such as 24h.
	Window Duration `json:"window,omitzero"`
	// A metric of the kind `quantile` counts the users who had the event with a value above this threshold.
	Threshold float64 `json:"threshold,omitzero"`
	// How much worse than the control a variant may be and still be acceptable: in percentage points for a rate, and in percent for a mean.
	Margin Percent `json:"margin,omitzero"`

	// Reads the metric from Prometheus counters instead of from reported events. Set it instead of `event` and `window`.
	Prometheus Counters `json:"prometheus,omitzero"`

	// Grace is how long after a user's window that user's events are still accepted; 0 means 105 s. Since VersionTotals.

	// How long hoist waits for delayed events after a user's `window` has ended. Default: 105s.
	Grace Duration `json:"grace,omitzero"`

	// Cap and Denominator need VersionTotals.

	// Limits outliers in a metric of the kind `mean` or `count`. For example, 500 clamps each user's total to the range from -500 to 500.
	// With `denominator`, the limit is multiplied by the user's number of denominator events.
	Cap float64 `json:"cap,omitzero"`
	// For the kinds `mean` and `count`: name of the event by whose count the total is divided, as in revenue per order. By default, the
	// total is divided by the number of users.
	Denominator string `json:"denominator,omitempty"`

	// Whose events count: `servers` ignores those of client tokens, which any visitor can send. Default: `any` for a
	// client-visible flag, and `servers` for other flags.
	From string `json:"from,omitempty"`
}

// OutcomeKind specifies how one user's outcomes are aggregated.
type OutcomeKind string

// The kinds of metrics. The first two give a yes or no per user, and the others a number.
const (
	OutcomeRate     OutcomeKind = "rate"     // the user had the event
	OutcomeQuantile OutcomeKind = "quantile" // the user had the event with a value above the threshold, such as a slow response
	OutcomeMean     OutcomeKind = "mean"     // sum of the values
	OutcomeTally    OutcomeKind = "count"    // number of events
)

// IsRate reports whether the metric is a yes or no per user.
func (k OutcomeKind) IsRate() bool { return k == OutcomeRate || k == OutcomeQuantile }

// Direction is the direction in which a metric improves.
type Direction string

// The directions.
const (
	GoodUp   Direction = "up"
	GoodDown Direction = "down"
)

// maxWindow limits how long exposed users are kept in memory while their outcomes may still arrive.
const maxWindow = Duration(30 * 24 * 3600 * 1000)

const minGrace = Duration(1000)

// Check validates the metric in isolation.
func (m *OutcomeMetric) Check() evaluator.Problems {
	problems := slices.Concat(CheckKey("/key", m.Key), CheckText("/name", m.Name, MaxName), CheckText("/event", m.Event, MaxName))
	if !m.PerUser() {
		problems = append(problems, m.checkCounters()...)
	} else if m.Event == "" {
		problems = append(problems, ProblemAt("/event", "command.required", "name the outcome event that is counted, such as purchase")...)
	}
	if !slices.Contains([]OutcomeKind{OutcomeRate, OutcomeMean, OutcomeTally, OutcomeQuantile}, m.Kind) {
		problems = append(problems,
			problem("/kind", "metric.kind", textf("invalid kind %q: expected rate, mean, count or quantile", m.Kind))...)
	}
	if m.Good != GoodUp && m.Good != GoodDown {
		problems = append(problems, problem("/good", "metric.good", textf("invalid direction %q: expected up or down", m.Good))...)
	}
	if m.PerUser() && (m.Window <= 0 || m.Window > maxWindow) {
		problems = append(problems, problem("/window", "metric.window", textf("expected a duration above 0 and up to %s", maxWindow))...)
	}
	if m.Grace != 0 && (!m.PerUser() || m.Grace < minGrace || m.Grace > maxWindow) {
		problems = append(problems, problem("/grace", "metric.grace",
			textf("invalid grace period %s: expected %s to %s, for a metric that counts an event", m.Grace, minGrace, maxWindow))...)
	}
	if (m.Threshold > 0) != (m.Kind == OutcomeQuantile) {
		problems = append(problems,
			ProblemAt("/threshold", "metric.threshold", "a quantile needs a threshold above 0, and other kinds must not have one")...)
	}
	if m.Margin < 0 || m.Margin >= All {
		problems = append(problems, ProblemAt("/margin", "metric.margin", "expected at least 0 % and less than 100 %")...)
	}
	if m.From != "" && (!m.PerUser() || m.From != rolloutrule.FromAny && m.From != rolloutrule.FromServers) {
		problems = append(problems, ProblemAt("/from", "metric.from", "expected servers or any, for a metric that counts an event")...)
	}
	return append(problems, m.checkSums()...)
}

// MetricOutcomes holds the accumulated results of one metric in an experiment.
type MetricOutcomes struct {
	Metric   OutcomeMetric   `json:"metric"`
	Seq      uint64          `json:"seq,omitzero"`   // of the newest block
	Until    int64           `json:"until,omitzero"` // all users first exposed before this time are counted
	At       int64           `json:"at,omitzero"`    // leader time at which the newest block was applied
	Arms     []OutcomeCount  `json:"arms"`
	Evidence []OutcomeProofs `json:"evidence"` // of each treatment: the arms after the first

	History []OutcomePoint `json:"history,omitempty"` // of an experiment, the oldest first
	Problem string         `json:"problem,omitempty"` // current error with its Prometheus counters, if any
	Excess  int64          `json:"excess,omitzero"`   // sum of the blocks' excess events

	// Since VersionTotals.
	Decisions []OutcomeDecision `json:"decisions,omitempty"` // at most one per treatment and direction
	Strata    [][]OutcomeCount  `json:"strata,omitempty"`    // of a rollout: the final Arms of each earlier weight
	Accepted  bool              `json:"accepted,omitzero"`   // the environment has accepted the metric's event at least once
	// AcceptedAt is set, in unix ms, if a rollout had already counted users when the event was first accepted.
	AcceptedAt int64 `json:"acceptedAt,omitzero"`

	Final     *OutcomePoint    `json:"final,omitzero"`      // the totals at the planned end; nil before it
	Breakdown []BreakdownGroup `json:"breakdown,omitempty"` // of an experiment, in order of first appearance

	// ServersOnly limits the metric to events that are known to come from a server. The start decides it, so that the rule never changes
	// while users are counted. Since state version 13.
	ServersOnly bool `json:"serversOnly,omitzero"`
	// ReportedMissingSeries is set once an experiment has announced that Prometheus lacks a name of the metric. Since state version 14.
	ReportedMissingSeries bool `json:"reportedMissingSeries,omitzero"`
}

// OutcomeCount holds the totals of the users of one arm whose window has passed.
type OutcomeCount struct {
	Users  int64 `json:"people"`
	Events int64 `json:"events,omitzero"` // for a rate: users with a yes; for a count or mean: users with any event
	// sum of the users' values. Floats are only added here, which gives the same result on every CPU
	Sum     float64 `json:"sum,omitzero"`
	Squares float64 `json:"squares,omitzero"` // sum of the squares of the users' values

	// Since VersionTotals.
	Capped      int64           `json:"capped,omitzero"` // users whose value the metric's cap reduced
	Covariate   CovariateSums   `json:"covariate,omitzero"`
	Denominator DenominatorSums `json:"denominator,omitzero"`
}

// OutcomeProofs holds the evidence for three hypotheses about a treatment: that it is better than the control, that it is worse, and that
// it is not worse by the margin. Each is the natural logarithm of an e-value, in millionths.
type OutcomeProofs struct {
	Better OutcomeProof `json:"better"`
	Worse  OutcomeProof `json:"worse"`
	Safe   OutcomeProof `json:"safe"`
}

// OutcomeProof is the evidence for one hypothesis. A verdict is never retracted, so the test uses the running maximum, Most.
type OutcomeProof struct {
	Now  int64 `json:"now,omitzero"`
	Most int64 `json:"most,omitzero"`
}

func (p *OutcomeProof) add(more int64) {
	p.Now += more
	p.Most = max(p.Most, p.Now)
}

// OutcomeBlock holds one metric's totals for the users whose window ended in one time interval.
type OutcomeBlock struct {
	Metric   string            `json:"metric"`
	Seq      uint64            `json:"seq"`            // one more than the block before it
	Until    int64             `json:"until,omitzero"` // unix ms: all users first exposed before it are counted
	Arms     []OutcomeCount    `json:"arms"`
	Evidence []OutcomeEvidence `json:"evidence,omitempty"` // of each treatment, the change by this block
	Excess   int64             `json:"excess,omitzero"`    // for counters: events in excess of the requests, which are not counted

	// Since VersionTotals.
	Verdicts  []OutcomeVerdict `json:"verdicts,omitempty"`  // those that latch with this block
	Final     bool             `json:"final,omitzero"`      // the block reaches the planned end
	Breakdown []BreakdownGroup `json:"breakdown,omitempty"` // the users of Arms, once for each declared attribute
}

// OutcomeEvidence is what one block adds to the evidence about a treatment; see OutcomeProofs.
type OutcomeEvidence struct {
	Better int64 `json:"better,omitzero"`
	Worse  int64 `json:"worse,omitzero"`
	Safe   int64 `json:"safe,omitzero"`
}

// maxEvidence bounds the evidence of one block to an e-value of e^1,000,000, which no real data reaches.
const maxEvidence = 1_000_000_000_000

// Check validates the block in isolation.
func (b *OutcomeBlock) Check(at string) evaluator.Problems {
	var problems evaluator.Problems
	if b.Metric != rolloutrule.PageErrorsKey {
		problems = CheckKey(at+"/metric", b.Metric)
	}
	if b.Seq == 0 {
		problems = append(problems, ProblemAt(at+"/seq", "outcomes.seq", "blocks are numbered from 1")...)
	}
	for i, a := range b.Arms {
		if a.Users < 0 || a.Events < 0 || a.Events > a.Users || a.Squares < 0 {
			problems = append(problems, ProblemAt(fmt.Sprintf("%s/arms/%d", at, i), "outcomes.count",
				"counts must not be negative, and events must not exceed users")...)
		}
	}
	for i, v := range b.Verdicts {
		if v.Arm < 1 || v.Arm >= len(b.Arms) {
			problems = append(problems,
				ProblemAt(fmt.Sprintf("%s/verdicts/%d/arm", at, i), "outcomes.verdict", "expected the index of a treatment")...)
		}
	}
	for i, e := range b.Evidence {
		for _, n := range []int64{e.Better, e.Worse, e.Safe} {
			if n > maxEvidence || n < -maxEvidence {
				problems = append(problems,
					ProblemAt(fmt.Sprintf("%s/evidence/%d", at, i), "outcomes.evidence", "the evidence is out of range")...)
			}
		}
	}
	return append(problems, b.checkBreakdown(at)...)
}

// With returns the results with a block added, or false if a sum overflows.
func (m MetricOutcomes) With(b OutcomeBlock, now int64) (MetricOutcomes, bool) {
	m.Seq, m.Until, m.At, m.Arms, m.Evidence = b.Seq, b.Until, now, slices.Clone(m.Arms), slices.Clone(m.Evidence)
	m.Excess += b.Excess
	for i, more := range b.Arms {
		sum, ok := m.Arms[i].Add(more)
		if !ok {
			return m, false
		}
		m.Arms[i] = sum
	}
	for i, more := range b.Evidence {
		m.Evidence[i].Better.add(more.Better)
		m.Evidence[i].Worse.add(more.Worse)
		m.Evidence[i].Safe.add(more.Safe)
	}
	m.latchVerdicts(b.Verdicts)
	if b.Final && m.Final == nil {
		m.Final = &OutcomePoint{Until: m.Until, Arms: m.Arms, Evidence: m.Evidence}
	}
	if len(b.Breakdown) > 0 {
		m.Breakdown = addGroups(m.Breakdown, b.Breakdown)
	}
	return m, true
}

// Add returns the sum of both counts, or false if a sum overflows.
func (c OutcomeCount) Add(more OutcomeCount) (OutcomeCount, bool) {
	out := OutcomeCount{
		Users:       c.Users + more.Users,
		Events:      c.Events + more.Events,
		Sum:         c.Sum + more.Sum,
		Squares:     c.Squares + more.Squares,
		Capped:      c.Capped + more.Capped,
		Covariate:   c.Covariate.add(more.Covariate),
		Denominator: c.Denominator.add(more.Denominator),
	}
	return out, out.Users >= c.Users && !math.IsInf(out.Sum, 0) && !math.IsInf(out.Squares, 0)
}
