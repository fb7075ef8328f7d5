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
	return engineInput{
		object{
			"api_key": "key", "name": "pro", "feature_states": states, "project": object{"segments": segments},
			"identity_overrides": identities,
		},
		d.contexts(func() object {
			return object{"identifier": d.userKey() + pick(plain, "", "ë"), "traits": d.attributeValues(d.trait)}
		}),
	}
}

// trait avoids the two number spellings that the importer documents as a difference.
func (g flagsmithGenerator) trait(name string) any {
	if v := g.value(name); v != "05" && v != "1e2" {
		return v
	}
	return "3.0"
}

func (g flagsmithGenerator) featureState(i int) object {
	s := object{
		"feature": object{"id": i, "name": flagKey(i)}, "enabled": g.oneIn(2),
		"feature_state_value": pick[any](g.generator, "a", "b", nil), "featurestate_uuid": g.userKey(),
	}
	g.maybeSet(s, "django_id", 1+g.IntN(1000))
	g.maybeSet(s, "feature_segment", object{"priority": g.IntN(3)})
	g.maybeSet(s, "multivariate_feature_state_values", randomSlice(g.generator, 0, 2, func() object {
		return object{
			"id": 1 + g.IntN(100), "percentage_allocation": pick(g.generator, 0, 10, 33.3, 50),
			"multivariate_feature_option": object{"value": g.typedValue("text")},
		}
	}))
	return s
}

func (g flagsmithGenerator) rule(depth int) object {
	return object{"type": pick(g.generator, "ALL", "ANY", "NONE"), "conditions": randomSlice(g.generator, 1-depth, 2, g.condition),
		"rules": randomSlice(g.generator, 0, depth, func() object { return g.rule(depth - 1) })}
}

func (g flagsmithGenerator) condition() object {
	name := pick(g.generator, attributes...)
	text, order := fmt.Sprint(g.value(name)),
		pick(g.generator, "EQUAL", "NOT_EQUAL", "LESS_THAN", "LESS_THAN_INCLUSIVE", "GREATER_THAN", "GREATER_THAN_INCLUSIVE")
	c := pick(g.generator, [3]string{name, order, text}, [3]string{
		pick(g.generator, name, "$.identity.traits."+name, "$.environment.name"), order, text,
	},
		[3]string{"version", order, fmt.Sprint(g.typedValue("version"), ":semver")},
		[3]string{name, pick(g.generator, "CONTAINS", "NOT_CONTAINS", "IS_SET", "IS_NOT_SET"), text},
		[3]string{name, "IN", pick(g.generator, text+",5,true", `["pro", 18]`)}, [3]string{name, "REGEX", g.pattern()},
		[3]string{"number", "MODULO", pick(g.generator, "2|0", "3|2", "2|0.5", "2")},
		[3]string{pick(g.generator, "", "$.identity.key", "$.identity.identifier", name), "PERCENTAGE_SPLIT", fmt.Sprint(g.IntN(101))})
	return object{"property_": c[0], "operator": c[1], "value": c[2]}
}
