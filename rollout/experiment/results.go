package experiment

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/rollout/statistics"
)

// Verdict is what the counts say, about an experiment or about one treatment.
type Verdict string

// The verdicts.
const (
	Nobody    Verdict = "nobody"    // no person was counted yet
	Undecided Verdict = "undecided" // more people may decide it
	Better    Verdict = "better"
	Worse     Verdict = "worse"
	Untrusted Verdict = "untrusted" // the split is wrong, so no number counts
)

// Results is what an experiment has found out so far.
type Results struct {
	Verdict Verdict
	Variant string        // the treatment that the verdict is about; empty where it is about all
	Words   string        // the same in one sentence
	Left    time.Duration // until a decision at the present rate; 0 where nobody can tell
	Split   Split
	Metrics []Metric // the one that decides first
	Notes   []string // what a reader must know beside the numbers
}

// Split compares the shares of people with those that were meant.
type Split struct {
	People   []int64   // of each arm
	Expected []float64 // of each arm, so that they add up to the same
	P        float64   // how likely shares as uneven as these are if the split works as planned
	Wrong    bool      // P is below wrongSplit
}

// Metric is one metric with what it says about each arm, the control first.
type Metric struct {
	fsm.OutcomeMetric
	Guardrail bool
	Arms      []Arm
}

// Arm is what was measured of the people who got a variant.
type Arm struct {
	Variant    string
	People     int64
	Value      float64     // rate or mean
	Difference *Difference // from the control; nil for the control itself, and while there is nothing to compare
}

// Difference compares a treatment with the control. It holds the truth at every look with the probability that was asked for.
type Difference struct {
	Estimate, Low, High float64
	Relative            bool    // as a share of the control's value, which is not 0
	E                   float64 // evidence that there is a difference, as a factor
	P                   float64 // p-value; it holds however often one looks
	Verdict             Verdict
	Safe                bool // proven not to be worse by the margin
}

// wrongSplit is the p-value below which a split is called wrong.
const wrongSplit = 0.001

// fewest is the number of people per arm below which nothing is decided.
const fewest = 20

// Of reads an experiment at a time, in unix ms.
func Of(x *fsm.Experiment, now int64) Results {
	out := Results{Verdict: Nobody, Split: splitOf(len(x.Arms), x.Rounds)}
	for i, m := range x.Metrics {
		out.Metrics = append(out.Metrics, metricOf(x, m, i > 0))
	}
	if len(x.Metrics) > 0 && slices.ContainsFunc(x.Metrics[0].Arms, func(a fsm.OutcomeCount) bool { return a.People > 0 }) {
		out.decide(x, now)
	}
	out.Words, out.Notes = out.words(x), notes(x)
	return out
}

// splitOf tests the split of people over all rounds. Each round has shares of its own, so each is tested by itself and adds
// to the evidence.
func splitOf(arms int, rounds []fsm.ExperimentRound) Split {
	s := Split{People: make([]int64, arms), Expected: make([]float64, arms), P: 1}
	var test statistics.Split
	for _, round := range rounds {
		if slices.Contains(round.Shares, 0) {
			continue // a weight of a rollout at which everybody gets the same
		}
		shares, total := make([]float64, arms), int64(0)
		for _, n := range round.People {
			total += n
		}
		for i, n := range round.People {
			shares[i] = share(round.Shares[i])
			s.People[i] += n
			s.Expected[i] += shares[i] * float64(total)
		}
		test.Add(round.People, shares)
	}
	s.P = test.PValue()
	s.Wrong = s.P < wrongSplit
	return s
}

// metricOf reads what one metric says about every arm.
func metricOf(x *fsm.Experiment, m fsm.MetricOutcomes, guardrail bool) Metric {
	out := Metric{OutcomeMetric: m.Metric, Guardrail: guardrail}
	for i, counted := range m.Arms {
		arm := Arm{Variant: x.Arms[i].Variant, People: counted.People}
		if s := measured(m.Metric, counted); counted.People > 0 {
			arm.Value = s.Sum / s.People
		}
		if i > 0 {
			arm.Difference = differenceOf(x, m, i)
		}
		out.Arms = append(out.Arms, arm)
	}
	return out
}

// wanted is the evidence, as a natural logarithm, at which one direction of one treatment is proven. With one treatment that
// is a factor of 40, with two it is 80.
func wanted(x *fsm.Experiment) float64 { return math.Log(2 * float64(len(x.Arms)-1) / Alpha) }

// differenceOf compares the i-th arm with the control. The interval comes from the counts as they are now. The verdict comes
// from the evidence in the log, of which the most that was ever reached counts.
func differenceOf(x *fsm.Experiment, m fsm.MetricOutcomes, i int) *Difference {
	if min(m.Arms[0].People, m.Arms[i].People) < 2 {
		return nil
	}
	control, treatment, proofs := measured(m.Metric, m.Arms[0]), measured(m.Metric, m.Arms[i]), m.Evidence[i-1]
	better, worse := statistics.Load(proofs.Better.Most), statistics.Load(proofs.Worse.Most)
	// E is the mean of two factors, because one alone is evidence for its own direction only. P is doubled for the same
	// reason.
	d := estimated(control, treatment, len(x.Arms)-1)
	d.E, d.P = (factor(better)+factor(worse))/2, min(1, 2*math.Exp(-max(better, worse)))
	if min(m.Arms[0].People, m.Arms[i].People) < fewest {
		return d.agree(0)
	}
	// That it is not worse is one claim and not two, so half the factor is enough.
	d.Safe = m.Metric.Margin > 0 && statistics.Load(proofs.Safe.Most) >= wanted(x)-math.Ln2
	up := 1
	if m.Metric.Good == fsm.GoodDown {
		up = -1
	}
	switch needed := wanted(x); {
	case worse >= needed: // wins if both were proven at different times
		d.Verdict = Worse
		return d.agree(-up)
	case better >= needed:
		d.Verdict = Better
		return d.agree(up)
	}
	return d.agree(0)
}

// estimated is how much one of so many treatments differs from the control. Its interval has half of what the test of the treatment has,
// because the test may cut it at zero with the other half.
func estimated(control, treatment statistics.Sample, treatments int) *Difference {
	level := statistics.Confidence{Alpha: Alpha / float64(2*treatments)}
	effect, relative := level.Absolute(control, treatment), control.Sum > 0
	if relative {
		effect = level.Relative(control, treatment)
	}
	return &Difference{Estimate: effect.Estimate, Low: effect.Low, High: effect.High, Relative: relative, Verdict: Undecided}
}

// factor is the evidence as a factor, at most one that every number format holds.
func factor(evidence float64) float64 { return math.Exp(min(evidence, 690)) }

// agree makes the interval say what the test does: it leaves zero behind exactly when a direction is proven. What is proven may have
// turned since; then the numbers are shown as they are.
func (d *Difference) agree(direction int) *Difference {
	switch {
	case direction == 0:
		d.Low, d.High = min(d.Low, 0), max(d.High, 0)
	case direction > 0 && d.Estimate > 0:
		d.Low = max(d.Low, 0)
	case direction < 0 && d.Estimate < 0:
		d.High = min(d.High, 0)
	}
	return d
}

// decide gives the experiment its verdict. A treatment that made a guardrail worse cannot win, however much better it is
// otherwise. Another one still can.
func (r *Results) decide(x *fsm.Experiment, now int64) {
	r.Verdict = Undecided
	if r.Split.Wrong {
		r.Verdict = Untrusted
		return
	}
	var harmed, better, worse []string
	for i, arm := range r.Metrics[0].Arms[1:] {
		switch d := arm.Difference; {
		case r.harmed(x, i+1) != nil:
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
		r.Left = left(x, now)
	}
}

// best is the treatment with the largest difference in the good direction.
func (r *Results) best(among []string) string {
	return slices.MaxFunc(among, func(a, b string) int {
		gain := func(variant string) float64 {
			e := r.arm(0, variant).Difference.Estimate
			if r.Metrics[0].Good == fsm.GoodDown {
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

// harmed is the guardrail that a treatment has made worse; nil for none.
func (r *Results) harmed(x *fsm.Experiment, treatment int) *Metric {
	guardrails := make([]statistics.Guardrail, 0, len(x.Metrics)-1)
	for _, m := range x.Metrics[1:] {
		people := statistics.Block{Control: statistics.Arm{People: m.Arms[0].People}, Treatment: statistics.Arm{People: m.Arms[treatment].People}}
		guardrails = append(guardrails, statistics.Guardrail{People: people, Harm: statistics.Load(m.Evidence[treatment-1].Worse.Most)})
	}
	verdict, worst := statistics.Judge(guardrails, Alpha/float64(len(x.Arms)-1))
	if verdict != statistics.Harmful {
		return nil
	}
	return &r.Metrics[worst+1]
}
