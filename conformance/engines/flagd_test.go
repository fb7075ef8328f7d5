package engines

import (
	"testing"

	flagd "github.com/open-feature/flagd/core/pkg/evaluator"
	"github.com/open-feature/flagd/core/pkg/logger"
	"github.com/open-feature/flagd/core/pkg/store"
	"github.com/open-feature/flagd/core/pkg/sync"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

func flagdEngine(t *testing.T, q engineInput) (all []map[string]flagResult) {
	log := logger.NewLogger(nil, false)
	definitions, err := store.NewStore(log, []string{"test"})
	require.NoError(t, err)
	engine := flagd.NewJSON(log, definitions)
	require.NoError(t, engine.SetState(sync.DataSync{FlagData: string(encodeJSON(t, q.Document)), Source: "test"}))
	for _, context := range q.Contexts {
		responses := map[string]flagResult{}
		for i := range *flagCount {
			got := engine.ResolveAsAnyValue(t.Context(), "", flagKey(i), context)
			responses[flagKey(i)] = flagResult{convertViaJSON[evaluator.Value](t, got.Value), got.Variant}
		}
		all = append(all, responses)
	}
	return all
}

type flagdGenerator struct{ generator }

// Attributes may be missing, but have the types that the flags expect: flagd's engines disagree among themselves about mixed ones.
func randomFlagdInput(plain generator) engineInput {
	d, all := flagdGenerator{plain}, object{}
	for i := range *flagCount {
		f := object{"state": "ENABLED", "variants": object{"a": 1, "b": 2, "c": 3}, "defaultVariant": "c",
			"targeting": object{"if": list{d.condition(2), d.result(2), d.result(2)}}}
		if d.oneIn(4) {
			f["variants"], f["targeting"] = object{"true": 1, "false": 2, "c": 3}, d.condition(2)
		}
		if d.oneIn(20) {
			f["state"] = "DISABLED"
		}
		all[flagKey(i)] = f
	}
	shared := object{"paying": object{"in": list{jsonLogicVar("text"), list{"pro", "Pro"}}}}
	return engineInput{object{"flags": all, "$evaluators": shared}, d.contexts(func() object {
		c := d.attributeValues(d.typedValue)
		c["targetingKey"], c["account"] = d.userKey(), object{"id": d.userKey()}
		c["roles"] = randomSlice(plain, 1, 3, func() any { return d.typedValue("text") })
		if d.dialect == "v3" && d.oneIn(6) { // for a missing attribute, the JavaScript engines hash a different value than flagd does
			delete(c, "account")
		}
		return c
	})}
}

// typedValue avoids short versions for the first JavaScript engine, which cannot parse them although flagd can.
func (g flagdGenerator) typedValue(name string) any {
	if name == "version" && g.dialect == "v1" {
		return pick(g.generator, "2.1.0", "v2.1.0", "2.1.0-rc.1", "2.10.3+b", "3.0.0", "2.1.0.7")
	}
	return g.generator.typedValue(name)
}

// comparison gives the attribute a default where the JavaScript engines, unlike flagd, would treat a missing value as 0.
func (g flagdGenerator) comparison(operator, name string) object {
	v := g.typedValue(name)
	if g.dialect != "v3" && (v == 0 || v == false || v == "") {
		return object{operator: list{object{"var": list{name, g.typedValue(name)}}, v}}
	}
	return object{operator: list{jsonLogicVar(name), v}}
}

func jsonLogicVar(name string) object { return object{"var": name} }

func (g flagdGenerator) result(depth int) any {
	switch n := g.IntN(4); {
	case depth == 0 || n == 0:
		return pick[any](g.generator, "a", "b", "c", nil)
	case n == 1:
		return object{"if": list{g.condition(1), g.result(depth - 1), g.condition(1), g.result(depth - 1)}}
	}
	args := pick(g.generator, list{}, list{jsonLogicVar("account.id")}, list{
		object{"cat": list{jsonLogicVar("$flagd.flagKey"), jsonLogicVar("account.id"), "x"}},
	})
	if g.dialect != "v1" && g.oneIn(4) {
		return object{"fractional": append(args, list{object{"if": list{g.condition(0), "a", "b"}}, 25}, list{g.result(depth - 1), 75})}
	}
	weight := pick[any](g.generator, g.IntN(100), object{"if": list{g.condition(0), 0, 70}})
	return object{"fractional": append(args, list{"a", weight}, list{"b"}, list{"c", g.IntN(50)})}
}

func (g flagdGenerator) condition(depth int) object {
	if depth > 0 && g.oneIn(2) {
		return pick(g.generator, object{"!": list{g.condition(depth - 1)}}, object{
			pick(g.generator, "and", "or"): list{g.condition(depth - 1), g.condition(depth - 1)},
		})
	}
	name, order := pick(g.generator, "text", "number", "truth"), pick(g.generator, "<", "<=", ">", ">=")
	return pick(g.generator,
		g.comparison(pick(g.generator, "==", "!=", "===", "!=="), name),
		g.comparison(order, "number"),
		object{"<=": list{1, object{"var": list{"number", 3}}, 18}},
		object{"==": list{object{"%": list{object{"var": list{"number", 3}}, 3}}, g.IntN(3)}},
		object{order: list{jsonLogicVar("$flagd.timestamp"), 1_600_000_000}},
		object{"!!": list{jsonLogicVar(name)}},
		object{"in": list{jsonLogicVar("text"), list{g.typedValue("text"), g.typedValue("text")}}},
		object{"in": list{pick(g.generator, "an", "pro"), jsonLogicVar(pick(g.generator, "roles", "text"))}},
		object{
			pick(g.generator, "some", "all", "none"): list{
				jsonLogicVar("roles"), object{"==": list{jsonLogicVar(""), g.typedValue("text")}},
			},
		},
		object{pick(g.generator, "starts_with", "ends_with"): list{jsonLogicVar("text"), g.typedValue("text")}},
		object{"sem_ver": list{jsonLogicVar("version"), pick(g.generator, order, "=", "!=", "^", "~"), g.typedValue("version")}},
		object{"$ref": "paying"})
}
