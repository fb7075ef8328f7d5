package rollout

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// reevaluate derives a recorded verdict again. A measurement does not record which release took it, so a verdict that only the rule of
// earlier releases produces is accepted too.
func reevaluate(recorded model.Verdict, m *model.Metric, candidate, stable queryResult) model.Measurement {
	current := evaluateMetric(m, candidate, stable)
	if current.Verdict == recorded {
		return current
	}
	// Releases up to 987a192 evaluated only the first series, and nothing without a stable result.
	if legacy := evaluateMetricWith(condition.CheckedVerdict, m, candidate, stable); legacy.Verdict == recorded {
		return legacy
	}
	candidate, stable = rejectPlainText(candidate), rejectPlainText(stable)
	for _, rule := range []conditionRule{condition.CheckedVerdict, legacyConditions} {
		if legacy := evaluateMetricWith(rule, m, candidate, stable); legacy.Verdict == recorded {
			return legacy
		}
	}
	return current
}

// rejectPlainText turns a plain-text response into an error. Releases up to 5d88b90 always did, and the web provider still does for some
// responses.
func rejectPlainText(r queryResult) queryResult {
	if r.plainText {
		return queryResult{queried: true, err: errors.New("the response is not JSON")}
	}
	return r
}

var indexedOperand = regexp.MustCompile(`\b(result|stable)\s*\[\s*(\d+)\s*\]`)

// legacyConditions is the conditionRule of releases up to 5d88b90, and must not change. It finds NaN only in an element that a condition
// indexes with a literal.
func legacyConditions(m *model.Metric, value, stable any) (v model.Verdict, why, missing string) {
	v, why = condition.Verdict(m, value, stable)
	source := m.SuccessCondition + " " + m.FailureCondition
	if v != model.VerdictSuccessful || strings.Contains(source, "isNaN") {
		return v, why, ""
	}
	for _, match := range indexedOperand.FindAllStringSubmatch(source, -1) {
		list, _ := value.([]float64)
		if match[1] == "stable" {
			list, _ = stable.([]float64)
		}
		if i, err := strconv.Atoi(match[2]); err == nil && i < len(list) && math.IsNaN(list[i]) {
			return v, why, match[0] + " is NaN"
		}
	}
	return v, why, ""
}
