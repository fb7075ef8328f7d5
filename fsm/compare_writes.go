package fsm

import (
	"maps"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// ItemWrite identifies a write to a flag or segment.
type ItemWrite struct {
	Environment string
	At          int64 // leader time, unix ms
	Actor       model.Actor
	IsRollback  bool // it restored an earlier definition
}

// CompareWrites returns the last write to an item that differs between two environments, and the newest write in target that promoting the
// item would undo. Each is nil if there is none. Apply never calls it.
func CompareWrites(source, target *Environment, kind ItemKind, key string) (last, undone *ItemWrite) {
	object := ifElse(kind == ItemSegment, model.ObjectSegment, model.ObjectFlag)
	from, to := source.versions(object, key), target.versions(object, key)
	isTargetNewer := len(to) > 0 && (len(from) == 0 || to[len(to)-1].Revision > from[len(from)-1].Revision)
	if isTargetNewer {
		last = to[len(to)-1].writeIn(target)
	} else if len(from) > 0 {
		last = from[len(from)-1].writeIn(source)
	}
	switch {
	case len(from) == 0 || len(to) == 0:
	case object == model.ObjectFlag && len(to) > 1:
		undone = newestUndoneVersion(from, to).writeIn(target)
	case isTargetNewer && (object == model.ObjectSegment || !isPlaceholder(to[0], from)):
		undone = last
	}
	return last, undone
}

// writeIn returns the write of a version, or nil if v is nil.
func (v *itemVersion) writeIn(e *Environment) *ItemWrite {
	if v == nil {
		return nil
	}
	return &ItemWrite{Environment: e.key, At: v.At, Actor: v.Actor, IsRollback: v.firstRevision() != v.Revision}
}

// isPlaceholder reports whether the first version of a flag only awaits a promotion: it serves only off, or the source has had it too.
func isPlaceholder(created *itemVersion, source []*itemVersion) bool {
	if created.Record == nil {
		return false
	}
	f := mustDecode(evaluator.FlagOf(created.Record))
	servesOnlyOff := !f.Enabled || len(f.Rules) == 0 && f.Default != nil && f.Default.Split == nil && f.Default.Variant == f.Off
	if f.Kind != evaluator.KindConfig && servesOnlyOff {
		return true
	}
	parts := created.flagParts()
	return slices.ContainsFunc(source, func(v *itemVersion) bool { return maps.Equal(v.flagParts(), parts) })
}

// newestUndoneVersion returns the newest version of a flag in the target that changed a differing part later than the source did, or nil.
// Comparing whole flags would let a new description in the source hide that the target has turned the flag off.
func newestUndoneVersion(source, target []*itemVersion) *itemVersion {
	i, j := len(source)-1, len(target)-1
	inSource, inTarget := source[i].flagParts(), target[j].flagParts()
	differing := slices.AppendSeq(slices.Collect(maps.Keys(inSource)), maps.Keys(inTarget))
	differing = slices.DeleteFunc(differing, func(part string) bool { return inSource[part] == inTarget[part] })
	for j > 0 && len(differing) > 0 {
		if i > 0 && source[i].Revision > target[j].Revision {
			i--
			earlier := source[i].flagParts()
			differing = slices.DeleteFunc(differing, func(part string) bool { return earlier[part] != inSource[part] })
			continue
		}
		earlier := target[j-1].flagParts()
		if slices.ContainsFunc(differing, func(part string) bool { return earlier[part] != inTarget[part] }) {
			return target[j]
		}
		j--
	}
	return nil
}

// flagParts splits a flag into the parts that are edited separately: its fields, each rule, and each field of its values. It returns none
// for a deletion.
func (v *itemVersion) flagParts() map[string]string {
	parts := map[string]string{}
	if v.Record == nil {
		return parts
	}
	f := withoutRanges(mustDecode(evaluator.FlagOf(v.Record)))
	for _, rule := range f.Rules {
		addJSONParts(parts, "/rules/"+rule.ID, mustEncode(rule))
		parts["order of rules"] += rule.ID + "/"
	}
	for _, variant := range f.Variants {
		addJSONParts(parts, "/variants/"+variant.Key, mustEncode(variant))
	}
	f.Rules, f.Variants = nil, nil
	addJSONParts(parts, "", f.Canonical())
	return parts
}

// addJSONParts adds each value other than an object under its path.
func addJSONParts(parts map[string]string, path string, value jsontext.Value) {
	var fields map[string]jsontext.Value
	if value.Kind() != '{' || json.Unmarshal(value, &fields) != nil || len(fields) == 0 {
		parts[path] = string(value)
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		addJSONParts(parts, path+"/"+name, fields[name])
	}
}
