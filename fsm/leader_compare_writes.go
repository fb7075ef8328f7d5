package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// ItemWrite identifies a write to a flag or segment.
type ItemWrite struct {
	Environment string
	At          int64 // leader time, unix ms
	Actor       model.Actor
	IsRollback  bool   // it restored an earlier definition
	Reason      string // its comment, or the reason or title of its change request
}

// LastWrite returns the last write to an item in either of two environments, or nil.
func LastWrite(source, target *Environment, kind ItemKind, key string) *ItemWrite {
	object := ifElse(kind == ItemSegment, model.ObjectSegment, model.ObjectFlag)
	from, to := source.versions(object, key), target.versions(object, key)
	if endsLater(to, from) {
		return to[len(to)-1].writeIn(target)
	} else if len(from) > 0 {
		return from[len(from)-1].writeIn(source)
	}
	return nil
}

// UndoneWrite returns the newest write in target that a forced promotion of an item would undo, or nil.
func UndoneWrite(source, target *Environment, kind ItemKind, key string) *ItemWrite {
	object := ifElse(kind == ItemSegment, model.ObjectSegment, model.ObjectFlag)
	from, to := source.versions(object, key), target.versions(object, key)
	switch {
	case len(from) == 0 || len(to) == 0:
	case object == model.ObjectFlag && len(to) > 1:
		if undone := undoneVersions(from, to); len(undone) > 0 {
			return undone[0].writeIn(target)
		}
	case endsLater(to, from) && (object == model.ObjectSegment || !isPlaceholder(to[0], from)):
		return to[len(to)-1].writeIn(target)
	}
	return nil
}

// endsLater reports whether a history has a newer version than another.
func endsLater(history, other []*itemVersion) bool {
	return len(history) > 0 && (len(other) == 0 || history[len(history)-1].Revision > other[len(other)-1].Revision)
}

// writeIn returns the write of a version.
func (v *itemVersion) writeIn(e *Environment) *ItemWrite {
	author, reason := v.Actor, v.comment
	if v.Origin != nil && len(v.Origin.Authors) > 0 { // the actor only applied the request
		author, reason = v.Origin.Authors[0], cmp.Or(v.Origin.Reason, v.Origin.Title)
	}
	return &ItemWrite{Environment: e.key, At: v.At, Actor: author, IsRollback: v.firstRevision() != v.Revision, Reason: reason}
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
	return slices.ContainsFunc(source, func(v *itemVersion) bool { return len(differingPaths(v, created)) == 0 })
}

// undoneVersions returns the versions of a flag in the target that changed a differing part later than the source did, newest first.
// Comparing whole flags would let a new description in the source hide that the target has turned the flag off.
func undoneVersions(source, target []*itemVersion) (undone []*itemVersion) {
	i, j := len(source)-1, len(target)-1
	differing := differingPaths(target[j], source[i])
	for j > 0 && len(differing) > 0 {
		if i > 0 && source[i].Revision > target[j].Revision {
			differing = slices.DeleteFunc(differing, isWithinAny(differingPaths(source[i-1], source[i])))
			i--
			continue
		}
		edited := differingPaths(target[j-1], target[j])
		if slices.ContainsFunc(differing, isWithinAny(edited)) || slices.ContainsFunc(edited, isWithinAny(differing)) {
			undone = append(undone, target[j])
			differing = slices.DeleteFunc(differing, isWithinAny(edited))
		}
		j--
	}
	return undone
}

// differingPaths returns the parts in which two versions of a flag differ. The empty path is the whole flag, if either is a deletion.
func differingPaths(a, b *itemVersion) []string {
	if a.Record == nil || b.Record == nil {
		return []string{""}
	}
	flagOf := func(v *itemVersion) *evaluator.Flag {
		return flagrule.WithoutRanges(mustDecode(evaluator.FlagOf(v.Record)))
	}
	return merge.ChangedFlagPaths(flagOf(a), flagOf(b))
}

// isWithinAny returns a function that reports whether a path is one of the given paths, or lies below one.
func isWithinAny(paths []string) func(string) bool {
	return func(path string) bool {
		return slices.ContainsFunc(paths, func(outer string) bool { return outer == "" || strings.HasPrefix(path+"/", outer+"/") })
	}
}
