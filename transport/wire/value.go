package wire

import (
	"errors"
	"fmt"
	"math"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/evaluator"
)

// maxDepth is the maximum nesting depth of a value, the same as for JSON.
const maxDepth = 32

// DecodeValue converts a message to a value. It returns evaluator.Problems at field for a non-finite number, an unset kind, or nesting
// deeper than 32.
func DecodeValue(m *structpb.Value, field string) (evaluator.Value, error) {
	v, err := decodeValue(m, 1)
	return v, below(field, err)
}

// below prefixes the fields of the problems in err, which may be nil. Paths are built only for an error, because one for every value would
// take quadratic time with long names or deep nesting.
func below(prefix string, err error) error {
	if err == nil {
		return nil
	}
	problems, _ := errors.AsType[evaluator.Problems](err)
	for i := range problems {
		problems[i].Field = prefix + problems[i].Field
	}
	return err
}

// decodeValue implements DecodeValue. The depth limit protects the stack, because a small message can nest thousands of values.
func decodeValue(m *structpb.Value, depth int) (evaluator.Value, error) {
	if depth > maxDepth {
		return evaluator.Value{}, problem("", "value.depth", fmt.Sprintf("nested deeper than %d", maxDepth))
	}
	switch kind := m.GetKind().(type) {
	case *structpb.Value_NullValue:
		return evaluator.Value{}, nil
	case *structpb.Value_BoolValue:
		return evaluator.Bool(kind.BoolValue), nil
	case *structpb.Value_StringValue:
		return evaluator.String(kind.StringValue), nil
	case *structpb.Value_NumberValue:
		if math.IsNaN(kind.NumberValue) || math.IsInf(kind.NumberValue, 0) {
			return evaluator.Value{}, problem("", "value.number", "must be a finite number")
		}
		return evaluator.Number(kind.NumberValue), nil
	case *structpb.Value_StructValue:
		return decodeStruct(kind.StructValue, depth)
	case *structpb.Value_ListValue:
		elems := make([]evaluator.Value, len(kind.ListValue.GetValues()))
		for i, elem := range kind.ListValue.GetValues() {
			v, err := decodeValue(elem, depth+1)
			if err != nil {
				return evaluator.Value{}, below(fmt.Sprintf("/%d", i), err)
			}
			elems[i] = v
		}
		return evaluator.List(elems), nil
	}
	return evaluator.Value{}, problem("", "value.unset", "has no value; leave it out or send null")
}

func decodeStruct(m *structpb.Struct, depth int) (evaluator.Value, error) {
	members := make([]evaluator.Attribute, 0, len(m.GetFields()))
	for name, member := range m.GetFields() {
		v, err := decodeValue(member, depth+1)
		if err != nil {
			return evaluator.Value{}, below("/"+escapePointer(name), err)
		}
		members = append(members, evaluator.Attribute{Name: name, Value: v})
	}
	return evaluator.Object(members), nil
}

// EncodeValue converts a value to a message. Null and unusable values become NullValue.
func EncodeValue(v evaluator.Value) *structpb.Value {
	switch v.Kind() {
	case evaluator.KindBool:
		return structpb.NewBoolValue(v.AsBool())
	case evaluator.KindNumber:
		return structpb.NewNumberValue(v.AsNumber())
	case evaluator.KindString:
		return structpb.NewStringValue(v.AsString())
	case evaluator.KindObject:
		fields := make(map[string]*structpb.Value, len(v.Fields()))
		for _, member := range v.Fields() {
			fields[member.Name] = EncodeValue(member.Value)
		}
		return structpb.NewStructValue(&structpb.Struct{Fields: fields})
	case evaluator.KindList:
		elems := make([]*structpb.Value, len(v.Elems()))
		for i, elem := range v.Elems() {
			elems[i] = EncodeValue(elem)
		}
		return structpb.NewListValue(&structpb.ListValue{Values: elems})
	}
	return structpb.NewNullValue()
}

// DecodeContext reads an evaluation context. It goes through evaluator.ParseContext, so that its limits and its errors
// (*evaluator.ContextError) are those of every API.
func DecodeContext(m *structpb.Struct, c *evaluator.Context) error {
	if m == nil {
		*c = evaluator.Context{}
		return nil
	}
	if countValues(structpb.NewStructValue(m)) > maxContextValues {
		return &evaluator.ContextError{
			Code:   evaluator.ErrorInvalidContext,
			Detail: fmt.Sprintf("the context has more than %d values", maxContextValues),
		}
	}
	v, err := decodeStruct(m, 1)
	if err != nil {
		return &evaluator.ContextError{Code: evaluator.ErrorInvalidContext, Detail: "context " + err.Error()}
	}
	return evaluator.ParseContext(v.AppendJSON(nil), c)
}

// maxContextValues exceeds the values of any valid context, which has at most 64 KiB of JSON.
const maxContextValues = 32 << 10

func countValues(m *structpb.Value) int {
	n := 1
	for _, field := range m.GetStructValue().GetFields() {
		n += countValues(field)
	}
	for _, item := range m.GetListValue().GetValues() {
		n += countValues(item)
	}
	return n
}

func problem(field, code, message string) error {
	return evaluator.Problems{{Field: field, Code: code, Message: message}}
}

// escapePointer makes a member name usable in a JSON pointer (RFC 6901).
func escapePointer(name string) string {
	clean := true
	for i := range len(name) {
		clean = clean && name[i] != '~' && name[i] != '/'
	}
	if clean {
		return name
	}
	out := make([]byte, 0, len(name)+2)
	for i := range len(name) {
		switch name[i] {
		case '~':
			out = append(out, "~0"...)
		case '/':
			out = append(out, "~1"...)
		default:
			out = append(out, name[i])
		}
	}
	return string(out)
}
