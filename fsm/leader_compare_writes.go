package fsm

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/definitions/merge"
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
	author := v.Actor
	if v.Origin != nil && len(v.Origin.Authors) > 0 { // the actor only applied the request
		author = v.Origin.Authors[0]
	}
	return &ItemWrite{Environment: e.key, At: v.At, Actor: author, IsRollback: v.firstRevision() != v.Revision}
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

// newestUndoneVersion returns the newest version of a flag in the target that changed a differing part later than the source did, or nil.
// Comparing whole flags would let a new description in the source hide that the target has turned the flag off.
func newestUndoneVersion(source, target []*itemVersion) *itemVersion {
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
			return target[j]
		}
		j--
	}
	return nil
}

// differingPaths returns the parts in which two versions of a flag differ. The empty path is the whole flag, if either is a deletion.
func differingPaths(a, b *itemVersion) []string {
	if a.Record == nil || b.Record == nil {
		return []string{""}
	}
	flagOf := func(v *itemVersion) *evaluator.Flag { return withoutRanges(mustDecode(evaluator.FlagOf(v.Record))) }
	return merge.ChangedFlagPaths(flagOf(a), flagOf(b))
}

// isWithinAny returns a function that reports whether a path is one of the given paths, or lies below one.
func isWithinAny(paths []string) func(string) bool {
	return func(path string) bool {
		return slices.ContainsFunc(paths, func(outer string) bool { return outer == "" || strings.HasPrefix(path+"/", outer+"/") })
	}
}
