package sentence

import (
	"cmp"
	"encoding/json"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
)

var (
	// comparison matches a complete comparison of result with a number. It does not match `result > 2 * stable`, where 2 is not a limit.
	comparison = regexp.MustCompile(`(?:^|&&|\|\||\b(?:and|or)\b)[\s(]*(?:(?:asFloat|asInt)\()?result[\w.[\]]*\)?\s*([<>])=?\s*` +
		`(-?[\d.]+(?:e-?\d+)?)[\s)]*(?:$|&&|\|\||(?:and|or)\b)`)
	resultPath  = regexp.MustCompile(`\bresult((?:\.\w+|\[\d+\])*)`)
	emptyResult = regexp.MustCompile(`^\[?(NaN ?)*\]?$`)
)

// limit is the number that a metric's condition compares the result with.
type limit struct {
	at         float64
	failsAbove bool
}

func limitOf(m *model.Metric) (limit, bool) {
	match := comparison.FindStringSubmatch(cmp.Or(m.FailureCondition, m.SuccessCondition))
	if match == nil {
		return limit{}, false
	}
	at, err := strconv.ParseFloat(match[2], 64)
	return limit{at: at, failsAbove: (match[1] == ">") == (m.FailureCondition != "")}, err == nil
}

// ParseResult returns the number in a result that the metric's condition reads, or NaN if there is no single such number.
func ParseResult(text string, m *model.Metric) float64 {
	var value any
	if json.Unmarshal([]byte(text), &value) != nil { // several Prometheus series are separated by spaces
		var series []any
		for field := range strings.FieldsSeq(strings.Trim(text, "[]")) {
			series = append(series, field)
		}
		value = series
	}
	if path := resultPath.FindStringSubmatch(cmp.Or(m.FailureCondition, m.SuccessCondition)); path != nil {
		for key := range strings.FieldsFuncSeq(path[1], func(r rune) bool { return strings.ContainsRune(".[]", r) }) {
			value = element(value, key)
		}
	}
	if list, ok := value.([]any); ok && len(list) == 1 {
		value = list[0]
	}
	switch v := value.(type) {
	case float64:
		return v
	case string:
		if number, err := strconv.ParseFloat(strings.TrimSpace(v), 64); err == nil {
			return number
		}
	}
	return math.NaN()
}

// element returns a field of a decoded JSON object or an element of an array, or nil.
func element(value any, key string) any {
	switch v := value.(type) {
	case map[string]any:
		return v[key]
	case []any:
		if at, err := strconv.Atoi(key); err == nil && at < len(v) {
			return v[at]
		}
	}
	return nil
}

// Unit returns the display unit of a metric. The values of an outcomes metric are fractions of users, and those of a requests
// metric are fractions of requests.
func Unit(m *model.Metric) string {
	if m.Outcomes != nil || m.Requests != nil {
		return cmp.Or(m.Unit, "ratio")
	}
	return m.Unit
}

// formatNumber formats a value with the metric's unit. It rounds to the given significant digits, but never before the decimal point.
func formatNumber(value float64, m *model.Metric, digits int) string {
	unit := Unit(m)
	if unit == "ratio" {
		value, unit = 100*value, "%"
	}
	decimals := 0
	if value != 0 {
		decimals = max(0, digits-1-int(math.Floor(math.Log10(math.Abs(value)))))
	}
	whole, fraction, _ := strings.Cut(strconv.FormatFloat(value, 'f', decimals, 64), ".")
	for at := len(whole) - 3; at > 0 && whole[at-1] != '-'; at -= 3 {
		whole = whole[:at] + "," + whole[at:]
	}
	return join(strings.TrimSuffix(whole+"."+strings.TrimRight(fraction, "0"), "."), unit)
}

const limitDigits = 12

// FormatResult formats the result of a query. It returns "" for an empty result, and any other that is not a number unchanged.
func FormatResult(text string, m *model.Metric) string {
	value := ParseResult(text, m)
	if math.IsNaN(value) || math.IsInf(value, 0) {
		return emptyResult.ReplaceAllString(text, "")
	}
	rounded := formatNumber(value, m, 3)
	if l, ok := limitOf(m); ok && rounded == formatNumber(l.at, m, limitDigits) { // rounding must not hide the side of the limit
		return formatNumber(value, m, 8)
	}
	return rounded
}

// Limit returns the limit of a metric in words, such as "limit 300 ms" or "minimum 99 %", and as a number. Without a single limit, it
// returns the condition and 0.
func Limit(m *model.Metric) (text string, at float64) {
	switch l, limited := limitOf(m); {
	case limited && l.failsAbove:
		return "limit " + formatNumber(l.at, m, limitDigits), l.at
	case limited:
		return "minimum " + formatNumber(l.at, m, limitDigits), l.at
	case m.FailureCondition != "":
		return "fails if " + m.FailureCondition, 0
	case m.SuccessCondition != "":
		return "passes if " + m.SuccessCondition, 0
	}
	return "", 0
}

// Failure describes a failed measurement. It returns "" for any other verdict.
func Failure(m *model.Metric, x *model.Measurement) string {
	if x.Verdict != model.VerdictFailed {
		return ""
	}
	shown, value := FormatResult(x.Value, m), ParseResult(x.Value, m)
	compared := shown
	if stable := FormatResult(x.Stable, m); stable != "" {
		compared += ", against " + stable + " for the stable variant"
	}
	switch l, limited := limitOf(m); {
	case m.Requests != nil, pageerrors.Is(m) && !limited:
		return x.Detail + "."
	case limited && l.failsAbove && value > l.at:
		return m.Name + " was " + shown + ", above its limit of " + formatNumber(l.at, m, limitDigits) + "."
	case limited && !l.failsAbove && value < l.at:
		return m.Name + " was " + shown + ", below its limit of " + formatNumber(l.at, m, limitDigits) + "."
	case m.Outcomes != nil && shown != "" && !limited:
		return m.Name + " was significantly worse: " + compared + "."
	case m.Provider().Name == "burnRate":
		return m.Name + " shows that the error budget burns too fast."
	case shown != "":
		return m.Name + " failed its condition at " + compared + "."
	}
	return m.Name + " had no usable value, which counts as a failure."
}
