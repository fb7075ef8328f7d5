// Package flagd translates the flag definitions of flagd.
package flagd

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
	"github.com/hoistflags/hoist/internal/importer/jsonlogic"
)

// System is flagd. Its dialects are the three algorithms that its releases have used for fractional.
var System = &importer.System{Name: "flagd", Dialects: []string{"v2", "v1", "v3"}, Header: "Authorization", Translate: translate,
	Reads: "the file of flag definitions that flagd reads, or a FeatureFlag resource", NamesVariants: true,
	Limits: []string{
		"flagd has changed its buckets twice. --dialect v1 is its core before 0.15, v2 (the default) is 0.15 to 0.18, v3 is from 0.19.",
		"flagd's engines disagree about missing attributes and mixed types; hoist converts as JavaScript does, but missing is not 0.",
		"Comparisons do not coerce lists, objects or hexadecimal strings as JavaScript does.",
	}}

type document struct {
	Flags      importer.Raw              // a map by key, or a list
	Evaluators map[string]importer.Value `json:"$evaluators"`
	Metadata   map[string]importer.Value
}

type flag struct {
	Key, State     string
	DefaultVariant importer.Value
	Variants       map[string]importer.Value
	Targeting      importer.Value
	Metadata       map[string]importer.Value
}

func translate(b *importer.Builder, data []byte) error {
	var d document
	if err := importer.Decode(data, &d); err != nil || d.Flags == nil {
		return err
	}
	var list []flag
	var byKey map[string]importer.Raw
	into := any(&byKey)
	if d.Flags.Kind() == '[' {
		into = &list
	}
	if err := importer.Decode(d.Flags, into); err != nil {
		return fmt.Errorf("flags: %w", err)
	}
	for _, f := range list {
		if b.Wants(d.flagSet(f)) {
			d.translateFlag(b, f)
		}
	}
	for key, raw := range byKey {
		var f flag
		if importer.Decode(raw, &f) != nil {
			b.Flag(key).Decode(raw, &f) // records the error on the item
		} else {
			f.Key = key
			if b.Wants(d.flagSet(f)) {
				d.translateFlag(b, f)
			}
		}
	}
	return nil
}

// flagSet returns the flag set ID, which is flagd's equivalent of a project.
func (d *document) flagSet(f flag) string {
	if id, own := f.Metadata["flagSetId"]; own {
		return id.AsString()
	}
	return d.Metadata["flagSetId"].AsString()
}

// translator translates one flag.
type translator struct {
	jsonlogic.Translator
	source flag
	out    *importer.Flag
	hash   string
}

// translateFlag turns each case of the targeting expression into a rule. The first case that always matches becomes the default.
func (d *document) translateFlag(b *importer.Builder, f flag) {
	out := b.Flag(f.Key)
	out.Def.Enabled = f.State == "ENABLED"
	if !out.Def.Enabled && f.State != "DISABLED" {
		out.Exclude("its state is %q; write ENABLED or DISABLED", f.State)
	}
	out.Metadata(d.Metadata)
	out.Metadata(f.Metadata)
	t := &translator{source: f, out: out, hash: "flagd-" + b.Dialect}
	t.Translator = jsonlogic.Translator{Item: out.Item, Builder: b, Shared: d.Evaluators, Operators: t.customOperators(),
		Variables: map[string]jsonlogic.Term{"$flagd.flagKey": {Value: evaluator.String(f.Key)}, "$flagd.timestamp": {Clock: true}}}
	if f.Targeting.Equal(evaluator.Object(nil)) {
		f.Targeting = importer.Value{}
	}
	var rest evaluator.Serve
	for i, c := range t.Cases(f.Targeting) {
		id := fmt.Sprint("rule-", i+1)
		if rest = t.translateServe(id, c); importer.IsTrue(c.When) {
			break
		}
		out.Rule(id, c.When, rest)
	}
	out.Default(rest)
	out.Declare(f.Variants)
}

// translateServe returns what one case serves. If the variant name comes from an attribute, it also adds a rule per variant, because a
// hoist rule cannot compute its variant.
func (t *translator) translateServe(id string, c jsonlogic.Case) evaluator.Serve {
	switch {
	case c.Split != nil:
		return c.Split.Serve()
	case c.IsAttribute(): // the attribute's value names the variant
		for _, name := range importer.Strings(importer.Sorted(t.source.Variants)...) {
			named := importer.AnyOf(importer.Condition{Attribute: c.Attribute, Operator: evaluator.OpIn, Coerce: true, Scalar: true}, name)
			t.out.Rule(id+"-"+t.variantKey(name), importer.And(c.When, named), evaluator.Serve{Variant: t.variantKey(name)})
		}
		t.out.Rule(id+"-unknown", importer.And(c.When, importer.Exists(c.Attribute)), t.out.Serve(importer.Value{}))
	case !c.IsConstant():
		t.Unsupported("a computed name of a variant")
	}
	return evaluator.Serve{Variant: t.variantKey(c.Value)}
}

// variantKey returns the variant key for a targeting result. Null means the default variant.
func (t *translator) variantKey(result importer.Value) string {
	if result.Kind() == evaluator.KindNull {
		if result = t.source.DefaultVariant; result.Kind() == evaluator.KindNull || importer.Text(result) == "" {
			return t.out.Variant(importer.Value{})
		}
	}
	name := importer.Text(result)
	value, known := t.source.Variants[name]
	if !known {
		t.Differs("it serves %q, which is not one of its variants; in hoist callers get their own default, without an error", name)
		return t.out.Variant(value)
	}
	return t.out.Named(name, value)
}
