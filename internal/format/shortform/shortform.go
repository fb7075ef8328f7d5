// Package shortform expands the short form of a flag definition into the long form that package evaluator decodes and hoist stores.
//
//	short form                            long form
//	type: boolean, without variants       variants on (true) and off (false), and off: "off"
//	variants: {a: 1, b: 2}                variants: [{key: a, value: 1}, {key: b, value: 2}]
//	default: a, then: a                   {variant: a}
//	split: {a: 10%, b: 90%}               split: {weights: [{variant: a, weight: 10000}, {variant: b, weight: 90000}]}
//	weights: {a: 10%, b: 90%}             the same weights, next to by, salt or missing
//	weight: 10%, in a schedule's level    weight: 10000
//
// Maps expand in sorted key order, so the result does not depend on the order in the file, which Kubernetes does not preserve.
// Input that is not in the short form passes through unchanged, and the strict decoder reports its errors.
package shortform

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/schemabounds"
)

// PercentPattern matches a percentage of a split, such as 10% or 0.125%. A weight has no more than three decimal places.
const PercentPattern = `^([0-9]{1,3})(?:\.([0-9]{1,3})0*)? ?%$`

var percentPattern = regexp.MustCompile(PercentPattern)

// totalWeight is 100% in the unit of evaluator.Weight.
const totalWeight = 100_000

// SourceMap maps JSON pointers of expanded elements to the pointers of the short form. It is nil for a definition in the long form.
type SourceMap map[string]string

// Resolve returns the pointer into the short form that corresponds to a pointer into the long form.
func (m SourceMap) Resolve(pointer string) string {
	for prefix := pointer; prefix != ""; prefix = prefix[:max(strings.LastIndexByte(prefix, '/'), 0)] {
		if source, ok := m[prefix]; ok {
			return source
		}
	}
	return pointer
}

// DecodeFlag is evaluator.DecodeFlag for a JSON definition in either form. Errors are evaluator.Problems.
func DecodeFlag(definition []byte) (*evaluator.Flag, SourceMap, error) {
	if flag, ok := decodeLongForm(definition); ok {
		schemabounds.Clamp(flag)
		return flag, nil, nil
	}
	long, sources, err := Expand(definition)
	if err != nil {
		return nil, nil, err
	}
	flag, err := evaluator.DecodeFlag(long)
	if err == nil {
		schemabounds.Clamp(flag)
	}
	return flag, sources, err
}

// decodeLongForm decodes a valid definition that needs no expansion. It may miss one, because [Expand] leaves the long form unchanged.
func decodeLongForm(definition []byte) (*evaluator.Flag, bool) {
	if !bytes.Contains(definition, []byte(`"variants"`)) && !bytes.Contains(definition, []byte(`"kind"`)) {
		return nil, false // most flags in files are booleans without variants, and decoding them in vain is slow
	}
	flag, err := evaluator.DecodeFlag(definition)
	return flag, err == nil && (len(flag.Variants) > 0 || flag.Kind == evaluator.KindConfig)
}

// Expand returns the long form of a JSON flag definition. Errors are evaluator.Problems that point into the definition.
func Expand(definition []byte) ([]byte, SourceMap, error) {
	flag, ok := decodeAs[object](definition)
	if !ok {
		return definition, nil, nil
	}
	e := expander{sources: SourceMap{}}
	e.expandVariants(flag)
	if serve, given := flag["default"]; given {
		flag["default"] = e.expandServe("/default", serve)
	}
	if rules, ok := decodeAs[[]jsontext.Value](flag["rules"]); ok {
		for i := range rules {
			rules[i] = e.expandRule("/rules/"+strconv.Itoa(i), rules[i])
		}
		flag["rules"] = encode(rules)
	}
	if len(e.problems) > 0 {
		return nil, nil, e.problems
	}
	return encode(flag), e.sources, nil
}

type object = map[string]jsontext.Value

// expander collects the source map and the problems of one definition.
type expander struct {
	sources  SourceMap
	problems evaluator.Problems
}

func (e *expander) fail(pointer, code, format string, args ...any) {
	if len(e.problems) < evaluator.MaxProblems {
		e.problems = append(e.problems, evaluator.Problem{Field: pointer, Code: code, Message: fmt.Sprintf(format, args...)})
	}
}

func (e *expander) failPercentage(pointer string, value jsontext.Value) {
	e.fail(pointer, "decode.type",
		"invalid percentage %.40s: expected 0%% to 100%% with a percent sign and at most three decimal places, such as 12.5%%", value)
}

func (e *expander) expandVariants(flag object) {
	valueType, _ := decodeAs[evaluator.Type](flag["type"])
	kind, _ := decodeAs[evaluator.Kind](flag["kind"])
	if flag["variants"] == nil && valueType == evaluator.TypeBoolean && kind != evaluator.KindConfig {
		flag["variants"] = jsontext.Value(`[{"key":"on","value":true},{"key":"off","value":false}]`)
		if flag["off"] == nil {
			flag["off"] = jsontext.Value(`"off"`)
		}
		e.sources["/variants"] = ""
		return
	}
	values, ok := decodeAs[object](flag["variants"])
	if !ok {
		return
	}
	var variants []object
	for i, key := range slices.Sorted(maps.Keys(values)) {
		source := appendToken("/variants", key)
		if values[key].Kind() == 'n' { // an unquoted comma in {a: Hello, world} gives this too
			e.fail(source, "decode.null",
				"variant %.140q has no value: add one, or write variants as a list to serve the default in your code", key)
		}
		// The long form nests the value in three levels, one more than the short form, which can exceed the limit of the JSON library.
		if !jsontext.Value("[[[" + string(values[key]) + "]]]").IsValid() {
			e.fail(source, "value.depth", "the value of variant %.140q is nested too deeply", key)
		}
		e.sources["/variants/"+strconv.Itoa(i)] = source
		variants = append(variants, object{"key": encode(key), "value": values[key]})
	}
	flag["variants"] = encode(variants)
}

// expandRule expands the result of a rule. It encodes the rule again only if that has changed it.
func (e *expander) expandRule(pointer string, value jsontext.Value) jsontext.Value {
	rule, ok := decodeAs[object](value)
	if !ok || rule["then"] == nil {
		return value
	}
	then := e.expandServe(pointer+"/then", rule["then"])
	if bytes.Equal(then, rule["then"]) {
		return value
	}
	rule["then"] = then
	return encode(rule)
}

// expandServe expands the value of default or then.
func (e *expander) expandServe(pointer string, value jsontext.Value) jsontext.Value {
	switch value.Kind() {
	case '"':
		e.sources[pointer+"/variant"] = pointer
		return slices.Concat(jsontext.Value(`{"variant":`), value, jsontext.Value("}"))
	case 't', 'f', '0':
		e.fail(pointer, "decode.type",
			`invalid variant %s: expected the variant's key in quotes, such as "on" or "off", not its value`, value)
	}
	serve, ok := decodeAs[object](value)
	if !ok {
		return value
	}
	split, ok := decodeAs[object](serve["split"])
	if !ok || len(split) == 0 {
		return value
	}
	pointer += "/split"
	if percentages, ok := decodeAs[object](split["weights"]); ok {
		split["weights"] = e.expandWeights(pointer+"/weights", pointer+"/weights", percentages)
	} else if kind := split["weights"].Kind(); kind != '[' && kind != 'n' {
		split = object{"weights": e.expandWeights(pointer, pointer+"/weights", split)}
	}
	serve["split"] = encode(split)
	return encode(serve)
}

// expandWeights converts the map of percentages at source into the list of weights at target.
func (e *expander) expandWeights(source, target string, percentages object) jsontext.Value {
	var weights []evaluator.Weight
	sum, valid := 0, true
	e.sources[target] = source
	for i, variant := range slices.Sorted(maps.Keys(percentages)) {
		pointer, value := appendToken(source, variant), percentages[variant]
		weight, ok := parsePercent(value)
		switch {
		case variant == "":
			e.fail(pointer, "flag.weights.variant", "the variant key is empty: to continue with the next rule, write weights as a list")
		case !ok && source != target && slices.Contains([]string{"by", "salt", "hash", "missing", "ranges"}, variant):
			e.fail(pointer, "decode.type",
				"a split with %s needs its percentages under weights, such as weights: {a: 10%%, b: 90%%}", variant)
		case !ok:
			e.failPercentage(pointer, value)
		}
		e.sources[target+"/"+strconv.Itoa(i)] = pointer
		weights = append(weights, evaluator.Weight{Variant: variant, Weight: weight})
		sum, valid = sum+weight, valid && ok
	}
	if valid && sum != totalWeight {
		e.fail(source, "flag.weights.sum", "the percentages add up to %s: expected 100%%", FormatPercent(sum))
	}
	return encode(weights)
}

// parsePercent converts a JSON string such as "12.5%" to thousandths of a percent. A bare number is rejected, because the long form
// uses numbers for thousandths.
func parsePercent(value jsontext.Value) (weight int, ok bool) {
	text, _ := decodeAs[string](value)
	parts := percentPattern.FindStringSubmatch(text)
	if parts == nil {
		return 0, false
	}
	weight, err := strconv.Atoi(parts[1] + (parts[2] + "000")[:3])
	return weight, err == nil && weight <= totalWeight
}

// decodeAs decodes value if it is valid JSON of type T and not null.
func decodeAs[T any](value jsontext.Value) (decoded T, ok bool) {
	ok = len(value) > 0 && value.Kind() != 'n' && json.Unmarshal(value, &decoded) == nil
	return decoded, ok
}

// encode marshals a value that was decoded from valid JSON, which cannot fail.
func encode(value any) jsontext.Value {
	data, err := json.Marshal(value, json.Deterministic(true))
	if err != nil {
		panic("shortform: " + err.Error())
	}
	return data
}

func appendToken(pointer, token string) string {
	return string(jsontext.Pointer(pointer).AppendToken(token))
}
