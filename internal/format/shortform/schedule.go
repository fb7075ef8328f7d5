package shortform

import (
	"fmt"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"
)

// MaxAmbiguousWeight is the largest weight of a schedule's level that a file must write as a percentage. As a bare number, it would look
// like a percentage, but mean a thousandth of that.
const MaxAmbiguousWeight = 100

// ExpandSchedule returns a JSON schedule whose levels have weights instead of percentages. Errors are evaluator.Problems.
func ExpandSchedule(definition []byte) ([]byte, error) {
	var e expander
	long := mapLevelWeights(definition, func(pointer string, value jsontext.Value) jsontext.Value {
		if bare, isNumber := decodeAs[float64](value); isNumber && bare > 0 && bare <= MaxAmbiguousWeight {
			e.fail(pointer, "decode.type", "ambiguous weight %s: a bare number counts thousandths of a percent, so write %[1]s%% or %s",
				value, FormatPercent(int(bare)))
		}
		if value.Kind() != '"' {
			return value
		}
		weight, ok := parsePercent(value)
		if !ok {
			e.failPercentage(pointer, value)
		}
		return encode(weight)
	})
	if len(e.problems) > 0 {
		return nil, e.problems
	}
	return long, nil
}

// WithoutAmbiguousWeights returns a JSON schedule with a percentage for each weight that [ExpandSchedule] would reject.
func WithoutAmbiguousWeights(record []byte) []byte {
	return mapLevelWeights(record, func(_ string, value jsontext.Value) jsontext.Value {
		if weight, _ := decodeAs[int](value); weight > 0 && weight <= MaxAmbiguousWeight {
			return encode(FormatPercent(weight))
		}
		return value
	})
}

// mapLevelWeights replaces the weight of each level. It returns other input unchanged, so that the strict decoder reports its errors.
func mapLevelWeights(definition []byte, replace func(pointer string, weight jsontext.Value) jsontext.Value) []byte {
	schedule, _ := decodeAs[object](definition)
	levels, ok := decodeAs[[]jsontext.Value](schedule["levels"])
	if !ok {
		return definition
	}
	for i := range levels {
		if level, ok := decodeAs[object](levels[i]); ok && level["weight"] != nil {
			level["weight"] = replace(fmt.Sprintf("/levels/%d/weight", i), level["weight"])
			levels[i] = encode(level)
		}
	}
	schedule["levels"] = encode(levels)
	return encode(schedule)
}

// FormatPercent converts a weight, in thousandths of a percent, to a string such as 12.5%.
func FormatPercent(weight int) string {
	return strconv.FormatFloat(float64(weight)/1000, 'f', -1, 64) + "%"
}
