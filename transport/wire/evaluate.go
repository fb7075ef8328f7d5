package wire

import (
	"bytes"
	"math"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hoistflags/hoist/evaluator"
)

// EvaluateCall is an EvaluateRequest as the fast path decodes it. It can be reused. Its fields point into the input and into its own
// buffer, so they are valid only until either is used again.
type EvaluateCall struct {
	Environment []byte
	Key         []byte
	Context     evaluator.Context

	text []byte // the context as JSON, when it came as protobuf
}

// Buffer returns the call's own buffer, which the context points into after ReadProto.
func (c *EvaluateCall) Buffer() []byte { return c.text }

// Field numbers of EvaluateRequest.
const (
	fieldEnvironment = iota + 1
	fieldKey
	fieldContext
)

// ReadProto decodes an EvaluateRequest without reflection. False does not mean invalid: the message is not in the simple form, and the
// caller falls back to the general decoder, which also produces the errors.
func (c *EvaluateCall) ReadProto(data []byte) bool {
	c.Environment, c.Key, c.text = nil, nil, c.text[:0]
	seen := protowire.Number(0) // require ascending, unique field numbers, as encoders write them
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 || kind != protowire.BytesType || number <= seen {
			return false
		}
		seen = number
		body, m := protowire.ConsumeBytes(data[n:])
		if m < 0 {
			return false
		}
		data = data[n+m:]
		switch {
		case number == fieldContext:
			var ok bool
			c.text, ok = appendStruct(c.text, body, 1)
			if !ok {
				return false
			}
		case number == fieldEnvironment && utf8.Valid(body):
			c.Environment = body
		case number == fieldKey && utf8.Valid(body):
			c.Key = body
		default:
			return false
		}
	}
	return c.parse(c.text)
}

// parse parses the context from JSON. Empty input yields an empty context.
func (c *EvaluateCall) parse(text []byte) bool {
	if len(text) == 0 {
		c.Context.TargetingKey, c.Context.Attributes = "", c.Context.Attributes[:0]
		return true
	}
	return evaluator.ParseContext(text, &c.Context) == nil
}

// appendStruct appends a google.protobuf.Struct as JSON.
func appendStruct(dst, data []byte, depth int) ([]byte, bool) {
	dst = append(dst, '{')
	for first := true; len(data) > 0; first = false {
		entry, rest, ok := consume(data, 1)
		if !ok {
			return dst, false
		}
		data = rest
		name, value, ok := consume(entry, 1)
		if !ok || !utf8.Valid(name) {
			return dst, false
		}
		value, rest, ok = consume(value, 2)
		if !ok || len(rest) > 0 {
			return dst, false
		}
		if !first {
			dst = append(dst, ',')
		}
		dst = append(appendText(dst, name), ':')
		if dst, ok = appendValue(dst, value, depth+1); !ok {
			return dst, false
		}
	}
	return append(dst, '}'), true
}

// consume reads one length-delimited field with the given number.
func consume(data []byte, number protowire.Number) (body, rest []byte, ok bool) {
	got, kind, n := protowire.ConsumeTag(data)
	if n < 0 || got != number || kind != protowire.BytesType {
		return nil, nil, false
	}
	body, m := protowire.ConsumeBytes(data[n:])
	if m < 0 {
		return nil, nil, false
	}
	return body, data[n+m:], true
}

// Field numbers of google.protobuf.Value.
const (
	valueNull = iota + 1
	valueNumber
	valueString
	valueBool
	valueStruct
	valueList
)

// appendValue appends a google.protobuf.Value, which must have exactly one field, as JSON. Converting to JSON lets one context parser
// enforce the same limits for all protocols.
func appendValue(dst, data []byte, depth int) ([]byte, bool) {
	number, kind, n := protowire.ConsumeTag(data)
	if n < 0 || depth > maxDepth {
		return dst, false
	}
	size := protowire.ConsumeFieldValue(number, kind, data[n:])
	if n+size != len(data) { // size is negative for an invalid value
		return dst, false
	}
	field := data[n:]
	switch {
	case number == valueNull && kind == protowire.VarintType:
		return append(dst, "null"...), true
	case number == valueNumber && kind == protowire.Fixed64Type:
		bits, _ := protowire.ConsumeFixed64(field)
		f := math.Float64frombits(bits)
		return evaluator.Number(f).AppendJSON(dst), !math.IsNaN(f) && !math.IsInf(f, 0)
	case number == valueBool && kind == protowire.VarintType:
		v, _ := protowire.ConsumeVarint(field)
		return evaluator.Bool(protowire.DecodeBool(v)).AppendJSON(dst), true
	case kind != protowire.BytesType:
		return dst, false
	}
	body, _ := protowire.ConsumeBytes(field)
	switch number {
	case valueString:
		return appendText(dst, body), utf8.Valid(body)
	case valueStruct:
		return appendStruct(dst, body, depth)
	case valueList:
		return appendList(dst, body, depth)
	}
	return dst, false
}

// appendList appends a google.protobuf.ListValue as JSON.
func appendList(dst, data []byte, depth int) ([]byte, bool) {
	dst = append(dst, '[')
	for first := true; len(data) > 0; first = false {
		value, rest, ok := consume(data, 1)
		if !ok {
			return dst, false
		}
		data = rest
		if !first {
			dst = append(dst, ',')
		}
		if dst, ok = appendValue(dst, value, depth+1); !ok {
			return dst, false
		}
	}
	return append(dst, ']'), true
}

// appendText appends a JSON string.
func appendText(dst, text []byte) []byte { return evaluator.String(string(text)).AppendJSON(dst) }

// maxPlainJSON is the largest JSON request that the fast path decodes. It is far below the context size limit, so the canonical form cannot
// exceed that limit.
const maxPlainJSON = 2 << 10

// ReadJSON is like ReadProto for protobuf JSON. It accepts one object with the fields environment, key and context, without escapes or
// exponents.
func (c *EvaluateCall) ReadJSON(data []byte) bool {
	c.Environment, c.Key = nil, nil
	r := plainJSON{rest: data}
	var about []byte
	if len(data) > maxPlainJSON || !r.take('{') {
		return false
	}
	for more := !r.take('}'); more; more = !r.take('}') {
		name, ok := r.text()
		if !ok || !r.take(':') {
			return false
		}
		switch {
		case string(name) == "environment" && c.Environment == nil:
			c.Environment, ok = r.text()
		case string(name) == "key" && c.Key == nil:
			c.Key, ok = r.text()
		case string(name) == "context" && about == nil:
			about, ok = r.object()
		default:
			return false
		}
		if !ok || !r.take(',') && r.peek() != '}' {
			return false
		}
		if r.last == ',' && r.peek() == '}' {
			return false
		}
	}
	return r.peek() == 0 && len(r.rest) == 0 && c.parse(about)
}

// plainJSON scans a simple subset of JSON.
type plainJSON struct {
	rest []byte
	last byte // the last byte that take consumed
}

// peek returns the next non-whitespace byte, or 0 at the end.
func (j *plainJSON) peek() byte {
	for len(j.rest) > 0 && (j.rest[0] == ' ' || j.rest[0] == '\n' || j.rest[0] == '\t' || j.rest[0] == '\r') {
		j.rest = j.rest[1:]
	}
	if len(j.rest) == 0 {
		return 0
	}
	return j.rest[0]
}

// take consumes b if it is the next byte, and reports whether it did.
func (j *plainJSON) take(b byte) bool {
	if j.peek() != b || len(j.rest) == 0 {
		return false
	}
	j.rest, j.last = j.rest[1:], b
	return true
}

// text reads a string without escapes. It is never nil when ok.
func (j *plainJSON) text() (text []byte, ok bool) {
	if !j.take('"') {
		return nil, false
	}
	end := bytes.IndexByte(j.rest, '"')
	if end < 0 {
		return nil, false
	}
	text, j.rest = j.rest[:end:end], j.rest[end+1:]
	for _, b := range text {
		if b < ' ' || b == '\\' {
			return nil, false
		}
	}
	return text, utf8.Valid(text)
}

// object finds the end of an object without validating it. It gives up on what protojson and evaluator.ParseContext might read
// differently: escapes, exponents, long numbers, a negative zero.
func (j *plainJSON) object() (object []byte, ok bool) {
	if j.peek() != '{' {
		return nil, false
	}
	// digits counts the digits of the current number. It distinguishes an exponent from the e in true or false.
	depth, digits, quoted := 0, 0, false
	for i, b := range j.rest {
		switch {
		case b == '\\':
			return nil, false
		case b == '"':
			quoted = !quoted
		case quoted:
			continue
		case b == '{' || b == '[':
			if depth++; depth == maxDepth { // in protobuf, the innermost value counts as one more level
				return nil, false
			}
		case b == '}' || b == ']':
			depth--
		case b >= '0' && b <= '9':
			if digits++; digits > maxDigits || b == '0' && j.rest[i-1] == '-' {
				return nil, false
			}
			continue
		case digits > 0 && (b == 'e' || b == 'E'):
			return nil, false
		case digits > 0 && b == '.':
			continue
		}
		digits = 0
		if depth == 0 {
			object, j.rest = j.rest[:i+1], j.rest[i+1:]
			return object, true
		}
	}
	return nil, false
}

// maxDigits is the largest number of digits that a float64 always represents without loss.
const maxDigits = 15
