package experiment

import (
	"cmp"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
	"github.com/hoistflags/hoist/internal/experiment/statistics"
)

// Verdict is the statistical conclusion about an experiment or one treatment.
type Verdict string

// The verdicts.
const (
	NoUsers   Verdict = "nobody"    // no users are counted yet
	Undecided Verdict = "undecided" // no significant result so far
	Better    Verdict = "better"
	Worse     Verdict = "worse"
	Untrusted Verdict = "untrusted" // a sample ratio mismatch invalidates the results
)

// Results holds the current analysis of an experiment.
type Results struct {
	Verdict Verdict
	Variant string        // the treatment that the verdict is about; empty if it is about all of them
	Summary string        // one-sentence summary
	Left    time.Duration // estimated time until a verdict at the current traffic; 0 if unknown
	Split   Split
	Metrics []Metric // the primary metric first
	Notes   []string // caveats about the numbers

	Explanation string // what Summary adds to the verdict; it can be empty

	// PlannedEndAt is zero until the planned end is reached. The final test counts the users first exposed before it.
	PlannedEndAt time.Time

	SafeToShip   bool      // the verdict is Better, and Variant has no blocker
	Blockers     []Blocker // of all treatments
	ExposedSplit Split     // like Split, for all exposed users; its Users are nil before the first exposure

	leftIsPlannedEnd bool // Left is the time until the planned end
}

// Split is the result of the sample ratio mismatch test, which compares the users per arm with the configured weights.
type Split struct {
	Users    []int64   // counted users per arm
	Expected []float64 // expected users per arm, with the same total
	P        float64   // p-value of the observed counts under the configured weights
	Wrong    bool      // P is below mismatchPValue
}

// Metric holds the results of one metric for each arm, the control first.
type Metric struct {
	model.OutcomeMetric
	Guardrail bool
	Arms      []Arm
}

// Arm holds the results of one metric for the users of one variant.
type Arm struct {
	Variant    string
	Users      int64
	Value      float64     // rate, mean or ratio, without adjustment by the covariate
	Difference *Difference // from the control; nil for the control itself, and while a variant has too few users

	Capped        int64   // users whose value the metric's cap reduced
	WithCovariate int64   // users whose first exposure carried the covariate
	Denominator   float64 // of a ratio metric: the number of denominator events
}

// mismatchPValue is the p-value below which a sample ratio mismatch is reported.
const mismatchPValue = 0.001

// minUsersPerArm is the number of users that each arm needs for a verdict.
const minUsersPerArm = sequential.MinUsers

// Of returns the results of an experiment. now is in Unix milliseconds.
func Of(x *model.Experiment, now int64) Results {
	out := Results{Verdict: NoUsers, Split: checkSampleRatio(len(x.Arms), x.Rounds)}
	if x.Intake != nil && len(x.Intake.Exposed) == len(x.Arms) && slices.Max(x.Intake.Exposed) > 0 {
		out.ExposedSplit = checkExposureRatio(x.Intake.Exposed, weightsOf(x))
	}
	for i, m := range x.Metrics {
		covered := coversMinDuration(x, &m, now)
		out.Metrics = append(out.Metrics, Metric{
			OutcomeMetric: m.Metric,
			Guardrail:     i > 0,
			Arms: armsOf(x, i, m.Arms, func(c comparison) *Difference {
				if covered {
					c.positiveFrom = min(c.positiveFrom, m.Until)
				}
				return c.latched()
			}),
		})
	}
	if len(x.Metrics) > 0 && slices.ContainsFunc(x.Metrics[0].Arms, func(a model.OutcomeCount) bool { return a.Users > 0 }) {
		out.decide(x, now)
		if end := x.Metrics[0].Final; end != nil {
			out.PlannedEndAt = time.UnixMilli(end.Until)
		}
	}
	if out.mismatch().Wrong {
		out.Verdict, out.Variant, out.Left = Untrusted, "", 0
	}
	for arm := 1; arm < len(x.Arms); arm++ {
		out.Blockers = append(out.Blockers, out.blockers(x, arm, now)...)
	}
	out.SafeToShip = out.Verdict == Better && out.ShipWarning(out.Variant) == ""
	s := out.summarize(x, now)
	if x.Intake != nil && x.Intake.UsersLostAt > 0 {
		s = s.with("some users may be counted twice")
	}
	out.Summary, out.Explanation, out.Notes = s.String(), s.explanation, out.notes(x)
	return out
}

// checkSampleRatio runs the sample ratio mismatch test over all rounds. Each round has its own weights, so it is tested separately and adds
// to the evidence.
func checkSampleRatio(arms int, rounds []model.ExperimentRound) Split {
	s := Split{Users: make([]int64, arms), Expected: make([]float64, arms), P: 1}
	var test statistics.Split
	for _, round := range rounds {
		if slices.Contains(round.Shares, 0) {
			continue // a rollout weight at which all users get the same variant
		}
		shares, total := make([]float64, arms), int64(0)
		for _, n := range round.Users {
			total += n
		}
		for i, n := range round.Users {
			shares[i] = fractionOf(round.Shares[i])
			s.Users[i] += n
			s.Expected[i] += shares[i] * float64(total)
		}
		test.Add(round.Users, shares)
	}
	s.P = test.PValue()
	s.Wrong = s.P < mismatchPValue
	return s
}

func weightsOf(x *model.Experiment) (weights []model.Percent) {
	for _, arm := range x.Arms {
		weights = append(weights, arm.Weight)
	}
	return weights
}

// mismatch returns the sample ratio test that failed, or else one that passed.
func (r *Results) mismatch() Split {
	if r.Split.Wrong {
		return r.Split
	}
	return r.ExposedSplit
}

// armsOf returns the arms of a metric with the given totals. difference compares one treatment with the control.
func armsOf(x *model.Experiment, metric int, totals []model.OutcomeCount, difference func(comparison) *Difference) []Arm {
	arms := make([]Arm, len(totals))
	for i, counted := range totals {
		arms[i] = Arm{Variant: x.Arms[i].Variant, Users: counted.Users, Value: armValue(x.Metrics[metric].Metric.Kind, counted),
			Capped: counted.Capped, WithCovariate: counted.Covariate.Users, Denominator: counted.Denominator.Sum}
		if x.Metrics[metric].Metric.IsRatio() {
			arms[i].Value = counted.Sum / max(counted.Denominator.Sum, 1)
		}
		if i > 0 {
			arms[i].Difference = difference(newComparison(x, metric, i))
		}
	}
	return arms
}

// decide sets the overall verdict. A treatment that harmed a guardrail cannot win, whatever its primary metric shows, but another treatment
// can.
func (r *Results) decide(x *model.Experiment, now int64) {
	r.Verdict = Undecided
	var harmed, better, worse []string
	for _, arm := range r.Metrics[0].Arms[1:] {
		switch d := arm.Difference; {
		case r.harmedGuardrail(arm.Variant) > 0:
			harmed = append(harmed, arm.Variant)
		case d != nil && d.Verdict == Better:
			better = append(better, arm.Variant)
		case d != nil && d.Verdict == Worse:
			worse = append(worse, arm.Variant)
		}
	}
	switch {
	case len(better) > 0:
		r.Verdict, r.Variant = Better, r.best(better)
	case len(harmed) > 0:
		r.Verdict, r.Variant = Worse, harmed[0]
	case len(worse) == len(x.Arms)-1:
		r.Verdict, r.Variant = Worse, worse[0]
	default:
		r.Left, r.leftIsPlannedEnd = timeToDecision(x, now)
		if x.State == model.ExperimentRunning && !coversMinDuration(x, &x.Metrics[0], now) {
			r.Left = max(r.Left, timeToMinDuration(x, now))
		}
	}
}

// best returns the treatment with the best current value of the primary metric. A treatment whose effect has faded comes last.
func (r *Results) best(among []string) string {
	hasFaded := func(variant string) bool { return r.arm(0, variant).Difference.Faded }
	if lasting := slices.DeleteFunc(slices.Clone(among), hasFaded); len(lasting) > 0 {
		among = lasting
	}
	return slices.MaxFunc(among, func(a, b string) int {
		gain := func(variant string) float64 {
			e := r.arm(0, variant).Value // the latched estimates are from different times
			if r.Metrics[0].Good == model.GoodDown {
				return -e
			}
			return e
		}
		return cmp.Compare(gain(a), gain(b))
	})
}

func (r *Results) arm(metric int, variant string) *Arm {
	arms := r.Metrics[metric].Arms
	return &arms[slices.IndexFunc(arms, func(a Arm) bool { return a.Variant == variant })]
}

// harmedGuardrail returns the index of the first guardrail on which a treatment is significantly worse, or 0.
func (r *Results) harmedGuardrail(variant string) int {
	for i := 1; i < len(r.Metrics); i++ {
		if d := r.arm(i, variant).Difference; d != nil && d.Verdict == Worse {
			return i
		}
	}
	return 0
}
