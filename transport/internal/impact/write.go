package impact

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// Write is an environment before and after a real or simulated write. After can also contain concurrent writes; only the changes at
// Revision are checked.
type Write struct {
	Before, After *fsm.Environment
	Revision      uint64
	Authors       []model.Actor    // only teamWarnings uses them
	StartTime     int64            // of a pending change request, in unix ms; otherwise 0
	ItemEffect    *fsm.WriteEffect // if not nil, the effect at Revision, which is known to concern one item
}

// effect returns what the write changed. A preview has no histories, and contains no concurrent writes.
func (w Write) effect() *fsm.WriteEffect {
	if w.ItemEffect != nil {
		return w.ItemEffect
	}
	if isPreview := w.After.Revision() == w.Before.Revision(); isPreview {
		return fsm.EffectBetween(w.Before, w.After)
	}
	return w.After.EffectAt(w.Revision)
}

// changes lists what a write changed for clients.
type changes struct {
	write         *fsm.WriteEffect
	before, after *evaluator.Snapshot
	flags         []*evaluator.Compiled
	segments      []*evaluator.CompiledSegment // without edits of the include list, which can be huge and contain no rules
	editsMembers  bool                         // the write has such an edit
	scheduled     []string                     // the written flags that have an unfinished schedule
	deleted       []string
}

func (w Write) changes() changes {
	c := changes{write: w.effect(), before: w.Before.Snapshot(), after: w.After.Snapshot()}
	d, ok := c.after.Since(w.Revision - 1)
	if !ok { // the write deleted more flags than a snapshot remembers
		d = evaluator.Difference{Flags: c.after.Flags(), Segments: c.after.Segments()}
		for _, f := range c.before.Flags() {
			d.RemovedFlags = append(d.RemovedFlags, f.Key())
		}
	}
	for _, f := range d.Flags {
		if _, revision, _ := c.after.Flag(f.Key()); revision == w.Revision {
			c.flags = append(c.flags, f)
		}
	}
	for _, s := range d.Segments {
		_, revision, _ := c.after.Segment(s.Key())
		if _, membersOnly := s.EditSince(w.Revision - 1); revision == w.Revision && !membersOnly {
			c.segments = append(c.segments, s)
		} else if revision >= w.Revision {
			c.editsMembers = true
		}
	}
	var later evaluator.Difference
	if len(d.RemovedFlags) > 0 {
		later, _ = c.after.Since(w.Revision)
	}
	for _, key := range d.RemovedFlags {
		_, _, exists := c.after.Flag(key)
		if _, byLaterWrite := slices.BinarySearch(later.RemovedFlags, key); !exists && !byLaterWrite {
			c.deleted = append(c.deleted, key)
		}
	}
	isUnfinished := func(x model.Override) bool { return x.Schedule != nil && !x.Done() }
	for _, node := range c.write.WrittenNodes() {
		if key, isFlag := itemnode.CutFlag(node); isFlag &&
			slices.ContainsFunc(w.After.Overrides(key), isUnfinished) {
			c.scheduled = append(c.scheduled, key)
		}
	}
	for _, r := range w.After.LiveRollouts() {
		if r.Created == w.Revision {
			c.anticipate(w.After, r)
		}
	}
	return c
}

// anticipate replaces a flag with what its new rollout will serve at its first partial weight, with all its rings. A rollout that begins
// with a gate or an approval changes nothing at first, and the controller's later steps have no caller to warn.
func (c *changes) anticipate(env *fsm.Environment, started *model.Rollout) {
	record, ok := env.Flag(started.Flag)
	if !ok {
		return
	}
	r := *started
	r.Weight, r.Rings = 0, nil
	for _, step := range r.Steps() {
		if weight := step.SetWeight; weight != nil && r.Weight == 0 && *weight < model.All {
			r.Weight = *weight
		}
		if step.SetRing != "" {
			r.Rings = append(r.Rings, step.SetRing)
		}
	}
	overrides := slices.Clone(env.Overrides(r.Flag))
	for i := range overrides {
		if overrides[i].Owner == r.Owner() {
			overrides[i].Effect = r.Effect(nil)
		}
	}
	flag, err := evaluator.Compile(model.Effective(record.Flag(), overrides))
	if err != nil {
		return // the current step is checked instead
	}
	c.after = c.after.With(evaluator.Changes{Revision: c.after.Revision() + 1, At: c.after.ChangedAt(), Flags: []*evaluator.Compiled{flag}})
	c.flags = append(slices.DeleteFunc(c.flags, func(f *evaluator.Compiled) bool { return f.Key() == r.Flag }), flag)
}
