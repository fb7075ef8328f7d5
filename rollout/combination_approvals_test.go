package rollout_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file checks that an applied request serves what its approvers reviewed.

// checkApprovalsCoverResults evaluates each applied request twice: as it ran, and with the definitions that its first approver saw of the
// objects that it uses and of those that use it. A user whose result changes must get the same result in both.
//
// Kills, rollout steps and schedule runs are not edits, so overrides and automatic writes are exempt, and so is turning a feature off. An
// approval does not cover the other dependencies of an affected flag, nor, for a promotion or an environment revert, that flag's rules.
func checkApprovalsCoverResults(tr *trace) error {
	for before, f := range tr.entries {
		c := f.appliedChange()
		if c == nil || len(c.Approvals) == 0 {
			continue
		}
		reviewed, written := tr.approvalFrame(c), changedObjects(before, f)
		related := f.reachableObjects(written, false)
		if c.Dependencies == nil {
			related = slices.Concat(related, f.reachableObjects(written, true), reviewed.reachableObjects(written, true))
		}
		related = slices.DeleteFunc(related, func(object string) bool {
			return slices.Contains(written, object) || tr.wasWrittenAutomatically(object, reviewed, before)
		})
		was, is := configuration{definitions: before.definitions}, configuration{definitions: f.definitions}
		previous, now, approved := was.evaluateAll(), is.evaluateAll(), is.withDefinitions(reviewed.configuration, related...).evaluateAll()
		for i, flag := range flagKeys {
			for u, user := range userKeys {
				if now[i][u] != previous[i][u] && isOn(now[i][u]) && now[i][u] != approved[i][u] {
					return fmt.Errorf("revision %d serves %s of %s to %s, but the approval at revision %d was for %q",
						f.revision, now[i][u], flag, user, reviewed.revision, approved[i][u])
				}
			}
		}
	}
	return nil
}

// approvalFrame returns the frame of the oldest approval that a request has.
func (tr *trace) approvalFrame(c *fsm.Change) *frame {
	at := slices.IndexFunc(
		c.Events,
		func(e fsm.ChangeEvent) bool { return e.Action == fsm.ChangeActionApprove && e.At == c.Approvals[0].At },
	)
	return tr.frames[c.Events[at].Revision]
}

// wasWrittenAutomatically reports whether a rollout or a schedule wrote an object between two frames.
func (tr *trace) wasWrittenAutomatically(object string, from, to *frame) bool {
	return slices.ContainsFunc(tr.frames[from.revision+1:to.revision+1], func(f *frame) bool {
		switch f.command.(type) {
		case fsm.TransitionRollout, fsm.AdvanceSchedule:
			return !f.sameDefinitions(tr.frames[f.revision-1].configuration, object)
		}
		return false
	})
}

// reachableObjects returns the roots with the objects that they use at any depth or, if upwards is set, with those that use them.
func (c configuration) reachableObjects(roots []string, upwards bool) []string {
	edges := map[string][]string{}
	for _, object := range slices.Sorted(maps.Keys(c.definitions)) {
		for _, used := range c.referencesOf(object) {
			if upwards {
				edges[used] = append(edges[used], object)
			} else {
				edges[object] = append(edges[object], used)
			}
		}
	}
	found := slices.Clone(roots)
	for i := 0; i < len(found); i++ {
		for _, next := range edges[found[i]] {
			if !slices.Contains(found, next) {
				found = append(found, next)
			}
		}
	}
	return found
}

func (c configuration) referencesOf(object string) (objects []string) {
	var refs evaluator.References
	if record := []byte(c.definitions[object]); strings.HasPrefix(object, string(model.ObjectFlag)) {
		refs = must(evaluator.FlagOf(record)).References()
	} else {
		refs = must(evaluator.SegmentOf(record)).References()
	}
	for _, ref := range refs.Flags {
		objects = append(objects, "flag/"+ref.Flag)
	}
	for _, ref := range refs.Segments {
		objects = append(objects, "segment/"+ref.Segment)
	}
	return objects
}
