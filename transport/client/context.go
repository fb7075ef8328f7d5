package client

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

// ContextFrom returns the context with the given attributes. The user's ID is the attribute "targetingKey". An integer or a UUID is
// read as its text there.
//
// A value is converted as encoding/json would encode it: nil is an absent attribute, a time.Time is an RFC 3339 string, a slice is a
// list, and a map or struct is an object. Integers are never rounded. Convert once per request, and reuse the result for every flag.
func ContextFrom(attributes map[string]any) (*evaluator.Context, error) {
	converted := make([]evaluator.Attribute, 0, 8) // a constant capacity stays on the stack, and NewContext makes a copy
	var key string
	for name, v := range attributes {
		value, err := valueOf(v)
		if err != nil {
			return nil, fmt.Errorf("attribute %q: %w", name, err)
		}
		if name == "targetingKey" {
			key = targetingKeyOf(value)
		}
		if name != "targetingKey" || key == "" {
			converted = append(converted, evaluator.Attribute{Name: name, Value: value})
		}
	}
	return evaluator.NewContext(key, converted...), nil
}

// targetingKeyOf returns a string as it is, the digits of an integer, and otherwise "".
func targetingKeyOf(v evaluator.Value) string {
	switch v.Kind() {
	case evaluator.KindString:
		return v.AsString()
	case evaluator.KindBool:
		return ""
	}
	if digits, ok := v.Key(); ok {
		return digits
	}
	return ""
}

// valueOf converts one attribute value. Common types bypass encoding/json, which is much slower.
func valueOf(v any) (evaluator.Value, error) {
	switch v := v.(type) {
	case nil:
		return evaluator.Value{}, nil
	case evaluator.Value:
		return v, nil
	case bool:
		return evaluator.Bool(v), nil
	case string:
		return evaluator.String(v), nil
	case int:
		return integerValue(int64(v))
	case int64:
		return integerValue(v)
	case float64:
		return evaluator.Number(v), nil
	case time.Time:
		return evaluator.String(v.Format(time.RFC3339Nano)), nil
	}
	text, err := json.Marshal(v)
	if err != nil {
		return evaluator.Value{}, err
	}
	var out evaluator.Value
	err = json.Unmarshal(text, &out)
	return out, err
}

// integerValue converts n without rounding, because a rounded account number would identify a different user.
func integerValue(n int64) (out evaluator.Value, err error) {
	if n < 1<<53 && n > -1<<53 {
		return evaluator.Number(float64(n)), nil
	}
	err = out.UnmarshalJSON(strconv.AppendInt(nil, n, 10))
	return out, err
}
