package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file reverts a guarded write without a merge, so any later write of an object prevents the revert. A restore repeats a revert in
// this way, and the guards of guard_end_v6.go end in this way.

// storeResult replaces a running guard with its result g, and reverts its write if g has that status.
func (d guardDraft) storeResult(c EndGuard, old *storedGuard, g *model.Guard) error {
	if g.Status != model.GuardReverted {
		d.storeEnded(old, g, old.undo)
		return nil
	}
	return d.revertAndEnd(c, old, g, func(d guardDraft) error { return d.restoreImages(c, old, old.undo.images, d.revertObject) })
}

// revertObject restores one object, unless that would overwrite a later write.
func (d guardDraft) revertObject(c Command, g *storedGuard, m *undoImage) error {
	t := d.editOf(m.kind, m.key)
	if d.before.isObjectUndone(g, m) {
		return nil
	}
	if v := d.before.laterWrite(g, m); v != nil {
		return d.revertConflict(t, textf("it was changed again at revision %d", v.Revision))
	}
	if earlier := d.before.failedMeanwhile(g, m.originRevision()); earlier != nil {
		return d.revertConflict(t, textf("its earlier definition has failed guard %s", earlier.ID))
	}
	return d.restoreObject(c, g, m)
}

// laterWrite returns the version with which another write has replaced the guarded one, or nil.
func (d *definitions) laterWrite(g *storedGuard, m *undoImage) *itemVersion {
	history := d.versions(m.kind, m.key)
	if m.origin == nil {
		return changeAfter(history, g.Revision)
	}
	if len(history) == 0 || d.writtenBy(m) == g.Revision || d.hasDefinition(m) || switchedBack(g, history) {
		return nil
	}
	return history[len(history)-1]
}

// switchedBack reports whether a flag was only disabled and enabled since the guarded write, and has its definition again.
func switchedBack(g *storedGuard, history []*itemVersion) bool {
	if g.StartVersion < stateversion.UnverifiedWrites {
		return false
	}
	at := slices.IndexFunc(history, func(v *itemVersion) bool { return v.Revision == g.Revision })
	isEdit := func(v *itemVersion) bool {
		return v.Verb != (SetEnabled{}).Verb() && v.Verb != (SetEnabled{Enabled: true}).Verb()
	}
	return at >= 0 && !slices.ContainsFunc(history[at+1:], isEdit) && slices.Equal(history[at].Record, history[len(history)-1].Record)
}

// changeAfter is laterWrite for the guards of state version 4, whose images have no origin. A guard's revert cancels the write before it.
// If the history is too short to tell, the result is not nil.
func changeAfter(history []*itemVersion, revision uint64) *itemVersion {
	reverts := 0
	for _, v := range slices.Backward(history) {
		switch {
		case v.Revision <= revision:
			return nil
		case v.Verb == auditGuardRevert:
			reverts++
		case reverts == 0:
			return v
		default:
			reverts--
		}
	}
	if len(history) == 0 {
		return nil // the object is still deleted, and its history was evicted
	}
	return history[len(history)-1]
}
