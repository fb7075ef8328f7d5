package unleash

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/bridge"
)

// noVariant is the name that getVariant returns for users without a variant.
const noVariant = "disabled"

// usualWeight is the total weight, unless the hash name specifies another.
const usualWeight = 1000

type variant struct {
	Name       string   `json:"name"`
	Weight     int      `json:"weight"`
	Stickiness string   `json:"stickiness"`
	Payload    *payload `json:"payload,omitempty"`
}

type payload struct {
	Type  string `json:"type"`
	Value string `json:"value"`
}

// choice describes how a rule selects a variant.
type choice struct {
	where    string
	when     []evaluator.Clause
	variants []variant // empty if the caller gets no variant
	group    string    // hash group; empty if the rule has no split
}

// addVariants splits a feature's strategies by the rules of d. In both systems, the first match selects the variant.
func (t *translator) addVariants(f *feature, d *definition) {
	choices := t.choices(d)
	rest, enabled := choices[len(choices)-1], f.Strategies
	f.Strategies = nil
	if rest.group == "" || rest.group == f.Name {
		f.Variants = rest.variants
	}
	for _, c := range choices {
		t.Where = c.where
		inherits := reflect.DeepEqual(c.variants, f.Variants) && (c.group == "" || c.group == f.Name)
		for _, s := range t.within(t.clause(allOf(c.when), true), enabled) {
			if !inherits {
				s = t.withVariants(s, c)
			}
			// otherwise an earlier strategy shadows this one
			if !slices.ContainsFunc(f.Strategies, s.implies) || len(s.needs) != len(f.Dependencies) {
				f.Strategies = append(f.Strategies, s)
			}
		}
	}
}

// within intersects two audiences like translator.and, with fewer strategies: one that already implies a strategy of enabled is combined
// with that one only.
func (t *translator) within(when, enabled audience) (both audience) {
	for _, s := range when {
		around := enabled
		if i := slices.IndexFunc(enabled, s.implies); i >= 0 {
			around = enabled[i : i+1]
		}
		both = append(both, t.and(audience{s}, around)...)
	}
	return both
}

// withVariants returns s with the variants of c.
func (t *translator) withVariants(s strategy, c choice) strategy {
	if len(c.variants) == 0 {
		t.Reject("an Unleash strategy cannot remove the variant that the default serves")
	}
	s.Variants = c.variants
	if s.Parameters.GroupID == nil {
		s.Parameters.GroupID = &c.group
	} else if c.group != "" && c.group != *s.Parameters.GroupID {
		t.Reject("an Unleash strategy uses one salt for both its percentage and its variants")
	}
	return s
}

// choices returns one choice per rule, followed by the default.
func (t *translator) choices(d *definition) (all []choice) {
	if d.constant != nil {
		return []choice{{variants: d.variant(d.constant.Variant, usualWeight, "default")}}
	}
	for rules := append(slices.Clip(d.Rules), evaluator.Rule{Then: *d.Default}); len(rules) > 0; rules = rules[1:] {
		stickiness := ""
		if usesDefaultStickiness(rules) {
			stickiness, rules = "default", rules[2:]
		}
		r := rules[0]
		t.Where = fmt.Sprintf("rule %q", r.ID)
		if r.ID == "" {
			t.Where = "the default"
		}
		c := choice{where: t.Where, when: r.If}
		if split := r.Then.Split; split == nil {
			c.variants = d.variant(r.Then.Variant, usualWeight, "default")
		} else {
			c.variants, c.group = t.splitVariants(d, split, cmp.Or(stickiness, t.field(split.By)))
		}
		all = append(all, c)
	}
	return all
}

// usesDefaultStickiness reports whether the first three rules differ only in their bucketing attributes, which are those of Unleash's
// default stickiness.
func usesDefaultStickiness(rules []evaluator.Rule) bool {
	for i, by := range []string{bridge.TargetingKey, "sessionId", "remoteAddress"} {
		if i == len(rules) || rules[i].Then.Split == nil || !allOf(rules[i].If).Equal(allOf(rules[0].If)) {
			return false
		}
		s, first := rules[i].Then.Split, rules[0].Then.Split
		if cmp.Or(s.By, bridge.TargetingKey) != by || i < 2 && s.Missing != "" || s.Hash != first.Hash ||
			s.Salt != first.Salt || !slices.Equal(s.Ranges, first.Ranges) {
			return false
		}
	}
	return true
}

func (t *translator) splitVariants(d *definition, split *evaluator.Split, stickiness string) (all []variant, group string) {
	hash, count, _ := strings.Cut(split.Hash, "/")
	total, err := strconv.Atoi(count)
	if err != nil { // the hash name specifies no total
		total = usualWeight
	}
	group = t.group(hash, evaluator.HashUnleashVariants, split.Salt)
	for _, p := range bridge.Pieces(split) {
		one := d.variant(p.Variant, bucketsBelow(p.To, total)-bucketsBelow(p.From, total), stickiness)
		if all = append(all, one...); one == nil || group == "" {
			t.Reject("in Unleash a split needs a group, and a value for each variant")
		}
	}
	return all, group
}

func (d *definition) variantName(key string) string {
	return cmp.Or(d.Metadata[metadataName+"."+key].AsString(), key, bridge.ConfigVariant)
}

var payloadTypes = map[evaluator.Type]string{evaluator.TypeString: "string", evaluator.TypeNumber: "number", evaluator.TypeObject: "json"}

// variant returns the variant as a one-element list, or nil if key denotes no variant. An imported variant whose value equals its name
// originally had no payload.
func (d *definition) variant(key string, weight int, stickiness string) []variant {
	value, imported := d.value(key), strings.HasSuffix(d.Key, variantSuffix)
	if value == nil || imported && key == noVariant {
		return nil
	}
	v := variant{Name: d.variantName(key), Weight: weight, Stickiness: stickiness}
	if kind := d.Metadata[metadataPayload+key].AsString(); kind != "" || !imported || bridge.Text(*value) != v.Name {
		v.Payload = &payload{Type: cmp.Or(kind, payloadTypes[d.Type]), Value: bridge.Text(*value)}
	}
	return []variant{v}
}
