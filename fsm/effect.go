package fsm

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/canonical"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// WriteEffect answers what a write changes, and for which flags. It compares the environment before and after the write, so it does not
// depend on the command or on its author. It is deterministic, because team approval uses it. It is not safe for concurrent use.
type WriteEffect struct {
	Before, After *EnvironmentView

	written   func() (nodes []string, complete bool) // the items that may differ, in any order and possibly repeated
	rewritten *rewrittenReferences                   // nil until referrers needs it
	ringFlags map[string][]string                    // the flag nodes with rollouts, by the segments of their rings; nil until needed
}

// EffectAt returns the effect of the write at a revision, as far as the histories of the items still reach.
func (e *Environment) EffectAt(revision uint64) *WriteEffect {
	return &WriteEffect{Before: &EnvironmentView{env: e, revision: revision - 1}, After: &EnvironmentView{env: e, revision: revision},
		written: func() ([]string, bool) { return e.nodesWrittenAt(revision) }}
}

// EffectOnItem is EffectAt for a write of one flag or segment. It shares the decoded flags with State.Decode.
func (s *State) EffectOnItem(e *Environment, revision uint64, kind model.ObjectKind, key string) *WriteEffect {
	w := e.EffectAt(revision).Of(kind, key)
	w.Before.cache, w.After.cache = s, s
	return w
}

// EffectBetween returns the effect of the writes that lead from one state of an environment to a later or previewed one.
func EffectBetween(before, after *Environment) *WriteEffect {
	return &WriteEffect{
		Before:  &EnvironmentView{env: before, revision: latestRevision},
		After:   &EnvironmentView{env: after, revision: latestRevision},
		written: func() ([]string, bool) { return differingNodes(before, after), true },
	}
}

// effect returns the effect of the draft's command. The edits must have been flushed.
func (d *draft) effect() *WriteEffect {
	w := EffectBetween(d.before, d.env)
	w.After.edits = d.editsByNode
	w.written = func() (nodes []string, complete bool) {
		for _, t := range d.changedEdits {
			nodes = append(nodes, t.node)
		}
		return nodes, true
	}
	return w
}

// Of returns the part of the effect that begins at one flag or segment.
func (w *WriteEffect) Of(kind model.ObjectKind, key string) *WriteEffect {
	part := *w
	part.written = func() ([]string, bool) { return []string{nodeName(kind, key)}, true }
	return &part
}

// WroteItems reports whether the write is known to have touched a flag or segment.
func (w *WriteEffect) WroteItems() bool {
	nodes, _ := w.written()
	return len(nodes) > 0
}

// WrittenNodes returns the flags and segments that the write may have changed in any way, such as "flag/checkout", sorted.
func (w *WriteEffect) WrittenNodes() []string {
	nodes, _ := w.written()
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// AffectedFlag is a flag whose results can change, now or later.
type AffectedFlag struct {
	Key     string
	Owners  []string // its owner before and after the write, sorted; empty for a flag without an owner
	Written bool     // the write changed the flag itself
	Through []string // the first 20 changed flags and segments that it depends on, such as "segment/beta", sorted
}

// maxThrough limits AffectedFlag.Through, which would otherwise grow with the product of the written items and their dependents.
const maxThrough = 20

// Affected returns the flags whose results can change, sorted by key. If limit is positive, it examines at most that many written items and
// returns at most that many flags. complete is false if further flags may be affected.
func (w *WriteEffect) Affected(limit int) (flags []AffectedFlag, complete bool) {
	return w.findAffected(limit, func(model.ObjectKind, string) bool { return false })
}

// AffectedWithExistingLimit is Affected, except that the limit applies only to items that exist both before and after the write. It returns
// all flags that the write is known to create or delete, and these cannot displace any other flag.
func (w *WriteEffect) AffectedWithExistingLimit(limit int) (flags []AffectedFlag, complete bool) {
	return w.findAffected(limit, func(kind model.ObjectKind, key string) bool { return w.Creates(kind, key) || w.Deletes(kind, key) })
}

// findAffected implements Affected. Exempt items do not count towards the limit.
func (w *WriteEffect) findAffected(limit int, isExempt func(model.ObjectKind, string) bool) (flags []AffectedFlag, complete bool) {
	nodes, complete := w.written()
	slices.Sort(nodes)
	admit := func(count *int, kind model.ObjectKind, key string) bool {
		if limit <= 0 || isExempt(kind, key) {
			return true
		}
		*count++
		complete = complete && *count <= limit
		return *count <= limit
	}
	var examined, added int
	nodes = slices.DeleteFunc(slices.Compact(nodes), func(node string) bool {
		kind, key := splitNode(node)
		return !admit(&examined, kind, key)
	})
	places := map[string]int{} // in flags, by key
	add := func(key string) *AffectedFlag {
		at, ok := places[key]
		if !ok && !admit(&added, model.ObjectFlag, key) {
			return nil
		}
		if !ok {
			at, places[key], flags = len(flags), len(flags), append(flags, AffectedFlag{Key: key, Owners: w.owners(model.ObjectFlag, key)})
		}
		return &flags[at]
	}
	nodes = slices.DeleteFunc(nodes, func(node string) bool { return !w.Changes(splitNode(node)) })
	for _, node := range nodes {
		if key, isFlag := flagKey(node); isFlag {
			add(key).Written = true
		}
	}
	visits := newVisitBudget(maxThrough)
	for _, node := range nodes {
		for key := range w.dependentsWithin(visits, node, "") {
			f := add(key)
			if f == nil {
				break
			}
			if len(f.Through) < maxThrough {
				f.Through = append(f.Through, node)
			}
		}
	}
	slices.SortFunc(flags, func(a, b AffectedFlag) int { return strings.Compare(a.Key, b.Key) })
	return flags, complete
}

// Creates reports whether the write is known to create a flag or segment.
func (w *WriteEffect) Creates(kind model.ObjectKind, key string) bool {
	return existsOnlyIn(w.After, w.Before, kind, key)
}

// Deletes reports whether the write is known to delete a flag or segment.
func (w *WriteEffect) Deletes(kind model.ObjectKind, key string) bool {
	return existsOnlyIn(w.Before, w.After, kind, key)
}

func existsOnlyIn(view, other *EnvironmentView, kind model.ObjectKind, key string) bool {
	present, _ := view.version(kind, key)
	absent, known := other.version(kind, key)
	return present != nil && absent == nil && known
}

// HasCompleteHistory reports whether the history still has every item that the write touched, before and after the write.
func (w *WriteEffect) HasCompleteHistory() bool {
	nodes, complete := w.written()
	return complete && !slices.ContainsFunc(nodes, func(node string) bool {
		_, knownBefore := w.Before.version(splitNode(node))
		_, knownAfter := w.After.version(splitNode(node))
		return !knownBefore || !knownAfter
	})
}

// owners returns the owners of a flag or segment before and after the write, sorted.
func (w *WriteEffect) owners(kind model.ObjectKind, key string) []string {
	owners := []string{w.Before.owner(kind, key), w.After.owner(kind, key)}
	slices.Sort(owners)
	return slices.DeleteFunc(slices.Compact(owners), func(owner string) bool { return owner == "" })
}

// Changes reports whether the write changed anything about a flag or segment that an evaluation reads, now or later. It ignores what the
// item depends on. It is true if the history no longer tells.
func (w *WriteEffect) Changes(kind model.ObjectKind, key string) bool {
	return w.changesBy(flagrule.SameResults, kind, key)
}

// changesAssignedResults is Changes by flagrule.SameAssignedResults. It decides whether the dependents of an item are affected.
func (w *WriteEffect) changesAssignedResults(kind model.ObjectKind, key string) bool {
	return w.changesBy(flagrule.SameAssignedResults, kind, key)
}

// changesBy implements Changes. Apply uses it, so changing its result needs a gate.
func (w *WriteEffect) changesBy(same flagrule.Comparison, kind model.ObjectKind, key string) bool {
	before, knownBefore := w.Before.version(kind, key)
	after, knownAfter := w.After.version(kind, key)
	if before == nil || after == nil { // an unknown version is nil too
		return !knownBefore || !knownAfter || before != after
	}
	if kind == model.ObjectSegment {
		_, edited := w.MemberEdit(key)
		return before != after &&
			(edited || !bytes.Equal(segmentMembership(before.fullVersion().Record), segmentMembership(after.fullVersion().Record)))
	}
	was, is := w.Before.Flag(key), w.After.Flag(key)
	if was.Unknown || is.Unknown || !slices.EqualFunc(was.Overrides, is.Overrides, servesAlike) {
		return true
	}
	if was.Definition.Enabled != is.Definition.Enabled {
		return true
	}
	if len(is.Overrides) == 0 {
		return before != after && !same(was.Definition, is.Definition)
	}
	// An override can enable the flag, and can serve any variant.
	a, b := *was.Definition, *is.Definition
	sameVariants := bytes.Equal((&evaluator.Flag{Variants: a.Variants}).Canonical(), (&evaluator.Flag{Variants: b.Variants}).Canonical())
	a.Enabled, b.Enabled = true, true
	return !sameVariants || !same(&a, &b)
}

// servesAlike reports whether two overrides serve the same, now and later.
func servesAlike(a, b model.Override) bool {
	if a.Owner != b.Owner || a.Controls != b.Controls || !a.Result.Equal(b.Result) ||
		a.Effect != b.Effect && !bytes.Equal(a.Effect.Record(), b.Effect.Record()) {
		return false
	}
	return a.Schedule == nil || b.Schedule == nil || a.Schedule.Equal(b.Schedule) && a.Progress.State == b.Progress.State
}

// segmentMembership returns the end of a segment's record, which decides who is a member, and until when. The descriptive fields precede
// it.
func segmentMembership(record []byte) []byte {
	return canonical.From(record, "until", "by", "include", "exclude", "rules")
}

// MemberEdit returns the keys that the write added to and removed from a long include list, if it changed nothing else in the segment.
func (w *WriteEffect) MemberEdit(segment string) (evaluator.MemberEdit, bool) {
	before, _ := w.Before.version(model.ObjectSegment, segment)
	after, _ := w.After.version(model.ObjectSegment, segment)
	if before == nil || after == nil || after.delta == nil || after.delta.previous.digest != before.digest {
		return evaluator.MemberEdit{}, false
	}
	return evaluator.MemberEdit{Segment: segment, Remove: after.delta.Remove, Append: after.delta.Append}, true
}

// Events returns what happened to a flag, however it was written: created or deleted, or any of killed, unkilled, archived, unarchived,
// enabled and disabled, followed by changed if anything else about it differs. A schedule that switches the flag enables or disables it.
func (w *WriteEffect) Events(flag string) (events []string) {
	was, is := w.Before.Flag(flag), w.After.Flag(flag)
	switch {
	case was.Definition == nil && was.Unknown, is.Definition == nil && is.Unknown:
		return []string{"changed"}
	case was.Definition == nil && is.Definition == nil:
		return nil
	case was.Definition == nil:
		return []string{"created"}
	case is.Definition == nil:
		return []string{"deleted"}
	}
	if was.Unknown || is.Unknown {
		was.Overrides, is.Overrides = nil, nil
	}
	add := func(before, after bool, on, off string) {
		if before != after {
			events = append(events, ifElse(after, on, off))
		}
	}
	add(model.Killed(was.Overrides), model.Killed(is.Overrides), "killed", "unkilled")
	add(was.Definition.Archived, is.Definition.Archived, "archived", "unarchived")
	add(was.switchedOn(), is.switchedOn(), "enabled", "disabled")
	if was.Unknown || is.Unknown || !was.sameApartFromSwitches(is) || len(events) == 0 && !was.sameSwitches(is) {
		events = append(events, "changed")
	}
	return events
}

// switchedOn reports whether targeting is on, by the definition or by a schedule. It ignores a kill.
func (s FlagState) switchedOn() bool {
	on := s.Definition.Enabled
	for _, x := range s.Overrides {
		if x.Effect != nil && x.Effect.Enabled != nil {
			on = *x.Effect.Enabled
		}
	}
	return on
}

func (s FlagState) sameSwitches(other FlagState) bool {
	return s.Definition.Enabled == other.Definition.Enabled && slices.EqualFunc(s.Overrides, other.Overrides, servesAlike)
}

// sameApartFromSwitches ignores the kill switch with the schedules and rollouts that it stops, the on/off switch and archiving.
func (s FlagState) sameApartFromSwitches(other FlagState) bool {
	a, b := *s.Definition, *other.Definition
	a.Enabled, a.Archived = b.Enabled, b.Archived
	rest := func(overrides []model.Override) []model.Override {
		return slices.DeleteFunc(slices.Clone(overrides), func(x model.Override) bool {
			return x.Owner == model.OwnerKill || x.Controls == model.TargetEnabled
		})
	}
	return bytes.Equal(a.Canonical(), b.Canonical()) &&
		(model.Killed(s.Overrides) != model.Killed(other.Overrides) ||
			slices.EqualFunc(rest(s.Overrides), rest(other.Overrides), servesAlike))
}

// Routes returns the keys of the routes whose definitions the write changed, sorted. A route that was deleted earlier is not known.
func (w *WriteEffect) Routes() (keys []string) {
	if w.Before.env == w.After.env {
		for _, r := range w.After.env.Routes() {
			if r.Revision == w.After.revision {
				keys = append(keys, r.Key)
			}
		}
		return keys
	}
	changed := map[string]bool{}
	for _, r := range slices.Concat(w.Before.env.Routes(), w.After.env.Routes()) {
		was, existed := w.Before.env.Route(r.Key)
		is, exists := w.After.env.Route(r.Key)
		if !existed || !exists || !bytes.Equal(mustEncode(&was.RoutePlan), mustEncode(&is.RoutePlan)) {
			changed[r.Key] = true
		}
	}
	return slices.Sorted(maps.Keys(changed))
}

// RoutesOf returns the keys of the routes that follow a flag, sorted.
func (w *WriteEffect) RoutesOf(flag string) (keys []string) {
	for _, r := range w.After.env.Routes() {
		if r.Flag == flag {
			keys = append(keys, r.Key)
		}
	}
	return keys
}

func splitNode(node string) (model.ObjectKind, string) {
	kind, key, _ := strings.Cut(node, "/")
	return model.ObjectKind(kind), key
}
