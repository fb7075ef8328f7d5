package unleash

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/bridge"
)

// Naming conventions and metadata by which the Unleash importer preserves the original feature.
const (
	variantSuffix   = ".variant"         // key suffix of the companion flag that serves getVariant for a boolean flag
	metadataName    = "unleash.name"     // original name of a feature whose name is not a valid key; followed by ".KEY", of that variant
	metadataPayload = "unleash.payload." // followed by a variant's key: the type of its payload
)

// Protocol translates flags into Unleash features.
var Protocol = bridge.Protocol{
	Name: "unleash", Companion: variantSuffix, Capacity: 64 << 20,
	Flag: translate,
	Document: func(flags map[string]json.RawMessage, leftOut map[string]string) any {
		features := []json.RawMessage{}
		for _, key := range slices.Sorted(maps.Keys(flags)) {
			features = append(features, flags[key])
		}
		return map[string]any{"version": 2, "features": features, "hoistLeftOut": leftOut}
	},
}

type feature struct {
	Name         string       `json:"name"`
	Enabled      bool         `json:"enabled"`
	Strategies   audience     `json:"strategies"`
	Variants     []variant    `json:"variants,omitempty"` // used by strategies without their own variants; the hash group is Name
	Dependencies []dependency `json:"dependencies,omitempty"`
}

type translator struct{ bridge.Translation }

// definition is a flag with precomputed translation inputs.
type definition struct {
	*evaluator.Flag
	name     string            // the Unleash feature name
	constant *evaluator.Result // nil if the result depends on the context
}

// read returns the definition of a flag, or nil if it is missing or archived.
func (t *translator) read(key string) *definition {
	flag, _, ok := t.Snapshot.Flag(key)
	if !ok || flag.Archived() {
		return nil
	}
	f, err := evaluator.FlagOf(flag.Record())
	if err != nil {
		t.Reject("%v", err)
		return nil
	}
	d := &definition{Flag: f, name: cmp.Or(f.Metadata[metadataName].AsString(), key), constant: bridge.Constant(t.Snapshot, flag)}
	if evaluator.ValidKey(d.name) { // metadata must not let one flag impersonate another
		d.name = key
	}
	return d
}

// value returns a variant's value, or nil for the code default.
func (d *definition) value(key string) *evaluator.Value {
	for _, v := range d.Variants {
		if v.Key == key {
			return v.Value
		}
	}
	return d.Value
}

// mainOf returns the boolean flag KEY if d is its companion KEY.variant, as the importer creates them; otherwise nil.
func (t *translator) mainOf(d *definition) *definition {
	if d == nil || d.Type == evaluator.TypeBoolean || len(d.Prerequisites) != 1 || d.Key != d.Prerequisites[0].Flag+variantSuffix {
		return nil
	}
	main, needed := t.read(d.Prerequisites[0].Flag), d.Prerequisites[0].Variants
	if main == nil || len(needed) != 1 || main.value(needed[0]) == nil || !main.value(needed[0]).AsBool() {
		return nil
	}
	return main
}

// translate converts a flag into a feature. A boolean flag includes its companion's variants, unless the companion cannot be translated.
func translate(s *evaluator.Snapshot, flag *evaluator.Compiled) (any, error) {
	t := &translator{bridge.Translation{Snapshot: s, Where: "the flag"}}
	d := t.read(flag.Key())
	if d == nil {
		return nil, t.Err
	}
	if main := t.mainOf(d); main != nil {
		// A companion is sent as part of its main flag. Translate it here only to report errors.
		if d.constant == nil {
			t.feature(main, d)
		}
		return nil, t.Err
	}
	if second := t.read(d.Key + variantSuffix); t.mainOf(second) != nil {
		both := *t
		if f := both.feature(d, second); both.Err == nil {
			return f, nil
		}
	}
	f := t.feature(d, d)
	return f, t.Err
}

// feature builds a feature that takes its strategies from d and its variants from variants.
func (t *translator) feature(d, variants *definition) *feature {
	f := &feature{Name: d.name, Strategies: t.enabled(d)}
	f.Enabled = len(f.Strategies) > 0
	if !f.Enabled {
		f.Strategies = audience{}
		return f
	}
	f.Dependencies = f.Strategies[0].needs
	if variants.Type != evaluator.TypeBoolean && !bridge.Off(variants.constant) {
		t.addVariants(f, variants)
	}
	t.Where = "the flag"
	for i, s := range f.Strategies {
		if len(s.needs) != len(f.Dependencies) || !includes(s.needs, f.Dependencies) {
			t.Reject("in Unleash a feature depends on others as a whole, not in single rules")
		}
		f.Strategies[i] = s.finalize()
	}
	return f
}

// finalize names a strategy that has no test of its own. It turns an IPv4 address constraint into the remoteAddress strategy, which is the
// only form that older SDKs support.
func (s strategy) finalize() strategy {
	for i, c := range s.Constraints {
		ips := strings.Join(c.Values, ",")
		if s.Name == "" && c.Operator == "IN_CIDR" && c.ContextName == "remoteAddress" && !c.Inverted && !strings.Contains(ips, ":") {
			s.Name, s.Parameters.IPs, s.Constraints = "remoteAddress", ips, slices.Concat(s.Constraints[:i], s.Constraints[i+1:])
		}
	}
	s.Name = cmp.Or(s.Name, "default")
	return s
}

// enabled returns the audience for which isEnabled is true: a boolean flag is true, or any other flag is not off. Strategies can only
// enable, so the rules are folded from last to first, and a rule that serves false is negated into all later rules.
func (t *translator) enabled(d *definition) audience {
	boolean := d.Type == evaluator.TypeBoolean
	if d.constant != nil {
		return constant(boolean && t.isOn(d, d.constant.Variant) || !boolean && !bridge.Off(d.constant))
	}
	on := allUsers()
	if boolean {
		t.Where = "the default"
		on = t.rule(d, evaluator.Rule{Then: *d.Default}, nil)
		for _, r := range slices.Backward(d.Rules) {
			t.Where = fmt.Sprintf("rule %q", r.ID)
			on = t.rule(d, r, on)
		}
	}
	for _, p := range d.Prerequisites {
		t.Where = "prerequisites"
		if boolean && t.isOn(d, d.Off) {
			t.Reject("in Unleash a feature with an unmet prerequisite is false, but this flag's off variant is true")
		}
		on = t.and(on, t.dependency(p.Flag, func(variant string) bool { return slices.Contains(p.Variants, variant) }, false))
	}
	return on
}

func (t *translator) isOn(d *definition, variant string) bool {
	v := d.value(variant)
	if v == nil {
		t.Reject("it serves the default in code, which Unleash's SDKs use only for a feature that is missing")
	}
	return v != nil && v.AsBool()
}

// rule returns the audience for which r serves true, or for which r does not apply and rest matches.
func (t *translator) rule(d *definition, r evaluator.Rule, rest audience) audience {
	unless := func(clauses []evaluator.Clause) audience {
		if len(rest) == 0 {
			return nil
		}
		return t.and(t.clause(allOf(clauses), false), rest)
	}
	split := r.Then.Split
	switch {
	case split == nil && t.isOn(d, r.Then.Variant):
		return append(t.clause(allOf(r.If), true), rest...)
	case split == nil:
		return unless(r.If)
	}
	pieces, end := bridge.Pieces(split), uint64(0)
	if first := pieces[0]; first.Variant != "" && t.isOn(d, first.Variant) {
		pieces, end = pieces[1:], first.To
	}
	selected := t.and(t.clause(allOf(r.If), true), audience{t.rollout(split.Hash, split.Salt, t.field(split.By), end)})
	switch passes := len(pieces) > 0 && pieces[0].Variant == ""; {
	case len(pieces) > 1, len(pieces) == 1 && !passes && t.isOn(d, pieces[0].Variant),
		split.Missing != "" && (passes || t.isOn(d, split.Missing)):
		t.Reject(onlyFirstShare)
	case split.Missing != "":
		rest = unless(r.If)
	case !passes:
		keyed := evaluator.Clause{Attribute: split.By, Operator: evaluator.OpMatches, Values: []evaluator.Value{evaluator.String(".")}}
		rest = unless(append(slices.Clip(r.If), keyed))
	}
	return append(selected, rest...)
}

// dependency returns the audience for which another flag serves an accepted variant. missing is the result while that flag is off.
func (t *translator) dependency(key string, accept func(variant string) bool, missing bool) audience {
	d := t.read(key)
	switch {
	case d == nil || bridge.Active(t.Snapshot, key) == nil || d.constant != nil && !d.constant.HasValue:
		return constant(missing)
	case d.constant != nil:
		return constant(accept(d.constant.Variant))
	}
	main, inner := cmp.Or(t.mainOf(d), d), *t
	if parent := inner.feature(main, d); inner.Err != nil {
		t.Reject("it needs %q, which is left out", key)
	} else if len(parent.Dependencies) > 0 {
		t.Reject("it needs %q, which needs others; Unleash has no transitive dependencies", key)
	}
	var a audience
	var names []string
	need := func(enabled bool, variants ...string) {
		a = append(a, strategy{needs: []dependency{{Feature: main.name, Enabled: enabled, Variants: variants}}})
	}
	for _, v := range d.Variants {
		switch {
		case v.Value == nil:
			t.Reject("it needs %q, which has a variant without a value", key)
		case !accept(v.Key):
		case d.Type == evaluator.TypeBoolean:
			need(v.Value.AsBool())
		default:
			if names = append(names, d.variantName(v.Key)); v.Key == d.Off && main != d && main.constant == nil {
				need(false)
			}
		}
	}
	if len(names) > 0 {
		need(true, names...)
	}
	return a
}
