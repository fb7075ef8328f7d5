package engines

import "fmt"

type flagsmithGenerator struct{ generator }

func randomFlagsmithInput(plain generator) engineInput {
	d := flagsmithGenerator{plain}
	var states, segments, identities list
	overrides := func() []object {
		first := d.IntN(*flagCount - 1)
		return []object{d.featureState(first), d.featureState(first + 1)}
	}
	for i := range *flagCount {
		states = append(states, d.featureState(i))
		segments = append(segments, object{"id": i, "name": "Some people", "rules": list{d.rule(1)}, "feature_states": overrides()})
	}
	for i := range 4 {
		identities = append(identities, object{"identifier": fmt.Sprint("user-", i), "identity_features": overrides()})
	}
	return engineInput{object{"api_key": "key", "name": "pro", "feature_states": states, "project": object{"segments": segments}, "identity_overrides": identities},
		d.contexts(func() object {
			return object{"identifier": d.userKey() + pick(plain, "", "ë"), "traits": d.attributeValues(d.trait)}
		})}
}

// trait avoids the two number spellings that the importer documents as a difference.
func (d flagsmithGenerator) trait(name string) any {
	if v := d.value(name); v != "05" && v != "1e2" {
		return v
	}
	return "3.0"
}

func (d flagsmithGenerator) featureState(i int) object {
	s := object{"feature": object{"id": i, "name": flagKey(i)}, "enabled": d.oneIn(2), "feature_state_value": pick[any](d.generator, "a", "b", nil), "featurestate_uuid": d.userKey()}
	d.maybeSet(s, "django_id", 1+d.IntN(1000))
	d.maybeSet(s, "feature_segment", object{"priority": d.IntN(3)})
	d.maybeSet(s, "multivariate_feature_state_values", randomSlice(d.generator, 0, 2, func() object {
		return object{"id": 1 + d.IntN(100), "percentage_allocation": pick(d.generator, 0, 10, 33.3, 50), "multivariate_feature_option": object{"value": d.typedValue("text")}}
	}))
	return s
}

func (d flagsmithGenerator) rule(depth int) object {
	return object{"type": pick(d.generator, "ALL", "ANY", "NONE"), "conditions": randomSlice(d.generator, 1-depth, 2, d.condition),
		"rules": randomSlice(d.generator, 0, depth, func() object { return d.rule(depth - 1) })}
}

func (d flagsmithGenerator) condition() object {
	name := pick(d.generator, attributes...)
	text, order := fmt.Sprint(d.value(name)), pick(d.generator, "EQUAL", "NOT_EQUAL", "LESS_THAN", "LESS_THAN_INCLUSIVE", "GREATER_THAN", "GREATER_THAN_INCLUSIVE")
	c := pick(d.generator, [3]string{name, order, text}, [3]string{pick(d.generator, name, "$.identity.traits."+name, "$.environment.name"), order, text},
		[3]string{"version", order, fmt.Sprint(d.typedValue("version"), ":semver")},
		[3]string{name, pick(d.generator, "CONTAINS", "NOT_CONTAINS", "IS_SET", "IS_NOT_SET"), text},
		[3]string{name, "IN", pick(d.generator, text+",5,true", `["pro", 18]`)}, [3]string{name, "REGEX", d.pattern()},
		[3]string{"number", "MODULO", pick(d.generator, "2|0", "3|2", "2|0.5", "2")},
		[3]string{pick(d.generator, "", "$.identity.key", "$.identity.identifier", name), "PERCENTAGE_SPLIT", fmt.Sprint(d.IntN(101))})
	return object{"property_": c[0], "operator": c[1], "value": c[2]}
}
