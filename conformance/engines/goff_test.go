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
		c["typed"], c["team"] = d.attributeValues(d.typedValue), object{"id": pick[any](plain, d.userKey(), d.userKey()+"ë", d.userKey(), "", 5, nil)}
		c["amount"], c["path"] = float64(d.IntN(13)-6)/2, pick[any](plain, `a\b`, `a\\b`, list{"pro"})
		d.maybeSet(c, "anonymous", d.oneIn(2))
		if !d.oneIn(8) {
			c["targetingKey"] = d.userKey()
		}
		return c
	})}
}

func startOfYear(year int) string { return fmt.Sprint(year, "-01-01T00:00:00Z") }

func (d goffGenerator) flag() object {
	f := object{"variations": object{"a": 1, "B": 2, "c": 3}, "defaultRule": d.serve(), "disable": d.oneIn(30),
		"targeting": list{d.rule("first"), d.rule("second")}[:pick(d.generator, 0, 1, 2, 2, 2)]}
	if d.oneIn(6) {
		f["bucketingKey"] = pick(d.generator, "team.id", "text")
	}
	if d.oneIn(8) {
		f["experimentation"] = d.period()
	}
	if d.oneIn(3) {
		f["scheduledRollout"] = randomSlice(d.generator, 1, 3, d.scheduledStep)
	} else if d.oneIn(10) {
		f["defaultRule"] = d.progressiveRollout()
		f["scheduledRollout"] = list{object{"date": startOfYear(2020), "defaultRule": object{"progressiveRollout": object{"end": object{"percentage": 60}}}}}
	}
	return f
}

func (d goffGenerator) period() object {
	return object{pick(d.generator, "start", "end"): startOfYear(pick(d.generator, 2020, 2200))}
}

func (d goffGenerator) scheduledStep() object {
	step := pick(d.generator, object{"defaultRule": d.serve()}, object{"targeting": list{d.rule(pick(d.generator, "first", "third"))}},
		object{"defaultRule": object{"percentage": object{"a": -1, "B": 30}}}, object{"variations": object{"a": d.IntN(9)}},
		object{"experimentation": d.period()}, object{"disable": d.oneIn(4)})
	if !d.oneIn(8) {
		step["date"] = startOfYear(pick(d.generator, 2019, 2020, 2021, 2200))
	}
	return step
}

func (d goffGenerator) serve() object {
	if d.oneIn(2) {
		return object{"variation": pick(d.generator, "a", "B", "c")}
	}
	share := float64(d.IntN(10_000)) / 100
	return pick(d.generator, d.progressiveRollout(), object{"percentage": object{"a": share, "c": 100 - share}},
		object{"percentage": object{"a": d.IntN(50), "B": 1 + d.IntN(50), "c": d.IntN(50)}})
}

// progressiveRollout returns a rollout that has ended or not yet begun, so that recorded results stay valid.
func (d goffGenerator) progressiveRollout() object {
	year := pick(d.generator, 2020, 2020, 2200)
	end := object{"variation": "c", "date": startOfYear(year + 1)}
	d.maybeSet(end, "percentage", 20+d.IntN(80))
	return object{"progressiveRollout": object{"initial": object{"variation": "a", "percentage": d.IntN(20), "date": startOfYear(year)}, "end": end}}
}

func (d goffGenerator) rule(name string) object {
	r := d.serve()
	r["name"], r["disable"], r["query"] = name, d.oneIn(12), d.query(2)
	if d.oneIn(4) {
		text, _ := json.Marshal(d.jsonLogic(1)) // of plain values
		r["query"] = string(text)
	} else if d.oneIn(15) {
		r["query"] = ""
	}
	return r
}

func (d goffGenerator) query(depth int) string {
	if depth > 0 && d.oneIn(2) {
		chain := d.query(depth-1) + pick(d.generator, " and ", " or ", " or \n  ") + d.query(depth-1)
		return fmt.Sprintf(pick(d.generator, "%s", "%s", "(%s)", "( %s )", "not (%s)", "NOT(%s)"), chain)
	}
	equal := pick(d.generator, "eq", "ne", "==", "!=", "EQ", "NE")
	order := pick(d.generator, equal, equal, "lt", "le", "gt", "ge", "<", "<=", ">", ">=", "GT")
	text := func() string { return fmt.Sprintf("%q", d.typedValue("text")) }
	return strings.Join(pick(d.generator,
		[]string{pick(d.generator, "text", "typed.text"), pick(d.generator, equal, "co", "sw", "ew"), text()},
		[]string{"text", "in", "[" + strings.Join(randomSlice(d.generator, 1, 3, text), ", ") + "]"},
		[]string{pick(d.generator, "number", "amount"), order, fmt.Sprint(d.IntN(5)-2) + pick(d.generator, "", "", ".0", ".5")},
		[]string{pick(d.generator, "number", "amount"), "IN", pick(d.generator, "[0,2,5]", "[2.5, -1.0]")},
		[]string{"version", order, pick(d.generator, "2.1.0", "2.10.3+c", "2.1.0-rc.2", "2.1.0-10")},
		[]string{pick(d.generator, "truth", "anonymous"), equal, pick(d.generator, "true", "false", "null")},
		[]string{pick(d.generator, "key", "targetingKey"), pick(d.generator, equal, "sw"), pick(d.generator, `"USER-1"`, `""`)},
		[]string{"path", equal, pick(d.generator, `"a\\b"`, `"pro"`)},
		[]string{pick(d.generator, "text", "typed.number", "key", "anonymous"), "pr"}), " ")
}

// jsonLogic compares attributes of the expected type, as randomFlagdInput does.
func (d goffGenerator) jsonLogic(depth int) object {
	if depth > 0 && d.oneIn(2) {
		return pick(d.generator, object{"!": list{d.jsonLogic(0)}}, object{pick(d.generator, "and", "or"): list{d.jsonLogic(0), d.jsonLogic(0)}})
	}
	name, equal := pick(d.generator, "text", "number", "truth"), pick(d.generator, "==", "!=", "===", "!==")
	return pick(d.generator, jsonLogicVar(name),
		object{equal: list{jsonLogicVar("typed." + name), d.typedValue(name)}},
		object{equal: list{jsonLogicVar("anonymous"), d.oneIn(2)}},
		object{pick(d.generator, "<", "<=", ">", ">="): list{jsonLogicVar("typed.number"), d.typedValue("number")}},
		object{"in": list{jsonLogicVar("key"), list{d.userKey(), d.userKey()}}})
}
