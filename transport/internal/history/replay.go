package history

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// replay moves a view forward, one write at a time.
type replay struct {
	past    *Past
	view    *View
	objects map[node]object // the record of a segment is outdated after a membership edit; the view has the result
}

// apply applies the events of one write. It returns the objects that the write may have changed, each with the events responsible.
func (r *replay) apply(write []model.Written) (map[node][]*model.Audit, error) {
	causes := map[node][]*model.Audit{}
	changes := evaluator.Changes{Revision: write[0].Index, At: write[0].At}
	edited := map[node]bool{} // segments whose membership edit is already in changes
	// Definitions come first, because creating a flag resets its overrides.
	for i := range write {
		if w := &write[i]; changesDefinition(w) {
			n := targetOf(w)
			causes[n] = append(causes[n], &w.Audit)
			var err error
			if edited[n], err = r.define(&changes, n, w); err != nil {
				return nil, fmt.Errorf("audit event %d: %w", w.Seq, err)
			}
		}
	}
	for i := range write {
		flags, err := r.override(&write[i])
		if err != nil {
			return nil, err
		}
		for _, n := range flags {
			if !slices.Contains(causes[n], &write[i].Audit) {
				causes[n] = append(causes[n], &write[i].Audit)
			}
		}
	}
	for n := range causes {
		if edited[n] {
			continue
		}
		if err := r.view.compile(&changes, n, r.objects[n]); err != nil {
			return nil, err
		}
	}
	r.view.Snapshot = r.view.Snapshot.With(changes)
	return causes, nil
}

// define applies a change of a definition. It reports whether it added the change to changes as a membership edit, which avoids compiling
// a long list again.
func (r *replay) define(changes *evaluator.Changes, n node, w *model.Written) (edited bool, err error) {
	o := r.objects[n]
	if w.Before == "" || w.After == "" {
		o = object{}
	}
	o.record = nil
	if w.After != "" {
		o.record = r.past.writtenRecord(w)
	}
	if edit, ok := fsm.MembershipEdit(o.record); ok {
		o.record = nil
		if served, _, known := r.view.Snapshot.Segment(n.key); known {
			if plan := served.Plan(edit.Add, edit.Remove); served.CanApplyIncrementally(plan) {
				changes.Members = append(changes.Members, plan)
				return true, nil
			}
			segment, err := evaluator.SegmentOf(served.Record())
			if err != nil {
				return false, err
			}
			o.record = edit.On(segment).Canonical()
		} else {
			o.record = r.past.retainedRecord(w)
		}
	}
	o.recordLost = o.record == nil && w.After != ""
	r.objects[n] = o
	return false, nil
}

// override applies an event's change of overrides, and returns the flags that it changed. For an event without that data it uses the
// override history in the state.
func (r *replay) override(w *model.Written) (changed []node, err error) {
	change, recorded, err := r.past.overrideChange(w)
	if err != nil || recorded && change.Flag == "" {
		return nil, err
	}
	update := func(n node) {
		o := r.objects[n]
		if n.kind != model.ObjectFlag || !o.exists() {
			return
		}
		overrides, known := change.After, recorded
		if !recorded {
			overrides, known = r.past.env.OverridesAt(n.key, w.Index)
			if known != o.overridesLost && reflect.DeepEqual(model.RecordedOverrides(overrides), model.RecordedOverrides(o.overrides)) {
				return
			}
		}
		o.overrides, o.overridesLost = overrides, !known
		r.objects[n], changed = o, append(changed, n)
	}
	if change.Flag != "" {
		update(flagNode(change.Flag))
		return changed, nil
	}
	for n := range r.objects {
		update(n)
	}
	return changed, nil
}
