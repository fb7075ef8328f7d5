package engines

import (
	"fmt"
	"math/rand/v2"
)

// generator makes the random choices of a generator.
type generator struct {
	*rand.Rand
	dialect string
}

// valuesByAttribute has few values per attribute, so that conditions often match, and includes edge cases.
var valuesByAttribute = map[string]list{
	"text":    {"pro", "Pro", "free", "ann@shop.example", "an", "example", "", "true", "Zoë"},
	"number":  {0, 1, 5, -4, 2.5, 18, 100},
	"digits":  {"5", "05", "2.5", "-4", "1e2", "18", " 5", "0", "5a"},
	"version": {"2.1.0", "2.1", "2", "v2.1.0", "2.1.0-rc.1", "2.1.0-rc.10", "2.10.3+b", "1.9.9", "2.1.0.7", "02.1.0", "3.0.0"},
	"time":    {"2020-01-01T00:00:00Z", "2020-01-01T01:00:00+01:00", "2021-06-01T12:00:00.5Z", "2019-01-01T00:00:00Z"},
	"truth":   {true, false},
}

var attributes = []string{"text", "number", "digits", "version", "time", "truth"}

func pick[T any](d generator, among ...T) T { return among[d.IntN(len(among))] }

func (d generator) oneIn(n int) bool { return d.IntN(n) == 0 }

// randomSlice returns between least and most elements.
func randomSlice[T any](d generator, least, most int, one func() T) []T {
	all := make([]T, least+d.IntN(most-least+1))
	for i := range all {
		all[i] = one()
	}
	return all
}

// typedValue returns a value of the attribute's own type.
func (d generator) typedValue(attribute string) any { return pick(d, valuesByAttribute[attribute]...) }

// value occasionally returns a value of another type.
func (d generator) value(attribute string) any {
	if d.oneIn(4) {
		attribute = pick(d, attributes...)
	}
	return d.typedValue(attribute)
}

func (d generator) values(attribute string) list {
	return randomSlice(d, 0, 4, func() any { return d.value(attribute) })
}

func (d generator) pattern() string {
	return pick(d, "^p", "o$", `\d+`, "^[A-Z]", "n.*@", "ee|ul", "rue")
}

// userKey returns one of the few keys that flags list, or a random key.
func (d generator) userKey() string { return fmt.Sprint("user-", d.IntN(pick(d, 4, 1_000_000))) }

// attributeValues omits some attributes.
func (d generator) attributeValues(value func(attribute string) any) object {
	traits := object{}
	for _, name := range attributes {
		if !d.oneIn(5) {
			traits[name] = value(name)
		}
	}
	return traits
}

// maybeSet adds a field with probability one half.
func (d generator) maybeSet(to object, name string, value any) {
	if d.oneIn(2) {
		to[name] = value
	}
}

func flagKey(i int) string { return fmt.Sprint("f", i) }

// earlierFlagKey returns the key of a flag before the i-th, or of a missing flag.
func (d generator) earlierFlagKey(i int) string { return flagKey(d.IntN(i+1) - 1) }

func (d generator) contexts(one func() object) []object {
	return randomSlice(d, *contextCount, *contextCount, one)
}
