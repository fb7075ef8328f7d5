package fsm

import (
	"bytes"
	"iter"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file finds the items that a write touched, and the flags that depend on them.

// dependents yields the keys of the unarchived flags that depend on an item after the write, at any depth, nearest first. A flag that
// depended on it only before the write was changed itself, or depends on something that was.
func (w *WriteEffect) dependents(node string) iter.Seq[string] {
	return func(yield func(string) bool) {
		queue := w.referrers(node)
		if len(queue) == 0 {
			return
		}
		seen := map[string]bool{node: true}
		for ; len(queue) > 0; queue = queue[1:] {
			next := queue[0]
			kind, key := splitNode(next)
			version, known := w.After.version(kind, key)
			if seen[next] || known && (version == nil || version.archived) {
				continue
			}
			seen[next] = true
			if kind == model.ObjectFlag && !yield(key) {
				return
			}
			queue = append(queue, w.referrers(next)...)
		}
	}
}

// referrers returns the sorted nodes that refer to a node after the write. The reverse index of the environment lacks the rings of
// rollouts, and has the references of later writes.
func (w *WriteEffect) referrers(node string) []string {
	if w.rewritten == nil && w.After.revision < w.After.env.referencesAt {
		w.addEarlierReferrers()
	}
	kind, key := splitNode(node)
	nodes := slices.DeleteFunc(w.After.env.Referrers(kind, key), func(referrer string) bool { return w.rewritten[referrer] })
	nodes = append(nodes, w.extraReferrers[node]...)
	if kind == model.ObjectSegment {
		nodes = append(nodes, w.ringReferrers(key)...)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// ringReferrers returns the flags whose rollouts have a segment as a ring or a preview audience.
func (w *WriteEffect) ringReferrers(segment string) (nodes []string) {
	env := w.After.env
	ids := env.rollouts.openIDs
	if w.After.revision < env.revision {
		ids = env.rollouts.allIDs
	}
	for _, id := range ids {
		r, _ := env.Rollout(id)
		if overrides, _ := w.After.overrides(r.Flag); slices.Contains(w.After.ringSegments(overrides), segment) {
			nodes = append(nodes, nodeName(model.ObjectFlag, r.Flag))
		}
	}
	return nodes
}

// addEarlierReferrers adds the references that the items had at the write, for those that were written again since.
func (w *WriteEffect) addEarlierReferrers() {
	w.rewritten, w.extraReferrers = map[string]bool{}, map[string][]string{}
	w.After.env.historiesSince(w.After.revision, func(kind model.ObjectKind, key string, _ []*itemVersion) {
		version, known := w.After.version(kind, key)
		if w.rewritten[nodeName(kind, key)] = known; version == nil {
			return
		}
		record := withBase([]*itemVersion{version})[0].Record
		if !bytes.Contains(record, []byte(`"prerequisite`)) && !bytes.Contains(record, []byte(`"operator":"`+evaluator.OpSegment+`"`)) {
			return
		}
		for target := range referenceUses(kind, record) {
			w.extraReferrers[target] = append(w.extraReferrers[target], nodeName(kind, key))
		}
	})
}

// historiesSince calls f with the history of each flag and segment that may have been written or deleted after a revision.
func (d *definitions) historiesSince(revision uint64, f func(kind model.ObjectKind, key string, versions []*itemVersion)) {
	for _, kind := range []model.ObjectKind{model.ObjectFlag, model.ObjectSegment} {
		d.itemIndex(kind).Since(revision, func(_ string, it *item, _ uint64) bool {
			f(kind, it.Key, it.versions)
			return true
		})
	}
	d.deletedHistories.Since(revision, func(node string, versions []*itemVersion, _ uint64) bool {
		kind, key := splitNode(node)
		f(kind, key, versions)
		return true
	})
}

// nodesWrittenAt returns the items whose definition or overrides were written at a revision. complete is false if histories that may
// include the revision were evicted.
func (e *Environment) nodesWrittenAt(revision uint64) (nodes []string, complete bool) {
	view, complete := &EnvironmentView{env: e, revision: revision}, true
	if len(e.deletedOrder) >= maxDeletedHistories {
		oldest, _ := e.deletedHistories.Get(e.deletedOrder[0])
		complete = oldest[len(oldest)-1].Revision < revision
	}
	e.historiesSince(revision-1, func(kind model.ObjectKind, key string, versions []*itemVersion) {
		if slices.ContainsFunc(versions, func(v *itemVersion) bool { return v.Revision == revision }) {
			nodes = append(nodes, nodeName(kind, key))
		} else if _, known := view.version(kind, key); !known {
			complete = false
		}
	})
	e.overrideHistory.Since(revision-1, func(flag string, sets []*overrideSet, _ uint64) bool {
		if slices.ContainsFunc(sets, func(s *overrideSet) bool { return s.from == revision }) {
			nodes = append(nodes, nodeName(model.ObjectFlag, flag))
		} else if len(sets) == maxVersions && sets[0].from > revision {
			complete = false
		}
		return true
	})
	return nodes, complete
}

// differingNodes returns the items that may differ between an environment and a later or previewed state of it.
func differingNodes(before, after *Environment) (nodes []string) {
	for _, kind := range []model.ObjectKind{model.ObjectFlag, model.ObjectSegment} {
		added := 0
		after.itemIndex(kind).Since(before.revision, func(_ string, it *item, _ uint64) bool {
			if _, existed := before.item(kind, it.Key); !existed {
				added++
			}
			nodes = append(nodes, nodeName(kind, it.Key))
			return true
		})
		if before.itemIndex(kind).Len()+added == after.itemIndex(kind).Len() {
			continue
		}
		before.itemIndex(kind).All(func(_ string, it *item, _ uint64) bool {
			if _, exists := after.item(kind, it.Key); !exists {
				nodes = append(nodes, nodeName(kind, it.Key))
			}
			return true
		})
	}
	for _, env := range []*Environment{before, after} {
		env.overrides.All(func(flag string, _ []model.Override, _ uint64) bool {
			if !slices.Equal(before.Overrides(flag), after.Overrides(flag)) {
				nodes = append(nodes, nodeName(model.ObjectFlag, flag))
			}
			return true
		})
	}
	return nodes
}
