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

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// randomSlice returns between least and most elements.
func randomSlice[T any](d generator, least, most int, one func() T) []T {
	all := make([]T, least+d.IntN(most-least+1))
	for i := range all {
		all[i] = one()
	}
	return all
}

// typedValue returns a value of the attribute's own type.
func (g generator) typedValue(attribute string) any { return pick(g, valuesByAttribute[attribute]...) }

// value occasionally returns a value of another type.
func (g generator) value(attribute string) any {
	if g.oneIn(4) {
		attribute = pick(g, attributes...)
	}
	return g.typedValue(attribute)
}

func (g generator) values(attribute string) list {
	return randomSlice(g, 0, 4, func() any { return g.value(attribute) })
}

func (g generator) pattern() string {
	return pick(g, "^p", "o$", `\d+`, "^[A-Z]", "n.*@", "ee|ul", "rue")
}

// userKey returns one of the few keys that flags list, or a random key.
func (g generator) userKey() string { return fmt.Sprint("user-", g.IntN(pick(g, 4, 1_000_000))) }

// attributeValues omits some attributes.
func (g generator) attributeValues(value func(attribute string) any) object {
	traits := object{}
	for _, name := range attributes {
		if !g.oneIn(5) {
			traits[name] = value(name)
		}
	}
	return traits
}

// maybeSet adds a field with probability one half.
func (g generator) maybeSet(to object, name string, value any) {
	if g.oneIn(2) {
		to[name] = value
	}
}

func flagKey(i int) string { return fmt.Sprint("f", i) }

// earlierFlagKey returns the key of a flag before the i-th, or of a missing flag.
func (g generator) earlierFlagKey(i int) string { return flagKey(g.IntN(i+1) - 1) }

func (g generator) contexts(one func() object) []object {
	return randomSlice(g, *contextCount, *contextCount, one)
}
