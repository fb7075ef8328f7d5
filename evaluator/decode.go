package evaluator

import (
	"bytes"
	"errors"
	"reflect"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator/message"
)

// DecodeFlag strictly decodes one flag. It rejects unknown, duplicate and mis-cased fields with Problems that have the field's path and a
// code that starts with "decode.". It does not validate the flag; see Check.
func DecodeFlag(data []byte) (*Flag, error) {
	if f, rest, ok := readFlag(data, true); ok && len(rest) == 0 {
		return f, nil
	}
	return decodeFlag(data)
}

func decodeFlag(data []byte) (*Flag, error) {
	f := new(Flag)
	if err := decodeDefinition(data, f); err != nil {
		return nil, err
	}
	return f, nil
}

// DecodeSegment reads one segment as DecodeFlag reads flags.
func DecodeSegment(data []byte) (*Segment, error) {
	if s, rest, ok := readSegment(data, true); ok && len(rest) == 0 {
		return s, nil
	}
	return decodeSegment(data)
}

func decodeSegment(data []byte) (*Segment, error) {
	s := new(Segment)
	if err := decodeDefinition(data, s); err != nil {
		return nil, err
	}
	return s, nil
}

var errNullItem = errors.New("decode.null")

// rejectNullItems fails on a null list item, which the JSON library would decode as a zero value. The zero value of a segment
// rule matches all users. A Value may be null; Check validates it.
var rejectNullItems = json.WithUnmarshalers(json.UnmarshalFromFunc(func(d *jsontext.Decoder, into any) error {
	if _, isValue := into.(*Value); !isValue && d.PeekKind() == 'n' {
		if parent, _ := d.StackIndex(d.StackDepth()); parent == '[' {
			return errNullItem
		}
	}
	return errors.ErrUnsupported // use the default decoding
}))

// decodeDefinition is Decode for flags and segments.
func decodeDefinition(data []byte, into any) error {
	if !bytes.Contains(data, []byte("null")) { // skips a call per key of a large segment
		return Decode(data, into)
	}
	return decodeProblems(json.Unmarshal(data, into, json.RejectUnknownMembers(true), rejectNullItems))
}

// FlagOf is like DecodeFlag, but the flag's strings point into record instead of being copied. The caller must never modify record.
func FlagOf(record []byte) (*Flag, error) {
	if f, rest, ok := readFlag(record, false); ok && len(rest) == 0 {
		return f, nil
	}
	return decodeFlag(record)
}

// SegmentOf is like DecodeSegment, but the segment's strings point into record. The caller must never modify record.
func SegmentOf(record []byte) (*Segment, error) {
	if s, rest, ok := readSegment(record, false); ok && len(rest) == 0 {
		return s, nil
	}
	return decodeSegment(record)
}

// CutFlag decodes a flag in canonical form from the start of data and returns the remaining bytes. ok is false if data does not start with
// a canonical flag.
func CutFlag(data []byte) (f *Flag, rest []byte, ok bool) { return readFlag(data, true) }

// describeKind names a JSON kind in terms that also suit YAML input.
func describeKind(kind jsontext.Kind) message.Text {
	switch kind {
	case '{':
		return message.Of("an object")
	case '[':
		return message.Of("a list")
	case '"':
		return message.Of("a string")
	case '0':
		return message.Of("a number")
	}
	return message.Of(kind.String()) // true, false, null
}

// wrongType returns the message for a JSON value of the wrong kind. It names the expected kind if type t accepts only one.
func wrongType(kind jsontext.Kind, t reflect.Type) message.Text {
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	expected := reflect.Invalid
	if t != nil {
		expected = t.Kind()
	}
	switch expected {
	case reflect.Bool:
		return message.Format("expected true or false, got %s", describeKind(kind))
	case reflect.String:
		return message.Format("expected a string, got %s", describeKind(kind))
	case reflect.Int, reflect.Int32, reflect.Int64, reflect.Uint32, reflect.Uint64, reflect.Float64:
		return message.Format("expected a number, got %s", describeKind(kind))
	case reflect.Slice:
		return message.Format("expected a list, got %s", describeKind(kind))
	case reflect.Struct, reflect.Map:
		return message.Format("expected an object, got %s", describeKind(kind))
	}
	return message.Format("%s is not valid for this field", describeKind(kind))
}

// Decode strictly decodes user-written JSON. The error, if any, is a Problems that names the field.
//
// The JSON library reports only the first error, in terms of Go types. Decode adds a code, a JSON pointer and, for a type mismatch, the
// expected type.
func Decode(data []byte, into any) error {
	return decodeProblems(json.Unmarshal(data, into, json.RejectUnknownMembers(true)))
}

// decodeProblems converts an error of the JSON library to Problems. It returns nil for nil.
func decodeProblems(err error) error {
	if err == nil {
		return nil
	}
	field, code, text := "", "decode.syntax", message.Of(err.Error())
	var semantic *json.SemanticError
	var syntactic *jsontext.SyntacticError
	var inner *syntaxError
	switch {
	case errors.As(err, &inner): // inside a Value; the position is within that value
		text = message.Format("not valid JSON: %v of the value", inner)
	case errors.Is(err, errNullItem):
		code = "decode.null"
		text = message.Of("list item is null: remove it, or fill it in")
	case errors.Is(err, json.ErrUnknownName):
		code = "decode.unknown"
		text = message.Of("unknown field; remove it or correct its spelling (names are case-sensitive)")
	case errors.Is(err, jsontext.ErrDuplicateName):
		code = "decode.duplicate"
		text = message.Of("duplicate field; remove one occurrence")
	}
	if errors.As(err, &syntactic) {
		field = string(syntactic.JSONPointer)
		if code == "decode.syntax" && inner == nil {
			text = message.Format("not valid JSON: %v at byte %d", syntactic.Err, syntactic.ByteOffset)
		}
	} else if errors.As(err, &semantic) {
		field = string(semantic.JSONPointer)
		if code == "decode.syntax" && inner == nil {
			code = "decode.type"
			text = wrongType(semantic.JSONKind, semantic.GoType)
			if semantic.JSONKind == '0' && len(semantic.JSONValue) > 0 {
				text = message.Format("expected an integer, got %s", string(semantic.JSONValue))
			}
			if semantic.GoType == reflect.TypeFor[time.Time]() {
				text = message.Of("invalid timestamp: expected RFC 3339 with an offset, such as 2026-05-04T12:00:00Z")
			}
			if semantic.JSONPointer.LastToken() == "weight" {
				text = message.Format("%s: a weight counts thousandths of a percent, so 33.3 %% is 33300", text)
			}
		}
	}
	return Problems{newProblem(field, code, text)}
}
