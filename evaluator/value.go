package evaluator

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// ValueKind is the JSON kind of a Value.
type ValueKind uint8

// The kinds of a Value.
const (
	KindNull ValueKind = iota
	KindBool
	KindNumber
	KindString
	KindObject
	KindList
	KindUnusable // a number that float64 cannot hold without loss; it is kept as text and never compared as a number
)

// maxSafeInteger is the largest integer that float64 distinguishes from its neighbours: 2^53-1.
const maxSafeInteger = 1<<53 - 1

// Value is one JSON value. It is immutable and cheap to copy; the zero Value is null. Compare values with Equal, not with ==.
//
// It is a struct because an interface would allocate for each number and need a type switch at each use.
type Value struct {
	kind  ValueKind
	plain bool       // KindString: text needs no escaping in JSON
	num   float64    // KindNumber: the number; KindBool: 1 for true
	text  string     // KindString: the string; KindObject: canonical JSON where it is known; KindUnusable: the literal
	ref   *composite // KindObject and KindList: the contents
}

// composite holds the fields of an object, sorted by name, or the elements of a list. Value refers to it by pointer because most values are
// scalars.
type composite struct {
	fields []Attribute
	elems  []Value
}

// Bool returns a boolean value.
func Bool(b bool) Value {
	if b {
		return Value{kind: KindBool, num: 1}
	}
	return Value{kind: KindBool}
}

// String returns a string value. The bytes are kept as they are.
func String(s string) Value {
	return Value{kind: KindString, plain: isPlain(s), text: s}
}

// Number returns a number value. NaN and the infinities have no JSON form and give a KindUnusable value.
func Number(f float64) Value {
	switch {
	case f == 0: // normalises -0
		return Value{kind: KindNumber}
	case math.IsNaN(f):
		return Value{kind: KindUnusable, text: "null"}
	case math.IsInf(f, 0):
		return Value{kind: KindUnusable, text: "null"}
	}
	return Value{kind: KindNumber, num: f}
}

// Object returns an object with the given fields, sorted by name. If a name is repeated, the last value wins.
func Object(members []Attribute) Value {
	v := Value{kind: KindObject, ref: &composite{fields: sortedFields(members)}}
	v.text = string(v.AppendJSON(nil))
	return v
}

// sortedFields returns a copy of fields that is sorted by name, and has only the last value of a repeated name.
func sortedFields(fields []Attribute) []Attribute {
	// Sorting positions moves one word for each field instead of seven. For the usual number of fields, they stay on the stack.
	order := make([]int, 0, 16)
	for i := range fields {
		order = append(order, i)
	}
	slices.SortStableFunc(order, func(a, b int) int { return strings.Compare(fields[a].Name, fields[b].Name) })
	sorted := make([]Attribute, 0, len(fields))
	for n, i := range order {
		if n+1 == len(order) || fields[order[n+1]].Name != fields[i].Name {
			sorted = append(sorted, fields[i])
		}
	}
	return sorted
}

// List returns a list. Lists occur in contexts and inside objects; no flag serves one.
func List(elems []Value) Value {
	return Value{kind: KindList, ref: &composite{elems: slices.Clone(elems)}}
}

func byName(a, b Attribute) int { return cmp.Compare(a.Name, b.Name) }

// Kind returns the JSON kind.
func (v Value) Kind() ValueKind { return v.kind }

// AsBool returns the boolean, false for other kinds.
func (v Value) AsBool() bool { return v.kind == KindBool && v.num != 0 }

// AsString returns the string, "" for other kinds.
func (v Value) AsString() string {
	if v.kind != KindString {
		return ""
	}
	return v.text
}

// AsNumber returns the number, 0 for other kinds.
func (v Value) AsNumber() float64 {
	if v.kind != KindNumber {
		return 0
	}
	return v.num
}

// Fields returns the fields of an object, sorted by name. The caller must not modify the slice.
func (v Value) Fields() []Attribute {
	if v.ref == nil {
		return nil
	}
	return v.ref.fields
}

// Elems returns the elements of a list; the slice must not be changed.
func (v Value) Elems() []Value {
	if v.ref == nil {
		return nil
	}
	return v.ref.elems
}

// Field returns the named field of an object.
func (v Value) Field(name string) (Value, bool) {
	if m := findAttribute(v.Fields(), name); m != nil {
		return *m, true
	}
	return Value{}, false
}

// Equal reports whether both are the same JSON value. Kinds are never converted.
func (v Value) Equal(o Value) bool {
	if v.kind != o.kind {
		return false
	}
	switch v.kind {
	case KindBool, KindNumber:
		return v.num == o.num
	case KindString, KindUnusable:
		return v.text == o.text
	case KindObject:
		return slices.EqualFunc(v.Fields(), o.Fields(), func(a, b Attribute) bool {
			return a.Name == b.Name && a.Value.Equal(b.Value)
		})
	case KindList:
		return slices.EqualFunc(v.Elems(), o.Elems(), Value.Equal)
	}
	return true
}

// maxIntegerDigits is the length of the largest 64-bit integer.
const maxIntegerDigits = 20

// isLongInteger reports whether v is a 64-bit ID or another integer that is too large to compare. Its text is exact, so it can be a key
// and can be coerced to a string.
func (v *Value) isLongInteger() bool {
	digits := unsigned(v.text)
	return v.kind == KindUnusable && len(digits) <= maxIntegerDigits && isDigits(digits)
}

// depth is 0 for scalars and one more than the deepest inner value for objects and lists.
func (v Value) depth() int {
	deepest := 0
	for _, m := range v.Fields() {
		deepest = max(deepest, m.Value.depth())
	}
	for _, e := range v.Elems() {
		deepest = max(deepest, e.depth())
	}
	if v.kind == KindObject || v.kind == KindList {
		deepest++
	}
	return deepest
}

// exact reports whether every number inside v is one that float64 holds without loss.
func (v Value) exact() bool {
	if v.kind == KindUnusable || (v.kind == KindNumber && v.num == math.Trunc(v.num) && math.Abs(v.num) > maxSafeInteger) {
		return false
	}
	for _, m := range v.Fields() {
		if !m.Value.exact() {
			return false
		}
	}
	return !slices.ContainsFunc(v.Elems(), func(e Value) bool { return !e.exact() })
}
