package rollout

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
	"github.com/hoistflags/hoist/internal/format/reasons"
)

// At 100 % an outcomes metric has no control group, so it is compared with the stable variant at the last lower weight. Those users were
// counted at another time, so only a large difference counts, and it pauses the rollout instead of rolling it back.

// worsenedFactor is the factor by which the rate must be significantly worse.
const worsenedFactor = 2

// outcomesReferenceFormat holds the key of the outcome metric, and the events and users of the stable variant.
const outcomesReferenceFormat = "%q %d/%d"

// outcomesReference returns the totals of the stable variant at the current weight, or "" if it has too few users.
func outcomesReference(r *model.Rollout, spec *model.Metric) string {
	if r.AtWeight == nil || r.Weight == model.All {
		return ""
	}
	stable := r.AtWeight.Metrics[r.ComparedIndex(spec.Outcomes.Metric)].Arms[0]
	if stable.Users < sequential.MinUsers {
		return ""
	}
	return fmt.Sprintf(outcomesReferenceFormat, spec.Outcomes.Metric, stable.Events, stable.Users)
}

// totalsAcrossWeights returns the newest totals of the stable variant that have enough users, and those of the candidate at 100 %. Without
// a reference, both hold only the users who were first exposed at that weight, because returning users may have another rate.
func totalsAcrossWeights(r *model.Rollout, spec *model.Metric) (totals sequential.Stratum) {
	rateOf := func(c model.OutcomeCount) model.OutcomeCount {
		return model.OutcomeCount{Users: c.Users, Events: c.Events}
	}
	at, key := r.ComparedIndex(spec.Outcomes.Metric), ""
	_, err := fmt.Sscanf(r.Reference(spec.Name), outcomesReferenceFormat, &key, &totals.Control.Events, &totals.Control.Users)
	if err == nil && key == spec.Outcomes.Metric {
		totals.Treatment = rateOf(r.AtWeight.Metrics[at].Arms[1])
		return totals
	}
	m := &r.Compared[at]
	for _, arms := range slices.Backward(m.Strata) {
		if arms[0].Users >= sequential.MinUsers && r.RoundOf(m.Until) == len(r.Rounds)-1 {
			return sequential.Stratum{Control: rateOf(arms[0]), Treatment: rateOf(m.Arms[1])}
		}
	}
	return sequential.Stratum{}
}

// compareWithLastStable makes a measurement at 100 % inconclusive if it is much worse than the stable variant was. With too few users, the
// verdict stays. An inconclusive metric ends its run, so a metric with a fixed limit is undecided instead until the end of the wait, and
// can still roll back.
func compareWithLastStable(r *model.Rollout, spec *model.Metric, now time.Time, out *model.Measurement) {
	totals, hasLimit := totalsAcrossWeights(r, spec), spec.SuccessCondition+spec.FailureCondition != ""
	result, tested := sequential.ForWeight(r, r.ComparedIndex(spec.Outcomes.Metric)).Compare(totals)
	if !tested {
		if !hasLimit {
			out.Detail = reasons.NotChecked + "too few users for a comparison; " + out.Detail
		}
		return
	}
	out.Stable = strconv.FormatFloat(float64(totals.Control.Events)/float64(totals.Control.Users), 'g', 4, 64)
	if ratio := result.Ratio(); result.Worse && (ratio.Low > worsenedFactor || ratio.High < 1.0/worsenedFactor) {
		out.Verdict, out.Detail = model.VerdictInconclusive, rolloutrule.WorsenedPrefix+out.Detail
		if hasLimit && now.UnixMilli() < r.HoldEnd {
			out.Verdict = model.VerdictUndecided
		}
	} else {
		out.Detail += "; " + reasons.EarlierStable
	}
}
