package engines

type growthBookGenerator struct{ generator }

func randomGrowthBookInput(plain generator) engineInput {
	d, features := growthBookGenerator{plain}, object{}
	for i := range *flagCount {
		features[flagKey(i)] = object{"defaultValue": d.servedValue(), "rules": randomSlice(plain, 1, 3, func() object { return d.rule(i) })}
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

func (d growthBookGenerator) servedValue() any { return pick[any](d.generator, 0, 1, 5, 18, nil) }

func (d growthBookGenerator) bucketRange() list {
	return list{float64(d.IntN(50)) / 100, float64(30+d.IntN(71)) / 100}
}

func (d growthBookGenerator) rule(i int) object {
	r := object{"force": d.servedValue()}
	switch d.IntN(3) {
	case 0:
		r = object{"variations": list{1, 2, 3}}
		d.maybeSet(r, "weights", pick(d.generator, list{0.1, 0.2, 0.7}, list{0.3334, 0.3333, 0.3333}, list{0.5, 0.5}, list{0.5, 0.1, 0.1}))
		d.maybeSet(r, "key", "experiment")
		d.maybeSet(r, "meta", list{object{}, object{"passthrough": true}, object{}})
		d.maybeSet(r, "ranges", list{d.bucketRange(), d.bucketRange(), d.bucketRange()})
		d.maybeSet(r, "namespace", append(list{"space"}, d.bucketRange()...))
		fallthrough
	case 1:
		d.maybeSet(r, "coverage", float64(d.IntN(11))/10)
		d.maybeSet(r, "range", d.bucketRange())
		d.maybeSet(r, "seed", d.userKey())
		d.maybeSet(r, "hashVersion", 2)
		d.maybeSet(r, "hashAttribute", pick(d.generator, "id", "text", "number"))
		d.maybeSet(r, "filters", randomSlice(d.generator, 0, 1, func() object { return object{"seed": "filter", "ranges": list{d.bucketRange(), d.bucketRange()}} }))
	default:
		r["condition"] = d.condition(2)
	}
	if d.oneIn(8) {
		r["parentConditions"] = list{object{"id": d.earlierFlagKey(i), "gate": d.oneIn(2), "condition": object{"value": d.attributeCondition("number")}}}
	}
	return r
}

func (d growthBookGenerator) condition(depth int) object {
	name := pick(d.generator, attributes...)
	switch n := d.IntN(8); {
	case n == 0 && depth > 0:
		return object{pick(d.generator, "$and", "$or", "$nor"): randomSlice(d.generator, 0, 3, func() object { return d.condition(depth - 1) })}
	case n == 1 && depth > 0:
		return object{"$not": d.condition(depth - 1)}
	case n == 2:
		return object{"list": pick(d.generator, object{"$size": d.IntN(3)}, object{"$size": object{"$gt": 1}}, object{"$elemMatch": d.operator("number")},
			object{pick(d.generator, "$all", "$alli", "$in", "$nin"): d.values("number")})}
	case n == 3 && d.dialect == "v2":
		return object{"$savedGroup": object{"id": pick(d.generator, "listed", "asked", "unknown")}}
	case n == 4:
		return object{"objects": object{"$elemMatch": object{name: d.attributeCondition(name)}}}
	}
	return object{pick(d.generator, name, "nested."+name): d.attributeCondition(name)}
}

func (d growthBookGenerator) attributeCondition(name string) any {
	return pick[any](d.generator, d.value(name), d.operator(name), d.operator(name), object{"$not": d.operator(name)})
}

func (d growthBookGenerator) operator(name string) object {
	order := pick(d.generator, "eq", "ne", "lt", "lte", "gt", "gte")
	return pick(d.generator, object{"$" + order: d.value(name)}, object{"$" + order: pick(d.generator, d.value(name), nil)}, object{"$v" + order: d.value("version")},
		object{pick(d.generator, "$in", "$nin", "$ini", "$nini"): d.values(name)}, object{"$exists": d.oneIn(2)},
		object{pick(d.generator, "$inGroup", "$notInGroup"): pick(d.generator, "some", "unknown")}, object{pick(d.generator, "$regex", "$regexi"): d.pattern()},
		object{"$type": pick(d.generator, "string", "number", "null", "array")})
}
