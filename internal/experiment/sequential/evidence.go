package sequential

import (
	"math"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/statistics"
)

// The state machine keeps the current and the highest evidence for each one-sided claim, and the highest value latches the verdict.
// Evidence is scaled so that a claim with error rate α is significant at ln(1/α). Earlier releases use that scale too, so their verdicts
// stay latched after an upgrade, and their servers report this test's verdicts during one.

// maxLogE bounds stored evidence, so that no change of it exceeds what the state machine accepts from one block.
const maxLogE = 100_000

// Strata returns the totals of the control and of one arm: those of earlier weights, then the current ones.
func Strata(earlier [][]model.OutcomeCount, current []model.OutcomeCount, arm int) []Stratum {
	out := make([]Stratum, 0, len(earlier)+1)
	for _, arms := range earlier {
		out = append(out, Stratum{arms[0], arms[arm]})
	}
	return append(out, Stratum{current[0], current[arm]})
}

// Score tests the totals after a block, and writes the change of the evidence, any new verdict and the planned end into the block.
// before is the metric without the block. testOf returns the test of a treatment by the index of its arm.
func Score(before model.MetricOutcomes, block *model.OutcomeBlock, testOf func(arm int) Test) {
	block.Evidence, block.Verdicts = make([]model.OutcomeEvidence, len(before.Arms)-1), nil
	totals := make([]model.OutcomeCount, len(before.Arms))
	for i := range totals {
		var fits bool
		if totals[i], fits = before.Arms[i].Add(block.Arms[i]); !fits {
			return // the state machine rejects the block and reports why
		}
	}
	block.Final = before.Final == nil && block.Until >= testOf(1).positiveFrom && reachesPlannedEnd(totals, testOf)
	for i, stored := range before.Evidence {
		arm := i + 1
		test := testOf(arm)
		if block.Final {
			test = test.Final()
		}
		var now model.OutcomeEvidence
		if r, ok := test.Compare(Strata(before.Strata, totals, arm)...); ok {
			now = r.evidence()
			if !r.hasEvents {
				now.Safe = 0 // must not latch: the event may be misspelt, and show harm once it is corrected
			}
			if block.Until < test.positiveFrom {
				now.Better, now.Safe, r.Significant = 0, 0, r.Significant && r.Worse
			}
			if verdict := (model.OutcomeVerdict{Arm: arm, Worse: r.Worse}); r.Significant && before.Decision(verdict) == nil {
				block.Verdicts = append(block.Verdicts, verdict)
			}
		}
		block.Evidence[i] = model.OutcomeEvidence{
			Better: change(stored.Better, now.Better),
			Worse:  change(stored.Worse, now.Worse),
			Safe:   change(stored.Safe, now.Safe),
		}
	}
}

// reachesPlannedEnd reports whether the totals have the planned number of users, and every treatment can be tested.
func reachesPlannedEnd(totals []model.OutcomeCount, testOf func(arm int) Test) bool {
	var users int64
	for _, arm := range totals {
		users += arm.Users
	}
	for arm := 1; arm < len(totals); arm++ {
		test := testOf(arm)
		if test.endUsers == 0 || users < test.endUsers {
			return false
		}
		if _, ok := test.Compare(Stratum{totals[0], totals[arm]}); !ok {
			return false
		}
	}
	return true
}

// change returns the amount that moves stored evidence to a new value. An earlier release may have stored a sum of any size.
func change(stored model.OutcomeProof, to int64) int64 {
	limit := statistics.Store(maxLogE)
	return min(max(to-stored.Now, -limit), limit)
}

// evidence returns the result on the stored scale.
func (r Result) evidence() model.OutcomeEvidence {
	scaled := func(logE float64) int64 {
		return statistics.Store(min(max(logE+math.Log(2/r.test.periods), 0), maxLogE))
	}
	if r.Worse {
		return model.OutcomeEvidence{Worse: scaled(r.LogE), Safe: scaled(r.marginLogE())}
	}
	return model.OutcomeEvidence{Better: scaled(r.LogE), Safe: scaled(r.marginLogE())}
}

// Latched reports whether the stored evidence for "better" or "worse" has ever been significant.
func (t Test) Latched(p model.OutcomeProof) bool {
	return statistics.Load(p.Most) >= -math.Log(t.alpha)
}

// MarginLatched reports whether the stored evidence for "not worse by the margin" has ever been significant.
func (t Test) MarginLatched(p model.OutcomeProof) bool {
	return t.margin > 0 && statistics.Load(p.Most) >= -math.Log(t.marginAlpha)
}

// LatchedLogE returns the highest stored evidence of an experiment on the scale of Result.LogE.
func LatchedLogE(p model.OutcomeProof) float64 { return statistics.Load(p.Most) - math.Ln2 }

// WithholdPositive removes from a scored block the evidence that a treatment is better or within its margin, so that neither latches.
// before is the metric without the block.
func WithholdPositive(before model.MetricOutcomes, block *model.OutcomeBlock, arm int) {
	stored, evidence := before.Evidence[arm-1], &block.Evidence[arm-1]
	evidence.Better, evidence.Safe = change(stored.Better, 0), change(stored.Safe, 0)
	block.Verdicts = slices.DeleteFunc(block.Verdicts, func(v model.OutcomeVerdict) bool { return v.Arm == arm && !v.Worse })
}
