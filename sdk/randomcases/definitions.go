package main

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

type object = map[string]any

// generator draws the definitions and contexts of one file.
type generator struct {
	*rand.Rand
	key    string             // of the flag or segment that is being drawn
	flags  int                // how many are finished
	probes map[string][]probe // by the key of the flag or segment

	newUnicode bool // see newLetters
	depth      int  // of the clause that is being drawn, inside others
	inList     bool // it stands inside OpSome
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func several[T any](n int, draw func() T) []T {
	all := make([]T, n)
	for i := range all {
		all[i] = draw()
	}
	return all
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func flagKey(i int) string    { return fmt.Sprint("flag-", i) }
func segmentKey(i int) string { return fmt.Sprint("segment-", i) }

var variantKeys = []string{"a", "b", "c", "none"}

func (g *generator) variant() string { return pick(g, variantKeys...) }

func (g *generator) flag() object {
	kind := pick(g, "boolean", "string", "number", "object")
	values := map[string][]any{
		"boolean": {true, false},
		"string":  {g.text(), "", "ü😀"},
		"number":  {0, -1.5, 9007199254740991},
		"object":  {object{}, object{"list": []any{1, "x", nil}}, object{"__proto__": object{"n": 0.1}}},
	}[kind]
	if g.oneIn(100) {
		return object{"key": g.key, "type": kind, "kind": "config", "value": pick(g, values...)}
	}
	variants := []object{{"key": "a"}, {"key": "b"}, {"key": "c"}, {"key": "none"}}
	for i, value := range values {
		variants[i]["value"] = value
	}
	// Most flags have one rule with one clause: there no other can hide a wrong answer.
	rules := make([]object, pick(g, 0, 1, 1, 1, 1, 1, 1, 1, 2, 2, 5))
	for i := range rules {
		rules[i] = object{"id": fmt.Sprint("rule-", i), "if": g.clauses(), "then": g.serve(true)}
	}
	f := object{"key": g.key, "type": kind, "variants": variants, "rules": rules, "default": g.serve(false),
		"enabled": !g.oneIn(50), "archived": g.oneIn(200), "off": pick(g, "", "a", "b", "none")}
	if g.oneIn(15) {
		f["prerequisites"] = []object{{"flag": g.otherFlag(), "variants": variantKeys[g.IntN(3):]}}
	}
	return f
}

func (g *generator) segment() object {
	keys := several(4, g.word)
	return object{
		"key": g.key, "include": append(keys[:2:2], "7", "true"), "exclude": keys[2:],
		"by":    g.attribute(func() any { return pick[any](g, pick(g, keys...), pick(g, keys...), g.text(), g.text(), 7, true) }),
		"rules": several(g.IntN(3), func() object { return object{"if": g.clauses()} }),
	}
}

// otherFlag is mostly an earlier flag. A later one may close a cycle or not exist, which evaluation has to survive.
func (g *generator) otherFlag() string { return g.refer(flagKey(max(0, g.flags+2-g.IntN(12)))) }

func (g *generator) serve(inRule bool) object {
	serve := object{}
	if g.oneIn(15) {
		serve["label"] = pick(g, evaluator.LabelKill, "rollout/r-1", "experiment/e-1")
	}
	switch {
	case g.oneIn(5):
		serve["split"] = g.split(inRule)
	case g.oneIn(15):
		serve["split"] = g.continuedSplit()
	default:
		serve["variant"] = g.variant()
	}
	return serve
}

func (g *generator) split(inRule bool) object {
	variants := []string{"a", "b", "c"}
	if inRule && g.oneIn(3) {
		variants[g.IntN(3)] = "" // falls through to the next rule
	}
	draw := func() []evaluator.Weight {
		first := g.IntN(100_001)
		second := pick(g, 0, g.IntN(100_001-first), g.IntN(100_001-first))
		return []evaluator.Weight{
			{Variant: variants[0], Weight: first},
			{Variant: variants[1], Weight: second},
			{Variant: variants[2], Weight: 100_000 - first - second},
		}
	}
	// The weights have changed once, so that the ranges are out of order and in pieces.
	before, weights := draw(), draw()
	return object{
		"by": g.attribute(g.bucketingKey), "salt": pick(g, "", g.salt(), g.salt()), "missing": pick(g, "", "", g.variant()),
		"hash":    g.hash(),
		"weights": weights, "ranges": evaluator.Reallocate(evaluator.Reallocate(nil, before), weights),
	}
}

// continuedSplit returns what a rollout serves at some weight after it has started from a split of two variants.
func (g *generator) continuedSplit() *evaluator.Split {
	r := &model.Rollout{Candidate: "a", Stable: "b", Weight: pick(g, 0, model.Percent(g.IntN(100_000)), model.All)}
	r.Split = &evaluator.Split{By: g.attribute(g.bucketingKey), Salt: g.salt(), Hash: g.hash(), Missing: pick(g, "", "a", "b")}
	for range 2 {
		weight := g.IntN(100_000)
		r.Split.Weights = []evaluator.Weight{{Variant: "a", Weight: weight}, {Variant: "b", Weight: 100_000 - weight}}
		if g.oneIn(2) {
			slices.Reverse(r.Split.Weights)
		}
		r.Split.Ranges = evaluator.Reallocate(r.Split.Ranges, r.Split.Weights)
	}
	return r.Effect(nil).Serve.Split
}

func (g *generator) clauses() []object {
	return several(pick(g, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 3, 0), g.clause)
}

// clause draws until the clause is valid by itself. Drawing the whole flag again would make operators with strict values rare.
func (g *generator) clause() object {
	operator := pick(g, append(evaluator.Operators(), evaluator.OpIn, evaluator.OpMatches, evaluator.OpMatches, evaluator.OpCIDR)...)
	switch {
	case g.newUnicode && operator == evaluator.OpMatches,
		g.inList && (operator == evaluator.OpSegment || operator == evaluator.OpPrerequisite),
		g.depth > 2:
		operator = evaluator.OpContains
	}
	probes := g.probes[g.key]
	for range 1000 {
		g.probes[g.key] = probes
		c := g.clauseOf(operator)
		f, err := evaluator.DecodeFlag(encode(object{
			"key": "trial", "type": "string", "variants": []object{{"key": "a", "value": ""}}, "default": object{"variant": "a"},
			"rules": []object{{"id": "r", "if": []object{c}, "then": object{"variant": "a"}}},
		}))
		if err == nil && len(f.Check()) == 0 {
			return c
		}
	}
	panic("clauseOf draws no valid clause of the operator " + operator)
}

func (g *generator) clauseOf(operator string) object {
	c := object{"operator": operator, "negate": g.oneIn(3)}
	// compares draws values with one function, and attributes near them or with the other.
	compares := func(value, attribute func() any, readings ...string) {
		if len(readings) > 0 && g.oneIn(3) {
			c["as"], value, attribute = g.reading(readings...)
		} else {
			c["coerce"] = g.oneIn(2)
		}
		values := several(pick(g, 1, 1, 1, 1, 1, 2, 2, 3, 12), value)
		c["values"], c["ifMissing"], c["scalar"] = values, g.oneIn(3), g.oneIn(5)
		c["attribute"] = g.attribute(func() any { return pick(g, g.near(pick(g, values...)), attribute()) })
		if g.oneIn(100) {
			delete(c, "values")
		}
	}
	switch operator {
	case evaluator.OpIn:
		compares(g.scalar, g.scalar, evaluator.AsNumber, evaluator.AsSize)
		c["ignoreCase"] = g.oneIn(2)
	case evaluator.OpStartsWith, evaluator.OpEndsWith, evaluator.OpContains:
		compares(func() any { return pick(g, g.text(), g.letter(), pick(g, "e+", "e-0", "1", "0.", "5", "tr")) }, g.scalar)
		c["ignoreCase"] = g.oneIn(2)
	case evaluator.OpMatches:
		compares(g.pattern, g.subject)
		c["ignoreCase"] = g.oneIn(3)
	case evaluator.OpLess, evaluator.OpLessEqual, evaluator.OpGreater, evaluator.OpGreaterEqual:
		compares(g.number, func() any { return pick[any](g, g.number(), g.numberText()) },
			evaluator.AsNumber, evaluator.AsSize, evaluator.AsText)
	case evaluator.OpModulo:
		compares(g.smallNumber, g.number, evaluator.AsNumber, evaluator.AsSize)
	case evaluator.OpBefore, evaluator.OpAfter:
		compares(g.instant, func() any { return pick(g, g.instant(), g.looseInstant()) })
	case evaluator.OpSemverEqual, evaluator.OpSemverLess, evaluator.OpSemverLTE, evaluator.OpSemverMore, evaluator.OpSemverGTE:
		compares(g.version, g.version, evaluator.AsFullVersion, evaluator.AsTaggedVersion, evaluator.AsPaddedVersion)
	case evaluator.OpCIDR:
		compares(g.prefix, g.address)
	case evaluator.OpShare:
		c["attribute"], c["salt"], c["ifMissing"] = g.attribute(g.bucketingKey), g.salt(), g.oneIn(3)
		c["hash"], c["scalar"] = g.hash(), g.oneIn(5)
		c["values"] = several(1+g.IntN(2), func() string { return pick(g, "50%", "20-45.5%", "33.333-100%", "0.001%", "10-60%") })
	case evaluator.OpExists:
		c["attribute"] = g.attribute(g.anything)
	case evaluator.OpType:
		c["attribute"], c["ifMissing"] = g.attribute(g.anything), g.oneIn(3)
		c["values"] = several(2, func() string { return pick(g, "string", "number", "boolean", "list", "object") })
	case evaluator.OpAny, evaluator.OpAll:
		c["clauses"] = g.innerClauses()
	case evaluator.OpSome:
		c["attribute"], c["clauses"] = g.some()
		c["ifMissing"] = g.oneIn(3)
	case evaluator.OpSegment:
		c["values"] = several(1+g.IntN(2), func() string { return g.refer(segmentKey(g.IntN(segmentsPerFile + 1))) })
	case evaluator.OpPrerequisite:
		c["attribute"], c["values"], c["ifMissing"] = g.otherFlag(), variantKeys[g.IntN(4):], g.oneIn(3)
	}
	return c
}
