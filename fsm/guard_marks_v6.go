package fsm

import (
	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the use of marks in state version 6, in which any one marked definition makes a write suspect.

// suspicionOfVersion6 returns the Suspect of the new guard of a recorded write.
func (d guardDraft) suspicionOfVersion6(g *model.Guard) string {
	for _, t := range d.changedEdits {
		if t.change().endsKill() {
			return recordf("the write ends the kill of flag %s", t.key)
		}
		if !d.before.hasMark(t.node) {
			continue
		}
		results := d.env.resultsOf(t.node)
		if marking := d.before.markedBy(t.node, results, d.state.now); marking != nil && t.servesOtherResults(d.state.version, results) &&
			!d.isHeldByKill(g, t.node) {
			return recordf("this definition of %s %s has failed guard %s", t.kind, t.key, marking.ID)
		}
	}
	return ""
}

// restoredMark returns the guard that has marked a definition which an undo restores, or nil. Turning a flag off does not count.
func (d guardDraft) restoredMark(c Command) *model.Guard {
	if _, byGuard := c.(EndGuard); byGuard || len(d.before.marking) == 0 {
		return nil
	}
	for _, t := range d.changedEdits {
		if !t.isRestored() || t.before == t.after || !d.before.hasMark(t.node) || t.onlyFavorsSafeVariant() {
			continue
		}
		var record []byte
		if t.after != nil {
			record = t.after.Record
		}
		results := newObjectResults(t.kind, record)
		if g := d.before.markedBy(t.node, results, d.state.now); g != nil && results.digest != itemResults(t.kind, t.before).digest {
			return g
		}
	}
	return nil
}

// wasHealthyBefore reports whether a metric had a healthy baseline. Without a baseline, a healthy measurement of the guard counts as one,
// and so does a guard that the caller requested after its metrics were tested.
func wasHealthyBefore(g *model.Guard, m *model.GuardMetric) bool {
	if m.Before != nil {
		return m.Before.Verdict == model.VerdictSuccessful
	}
	return !g.ByPolicy || m.State.Successful > 0
}
