// Package unleash translates the SDK payload of Unleash (/api/client/features) and its exports.
//
// A feature becomes a boolean flag. A feature with variants gets a second flag, whose variants keep their names and serve their payloads.
package unleash

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

// System is Unleash.
var System = &importer.System{Name: "unleash", Header: "Authorization", Translate: translate, Context: flattenContext,
	Reads: "the response of /api/client/features, or an export of flags", NamesVariants: true, Suffix: VariantSuffix,
	Limits: []string{"Send userId as targetingKey, and properties, appName and environment as attributes."}}

// VariantSuffix ends the key of the flag that corresponds to getVariant.
const VariantSuffix = ".variant"

// disabledVariant is the variant that Unleash returns if no other applies.
const disabledVariant = "disabled"

type translator struct {
	*importer.Builder
	isExport bool
	features map[string]*feature
	segments map[int]bool
	variants map[string]*importer.Flag // the second flags, by feature
}

func translate(b *importer.Builder, data []byte) error {
	var d document
	if err := importer.Decode(data, &d); err != nil {
		return err
	}
	d.applyEvents()
	t := translator{b, d.isExport(), map[string]*feature{}, map[int]bool{}, map[string]*importer.Flag{}}
	for i, f := range d.Features {
		if !f.Archived {
			t.features[f.Name] = &d.Features[i]
		}
	}
	if t.isExport {
		if err := d.mergeExport(b, t.features); err != nil {
			return err
		}
	}
	for _, s := range d.Segments {
		t.segments[s.ID] = true
		out := b.Segment(segmentName(s.ID))
		out.Def.Name = s.Name
		if t.isExport && s.Constraints == nil {
			out.Exclude("an export has only the names of segments; import /api/client/features")
		}
		out.Rule(t.translateConstraints(out.Item, s.Constraints))
	}
	// Parents come first, because children refer to their variants.
	for _, children := range []bool{false, true} {
		for _, f := range t.features {
			if len(f.Dependencies) > 0 == children && b.Wants(f.Project) {
				t.translateFeature(f)
			}
		}
	}
	return nil
}

func segmentName(id int) string { return fmt.Sprint("segment-", id) }

// translateFeature builds the flag that corresponds to isEnabled: unmet dependencies serve off, then any strategy serves on. An enabled
// feature without strategies is on for all users.
func (t *translator) translateFeature(f *feature) {
	out := t.Flag(f.Name)
	if f.Environments != nil && !t.isExport {
		out.Exclude("this is the format of the admin API; import /api/client/features")
	}
	if out.Key != f.Name {
		storeOriginal(out, "name", f.Name)
	}
	on, off := out.Serve(evaluator.Bool(true)), out.Serve(evaluator.Bool(false))
	out.Def.Enabled, out.Def.Off, out.Def.Description, out.Def.Tags = f.Enabled, off.Variant, f.Description, f.tags
	for _, d := range f.Dependencies {
		out.Rule("needs-"+d.Feature, importer.Not(t.translateDependency(out, d)), off)
	}
	rest := off
	// Unleash omits the disabled strategies of an export from the SDK payload.
	if len(f.Strategies) == 0 || t.isExport && !slices.ContainsFunc(f.Strategies, func(s strategy) bool { return !s.Disabled }) {
		rest = on
	}
	for i, s := range f.Strategies {
		out.Rules(s.Disabled, func() {
			if when := t.translateStrategy(out.Item, f, s); importer.IsTrue(when) && i == len(f.Strategies)-1 && !s.Disabled {
				rest = on
			} else {
				out.Rule(s.id(i), when, on)
			}
		})
	}
	out.Default(rest)
	if len(f.Variants) > 0 || slices.ContainsFunc(f.Strategies, func(s strategy) bool { return len(s.Variants) > 0 }) {
		t.variantFlag(f)
	}
}

func (s strategy) id(i int) string { return fmt.Sprint(s.Name, "-", i+1) }

// translateDependency matches if a parent is in the required state. It never matches for a parent that has dependencies itself.
func (t *translator) translateDependency(child *importer.Flag, d dependency) importer.Condition {
	parent := t.features[d.Feature]
	if parent == nil && t.isExport {
		child.Exclude("its parent %q is not in the export; export both", d.Feature)
	}
	if parent == nil || len(parent.Dependencies) > 0 {
		return importer.Bool(false)
	}
	enabled := importer.Condition{Attribute: importer.Key(d.Feature), Operator: evaluator.OpPrerequisite, Values: importer.Strings("on")}
	second := t.variants[d.Feature]
	switch {
	case d.Enabled != nil && !*d.Enabled:
		return importer.Not(enabled)
	case len(d.Variants) == 0:
		return enabled
	case second == nil:
		return importer.And(enabled, importer.Bool(slices.Contains(d.Variants, disabledVariant)))
	}
	var keys []string
	all := append([]variant{{Name: disabledVariant}}, parent.Variants...)
	for _, s := range parent.Strategies {
		all = append(all, s.Variants...)
	}
	for _, v := range all {
		if slices.Contains(d.Variants, v.Name) {
			keys = append(keys, v.key(second))
		}
	}
	return importer.And(enabled,
		importer.AnyOf(importer.Condition{Attribute: second.Key, Operator: evaluator.OpPrerequisite}, importer.Strings(keys...)...))
}

// variantFlag builds the variant flag. The feature's flag is its prerequisite, so one kill stops both.
func (t *translator) variantFlag(f *feature) {
	out := t.Companion(f.Name)
	t.variants[f.Name] = out
	out.Def.Tags = slices.Clone(f.tags)
	out.Def.Off = variant{Name: disabledVariant}.key(out)
	out.Def.Prerequisites = []evaluator.Prerequisite{{Flag: importer.Key(f.Name), Variants: []string{"on"}}}
	// Declare every variant here, so that its key does not depend on which child refers to it first.
	last := -1
	for i, s := range f.Strategies {
		if declareVariants(out, s.Variants); totalWeight(s.Variants) > 0 {
			if len(s.Variants) > 1 {
				s.reportEmptyGroup(out.Item)
			}
			last = i
		}
	}
	declareVariants(out, f.Variants)
	for i, s := range f.Strategies[:last+1] {
		out.Rules(s.Disabled, func() {
			if when := t.translateStrategy(out.Item, f, s); totalWeight(s.Variants) > 0 {
				out.Rule(s.id(i), when,
					addVariantRules(out, s.id(i), when, s.Variants, cmp.Or(s.parameter("groupId"), f.Name), s.parameter("stickiness")))
			} else {
				out.Rule(s.id(i), when, addVariantRules(out, s.id(i), when, f.Variants, f.Name, ""))
			}
		})
	}
	out.Default(addVariantRules(out, "variants", importer.Bool(true), f.Variants, f.Name, ""))
}

func declareVariants(out *importer.Flag, variants []variant) {
	for _, v := range variants {
		v.key(out)
	}
}

// key declares the variant. Without a payload it serves its name.
func (v variant) key(out *importer.Flag) string {
	value := v.Name
	if v.Payload != nil {
		value = importer.Text(v.Payload.Value)
	}
	key := out.Named(v.Name, evaluator.String(value))
	if key != v.Name {
		storeOriginal(out, "name."+key, v.Name)
	}
	if v.Payload != nil && (v.Payload.Type.AsString() != "string" || value == v.Name) {
		storeOriginal(out, "payload."+key, v.Payload.Type.AsString())
	}
	return key
}

// storeOriginal stores original names and payload types, which transport/bridge/unleash needs to serve Unleash's SDKs. It uses metadata,
// because annotations do not reach edges.
func storeOriginal(out *importer.Flag, what, text string) {
	out.Metadata(map[string]importer.Value{"unleash." + what: evaluator.String(text)})
}

func totalWeight(variants []variant) (sum int) {
	for _, v := range variants {
		sum += min(max(v.Weight, 0), math.MaxInt32)
	}
	return sum
}

// addVariantRules adds the rules for overrides and for each sticky attribute except the last, and returns what to serve to the remaining
// users.
func addVariantRules(out *importer.Flag, id string, when importer.Condition, variants []variant, group, stickiness string) evaluator.Serve {
	total := totalWeight(variants)
	if total == 0 {
		return evaluator.Serve{Variant: out.Def.Off}
	}
	var pieces []importer.Piece
	for i, v := range variants {
		var overrides []importer.Condition
		for _, o := range v.Overrides {
			overrides = append(overrides, oneOf(o.ContextName, o.Values))
		}
		out.Rule(id+"-override-"+v.key(out), importer.And(when, importer.Or(overrides...)), evaluator.Serve{Variant: v.key(out)})
		if v.Weight > 0 {
			pieces = append(pieces, importer.Piece{Variant: v.key(out), End: importer.Border(totalWeight(variants[:i+1]), total)})
		}
	}
	first := pieces[0].Variant
	if len(pieces) == 1 {
		return evaluator.Serve{Variant: first}
	}
	draw := importer.Bucketing{Hash: evaluator.HashUnleashVariants, Salt: group + ":" + evaluator.KeyPlaceholder}
	if total != 1000 {
		draw.Hash += fmt.Sprint("/", total)
	}
	names := stickyAttributes(out.Item, cmp.Or(variants[0].Stickiness, stickiness), "remoteAddress")
	out.Differs("without %s Unleash picks a variant at random; hoist serves the first", joinAlternatives(names))
	for _, draw.By = range names[:len(names)-1] {
		out.Rule(id+"-by-"+draw.By, when, draw.Split("", pieces...))
	}
	draw.By = names[len(names)-1]
	return draw.Split(first, pieces...)
}

// attributeName returns where flatten puts a context field.
func attributeName(field string) string {
	if field == "userId" {
		return importer.TargetingKey
	}
	return importer.Attribute(field)
}

func flattenContext(theirs map[string]any) map[string]any {
	ours := map[string]any{}
	properties, _ := theirs["properties"].(map[string]any)
	maps.Copy(ours, properties)
	for name, value := range theirs {
		if name != "properties" && value != nil {
			ours[name] = value
		}
	}
	return importer.WithKey(ours, "userId")
}
