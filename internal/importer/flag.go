package importer

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

var notInKeys = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

// Key turns a name into a valid key. A name that has to change gets a checksum, so that "a b" and "a/b" do not collide and every import
// gives the same key.
func Key(name string) string {
	if evaluator.ValidKey(name) {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%.40s-%x", cmp.Or(strings.Trim(notInKeys.ReplaceAllString(name, "-"), "._-"), "x"), sum[:3])
}

// Flag is a flag under translation.
type Flag struct {
	*Item
	Def evaluator.Flag // its type is inferred from the variants

	disabledRules []disabledRule
}

// Flag adds an enabled flag without variants.
func (b *Builder) Flag(name string) *Flag { return b.newFlag(name, "") }

// Companion adds a second flag for a feature that has both an on/off state and a value. Its key ends with the system's Suffix.
func (b *Builder) Companion(name string) *Flag { return b.newFlag(name, b.system.Suffix) }

func (b *Builder) newFlag(name, suffix string) *Flag {
	f := &Flag{Item: &Item{Kind: model.ObjectFlag, Key: Key(name) + suffix, Status: Exact}}
	f.Def = evaluator.Flag{Key: f.Key, Enabled: true, Annotations: b.sourceMetadata(Key(name))}
	if name == "" {
		f.Exclude("it has no name; import %s", b.system.Reads)
	} else if Key(name) != name {
		f.Differs("%q is not a valid key in hoist; use the new key in your code", name)
	}
	b.flags = append(b.flags, f)
	return f
}

func (b *Builder) sourceMetadata(name string) map[string]string {
	return map[string]string{AnnotationSource: b.system.Name + "/" + name}
}

// Named adds a variant that has a name in the source system, and returns its key. Null means the default in the caller's code.
func (f *Flag) Named(name string, value Value) string {
	key := f.addVariant(Key(name), value)
	if key != Key(name) && value.Kind() == evaluator.KindBool {
		f.Differs("variant %q has the same value as %s, and is reported under that name", name, key)
	} else if key != name {
		f.Differs("variant %q is renamed to %s", name, key)
	}
	return key
}

// Declare adds the variants that no rule serves. Call it after adding the rules: a boolean flag has one variant per value, and a name that
// is served should take precedence.
func (f *Flag) Declare(variants map[string]Value) {
	for _, name := range Sorted(variants) {
		if value := variants[name]; value.Kind() == evaluator.KindBool {
			f.addVariant(Key(name), value)
		} else {
			f.Named(name, value)
		}
	}
	slices.SortFunc(f.Def.Variants, func(a, b evaluator.Variant) int { return cmp.Compare(a.Key, b.Key) })
}

// Variant returns the key of the variant with a value. The key is derived from the value, so it is stable when other variants change.
func (f *Flag) Variant(value Value) string {
	switch {
	case value.Kind() == evaluator.KindNull:
		return f.addVariant("code-default", value)
	case value.Kind() != evaluator.KindBool:
		return f.addVariant(Key(cmp.Or(Text(value), "empty")), value)
	case value.AsBool():
		return f.addVariant("on", value)
	}
	return f.addVariant("off", value)
}

// Serve serves the Variant with a value.
func (f *Flag) Serve(value Value) evaluator.Serve { return evaluator.Serve{Variant: f.Variant(value)} }

// addVariant finds or creates a variant, with a numeric suffix if the name is taken. Booleans are merged by value, whatever their names.
func (f *Flag) addVariant(name string, value Value) string {
	key := name
	for n := 2; ; n++ {
		taken := false
		for _, v := range f.Def.Variants {
			if ValueOf(v).Equal(value) && (v.Key == key || value.Kind() == evaluator.KindBool) {
				return v.Key
			}
			taken = taken || v.Key == key
		}
		if !taken {
			break
		}
		key = fmt.Sprintf("%s-%d", name, n)
	}
	variant := evaluator.Variant{Key: key}
	if value.Kind() != evaluator.KindNull {
		variant.Value = &value
	}
	f.Def.Variants = append(f.Def.Variants, variant)
	return key
}

// ValueOf returns a variant's value, or null if it has none.
func ValueOf(v evaluator.Variant) Value { return *cmp.Or(v.Value, &Value{}) }

// Rule appends a rule, unless it never matches or serves nothing.
func (f *Flag) Rule(id string, when Condition, then evaluator.Serve) {
	if IsFalse(when) || then == (evaluator.Serve{}) {
		return
	}
	key := Key(id)
	for n := 2; slices.ContainsFunc(f.Def.Rules, func(r evaluator.Rule) bool { return r.ID == key }); n++ {
		key = fmt.Sprintf("%s-%d", Key(id), n)
	}
	f.Def.Rules = append(f.Def.Rules, evaluator.Rule{ID: key, If: groupClauses(evaluator.OpAll, when), Then: then})
}

// Default sets what is served if no rule matches.
func (f *Flag) Default(serve evaluator.Serve) { f.Def.Default = &serve }

// Metadata adds metadata that is returned with every evaluation. An invalid entry is dropped with a note and does not exclude the flag.
func (f *Flag) Metadata(metadata map[string]Value) {
	for _, name := range Sorted(metadata) {
		with := probeFlag(Bool(true))
		with.Metadata = map[string]Value{name: metadata[name]}
		if problems := with.Check(); len(problems) > 0 {
			f.Differs("metadata %q is dropped: %s", name, problems[0].Text())
			continue
		}
		if f.Def.Metadata == nil {
			f.Def.Metadata = map[string]Value{}
		}
		f.Def.Metadata[name] = metadata[name]
	}
}

// Wrapper is the field in which a flag wraps lists and values of mixed types, because a flag has one type and there is no list type.
const Wrapper = "value"

// inferType sets the flag's type from its values.
func (f *Flag) inferType() {
	types := map[evaluator.ValueKind]evaluator.Type{evaluator.KindNull: evaluator.TypeString, evaluator.KindString: evaluator.TypeString,
		evaluator.KindBool: evaluator.TypeBoolean, evaluator.KindNumber: evaluator.TypeNumber, evaluator.KindObject: evaluator.TypeObject}
	kind, mixed := evaluator.KindNull, false
	for _, v := range f.Def.Variants {
		if v.Value != nil {
			kind = cmp.Or(kind, v.Value.Kind())
			mixed = mixed || kind != v.Value.Kind()
		}
	}
	f.Def.Type = types[kind]
	switch {
	case mixed || f.Def.Type == "":
		f.Differs(`its values are lists or of several types; each is served as the object {%q: …}`, Wrapper)
		f.Def.Type = evaluator.TypeObject
		for _, v := range f.Def.Variants {
			if v.Value != nil {
				*v.Value = evaluator.Object([]evaluator.Attribute{{Name: Wrapper, Value: *v.Value}})
			}
		}
	case kind == evaluator.KindBool:
		f.Variant(evaluator.Bool(true))
		f.Variant(evaluator.Bool(false))
	}
}

// Same reports whether hoist's result equals the source system's, possibly wrapped. Null means the default in the caller's code.
func Same(foreign, ours Value) bool {
	inner, wrapped := ours.Field(Wrapper)
	return foreign.Equal(ours) || wrapped && len(ours.Fields()) == 1 && foreign.Equal(inner)
}

// Segment is a segment under translation.
type Segment struct {
	*Item
	Def evaluator.Segment // initially has no members
}

// Segment adds a segment.
func (b *Builder) Segment(name string) *Segment {
	s := &Segment{Item: &Item{Kind: model.ObjectSegment, Key: Key(name), Status: Exact}}
	s.Def = evaluator.Segment{Key: s.Key, Annotations: b.sourceMetadata("segments/" + s.Key)}
	b.segments = append(b.segments, s)
	return s
}

// Rule adds the contexts that match the condition to the segment.
func (s *Segment) Rule(when Condition) {
	if !IsFalse(when) {
		s.Def.Rules = append(s.Def.Rules, evaluator.SegmentRule{If: groupClauses(evaluator.OpAll, when)})
	}
}
