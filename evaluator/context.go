package evaluator

import (
	"slices"
	"strings"
)

// targetingKey is the attribute name by which clauses and splits refer to Context.TargetingKey.
const targetingKey = "targetingKey"

// Attribute is a named value: an attribute of a context or a field of an object.
type Attribute struct {
	Name  string
	Value Value
}

// Context describes the user for whom a flag is evaluated. Attributes must be unique and sorted bytewise by name; NewContext and
// ParseContext guarantee this.
//
// Only clauses (such as exists) distinguish an absent targeting key from an empty one. TargetingKey is "" in both cases, but an empty key
// is also listed in Attributes.
type Context struct {
	TargetingKey string
	Attributes   []Attribute
}

// NewContext returns a context with the given attributes, which may be in any order. If a name is repeated, the last value wins.
func NewContext(key string, attributes ...Attribute) *Context {
	c := &Context{TargetingKey: key, Attributes: sortedFields(attributes)}
	// A non-empty key takes precedence over an attribute named targetingKey.
	if i, ok := slices.BinarySearchFunc(c.Attributes, targetingKey, compareName); ok && key != "" {
		c.Attributes = slices.Delete(c.Attributes, i, i+1)
	}
	return c
}

// compareName orders an attribute against a name, for binary searches.
func compareName(a Attribute, name string) int { return strings.Compare(a.Name, name) }

// linearSearch is the largest number of attributes for which a linear scan beats a binary search.
const linearSearch = 8

// findAttribute returns the value of the attribute called name, nil when there is none.
func findAttribute(sorted []Attribute, name string) *Value {
	if len(sorted) <= linearSearch {
		for i := range sorted {
			if sameText(sorted[i].Name, name) {
				return &sorted[i].Value
			}
		}
		return nil
	}
	low, high := 0, len(sorted)
	for low < high {
		middle := int(uint(low+high) >> 1)
		if sorted[middle].Name < name {
			low = middle + 1
		} else {
			high = middle
		}
	}
	if low < len(sorted) && sorted[low].Name == name {
		return &sorted[low].Value
	}
	return nil
}

// selector is an attribute reference resolved at compile time: a plain name, or the steps of a JSON pointer.
type selector struct {
	name  string
	steps []string // pointer segments after name
	key   bool     // name is targetingKey
}

// parseSelector parses an attribute reference. With a leading slash it is a JSON pointer (RFC 6901). Otherwise the whole string is the
// name, including any dots.
func parseSelector(reference string) (selector, bool) {
	if !strings.HasPrefix(reference, "/") {
		return selector{name: reference, key: reference == targetingKey}, reference != ""
	}
	steps := strings.Split(reference[1:], "/")
	for i, step := range steps {
		if strings.Count(step, "~") != strings.Count(step, "~0")+strings.Count(step, "~1") || step == "" {
			return selector{}, false
		}
		steps[i] = strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")
	}
	return selector{name: steps[0], steps: steps[1:], key: steps[0] == targetingKey && len(steps) == 1}, true
}

// find returns the selected attribute, nil when it is absent or null.
func (sel *selector) find(c *Context) *Value {
	v := findAttribute(c.Attributes, sel.name)
	if len(sel.steps) > 0 {
		return sel.within(v)
	}
	if v == nil || v.kind == KindNull {
		return nil
	}
	return v
}

// within follows the remaining pointer segments from v, the value of the attribute sel.name.
func (sel *selector) within(v *Value) *Value {
	for i := range sel.steps {
		if v == nil || v.kind != KindObject {
			return nil
		}
		v = findAttribute(v.ref.fields, sel.steps[i])
	}
	if v == nil || v.kind == KindNull {
		return nil
	}
	return v
}

// keyValue is the targeting key as a value.
func (c *Context) keyValue() Value { return Value{kind: KindString, text: c.TargetingKey} }

// AppendCanonical appends the canonical JSON of the context, with all fields including the targeting key sorted by name. Equal contexts
// give equal bytes, regardless of how their input was formatted.
func (c *Context) AppendCanonical(dst []byte) []byte {
	dst = append(dst, '{')
	comma := false
	member := func(name string, v Value) {
		if comma {
			dst = append(dst, ',')
		}
		comma = true
		dst = appendString(dst, name)
		dst = append(dst, ':')
		dst = v.AppendJSON(dst)
	}
	keyDone := c.TargetingKey == "" // an explicit empty key is already in Attributes
	for _, a := range c.Attributes {
		if !keyDone && a.Name > targetingKey {
			keyDone = true
			member(targetingKey, c.keyValue())
		}
		member(a.Name, a.Value)
	}
	if !keyDone {
		member(targetingKey, c.keyValue())
	}
	return append(dst, '}')
}
