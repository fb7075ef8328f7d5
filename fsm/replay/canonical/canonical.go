// Package canonical finds the fields of a stored flag or segment without decoding it. A record must be a JSON object without whitespace,
// as the methods Canonical of package evaluator return it. Its first field, the key, is never found.
package canonical

import (
	"bytes"
	"slices"
)

// From returns the end of a record, from the comma before the first top-level field that has one of the names, or nil if there is none.
func From(record []byte, names ...string) []byte {
	for at := nextField(record, 1); at < len(record); at = nextField(record, at+1) {
		name, _, _ := bytes.Cut(record[at+len(`,"`):], []byte(`"`))
		for _, wanted := range names {
			if string(name) == wanted {
				return record[at:]
			}
		}
	}
	return nil
}

// EndDates returns the field until of a record, with its comma, or nil. It reads no further than the fields that can precede it.
func EndDates(record []byte) []byte {
	rest := From(record, "until", "value", "enabled", "variants", "by", "include", "exclude", "rules")
	if !bytes.HasPrefix(rest, []byte(`,"until":`)) {
		return nil
	}
	return rest[:nextField(rest[:len(rest)-len("}")], 1)]
}

// WithoutEndDates returns a copy of a record without the field until, or the record itself if it has none.
func WithoutEndDates(record []byte) []byte {
	dates := EndDates(record)
	if dates == nil {
		return record
	}
	rest := From(record, "until")
	return slices.Concat(record[:len(record)-len(rest)], rest[len(dates):])
}

// SameField reports whether two records have the same value in a top-level field, or both lack the field.
func SameField(a, b []byte, name string) bool {
	return bytes.Equal(field(a, name), field(b, name))
}

func field(record []byte, name string) []byte {
	rest := bytes.TrimSuffix(From(record, name), []byte("}")) // which closes the record
	return rest[:nextField(rest, 1)]
}

// nextField returns the index of the next comma between top-level fields, or len(record). The search starts at the top level.
func nextField(record []byte, at int) int {
	for depth, quoted := 0, false; at < len(record); at++ {
		switch c := record[at]; {
		case quoted && c == '\\':
			at++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		case c == ',' && depth == 0:
			return at
		}
	}
	return len(record)
}
