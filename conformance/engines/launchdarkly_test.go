package engines

import (
	"fmt"
	"testing"

	"github.com/launchdarkly/go-sdk-common/v3/ldcontext"
	evaluation "github.com/launchdarkly/go-server-sdk-evaluation/v3"
	"github.com/launchdarkly/go-server-sdk-evaluation/v3/ldmodel"

	"github.com/hoistflags/hoist/evaluator"
)

type launchDarklyData struct {
	Flags    map[string]*ldmodel.FeatureFlag
	Segments map[string]*ldmodel.Segment
}

func (d launchDarklyData) GetFeatureFlag(key string) *ldmodel.FeatureFlag { return d.Flags[key] }
func (d launchDarklyData) GetSegment(key string) *ldmodel.Segment         { return d.Segments[key] }

func launchDarklyEngine(t *testing.T, q engineInput) (all []map[string]flagResult) {
	data := convertViaJSON[launchDarklyData](t, q.Document)
	engine := evaluation.NewEvaluator(data)
	for _, context := range convertViaJSON[[]ldcontext.Context](t, q.Contexts) {
		responses := map[string]flagResult{}
		for key, f := range data.Flags {
			responses[key] = flagResult{Value: convertViaJSON[evaluator.Value](t, engine.Evaluate(f, context, nil).Detail.Value)}
		}
		all = append(all, responses)
	}
	return all
}

type launchDarklyGenerator struct{ generator }

func randomLaunchDarklyInput(plain generator) engineInput {
	d, all, segments := launchDarklyGenerator{plain}, object{}, object{}
	for i := range *flagCount / 4 {
		key := fmt.Sprint("s", i)
		segments[key] = object{"key": key, "salt": "s", "included": d.userKeys(), "excluded": d.userKeys(),
			"includedContexts": d.targets("org"), "excludedContexts": d.targets("org"),
			"rules": randomSlice(plain, 0, 2, func() object {
				r := object{"clauses": d.clauses(i / 8)}
				d.maybeSet(r, "weight", d.IntN(100_001))
				d.maybeSet(r, "bucketBy", pick(plain, attributes...))
				d.maybeSet(r, "rolloutContextKind", "org")
				return r
			})}
	}
	for i := range *flagCount {
		f := object{
			"key": flagKey(i), "on": !d.oneIn(10), "salt": d.userKey(), "variations": list{"a", "b", "c"},
			"fallthrough": d.withVariationOrRollout(object{}),
			"targets":     d.targets("user"), "contextTargets": append(d.targets("org"), d.targets("user")...),
			"rules": randomSlice(plain, 0, 3, func() object {
				return d.withVariationOrRollout(object{"clauses": d.clauses(len(segments))})
			}),
		}
		if d.maybeSet(f, "offVariation", d.IntN(3)); d.oneIn(6) {
			f["prerequisites"] = list{object{"key": d.earlierFlagKey(i), "variation": d.IntN(3)}}
		}
		all[flagKey(i)] = f
	}
	return engineInput{object{"flags": all, "segments": segments}, d.contexts(func() object {
		if d.oneIn(2) {
			return object{"kind": "multi", "user": d.context(), "org": d.context()}
		}
		c := d.context()
		c["kind"] = pick(plain, "user", "user", "org")
		return c
	})}
}

func (d launchDarklyGenerator) context() object {
	c := d.attributeValues(func(name string) any { return pick(d.generator, d.value(name), d.value(name), any(d.values(name))) })
	c["key"], c["nested"] = d.userKey()+pick(d.generator, "", "", "ë"), d.attributeValues(d.value)
	d.maybeSet(c, "anonymous", d.oneIn(2))
	return c
}

func (d launchDarklyGenerator) userKeys() []string { return randomSlice(d.generator, 0, 2, d.userKey) }

func (d launchDarklyGenerator) targets(kind string) []object {
	return randomSlice(d.generator, 0, 1, func() object {
		return object{"contextKind": kind, "values": d.userKeys(), "variation": d.IntN(3)}
	})
}

func (d launchDarklyGenerator) withVariationOrRollout(into object) object {
	if d.oneIn(2) {
		into["variation"] = d.IntN(3)
		return into
	}
	rollout := object{"kind": pick(d.generator, "rollout", "experiment"),
		"variations": randomSlice(d.generator, 1, 4, func() object {
			return object{"variation": d.IntN(3), "weight": d.IntN(3) * d.IntN(40_000)}
		})}
	d.maybeSet(rollout, "seed", d.IntN(1000))
	d.maybeSet(rollout, "bucketBy", pick(d.generator, attributes...))
	d.maybeSet(rollout, "contextKind", pick(d.generator, "user", "org"))
	into["rollout"] = rollout
	return into
}

func (d launchDarklyGenerator) clauses(segments int) []object {
	return randomSlice(d.generator, 1, 2, func() object {
		family := pick(d.generator, []string{"text", "in", "startsWith", "endsWith", "contains"}, []string{"time", "before", "after"},
			[]string{"number", "in", "lessThan", "lessThanOrEqual", "greaterThan", "greaterThanOrEqual"},
			[]string{"version", "semVerEqual", "semVerLessThan", "semVerGreaterThan"})
		name := family[0]
		c := object{
			"attribute": pick(d.generator, name, name, "/"+name, "/nested/"+name),
			"op":        pick(d.generator, family[1:]...), "values": d.values(name),
		}
		if d.oneIn(3) {
			c = pick(d.generator, object{"op": "segmentMatch", "values": list{fmt.Sprint("s", d.IntN(segments+1)-1)}},
				object{
					"attribute": "kind", "op": pick(d.generator, "in", "endsWith"),
					"values": list{pick(d.generator, "user", "org", "multi")},
				},
				object{"attribute": "anonymous", "op": "in", "values": list{d.oneIn(2)}},
				object{"attribute": pick(d.generator, "key", "text"), "op": "matches", "values": list{d.pattern()}})
		}
		d.maybeSet(c, "negate", true)
		d.maybeSet(c, "contextKind", pick(d.generator, "user", "org"))
		return c
	})
}
