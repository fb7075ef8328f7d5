package engines

import (
	"encoding/json"
	"fmt"
	"strings"
)

type goffGenerator struct{ generator }

func randomGOFFInput(plain generator) engineInput {
	d, all := goffGenerator{plain}, object{}
	for i := range *flagCount {
		all[flagKey(i)] = d.flag()
	}
	return engineInput{all, d.contexts(func() object {
		c := d.attributeValues(d.value)
		c["typed"], c["team"] = d.attributeValues(d.typedValue), object{
			"id": pick[any](plain, d.userKey(), d.userKey()+"ë", d.userKey(), "", 5, nil),
		}
		c["amount"], c["path"] = float64(d.IntN(13)-6)/2, pick[any](plain, `a\b`, `a\\b`, list{"pro"})
		d.maybeSet(c, "anonymous", d.oneIn(2))
		if !d.oneIn(8) {
			c["targetingKey"] = d.userKey()
		}
		return c
	})}
}

func startOfYear(year int) string { return fmt.Sprint(year, "-01-01T00:00:00Z") }

func (g goffGenerator) flag() object {
	f := object{"variations": object{"a": 1, "B": 2, "c": 3}, "defaultRule": g.serve(), "disable": g.oneIn(30),
		"targeting": list{g.rule("first"), g.rule("second")}[:pick(g.generator, 0, 1, 2, 2, 2)]}
	if g.oneIn(6) {
		f["bucketingKey"] = pick(g.generator, "team.id", "text")
	}
	if g.oneIn(8) {
		f["experimentation"] = g.period()
	}
	if g.oneIn(3) {
		f["scheduledRollout"] = randomSlice(g.generator, 1, 3, g.scheduledStep)
	} else if g.oneIn(10) {
		f["defaultRule"] = g.progressiveRollout()
		f["scheduledRollout"] = list{
			object{"date": startOfYear(2020), "defaultRule": object{"progressiveRollout": object{"end": object{"percentage": 60}}}},
		}
	}
	return f
}

func (g goffGenerator) period() object {
	return object{pick(g.generator, "start", "end"): startOfYear(pick(g.generator, 2020, 2200))}
}

func (g goffGenerator) scheduledStep() object {
	step := pick(g.generator, object{"defaultRule": g.serve()}, object{"targeting": list{g.rule(pick(g.generator, "first", "third"))}},
		object{"defaultRule": object{"percentage": object{"a": -1, "B": 30}}}, object{"variations": object{"a": g.IntN(9)}},
		object{"experimentation": g.period()}, object{"disable": g.oneIn(4)})
	if !g.oneIn(8) {
		step["date"] = startOfYear(pick(g.generator, 2019, 2020, 2021, 2200))
	}
	return step
}

func (g goffGenerator) serve() object {
	if g.oneIn(2) {
		return object{"variation": pick(g.generator, "a", "B", "c")}
	}
	share := float64(g.IntN(10_000)) / 100
	return pick(g.generator, g.progressiveRollout(), object{"percentage": object{"a": share, "c": 100 - share}},
		object{"percentage": object{"a": g.IntN(50), "B": 1 + g.IntN(50), "c": g.IntN(50)}})
}

// progressiveRollout returns a rollout that has ended or not yet begun, so that recorded results stay valid.
func (g goffGenerator) progressiveRollout() object {
	year := pick(g.generator, 2020, 2020, 2200)
	end := object{"variation": "c", "date": startOfYear(year + 1)}
	g.maybeSet(end, "percentage", 20+g.IntN(80))
	return object{
		"progressiveRollout": object{"initial": object{"variation": "a", "percentage": g.IntN(20), "date": startOfYear(year)}, "end": end},
	}
}

func (g goffGenerator) rule(name string) object {
	r := g.serve()
	r["name"], r["disable"], r["query"] = name, g.oneIn(12), g.query(2)
	if g.oneIn(4) {
		text, _ := json.Marshal(g.jsonLogic(1)) // of plain values
		r["query"] = string(text)
	} else if g.oneIn(15) {
		r["query"] = ""
	}
	return r
}

func (g goffGenerator) query(depth int) string {
	if depth > 0 && g.oneIn(2) {
		chain := g.query(depth-1) + pick(g.generator, " and ", " or ", " or \n  ") + g.query(depth-1)
		return fmt.Sprintf(pick(g.generator, "%s", "%s", "(%s)", "( %s )", "not (%s)", "NOT(%s)"), chain)
	}
	equal := pick(g.generator, "eq", "ne", "==", "!=", "EQ", "NE")
	order := pick(g.generator, equal, equal, "lt", "le", "gt", "ge", "<", "<=", ">", ">=", "GT")
	text := func() string { return fmt.Sprintf("%q", g.typedValue("text")) }
	return strings.Join(pick(g.generator,
		[]string{pick(g.generator, "text", "typed.text"), pick(g.generator, equal, "co", "sw", "ew"), text()},
		[]string{"text", "in", "[" + strings.Join(randomSlice(g.generator, 1, 3, text), ", ") + "]"},
		[]string{pick(g.generator, "number", "amount"), order, fmt.Sprint(g.IntN(5)-2) + pick(g.generator, "", "", ".0", ".5")},
		[]string{pick(g.generator, "number", "amount"), "IN", pick(g.generator, "[0,2,5]", "[2.5, -1.0]")},
		[]string{"version", order, pick(g.generator, "2.1.0", "2.10.3+c", "2.1.0-rc.2", "2.1.0-10")},
		[]string{pick(g.generator, "truth", "anonymous"), equal, pick(g.generator, "true", "false", "null")},
		[]string{pick(g.generator, "key", "targetingKey"), pick(g.generator, equal, "sw"), pick(g.generator, `"USER-1"`, `""`)},
		[]string{"path", equal, pick(g.generator, `"a\\b"`, `"pro"`)},
		[]string{pick(g.generator, "text", "typed.number", "key", "anonymous"), "pr"}), " ")
}

// jsonLogic compares attributes of the expected type, as randomFlagdInput does.
func (g goffGenerator) jsonLogic(depth int) object {
	if depth > 0 && g.oneIn(2) {
		return pick(g.generator, object{"!": list{g.jsonLogic(0)}},
			object{pick(g.generator, "and", "or"): list{g.jsonLogic(0), g.jsonLogic(0)}})
	}
	name, equal := pick(g.generator, "text", "number", "truth"), pick(g.generator, "==", "!=", "===", "!==")
	return pick(g.generator, jsonLogicVar(name),
		object{equal: list{jsonLogicVar("typed." + name), g.typedValue(name)}},
		object{equal: list{jsonLogicVar("anonymous"), g.oneIn(2)}},
		object{pick(g.generator, "<", "<=", ">", ">="): list{jsonLogicVar("typed.number"), g.typedValue("number")}},
		object{"in": list{jsonLogicVar("key"), list{g.userKey(), g.userKey()}}})
}
