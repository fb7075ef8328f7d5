package input

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// FlagTypes are the types that the values of a flag may have.
var FlagTypes = []string{"boolean", "string", "number", "object"}

// ParseTypedValue parses text as a value of the flag's type.
func ParseTypedValue(flagType, text string) (*structpb.Value, error) {
	if !slices.Contains(FlagTypes, flagType) {
		return nil, fmt.Errorf("invalid type %q: expected boolean, string, number or object", flagType)
	}
	if flagType == "string" {
		return structpb.NewStringValue(text), nil
	}
	value := &structpb.Value{}
	if err := protojson.Unmarshal([]byte(text), value); err != nil {
		if reason := evaluator.Decode([]byte(text), new(any)); reason != nil && strings.HasPrefix(text, "{") {
			return nil, fmt.Errorf("invalid value %q: expected type %s: %s", text, flagType, reason.Error())
		}
		return nil, fmt.Errorf("invalid value %q: expected type %s", text, flagType)
	}
	ok := false
	switch value.GetKind().(type) {
	case *structpb.Value_BoolValue:
		ok = flagType == "boolean"
	case *structpb.Value_NumberValue:
		ok = flagType == "number"
	case *structpb.Value_StructValue:
		ok = flagType == "object"
	case *structpb.Value_ListValue:
		return nil, fmt.Errorf(`invalid value %q: expected type %s; a list must be wrapped in an object, such as {"items": [1, 2]}`,
			text, flagType)
	}
	if !ok {
		return nil, fmt.Errorf("invalid value %q: expected type %s", text, flagType)
	}
	return value, nil
}

// ParseWeights parses on=10%,off=90%, or fractions such as on=0.1, into thousandths of a percent: 10% is 10,000.
// Numbers that add up to 100 need no percent sign. If variants has exactly two keys, and the text gives a percentage to one of them, the
// other gets the rest.
func ParseWeights(text string, variants ...string) ([]*hoistv1.Weight, error) {
	allPercentages := !strings.Contains(text, "%") && addsUpTo100(text)
	var weights []*hoistv1.Weight
	for part := range strings.SplitSeq(text, ",") {
		variant, share, ok := strings.Cut(strings.TrimSpace(part), "=")
		number, percent := strings.CutSuffix(share, "%")
		percent = percent || allPercentages
		value, err := ParsePercent(share)
		if !ok || err != nil || value < 0 {
			return nil, fmt.Errorf("invalid weight %q: expected VARIANT=PERCENT%%", part)
		}
		units := value * 100_000
		if percent {
			units = value * 1000
		}
		switch {
		case value > 100:
			return nil, fmt.Errorf("invalid weight %q: expected at most %s=100%%", part, variant)
		case !percent && value > 1 && !strings.Contains(text, ","):
			return nil, fmt.Errorf("a single weight needs a percent sign; write %s%%", part)
		case !percent && value > 1:
			return nil, fmt.Errorf("weight %q needs a percent sign, unless all weights are plain numbers that add up to 100; "+
				"for a percentage write %s%%", part, part)
		case number == "1" && !percent && !strings.Contains(text, ","): // next to other fractions, 1 is unambiguous
			return nil, fmt.Errorf("weight %q can mean 1 %% or 100 %%; write %s=1%% or %s=100%%", part, variant, variant)
		}
		if math.Abs(units-math.Round(units)) > 1e-6 {
			return nil, fmt.Errorf("weight %q is finer than 0.001 %%", part)
		}
		weights = append(weights, &hoistv1.Weight{Variant: variant, Weight: int32(math.Round(units))})
	}
	named, rest := slices.Index(variants, weights[0].GetVariant()), 100_000-weights[0].GetWeight()
	if len(weights) == 1 && len(variants) == 2 && named >= 0 && rest > 0 && strings.Contains(text, "%") {
		weights = append(weights, &hoistv1.Weight{Variant: variants[1-named], Weight: rest})
	}
	return weights, nil
}

func addsUpTo100(weights string) bool {
	sum := 0.0
	for part := range strings.SplitSeq(weights, ",") {
		_, number, _ := strings.Cut(part, "=")
		value, _ := ParsePercent(number) // ParseWeights reports the error
		sum += value
	}
	return math.Abs(sum-100) < 1e-6
}
