package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/replay/stateversion"
)

// This file ends the guards that started up to state version 6. Apply derives their result from the stored measurements, and any later
// write of an object prevents their revert. A restore also repeats the unmerged revert of a later guard with storeResult.

// endWithoutVerdict ends a running guard that has its result.
func (d guardDraft) endWithoutVerdict(c EndGuard, old *storedGuard) error {
	if !d.env.GuardCanEnd(c.ID, d.state.now) {
		return noResultError(c, old)
	}
	if old.StartVersion >= stateversion.Undo {
		if d.env.isUndone(old) {
			return d.storeResult(c, old, undoneGuard(old))
		}
	}
	return d.storeResult(c, old, d.env.concludeGuard(old))
}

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
	if earlier := d.before.failedMeanwhile(g, m); earlier != nil {
		return d.revertConflict(t, textf("its earlier definition has failed guard %s", earlier.ID))
	}
	return d.restoreObject(c, g, m)
}

// GuardCanEnd reports whether a running guard has its result. Since state version 7, the leader can end a guard earlier.
//
// A failed guard waits for later guards of the same objects until they have ended or were measured healthy. If they fail too, the writes
// are reverted newest first. Without the wait, the earlier guard would end in a conflict although a revert becomes possible a moment later.
func (l *guardList) GuardCanEnd(id string, now int64) bool {
	g, ok := l.guards.get(id)
	if !ok || g.Status != model.GuardRunning || !g.Decided(now) {
		return false
	}
	if g.StartVersion < stateversion.GuardExposure {
		return len(l.awaitedBy(g)) == 0
	}
	return !slices.ContainsFunc(l.awaitedBy(g), func(later *storedGuard) bool {
		return later.Failed > 0 || now < g.Failed+int64(later.NextResultWithin())
	})
}

// awaitedBy returns the later guards of the same objects that were not measured healthy since a running guard has failed.
func (l *guardList) awaitedBy(g *storedGuard) []*storedGuard {
	if g.Failed == 0 {
		return nil
	}
	return slices.DeleteFunc(l.laterGuards(g), func(other *storedGuard) bool { return other.HealthySince(g.Failed) })
}

// GuardWait describes what a failed guard waits for, or returns "" if its end is imminent.
func (l *guardList) GuardWait(id string) string {
	g, ok := l.guards.get(id)
	switch {
	case !ok || g.Status != model.GuardRunning:
		return ""
	case g.StartVersion < stateversion.GuardExposure:
		return ""
	case endsByVerdict(g.Guard):
		return g.Reason
	}
	var longest *storedGuard
	for _, later := range l.awaitedBy(g) {
		if later.Failed == 0 && (longest == nil || later.NextResultWithin() > longest.NextResultWithin()) {
			longest = later
		}
	}
	if longest == nil {
		return ""
	}
	return recordf("%s; the revert waits up to %s for guard %s of a later write",
		g.Concluded().Reason, longest.NextResultWithin(), longest.ID)
}

// notifyWait reports the failure of a guard that cannot end yet.
func (d guardDraft) notifyWait(scope model.Scope, id string) {
	e, _ := d.state.Environment(scope.Tenant, scope.Environment)
	if g, ok := e.guards.get(id); ok && !e.isUndone(g) {
		if reason := e.GuardWait(id); reason != "" {
			d.auditAndNotify(e, g.Guard, eventGuardFail, reason)
		}
	}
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
