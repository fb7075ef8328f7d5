package fsm

import (
	"slices"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// Since state version 7 a mark records which results its write changed. This file computes them, and decides whether a definition serves a
// mark.

// maxMarkedChanges limits the Changes of a mark. A larger write is recognized only by its whole definition, because a sample of its changes
// could not tell a repair from a repetition.
const maxMarkedChanges = 32

// absentPrefix begins an entry of Changes for a condition that the write removed.
const absentPrefix = "-"

// objectResults is what one definition serves.
type objectResults struct {
	digest string                       // its resultsDigest
	parts  func() []flagrule.ResultPart // in the order of evaluation; nil for a deleted object or a long segment
	index  func() map[string]bool       // the results of the parts, and the conditions of those that differ from the default
}

// newObjectResults returns the results of a record, which is nil for a deleted object.
func newObjectResults(kind model.ObjectKind, record []byte) *objectResults {
	parts := sync.OnceValue(func() []flagrule.ResultPart {
		switch {
		case record == nil:
		case kind == model.ObjectFlag:
			return flagrule.FlagResultParts(mustDecode(evaluator.FlagOf(record)))
		case len(record) <= maxComparedSegment:
			return flagrule.SegmentResultParts(mustDecode(evaluator.SegmentOf(record)))
		}
		return nil
	})
	return &objectResults{digest: resultsDigest(kind, record), parts: parts, index: sync.OnceValue(func() map[string]bool {
		index := map[string]bool{}
		for _, p := range parts() {
			if _, isShadowed := index[p.Condition]; !isShadowed {
				index[p.Result], index[p.Condition] = true, !p.LikeDefault
			}
		}
		return index
	})}
}

// cacheResults returns a function that calls results once for each object.
func cacheResults(results func(node string) *objectResults) func(node string) *objectResults {
	cache := map[string]*objectResults{}
	return func(node string) *objectResults {
		if cache[node] == nil {
			cache[node] = results(node)
		}
		return cache[node]
	}
}

// serves reports whether a definition is the marked one, or has everything that the marked write changed.
func (r *objectResults) serves(mark model.GuardDefinition) bool {
	return r.digest == mark.Results || mark.Changes != "" && r.parts() != nil &&
		!slices.ContainsFunc(strings.Fields(mark.Changes), func(change string) bool {
			entry, mustBeAbsent := strings.CutPrefix(change, absentPrefix)
			return r.index()[entry] == mustBeAbsent
		})
}

// changesSince returns the Changes of a write, or "" if only its whole definition identifies it: it has too many, reorders rules, or
// only serves the off variant.
func (r *objectResults) changesSince(kind model.ObjectKind, before *objectResults) string {
	var changes, kept []string
	fallbacks := map[string]bool{} // the users of a condition that a flag has lost get one of the later parts
	for _, p := range before.parts() {
		if r.index()[p.Result] {
			kept, fallbacks[p.Result] = append(kept, p.Result), kind == model.ObjectFlag && len(changes) > 0
		} else if !r.index()[p.Condition] && !p.LikeDefault {
			changes = append(changes, absentPrefix+p.Condition)
		}
	}
	onlyOff := kind == model.ObjectFlag
	for _, p := range r.parts() {
		isFallback, isKept := fallbacks[p.Result]
		if isKept && kind == model.ObjectFlag {
			if len(kept) == 0 || kept[0] != p.Result {
				return ""
			}
			kept = kept[1:]
		}
		if !isKept || isFallback {
			changes, onlyOff = append(changes, p.Result), onlyOff && p.IsOff
		}
	}
	if onlyOff || r.parts() == nil || len(changes) > maxMarkedChanges {
		return ""
	}
	return strings.Join(changes, " ")
}
