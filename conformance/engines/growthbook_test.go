package engines

type growthBookDice struct{ dice }

func growthBookQuestion(plain dice) question {
	d, features := growthBookDice{plain}, object{}
	for i := range *flags {
		features[flagKey(i)] = object{"defaultValue": d.served(), "rules": several(plain, 1, 3, func() object { return d.rule(i) })}
	}
	groups := object{"some": list{"pro", 5, "2.1"}}
	if d.dialect == "v2" {
		groups["listed"] = object{"type": "list", "attributeKey": "text", "values": list{"pro", "an"}}
		groups["asked"] = object{"type": "condition", "condition": object{"number": object{"$gt": 1}}}
	}
	return question{object{"features": features, "savedGroups": groups}, d.contexts(func() object {
		c := d.traits(d.value)
		c["id"], c["nested"] = pick[any](plain, d.user(), d.user()+"ë😀", d.IntN(1000)), d.traits(d.value)
		c["list"] = pick[any](plain, d.values("number"), d.values("number"), d.value("number"), nil)
		c["objects"] = several(plain, 0, 2, func() object { return d.traits(d.value) })
		return c
	})}
}

func (d growthBookDice) served() any { return pick[any](d.dice, 0, 1, 5, 18, nil) }

func (d growthBookDice) span() list {
	return list{float64(d.IntN(50)) / 100, float64(30+d.IntN(71)) / 100}
}

func (d growthBookDice) rule(i int) object {
	r := object{"force": d.served()}
	switch d.IntN(3) {
	case 0:
		r = object{"variations": list{1, 2, 3}}
		d.maybe(r, "weights", pick(d.dice, list{0.1, 0.2, 0.7}, list{0.3334, 0.3333, 0.3333}, list{0.5, 0.5}, list{0.5, 0.1, 0.1}))
		d.maybe(r, "key", "experiment")
		d.maybe(r, "meta", list{object{}, object{"passthrough": true}, object{}})
		d.maybe(r, "ranges", list{d.span(), d.span(), d.span()})
		d.maybe(r, "namespace", append(list{"space"}, d.span()...))
		fallthrough
	case 1:
		d.maybe(r, "coverage", float64(d.IntN(11))/10)
		d.maybe(r, "range", d.span())
		d.maybe(r, "seed", d.user())
		d.maybe(r, "hashVersion", 2)
		d.maybe(r, "hashAttribute", pick(d.dice, "id", "text", "number"))
		d.maybe(r, "filters", several(d.dice, 0, 1, func() object { return object{"seed": "filter", "ranges": list{d.span(), d.span()}} }))
	default:
		r["condition"] = d.condition(2)
	}
	if d.oneIn(8) {
		r["parentConditions"] = list{object{"id": d.earlier(i), "gate": d.oneIn(2), "condition": object{"value": d.test("number")}}}
	}
	return r
}

func (d growthBookDice) condition(depth int) object {
	name := pick(d.dice, attributes...)
	switch n := d.IntN(8); {
	case n == 0 && depth > 0:
		return object{pick(d.dice, "$and", "$or", "$nor"): several(d.dice, 0, 3, func() object { return d.condition(depth - 1) })}
	case n == 1 && depth > 0:
		return object{"$not": d.condition(depth - 1)}
	case n == 2:
		return object{"list": pick(d.dice, object{"$size": d.IntN(3)}, object{"$size": object{"$gt": 1}}, object{"$elemMatch": d.operator("number")},
			object{pick(d.dice, "$all", "$alli", "$in", "$nin"): d.values("number")})}
	case n == 3 && d.dialect == "v2":
		return object{"$savedGroup": object{"id": pick(d.dice, "listed", "asked", "unknown")}}
	case n == 4:
		return object{"objects": object{"$elemMatch": object{name: d.test(name)}}}
	}
	return object{pick(d.dice, name, "nested."+name): d.test(name)}
}

func (d growthBookDice) test(name string) any {
	return pick[any](d.dice, d.value(name), d.operator(name), d.operator(name), object{"$not": d.operator(name)})
}

func (d growthBookDice) operator(name string) object {
	order := pick(d.dice, "eq", "ne", "lt", "lte", "gt", "gte")
	return pick(d.dice, object{"$" + order: d.value(name)}, object{"$" + order: pick(d.dice, d.value(name), nil)}, object{"$v" + order: d.value("version")},
		object{pick(d.dice, "$in", "$nin", "$ini", "$nini"): d.values(name)}, object{"$exists": d.oneIn(2)},
		object{pick(d.dice, "$inGroup", "$notInGroup"): pick(d.dice, "some", "unknown")}, object{pick(d.dice, "$regex", "$regexi"): d.pattern()},
		object{"$type": pick(d.dice, "string", "number", "null", "array")})
}
