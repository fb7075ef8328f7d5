package main

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
)

// What imported flags say: the hashes of other systems, their ways to read attributes, and clauses inside clauses.

func (g *generator) hash() string {
	if g.oneIn(4) {
		return ""
	}
	return pick(g, evaluator.HashRoxMD5, evaluator.HashLaunchDarkly, evaluator.HashUnleash, evaluator.HashUnleashVariants,
		evaluator.HashFlagdV1, evaluator.HashFlagdV2, evaluator.HashFlagdV3, evaluator.HashGrowthBookV1, evaluator.HashGrowthBookV2,
		evaluator.HashFlagsmith, evaluator.HashGOFF,
		pick(g, evaluator.HashUnleashVariants, evaluator.HashGOFF)+pick(g, "/1", "/3", "/2147483647"))
}

func (g *generator) salt() string {
	return pick(g, "", "", evaluator.KeyPlaceholder) + g.word() + pick(g, "", "", evaluator.KeyPlaceholder, evaluator.KeyPlaceholder+"$&")
}

// reading draws one of the values of Clause.As, with how to draw the values of such a clause and its attributes.
func (g *generator) reading(among ...string) (as string, value, attribute func() any) {
	switch as = pick(g, among...); as {
	case evaluator.AsNumber:
		return as, g.smallNumber, func() any { return pick(g, any(g.numberText()), g.scalar()) }
	case evaluator.AsSize:
		return as, g.smallNumber, func() any { return several(g.IntN(4), g.anything) }
	case evaluator.AsText:
		text := func() any { return pick(g, g.text(), pick(g, "😀", "\ufffd")) }
		return as, text, text
	}
	return as, func() any { return fmt.Sprint(g.version()) }, g.version
}

func (g *generator) smallNumber() any { return pick(g, 0, 0, 1, 1, 2, 3, 0.5, -1) }

func (g *generator) innerClauses() []object {
	g.depth++
	defer func() { g.depth-- }()
	return several(pick(g, 1, 1, 2, 3), g.clause)
}

// some draws the clauses about an element, and the attribute that is a list of such elements.
func (g *generator) some() (attribute string, clauses []object) {
	outer, inList := g.probes[g.key], g.inList
	g.probes[g.key], g.inList = nil, true
	clauses = g.innerClauses()
	inner := g.probes[g.key]
	g.probes[g.key], g.inList = outer, inList
	return g.attribute(func() any { return several(g.IntN(3), func() any { return g.context(inner)[evaluator.Item] }) }), clauses
}
