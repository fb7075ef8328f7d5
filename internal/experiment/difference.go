package experiment

import (
	"math"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// Difference compares a treatment with the control. Its interval excludes 0 exactly when the verdict is Better or Worse, and P is then at
// most 1 − Confidence. The exceptions are a minimum duration and evidence that is not Ready, which withhold Better and Safe. A verdict
// latches together with these numbers; Latest has the current ones.
type Difference struct {
	Estimate, Low, High float64 // always finite
	Relative            bool    // fractions of the control's value; false while the data do not bound that ratio
	E                   float64 // e-value against "no difference"
	P                   float64 // p-value, valid at every look: 1/E, at most 1
	Verdict             Verdict
	Safe                bool    // significantly less than the margin worse
	Confidence          float64 // level of the interval over all looks, such as 0.95

	DecidedAt time.Time   // the latched numbers count the users first exposed before it; zero while undecided
	Latest    *Difference // from the current totals; nil unless users were counted after the verdict latched or after the planned end

	Final             bool    // the numbers are those of the fixed-horizon test at the planned end; E is 0, and P is valid at that look
	VarianceReduction float64 // the fraction of the variance that the covariate removes; 0 if the difference is not adjusted

	Faded        bool        // the current totals contradict the latched verdict
	AtPlannedEnd *Difference // the final test; nil before the planned end, and if these numbers are that test

	countedUntil time.Time // the numbers count the users first exposed before it

	withheld       bool // the verdict would be Better without the minimum duration
	awaitsEvidence bool // the verdict would be Better if the evidence were ready
	marginFaded    bool // Safe has latched, but the current estimate is beyond the margin
	imbalanced     bool // the covariate differs between the variants
	tooFewEvents   bool // the rate is undecided and its relative change is unbounded
	unconfirmed    bool // the verdict latched before decisions were stored, and no stored totals reproduce it
}

// comparison is one treatment of an experiment on one metric.
type comparison struct {
	metric *model.MetricOutcomes
	arm    int
	test   sequential.Test

	ready        bool  // the current evidence passes checkReadiness
	positiveFrom int64 // unix ms; totals with an earlier exposure cut-off are neither Better nor Safe
}

func newComparison(x *model.Experiment, metric, arm int) comparison {
	return comparison{
		metric:       &x.Metrics[metric],
		arm:          arm,
		test:         sequential.ForExperiment(x, metric, arm),
		positiveFrom: x.MinDurationEnd(),
		ready:        Ready(x, metric, arm),
	}
}

func (c comparison) compare(arms []model.OutcomeCount) (sequential.Result, bool) {
	test := c.test
	if end := c.metric.Final; end != nil && slices.Equal(arms, end.Arms) {
		test = test.Final()
	}
	return test.Compare(sequential.Stratum{Control: arms[0], Treatment: arms[c.arm]})
}

func (c comparison) current() model.OutcomePoint {
	return model.OutcomePoint{Until: c.metric.Until, Arms: c.metric.Arms, Evidence: c.metric.Evidence}
}

func verdictOf(r sequential.Result) Verdict {
	switch {
	case !r.Significant:
		return Undecided
	case r.Worse:
		return Worse
	}
	return Better
}

// at returns the result of one look, without regard to earlier verdicts. It returns nil if the totals cannot be tested yet.
func (c comparison) at(p model.OutcomePoint) *Difference {
	r, ok := c.compare(p.Arms)
	if !ok {
		return nil
	}
	d := &Difference{Verdict: verdictOf(r), Confidence: c.test.Confidence(), Safe: r.WithinMargin() && c.ready,
		Final: r.Final, VarianceReduction: r.VarianceReduction, imbalanced: r.Imbalanced, countedUntil: time.UnixMilli(p.Until)}
	if p.Until < c.positiveFrom {
		d.Safe, d.withheld = false, d.Verdict == Better
		if d.withheld {
			d.Verdict = Undecided
		}
	}
	d.setEvidence(r.LogE)
	if ratio := r.Ratio(); !math.IsInf(ratio.High, 1) {
		d.Estimate, d.Low, d.High, d.Relative = ratio.Estimate-1, ratio.Low-1, ratio.High-1, true
		return d
	}
	absolute := r.Difference()
	d.Estimate, d.Low, d.High = absolute.Estimate, absolute.Low, absolute.High
	d.tooFewEvents = c.metric.Metric.Kind.IsRate() && !r.Significant
	return d
}

func (d *Difference) setEvidence(logE float64) {
	d.E = math.Exp(min(logE, 690)) // finite in every output format
	d.P = min(1, 1/d.E)
	if d.Final {
		d.E = 0
	}
}

// latched returns the result with the verdict that has latched, if any. Worse takes precedence if both have. Without a verdict
// it returns the final test once the planned end is reached.
func (c comparison) latched() *Difference {
	latest := c.at(c.current())
	if latest == nil {
		return nil
	}
	latest.Safe = latest.Safe || c.test.MarginLatched(c.metric.Evidence[c.arm-1].Safe) && c.ready
	current, _ := c.compare(c.metric.Arms)
	latest.marginFaded = latest.Safe && current.BeyondMargin()
	var final *Difference
	if c.metric.Final != nil {
		final = c.at(*c.metric.Final)
	}
	latestVerdict := latest.Verdict
	if latestVerdict == Better && !c.ready {
		latestVerdict = Undecided
	}
	for _, verdict := range []Verdict{Worse, Better} {
		looks := c.decidingLooks(verdict, latestVerdict == verdict)
		if len(looks) == 0 {
			continue
		}
		confirmed := slices.IndexFunc(looks, func(p model.OutcomePoint) bool {
			r, ok := c.compare(p.Arms)
			return ok && verdictOf(r) == verdict
		})
		look := looks[max(confirmed, 0)]
		d := c.at(look)
		if d == nil {
			look, d = c.current(), c.at(c.current())
		}
		if confirmed < 0 {
			c.applyLatchedVerdict(d, verdict)
		}
		d.Safe, d.marginFaded, d.DecidedAt = latest.Safe, latest.marginFaded, time.UnixMilli(look.Until)
		if !slices.Equal(look.Arms, c.metric.Arms) {
			d.Latest, d.Faded = latest, contradicts(current, d)
		}
		if !d.Final {
			d.AtPlannedEnd = final
		}
		return d
	}
	for _, d := range []*Difference{latest, final} {
		if d != nil && d.Verdict == Better && !c.ready {
			d.Verdict, d.awaitsEvidence = Undecided, true
		}
	}
	if final != nil && !latest.Final {
		final.Safe, final.marginFaded, final.Latest = latest.Safe, latest.marginFaded, latest
		return final
	}
	return latest
}

// contradicts reports whether the current result refutes a latched verdict, whose error rate assumes a constant effect. A smaller effect
// that is still significant does not, nor does an interval that has merely widened.
func contradicts(current sequential.Result, latched *Difference) bool {
	if verdictOf(current) == latched.Verdict {
		return false
	}
	interval, estimate := current.Difference(), latched.Estimate
	reversed := interval.Estimate*estimate < 0
	if latched.Relative {
		interval, estimate = current.Ratio(), estimate+1
	}
	return reversed || estimate < interval.Low || estimate > interval.High
}

// decidingLooks returns the stored totals at which a verdict may have latched, the most likely first; none if it has not latched.
// Before state version 4 no decision was stored, and the history is the only record.
func (c comparison) decidingLooks(verdict Verdict, significantNow bool) (looks []model.OutcomePoint) {
	if d := c.metric.Decision(model.OutcomeVerdict{Arm: c.arm, Worse: verdict == Worse}); d != nil {
		looks = append(looks, model.OutcomePoint{Until: d.Until, Arms: d.Arms})
	}
	for _, p := range c.metric.History {
		if c.test.Latched(c.proof(p, verdict)) {
			looks = append(looks, p)
		}
	}
	if now := c.current(); significantNow || c.test.Latched(c.proof(now, verdict)) {
		looks = append(looks, now)
	}
	return looks
}

func (c comparison) proof(p model.OutcomePoint, verdict Verdict) model.OutcomeProof {
	if verdict == Worse {
		return p.Evidence[c.arm-1].Worse
	}
	return p.Evidence[c.arm-1].Better
}

// applyLatchedVerdict applies a latched verdict that no stored totals reproduce: the p-value is the recorded one, and the interval is cut
// at 0.
func (c comparison) applyLatchedVerdict(d *Difference, verdict Verdict) {
	d.Verdict, d.unconfirmed, d.tooFewEvents = verdict, true, false
	d.setEvidence(sequential.LatchedLogE(c.proof(c.current(), verdict)))
	if higher := (verdict == Worse) == (c.metric.Metric.Good == model.GoodDown); higher {
		d.Estimate, d.Low, d.High = max(d.Estimate, 0), max(d.Low, 0), max(d.High, 0)
	} else {
		d.Estimate, d.Low, d.High = min(d.Estimate, 0), min(d.Low, 0), min(d.High, 0)
	}
}

// newest returns the result from the current totals.
func (d *Difference) newest() *Difference {
	if d.Latest != nil {
		return d.Latest
	}
	return d
}
