package engines

import (
	"fmt"
	"strings"
)

type unleashGenerator struct{ generator }

// Every context has a stickiness attribute, because Unleash otherwise assigns at random. Keys are ASCII, because its SDKs disagree about
// other keys.
func randomUnleashInput(plain generator) engineInput {
	d := unleashGenerator{plain}
	var features, segments list
	for i := range 10 {
		segments = append(segments, object{"id": i, "constraints": randomSlice(plain, 0, 2, d.constraint)})
	}
	for i := range *flagCount {
		f := object{
			"name": flagKey(i), "enabled": !d.oneIn(10), "strategies": randomSlice(plain, 0, 3, d.strategy), "variants": d.variants(),
		}
		if d.oneIn(4) {
			f["dependencies"] = list{object{"feature": d.earlierFlagKey(i), "enabled": !d.oneIn(3),
				"variants": randomSlice(plain, 0, 2, func() string { return pick(plain, "a", "b", "disabled") })}}
		}
		features = append(features, f)
	}
	return engineInput{object{"features": features, "segments": segments}, d.contexts(func() object {
		properties := d.attributeValues(func(name string) any { return d.stringValue(name) })
		properties["account"] = d.userKey()
		c := object{"properties": properties, pick(plain, "userId", "sessionId"): d.userKey()}
		d.maybeSet(c, "sessionId", d.userKey())
		d.maybeSet(c, "currentTime", d.typedValue("time"))
		d.maybeSet(c, "remoteAddress", pick(plain, "10.1.2.3", "192.0.2.1", "2001:db8::1"))
		return c
	})}
}

func (g unleashGenerator) stringValue(name string) string { return fmt.Sprint(g.value(name)) }

func (g unleashGenerator) strategy() object {
	percent := fmt.Sprint(pick(g.generator, 0, 100, g.IntN(100), g.IntN(100)))
	return object{
		"name": pick(g.generator, "default", "flexibleRollout", "flexibleRollout", "gradualRolloutUserId",
			"gradualRolloutSessionId", "userWithId", "remoteAddress"),
		"parameters": object{
			"rollout": percent, "percentage": percent, "groupId": g.userKey(), "stickiness": pick(g.generator, "default", "account"),
			"userIds": strings.Join(randomSlice(g.generator, 0, 3, g.userKey),
				", "), "IPs": pick(g.generator, "10.0.0.0/8", "192.0.2.1, x"),
		},
		"constraints": randomSlice(g.generator, 0, 2, g.constraint), "variants": g.variants(),
		"segments": randomSlice(g.generator, 0, g.IntN(2), func() int { return g.IntN(11) }),
	}
}

func (g unleashGenerator) variants() list {
	all := list{}
	for _, name := range []string{"a", "b", "c"}[:g.IntN(2)*g.IntN(4)] {
		v := object{"name": name, "weight": pick(g.generator, 0, 1, 333, 500)}
		if name != "a" {
			v["payload"] = object{"type": "string", "value": "payload " + name}
		}
		g.maybeSet(v, "stickiness", pick(g.generator, "default", "account"))
		g.maybeSet(v, "overrides", list{object{"contextName": "userId", "values": list{g.userKey()}}})
		all = append(all, v)
	}
	return all
}

func (g unleashGenerator) constraint() object {
	order := pick(g.generator, "EQ", "LT", "LTE", "GT", "GTE")
	c := pick(g.generator,
		object{"contextName": "text", "operator": pick(g.generator, "IN", "NOT_IN", "STR_STARTS_WITH", "STR_ENDS_WITH", "STR_CONTAINS"),
			"values": randomSlice(g.generator, 0, 3, func() string { return g.stringValue("text") })},
		object{"contextName": "digits", "operator": "NUM_" + order, "value": g.stringValue("number")},
		object{"contextName": "version", "operator": "SEMVER_" + order, "value": pick(g.generator, "2.1.0", "2.1.0-rc.2", "2.1")},
		object{"contextName": "currentTime", "operator": pick(g.generator, "DATE_BEFORE", "DATE_AFTER"), "value": g.typedValue("time")},
		object{"contextName": "text", "operator": pick(g.generator, "REGEX", "REGEX", "UNKNOWN"), "value": g.pattern()},
		object{
			"contextName": "remoteAddress", "operator": "IN_CIDR", "values": list{"x", pick(g.generator, "10.0.0.0/8", "2001:db8::/32")},
		})
	g.maybeSet(c, "inverted", true)
	g.maybeSet(c, "caseInsensitive", true)
	return c
}
