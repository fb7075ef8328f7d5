package condition

import (
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/safetext"
)

// CheckedVerdict is Verdict with a check for missing data. A condition that encounters NaN, an infinity or null cannot succeed.
// Any other verdict is kept if it is the same whether the comparisons with NaN or null are true or false, as when another series is above
// the limit.
func CheckedVerdict(m *model.Metric, value, stable any) (v model.Verdict, why, missing string) {
	seen := &missingValues{}
	v, why = observedConditions(m, value, stable, seen)
	if seen.first == "" || v == model.VerdictError {
		return v, why, ""
	}
	missing = safetext.Clip(seen.first + ", so the condition cannot be evaluated")
	if v == model.VerdictSuccessful {
		return v, why, missing
	}
	for _, assume := range []bool{false, true} {
		if other, _ := observedConditions(m, value, stable, &missingValues{assume: &assume}); other != v {
			return v, why, missing
		}
	}
	return v, why, ""
}

// Verdict applies a metric's conditions to a value. With one condition the verdict is successful or failed. With both, a true
// failure condition takes precedence, and the verdict is inconclusive if neither is true.
func Verdict(m *model.Metric, value, stable any) (model.Verdict, string) {
	return observedConditions(m, value, stable, nil)
}

func observedConditions(m *model.Metric, value, stable any, missing *missingValues) (model.Verdict, string) {
	var failed, succeeded bool
	var err error
	if m.FailureCondition != "" {
		if failed, err = evaluateExplained(m.FailureCondition, value, stable, missing); err != nil {
			return model.VerdictError, safetext.Clip(err.Error())
		}
	}
	if m.SuccessCondition != "" {
		if succeeded, err = evaluateExplained(m.SuccessCondition, value, stable, missing); err != nil {
			return model.VerdictError, safetext.Clip(err.Error())
		}
	}
	switch {
	case failed:
		return model.VerdictFailed, ""
	case succeeded, m.SuccessCondition == "":
		return model.VerdictSuccessful, ""
	case m.FailureCondition == "":
		return model.VerdictFailed, ""
	}
	return model.VerdictInconclusive, "neither condition holds"
}
