package evaluator

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

const hexDigits = "0123456789abcdef"

// isPlain reports whether s needs no escaping in a JSON string.
func isPlain(s string) bool {
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < 0x20 || c == '"' || c == '\\' {
			return false
		} else if c >= utf8.RuneSelf {
			return isPlainUnicode(s[i:])
		}
	}
	return true
}

func isPlainUnicode(s string) bool {
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < 0x20 || c == '"' || c == '\\' {
			return false
		}
	}
	return utf8.ValidString(s)
}

// AppendJSON appends the canonical JSON of v: fields sorted by name, no white space, the shortest escapes, and numbers as ECMAScript
// formats them. Strings without escapes and pre-encoded objects are copied as they are.
func (v Value) AppendJSON(dst []byte) []byte {
	switch v.kind {
	case KindBool:
		return strconv.AppendBool(dst, v.num != 0)
	case KindNumber:
		return appendNumber(dst, v.num)
	case KindString:
		if v.plain {
			dst = append(dst, '"')
			dst = append(dst, v.text...)
			return append(dst, '"')
		}
		return appendString(dst, v.text)
	case KindObject:
		if v.text != "" {
			return append(dst, v.text...)
		}
		return appendFields(dst, v.Fields())
	case KindList:
		dst = append(dst, '[')
		for i, e := range v.Elems() {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = e.AppendJSON(dst)
		}
		return append(dst, ']')
	case KindUnusable:
		return append(dst, v.text...)
	}
	return append(dst, "null"...)
}

func appendFields(dst []byte, members []Attribute) []byte {
	dst = append(dst, '{')
	for i, m := range members {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendString(dst, m.Name)
		dst = append(dst, ':')
		dst = m.Value.AppendJSON(dst)
	}
	return append(dst, '}')
}

// appendNumber writes f as ECMAScript does, except that whole numbers beyond ±(2^53-1) keep their exponent: without it
// they would be read back as integers that float64 cannot hold.
func appendNumber(dst []byte, f float64) []byte {
	switch {
	case f != math.Trunc(f):
		return appendFraction(dst, f)
	case math.Abs(f) <= maxSafeInteger:
		return strconv.AppendInt(dst, int64(f), 10)
	}
	return strconv.AppendFloat(dst, f, 'e', -1, 64)
}

// appendFraction writes a number that is not whole as ECMAScript does: with an exponent, which has no leading zero, only below 1e-6.
func appendFraction(dst []byte, f float64) []byte {
	if math.Abs(f) >= 1e-6 {
		return strconv.AppendFloat(dst, f, 'f', -1, 64)
	}
	dst = strconv.AppendFloat(dst, f, 'e', -1, 64)
	if n := len(dst); dst[n-3] == '-' && dst[n-2] == '0' {
		return append(dst[:n-2], dst[n-1])
	}
	return dst
}

// appendString writes s between quotes with the escapes JSON demands and no others.
// Invalid UTF-8 (only possible in contexts built in Go) becomes U+FFFD.
func appendString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	start := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c < utf8.RuneSelf {
			if c < 0x20 || c == '"' || c == '\\' {
				dst = append(dst, s[start:i]...)
				dst = appendEscape(dst, c)
				start = i + 1
			}
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(s[i:])
		if r == utf8.RuneError && size == 1 {
			dst = append(dst, s[start:i]...)
			dst = append(dst, "\uFFFD"...)
			start = i + 1
		}
		i += size
	}
	dst = append(dst, s[start:]...)
	return append(dst, '"')
}

func appendEscape(dst []byte, c byte) []byte {
	switch c {
	case '"', '\\':
		return append(dst, '\\', c)
	case '\b':
		return append(dst, '\\', 'b')
	case '\t':
		return append(dst, '\\', 't')
	case '\n':
		return append(dst, '\\', 'n')
	case '\f':
		return append(dst, '\\', 'f')
	case '\r':
		return append(dst, '\\', 'r')
	}
	return append(dst, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
}

// SortedValues returns a copy of values in the order of their JSON.
func SortedValues(values []Value) []Value {
	var text []byte
	type span struct{ index, start, end int }
	spans := make([]span, len(values))
	for i, v := range values {
		start := len(text)
		text = v.AppendJSON(text)
		spans[i] = span{i, start, len(text)}
	}
	slices.SortFunc(spans, func(a, b span) int { return bytes.Compare(text[a.start:a.end], text[b.start:b.end]) })
	sorted := slices.Clone(values)
	for i, s := range spans {
		sorted[i] = values[s.index]
	}
	return sorted
}

// MarshalJSON returns the canonical JSON of v.
func (v Value) MarshalJSON() ([]byte, error) { return v.AppendJSON(nil), nil }

// UnmarshalJSON strictly parses one JSON value. Duplicate fields, invalid UTF-8 and more than 32 levels of nesting are errors. A number
// that float64 cannot hold becomes KindUnusable, so that validation can report its location.
func (v *Value) UnmarshalJSON(data []byte) error {
	s := scanner{data: data, copyStrings: true}
	read, err := s.document()
	if err != nil {
		return err
	}
	*v = read.encoded()
	return nil
}

// UnmarshalJSONFrom is UnmarshalJSON for the streaming decoder.
func (v *Value) UnmarshalJSONFrom(dec *jsontext.Decoder) error {
	raw, err := dec.ReadValue()
	if err != nil {
		return err
	}
	return v.UnmarshalJSON(raw)
}

// encoded returns v with the canonical JSON of an object cached, so that encoding it is a single copy.
func (v Value) encoded() Value {
	if v.kind == KindObject {
		v.text = ""
		v.text = string(v.AppendJSON(nil))
	}
	return v
}
