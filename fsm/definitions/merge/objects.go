package merge

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// This file merges the value of a config and the values of variants. An object is divided into its fields, at any depth. The paths are
// "value/export/maxRows" and "variants/large/seats", and "variants" itself is the list of variant keys.

const pathVariants = "variants"

// IsValuePath reports whether a path is the value of a config or a variant, or a field in such a value.
func IsValuePath(path string) bool {
	return path == PathValue || strings.HasPrefix(path, PathValue+"/") || strings.HasPrefix(path, pathVariants+"/")
}

// FieldPath returns the path of a field in the value of a config, or else in the variant that is the first of the names.
func FieldPath(isConfig bool, names []string) string {
	elements := []string{pathVariants}
	if isConfig {
		elements[0] = PathValue
	}
	for _, name := range names {
		elements = append(elements, escape(name))
	}
	return strings.Join(elements, "/")
}

// SetsBackValues reports whether an edit with a start time sets back every field that its earlier steps change in the flag's values.
func SetsBackValues(edit Edit[evaluator.Flag]) bool {
	return coversWholeValues(edit.Named) && len(ChangedFlagPaths(edit.Base, edit.Edited)) == 0
}

// coversWholeValues reports whether the named paths stand for the whole definition, the whole value or all variants.
func coversWholeValues(named []string) bool {
	return len(named) == 0 || slices.Contains(named, PathValue) || slices.Contains(named, pathVariants)
}

// valueLayout decides how one value is divided, by looking at all its versions. It has fields only if every version is an object, so
// the removal of an object conflicts with an edit inside it.
type valueLayout struct {
	path, label string
	fields      map[string]*valueLayout // nil if the value is one part
	isScalar    bool                    // no version is an object or a list
}

// newValueLayout returns the layout of the field with the given names in a value that owner labels. An absent version is nil.
func newValueLayout(path, owner string, names []string, versions []*evaluator.Value) *valueLayout {
	l, isObject := &valueLayout{path: path, label: owner, isScalar: true}, true
	if len(names) > 0 {
		l.label = fmt.Sprintf("the field %q of %s", strings.Join(names, "."), owner)
	}
	for _, v := range versions {
		isObject = isObject && v != nil && v.Kind() == evaluator.KindObject
		l.isScalar = l.isScalar && (v == nil || v.Kind() != evaluator.KindObject && v.Kind() != evaluator.KindList)
	}
	if !isObject {
		return l
	}
	l.fields = map[string]*valueLayout{}
	for _, v := range versions {
		for _, field := range v.Fields() {
			if l.fields[field.Name] == nil {
				inner := collectValues(versions, func(v *evaluator.Value) *evaluator.Value { return fieldOf(v, field.Name) })
				l.fields[field.Name] = newValueLayout(path+"/"+escape(field.Name), owner, append(slices.Clip(names), field.Name), inner)
			}
		}
	}
	return l
}

func collectValues[T any](versions []T, valueOf func(T) *evaluator.Value) (values []*evaluator.Value) {
	for _, version := range versions {
		values = append(values, valueOf(version))
	}
	return values
}

func fieldOf(object *evaluator.Value, name string) *evaluator.Value {
	if v, ok := object.Field(name); ok {
		return &v
	}
	return nil
}

func (l *valueLayout) divide(all parts, v *evaluator.Value) {
	if l.fields == nil && v != nil {
		all[l.path] = part{value: string(v.AppendJSON(nil)), label: l.label, isStep: l.isScalar}
	}
	for name, field := range l.fields {
		field.divide(all, fieldOf(v, name))
	}
}

// merge returns the stored value with the edited fields of own, or nil if the value is absent.
func (l *valueLayout) merge(c comparison, own, stored *evaluator.Value) *evaluator.Value {
	if l.fields == nil {
		return pick(c, l.path, own, stored)
	}
	var fields []evaluator.Attribute
	for name, field := range l.fields {
		if v := field.merge(c, fieldOf(own, name), fieldOf(stored, name)); v != nil {
			fields = append(fields, evaluator.Attribute{Name: name, Value: *v})
		}
	}
	return new(evaluator.Object(fields))
}

// valueLayouts holds the layouts of all values of a flag.
type valueLayouts struct {
	config   *valueLayout
	variants map[string]*valueLayout
}

func newValueLayouts(all []*evaluator.Flag) *valueLayouts {
	values := collectValues(all, func(f *evaluator.Flag) *evaluator.Value { return f.Value })
	l := &valueLayouts{config: newValueLayout(PathValue, "the value", nil, values), variants: map[string]*valueLayout{}}
	versions := map[string][]*evaluator.Value{}
	for i, f := range all {
		for key, v := range variantsByKey(f) {
			if versions[key] == nil {
				versions[key] = make([]*evaluator.Value, len(all))
			}
			versions[key][i] = v.Value
		}
	}
	for key, values := range versions {
		l.variants[key] = newValueLayout(pathVariants+"/"+escape(key), fmt.Sprintf("variant %q", key), nil, values)
		if slices.Contains(values, nil) { // adding or removing a variant is not a step of a ramp
			l.variants[key].isScalar = false
		}
	}
	return l
}

func variantsByKey(f *evaluator.Flag) map[string]*evaluator.Variant {
	variants := make(map[string]*evaluator.Variant, len(f.Variants))
	for i, v := range f.Variants {
		variants[v.Key] = &f.Variants[i]
	}
	return variants
}

// divide replaces the parts for the whole value and for all variants with finer ones.
func (l *valueLayouts) divide(all parts, f *evaluator.Flag) {
	delete(all, PathValue)
	l.config.divide(all, f.Value)
	for key, v := range variantsByKey(f) {
		l.variants[key].divide(all, v.Value)
	}
	var keys []string
	for _, v := range f.Variants {
		keys = append(keys, stringJSON(v.Key))
	}
	all[pathVariants] = part{value: "[" + strings.Join(keys, ",") + "]", label: "the list of variants"}
}

// merge sets the values of merged, which already has the merged list of variants.
func (l *valueLayouts) merge(c comparison, merged, own, stored *evaluator.Flag) {
	merged.Value, merged.Variants = l.config.merge(c, own.Value, stored.Value), slices.Clone(merged.Variants)
	ownVariants, storedVariants := variantsByKey(own), variantsByKey(stored)
	for i, v := range merged.Variants {
		if ownVariants[v.Key] != nil && storedVariants[v.Key] != nil {
			merged.Variants[i].Value = l.variants[v.Key].merge(c, ownVariants[v.Key].Value, storedVariants[v.Key].Value)
		}
	}
	// If one side has removed a variant whose value the other has edited, the side that wins the conflict decides.
	kept := variantsByKey(merged)
	for _, v := range slices.Concat(own.Variants, stored.Variants) {
		layout := l.variants[v.Key]
		_, conflicts := c.conflicts[layout.path]
		if winner := pick(c, layout.path, ownVariants, storedVariants)[v.Key]; conflicts && kept[v.Key] == nil && winner != nil {
			merged.Variants, kept[v.Key] = append(merged.Variants, *winner), winner
		}
	}
}
