package engines

type growthBookGenerator struct{ generator }

func randomGrowthBookInput(plain generator) engineInput {
	d, features := growthBookGenerator{plain}, object{}
	for i := range *flagCount {
		features[flagKey(i)] = object{
			"defaultValue": d.servedValue(), "rules": randomSlice(plain, 1, 3, func() object { return d.rule(i) }),
		}
	}
	groups := object{"some": list{"pro", 5, "2.1"}}
	if d.dialect == "v2" {
		groups["listed"] = object{"type": "list", "attributeKey": "text", "values": list{"pro", "an"}}
		groups["asked"] = object{"type": "condition", "condition": object{"number": object{"$gt": 1}}}
	}
	return engineInput{object{"features": features, "savedGroups": groups}, d.contexts(func() object {
		c := d.attributeValues(d.value)
		c["id"], c["nested"] = pick[any](plain, d.userKey(), d.userKey()+"ë😀", d.IntN(1000)), d.attributeValues(d.value)
		c["list"] = pick[any](plain, d.values("number"), d.values("number"), d.value("number"), nil)
		c["objects"] = randomSlice(plain, 0, 2, func() object { return d.attributeValues(d.value) })
		return c
	})}
}

func (g growthBookGenerator) servedValue() any { return pick[any](g.generator, 0, 1, 5, 18, nil) }

func (g growthBookGenerator) bucketRange() list {
	return list{float64(g.IntN(50)) / 100, float64(30+g.IntN(71)) / 100}
}

func (g growthBookGenerator) rule(i int) object {
	r := object{"force": g.servedValue()}
	switch g.IntN(3) {
	case 0:
		r = object{"variations": list{1, 2, 3}}
		g.maybeSet(r, "weights", pick(g.generator, list{0.1, 0.2, 0.7}, list{0.3334, 0.3333, 0.3333}, list{0.5, 0.5}, list{0.5, 0.1, 0.1}))
		g.maybeSet(r, "key", "experiment")
		g.maybeSet(r, "meta", list{object{}, object{"passthrough": true}, object{}})
		g.maybeSet(r, "ranges", list{g.bucketRange(), g.bucketRange(), g.bucketRange()})
		g.maybeSet(r, "namespace", append(list{"space"}, g.bucketRange()...))
		fallthrough
	case 1:
		g.maybeSet(r, "coverage", float64(g.IntN(11))/10)
		g.maybeSet(r, "range", g.bucketRange())
		g.maybeSet(r, "seed", g.userKey())
		g.maybeSet(r, "hashVersion", 2)
		g.maybeSet(r, "hashAttribute", pick(g.generator, "id", "text", "number"))
		g.maybeSet(r, "filters", randomSlice(g.generator, 0, 1, func() object {
			return object{"seed": "filter", "ranges": list{g.bucketRange(), g.bucketRange()}}
		}))
	default:
		r["condition"] = g.condition(2)
	}
	if g.oneIn(8) {
		r["parentConditions"] = list{
			object{"id": g.earlierFlagKey(i), "gate": g.oneIn(2), "condition": object{"value": g.attributeCondition("number")}},
		}
	}
	return r
}

func (g growthBookGenerator) condition(depth int) object {
	name := pick(g.generator, attributes...)
	switch n := g.IntN(8); {
	case n == 0 && depth > 0:
		return object{
			pick(g.generator, "$and", "$or", "$nor"): randomSlice(g.generator, 0, 3, func() object { return g.condition(depth - 1) }),
		}
	case n == 1 && depth > 0:
		return object{"$not": g.condition(depth - 1)}
	case n == 2:
		return object{
			"list": pick(g.generator, object{"$size": g.IntN(3)}, object{"$size": object{"$gt": 1}},
				object{"$elemMatch": g.operator("number")},
				object{pick(g.generator, "$all", "$alli", "$in", "$nin"): g.values("number")}),
		}
	case n == 3 && g.dialect == "v2":
		return object{"$savedGroup": object{"id": pick(g.generator, "listed", "asked", "unknown")}}
	case n == 4:
		return object{"objects": object{"$elemMatch": object{name: g.attributeCondition(name)}}}
	}
	return object{pick(g.generator, name, "nested."+name): g.attributeCondition(name)}
}

func (g growthBookGenerator) attributeCondition(name string) any {
	return pick[any](g.generator, g.value(name), g.operator(name), g.operator(name), object{"$not": g.operator(name)})
}

func (g growthBookGenerator) operator(name string) object {
	order := pick(g.generator, "eq", "ne", "lt", "lte", "gt", "gte")
	return pick(g.generator, object{"$" + order: g.value(name)}, object{"$" + order: pick(g.generator, g.value(name), nil)},
		object{"$v" + order: g.value("version")},
		object{pick(g.generator, "$in", "$nin", "$ini", "$nini"): g.values(name)}, object{"$exists": g.oneIn(2)},
		object{pick(g.generator, "$inGroup", "$notInGroup"): pick(g.generator, "some", "unknown")},
		object{pick(g.generator, "$regex", "$regexi"): g.pattern()},
		object{"$type": pick(g.generator, "string", "number", "null", "array")})
}
