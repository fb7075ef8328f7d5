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

// What the import from Unleash leaves for the way back.
const (
	variantSuffix   = ".variant"         // ends the key of the flag that answers getVariant for a boolean one
	metadataName    = "unleash.name"     // of a feature whose name is no key; with a point and a variant's key, of that variant
	metadataPayload = "unleash.payload." // and a variant's key: the type of its payload
)

// Protocol writes flags as features of Unleash.
var Protocol = bridge.Protocol{
	Name: "unleash", Companion: variantSuffix, Room: 64 << 20,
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
	Variants     []variant    `json:"variants,omitempty"` // for strategies without their own; the group is Name
	Dependencies []dependency `json:"dependencies,omitempty"`
}

type translator struct{ bridge.Translation }

// definition is a flag with what is known of it beforehand.
type definition struct {
	*evaluator.Flag
	name     string            // of its feature
	constant *evaluator.Result // nil: the context matters
}

// read finds a flag that is served; nil if there is none.
func (t *translator) read(key string) *definition {
	flag, _, ok := t.Snapshot.Flag(key)
	if !ok || flag.Archived() {
		return nil
	}
	f, err := evaluator.FlagOf(flag.Record())
	if err != nil {
		t.Refuse("%v", err)
		return nil
	}
	d := &definition{Flag: f, name: cmp.Or(f.Metadata[metadataName].AsString(), key), constant: bridge.Constant(t.Snapshot, flag)}
	if evaluator.ValidKey(d.name) { // no flag may answer in the place of another
		d.name = key
	}
	return d
}

// value is what a variant serves; nil: the default in code.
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

// translate makes a feature of a flag. A boolean one takes the variants of its companion along, unless that is left out.
func translate(s *evaluator.Snapshot, flag *evaluator.Compiled) (any, error) {
	t := &translator{bridge.Translation{Snapshot: s, Where: "the flag"}}
	d := t.read(flag.Key())
	if d == nil {
		return nil, t.Err
	}
	if main := t.mainOf(d); main != nil {
		// It goes out with that flag. Here it only says why it cannot.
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

// feature is enabled where d says, and has the variants of the other flag.
func (t *translator) feature(d, variants *definition) *feature {
	f := &feature{Name: d.name, Strategies: t.enabled(d)}
	if f.Enabled = len(f.Strategies) > 0; !f.Enabled {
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
			t.Refuse("in Unleash a feature depends on others as a whole, not in single rules")
		}
		f.Strategies[i] = s.finished()
	}
	return f
}

// finished names a strategy without a test of its own. Older SDKs know addresses only as a strategy, which has no IPv6 networks.
func (s strategy) finished() strategy {
	for i, c := range s.Constraints {
		ips := strings.Join(c.Values, ",")
		if s.Name == "" && c.Operator == "IN_CIDR" && c.ContextName == "remoteAddress" && !c.Inverted && !strings.Contains(ips, ":") {
			s.Name, s.Parameters.IPs, s.Constraints = "remoteAddress", ips, slices.Concat(s.Constraints[:i], s.Constraints[i+1:])
		}
	}
	s.Name = cmp.Or(s.Name, "default")
	return s
}

// enabled is who gets true from isEnabled: where a boolean flag is true, or any other flag is not off. Strategies can only enable, so
// the rules are folded from last to first, and one that serves false is negated into all later ones.
func (t *translator) enabled(d *definition) audience {
	boolean := d.Type == evaluator.TypeBoolean
	if d.constant != nil {
		return constant(boolean && t.isOn(d, d.constant.Variant) || !boolean && !bridge.Off(d.constant))
	}
	on := everybody()
	if boolean {
		t.Where = "the default"
		on = t.rule(d, evaluator.Rule{Then: *d.Default}, nil)
		for _, r := range slices.Backward(d.Rules) {
			t.Where = fmt.Sprintf("rule %q", r.ID)
			on = t.rule(d, r, on)
		}
	}
	for _, p := range d.Prerequisites {
		if t.Where = "prerequisites"; boolean && t.isOn(d, d.Off) {
			t.Refuse("in Unleash a feature with an unmet prerequisite is false, but this flag's off variant is true")
		}
		on = t.and(on, t.dependency(p.Flag, func(variant string) bool { return slices.Contains(p.Variants, variant) }, false))
	}
	return on
}

func (t *translator) isOn(d *definition, variant string) bool {
	v := d.value(variant)
	if v == nil {
		t.Refuse("it serves the default in code, which Unleash's SDKs use only for a feature that is missing")
	}
	return v != nil && v.AsBool()
}

// rule holds where a rule serves true, and where it decides nothing and rest holds.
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
	drawn := t.and(t.clause(allOf(r.If), true), audience{t.rollout(split.Hash, split.Salt, t.field(split.By), end)})
	switch passes := len(pieces) > 0 && pieces[0].Variant == ""; {
	case len(pieces) > 1, len(pieces) == 1 && !passes && t.isOn(d, pieces[0].Variant), split.Missing != "" && (passes || t.isOn(d, split.Missing)):
		t.Refuse(onlyFirstShare)
	case split.Missing != "":
		rest = unless(r.If)
	case !passes:
		keyed := evaluator.Clause{Attribute: split.By, Operator: evaluator.OpMatches, Values: []evaluator.Value{evaluator.String(".")}}
		rest = unless(append(slices.Clip(r.If), keyed))
	}
	return append(drawn, rest...)
}

// dependency holds where another flag serves a wanted variant. missing is the result while that flag is off.
func (t *translator) dependency(key string, wanted func(variant string) bool, missing bool) audience {
	d := t.read(key)
	switch {
	case d == nil || bridge.Active(t.Snapshot, key) == nil || d.constant != nil && !d.constant.HasValue:
		return constant(missing)
	case d.constant != nil:
		return constant(wanted(d.constant.Variant))
	}
	main, inner := cmp.Or(t.mainOf(d), d), *t
	if parent := inner.feature(main, d); inner.Err != nil {
		t.Refuse("it needs %q, which is left out", key)
	} else if len(parent.Dependencies) > 0 {
		t.Refuse("it needs %q, which needs others; Unleash has no transitive dependencies", key)
	}
	var a audience
	var names []string
	need := func(enabled bool, variants ...string) {
		a = append(a, strategy{needs: []dependency{{Feature: main.name, Enabled: enabled, Variants: variants}}})
	}
	for _, v := range d.Variants {
		switch {
		case v.Value == nil:
			t.Refuse("it needs %q, which has a variant without a value", key)
		case !wanted(v.Key):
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
