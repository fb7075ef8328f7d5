// Package unmanaged implements the annotation with which flag files leave the keys of a segment, or the individual targets of a flag, to
// the environment.
package unmanaged

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// The name and the value of the annotation.
const (
	Annotation = "hoist/keys"
	Value      = "unmanaged"
)

func annotationsOf(it enddate.Item) map[string]string {
	switch {
	case it.Flag != nil:
		return it.Flag.Annotations
	case it.Segment != nil:
		return it.Segment.Annotations
	}
	return nil
}

// Is reports whether an item has the annotation.
func Is(it enddate.Item) bool { return annotationsOf(it)[Annotation] == Value }

// MayBe reports whether canonical JSON may have the annotation. It is much faster than decoding it.
func MayBe(definition []byte) bool { return bytes.Contains(definition, []byte(Annotation)) }

// Check returns the problems of an item in flag files. An apply would ignore keys that are listed beside the annotation, and an export
// would copy the keys of an item whose annotation is misspelled.
func Check(it enddate.Item) evaluator.Problems {
	problem := func(format string, args ...any) evaluator.Problems {
		return evaluator.Problems{{Field: "/annotations", Code: "manifest.unmanaged", Message: fmt.Sprintf(format, args...)}}
	}
	annotations := annotationsOf(it)
	for _, name := range slices.Sorted(maps.Keys(annotations)) {
		lower, value := strings.ToLower(name), annotations[name]
		isMeant := strings.HasPrefix(lower, "hoist/key") || strings.HasPrefix(lower, "hoist") && value == Value
		if isMeant && (name != Annotation || value != Value) {
			return problem("invalid annotation %s: %q: expected %s: %s", name, value, Annotation, Value)
		}
	}
	if Is(it) && it.ListsKeys() {
		return problem("%s: %s leaves the keys to the server, but this item lists some; remove them, or the annotation", Annotation, Value)
	}
	return nil
}

// Annotated returns a copy of an existing item that has the annotation and no keys.
func Annotated(it enddate.Item) enddate.Item {
	annotations := map[string]string{}
	maps.Copy(annotations, annotationsOf(it))
	annotations[Annotation] = Value
	if it = WithoutKeys(it); it.Flag != nil {
		it.Flag.Annotations = annotations
	} else {
		it.Segment.Annotations = annotations
	}
	return it
}

// WithoutKeys returns a copy of an item that has no keys and no end dates.
func WithoutKeys(it enddate.Item) enddate.Item { return WithKeysFrom(it, enddate.Item{}) }

// WithKeysFrom returns a copy of an item that has the keys and the end dates of another, which may be the zero item, instead of its own.
func WithKeysFrom(it, other enddate.Item) enddate.Item {
	it = it.WithUntil(other.Dates())
	switch {
	case it.Segment != nil && other.Segment != nil:
		it.Segment.Include, it.Segment.Exclude = other.Segment.Include, other.Segment.Exclude
	case it.Segment != nil:
		it.Segment.Include, it.Segment.Exclude = nil, nil
	case it.Flag != nil && other.Flag != nil:
		it.Flag.Rules = withTargetsFrom(it.Flag.Rules, other.Flag.Rules)
	case it.Flag != nil:
		it.Flag.Rules = withTargetsFrom(it.Flag.Rules, nil)
	}
	return it
}

// withTargetsFrom returns rules with the lists of targets of other rules. Each list follows the same rule as there, or comes first.
func withTargetsFrom(own, other []evaluator.Rule) []evaluator.Rule {
	rules, at := slices.DeleteFunc(slices.Clone(own), evaluator.Rule.IsTargetList), 0
	for _, r := range other {
		if r.IsTargetList() {
			rules, at = slices.Insert(rules, at, r), at+1
		} else {
			at = max(at, 1+slices.IndexFunc(rules, func(kept evaluator.Rule) bool { return kept.ID == r.ID }))
		}
	}
	return rules
}
