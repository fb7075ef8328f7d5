package planfile

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// convertPercentages replaces the rates of requests metrics that are written as percentages, such as "2%", by fractions. at is the path of
// value, which is a plan, a metric, or a part of a plan that can contain metrics.
func convertPercentages(value any, at string) (problems evaluator.Problems) {
	if len(at) > maxMetricPath {
		return nil
	}
	items, _ := value.([]any)
	for i, item := range items {
		problems = append(problems, convertPercentages(item, at+"/"+strconv.Itoa(i))...)
	}
	fields, _ := value.(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if name != "target" { // the value of a config is any JSON
			problems = append(problems, convertPercentages(fields[name], at+"/"+name)...)
		}
	}
	if settings, isSet := fields["requests"]; isSet && settings == nil && len(problems) == 0 && strings.Contains(at, "/metrics/") {
		return evaluator.Problems{{Field: at + "/requests", Code: "decode.null", Message: "for the default settings, write requests: {}"}}
	}
	return append(problems, convertRates(fields["requests"], at+"/requests")...)
}

// maxMetricPath is longer than the path of any metric. It bounds the memory for the paths of an invalid plan.
const maxMetricPath = 80

func convertRates(requests any, at string) (problems evaluator.Problems) {
	settings, _ := requests.(map[string]any)
	for _, name := range []string{"failureMargin", "slowMargin", "maxFailureRate"} {
		text, isString := settings[name].(string)
		if !isString {
			continue
		}
		fraction, isPercentage := parsePercentage(text)
		if !isPercentage || fraction <= 0 || fraction > 1 {
			problems = append(problems, evaluator.Problem{Field: at + "/" + name, Code: "decode.plan", Message: fmt.Sprintf(
				"invalid rate %.32q: expected a percentage above 0 and up to 100, such as 2%%, or a fraction without quotes, such as 0.02",
				text,
			)})
		}
		settings[name] = fraction
	}
	return problems
}

// parsePercentage returns the fraction that a string such as 2% stands for.
func parsePercentage(text string) (fraction float64, ok bool) {
	number, hasSign := strings.CutSuffix(text, "%")
	fraction, err := strconv.ParseFloat(strings.TrimSpace(number)+"e-2", 64) // a division would give 0.7% as 0.006999999999999999
	return fraction, hasSign && err == nil
}
