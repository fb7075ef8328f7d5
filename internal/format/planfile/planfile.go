// Package planfile decodes rollout plans and templates strictly, with errors that name the field. Plan files, flag files and the API share
// it, so that they accept the same notation. It does not validate what it decodes.
package planfile

import (
	"cmp"
	stdjson "encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/duration"
)

// DecodePlan decodes a plan from a parsed YAML or JSON document, which it may modify.
func DecodePlan(document any) (*model.Plan, evaluator.Problems) {
	plan := &model.Plan{}
	if fields, ok := document.(map[string]any); ok {
		if problems := toStoredNames(fields); len(problems) > 0 {
			return nil, problems
		}
		analysis, _ := fields["analysis"].(map[string]any)
		args, _ := analysis["args"].(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(args)) {
			if args[name] == nil { // the decoder would read an empty string
				return nil, evaluator.Problems{
					{
						Field:   "/analysis/args/" + name,
						Code:    "decode.null",
						Message: `the argument has no value: add one, or write "" for an empty string`,
					},
				}
			}
		}
	}
	if problems := Decode(document, plan); len(problems) > 0 {
		return nil, PreferredNames(problems)
	}
	return plan, nil
}

// Segments returns the keys of the segments that a plan's rings and preview name.
func Segments(p *model.Plan) (keys []string) {
	for _, ring := range p.Rings {
		keys = append(keys, ring.Segments...)
	}
	if p.BlueGreen != nil {
		keys = append(keys, p.BlueGreen.Preview.Segments...)
	}
	return keys
}

// DecodeTemplate decodes a template in JSON. Errors are evaluator.Problems.
func DecodeTemplate(record []byte) (*model.PlanTemplate, error) {
	if problems := CheckSize(record); len(problems) > 0 {
		return nil, problems
	}
	var fields map[string]any
	if err := json.Unmarshal(record, &fields); err != nil || fields == nil {
		return nil, evaluator.Problems{
			{Field: "/", Code: "decode.json", Message: "expected an object with unique fields, such as key and plan"},
		}
	}
	document, t := fields["plan"], &model.PlanTemplate{}
	delete(fields, "plan")
	problems := Decode(fields, t)
	if len(problems) == 0 && document != nil {
		t.Plan, problems = DecodePlan(document)
		for i := range problems {
			problems[i].Field = strings.TrimSuffix("/plan"+problems[i].Field, "/")
		}
	}
	if len(problems) > 0 {
		return nil, problems
	}
	return t, nil
}

// Decode decodes a parsed YAML or JSON mapping into a struct, and rejects unknown fields. Fields that the document omits keep their value.
// It may modify the document.
func Decode(document, into any) evaluator.Problems {
	if _, ok := document.(map[string]any); !ok {
		return evaluator.Problems{
			{
				Field:   "/",
				Code:    "decode.yaml",
				Message: "expected a mapping of fields, such as a plan's `steps:` or a metric's `prometheus:`",
			},
		}
	}
	if problems := checkExpandedSize(document); len(problems) > 0 {
		return problems
	}
	if path := firstNullItem(document, []string{"target", "value"}); path != "" {
		return evaluator.Problems{{Field: path, Code: "decode.null", Message: "list item is null: remove it, or fill it in"}}
	}
	if problems := convertPercentages(document, ""); len(problems) > 0 {
		return problems
	}
	data, err := stdjson.Marshal(document)
	if err != nil {
		return evaluator.Problems{{Field: "/", Code: "decode.yaml", Message: err.Error()}}
	}
	if err := json.Unmarshal(data, into, json.RejectUnknownMembers(true)); err != nil {
		return decodeProblem(err, document)
	}
	return nil
}

// firstNullItem returns the path of the first null list item below value, or "". The decoder would read the item as a zero value. It
// skips the field at the path exempt, since the value of a config is any JSON.
//
// The path is built on the way back, because a path for every value would take quadratic memory.
func firstNullItem(value any, exempt []string) string {
	switch value := value.(type) {
	case []any:
		for i, item := range value {
			if below := firstNullItem(item, nil); item == nil || below != "" {
				return "/" + strconv.Itoa(i) + below
			}
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			var rest []string
			if len(exempt) > 0 && exempt[0] == name {
				if rest = exempt[1:]; len(rest) == 0 {
					continue
				}
			}
			if below := firstNullItem(value[name], rest); below != "" {
				return "/" + name + below
			}
		}
	}
	return ""
}

const unknownFieldMessage = "no such field; docs/reference/fields.md#rollout-plans lists them"

// decodeProblem converts a JSON decoding error to a problem with the path of the field and a message for the plan's author.
func decodeProblem(err error, document any) evaluator.Problems {
	p := evaluator.Problem{Field: "/", Code: "decode.plan", Message: err.Error()}
	var semantic *json.SemanticError
	if errors.As(err, &semantic) {
		p.Field = string(semantic.JSONPointer)
		p.Message = fmt.Sprintf("must be %s", expectedTypeText(semantic))
		if semantic.Err != nil && !errors.Is(semantic.Err, strconv.ErrSyntax) &&
			!errors.Is(semantic.Err, strconv.ErrRange) && !isNonStringDuration(semantic) {
			p.Message = semantic.Err.Error()
		}
		if errors.Is(err, json.ErrUnknownName) {
			p.Message = unknownFieldMessage
		}
	}
	var inner *json.SemanticError
	if semantic != nil && errors.As(semantic.Err, &inner) { // an error inside a field that has its own unmarshaler
		p.Field += string(inner.JSONPointer)
		p.Message = unknownFieldMessage
		if inner.Err != nil && !errors.Is(inner.Err, json.ErrUnknownName) {
			p.Message = inner.Err.Error()
		}
	}
	if failed := cmp.Or(inner, semantic); failed != nil && !errors.Is(err, json.ErrUnknownName) {
		p.Message = cmp.Or(invalidValueText(failed.GoType, valueAt(document, jsontext.Pointer(p.Field))), p.Message)
	}
	return evaluator.Problems{p}
}

// invalidValueText words the rejection of a value by a type of package model, whose own messages are hashed and so cannot change. It
// returns "" if the decoder's message is adequate.
func invalidValueText(t reflect.Type, value any) string {
	quoted, err := stdjson.Marshal(value)
	if t == nil || value == nil || err != nil {
		return ""
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	text, isString := value.(string)
	_, syntaxErr := duration.Parse(text)
	_, numberErr := strconv.ParseFloat(text, 64)
	fraction, isPercentage := parsePercentage(text)
	switch {
	case t.Kind() == reflect.Float64 && isPercentage:
		return fmt.Sprintf("invalid number %s: write it as the fraction %v", quoted, fraction)
	case t == reflect.TypeFor[model.Percent]() && numberErr == nil:
		return fmt.Sprintf("invalid weight %s: expected a percentage from 0 to 100 as a number, without quotes", quoted)
	case t == reflect.TypeFor[model.Percent]():
		return fmt.Sprintf("invalid weight %s: expected a percentage from 0 to 100, with at most three decimals", quoted)
	case t == reflect.TypeFor[model.Analysis]() && isString:
		return fmt.Sprintf("invalid analysis %s: expected none, or a mapping such as {background: {metrics: [...]}}", quoted)
	case t == reflect.TypeFor[model.Hold]() && (!isString || syntaxErr == nil):
		return fmt.Sprintf("invalid hold %s: expected a positive duration such as 10m, or {} to wait for an operator", quoted)
	case t == reflect.TypeFor[model.Duration]() && syntaxErr == nil:
		return fmt.Sprintf("invalid duration %s: expected whole milliseconds and no minus sign, such as 30s, 10m or 1h30m", quoted)
	}
	return ""
}

// valueAt returns the part of a parsed document that a pointer names, or nil.
func valueAt(value any, pointer jsontext.Pointer) any {
	for token := range pointer.Tokens() {
		fields, _ := value.(map[string]any)
		items, _ := value.([]any)
		if i, err := strconv.Atoi(token); err == nil && i >= 0 && i < len(items) {
			value = items[i]
		} else {
			value = fields[token]
		}
	}
	return value
}

// isNonStringDuration reports whether a duration field was given a value that is not a string.
func isNonStringDuration(e *json.SemanticError) bool {
	return e.GoType == reflect.TypeFor[model.Duration]() && e.JSONKind != '"'
}

// expectedTypeText describes the type that a field expects, with a hint about quotes where it applies.
func expectedTypeText(e *json.SemanticError) string {
	if e.GoType == nil {
		return "of another type"
	}
	want, text := "of type "+strings.TrimPrefix(e.GoType.String(), "fsm."), ", not a string"
	switch e.GoType.Kind() {
	case reflect.Int, reflect.Int64, reflect.Uint64:
		want, text = "a whole number", " without quotes"
	case reflect.Float64:
		want, text = "a number", " such as 0.5, without quotes"
	case reflect.Bool:
		want, text = "true or false", " without quotes"
	case reflect.String:
		want = "a string"
	case reflect.Slice:
		want = "a list"
	case reflect.Struct, reflect.Map:
		want = "a mapping of fields"
	}
	switch {
	case isNonStringDuration(e):
		want = "a duration with its unit, such as 30s, 1h30m or 7d"
	case e.JSONKind == '"':
		want += text
	case want == "a string" && strings.ContainsRune("0tf", rune(e.JSONKind)):
		want += "; put it in quotes"
	}
	return want
}
