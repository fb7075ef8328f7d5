package fsm

import (
	"bytes"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// The window of a metric still holds the errors of an incident after an operator or hoist has ended it. This file records when that may
// last have happened, so that those errors do not excuse the next write. For guards, a mitigation is any action that clears
// approvals (see change_mitigation.go), and also a kill, a disable, an abort or the revert of a segment.

// LastMitigation returns the time of the environment's last kill, disable, abort, revert, rollback or emergency change in unix ms, or 0.
// Before state version 8 it knows only the entries that this server has applied since its last snapshot was loaded.
func (l *guardList) LastMitigation() int64 { return max(l.mitigatedAt, l.volatileMitigatedAt) }

// recordMitigation stores the time of the draft's command if that may have ended an incident.
func (d guardDraft) recordMitigation() {
	if !slices.ContainsFunc(d.edits, d.mayEndIncident) {
		return
	}
	if d.state.version < stateversion.MitigationTimes {
		d.env.volatileMitigatedAt = d.state.now
		return
	}
	setMitigationTime(d.state, d.env, d.state.now)
}

func (d guardDraft) mayEndIncident(t *itemEdit) bool {
	return t.killsFlag() || t.abortsRollout || d.mitigationReason(t) != "" || t.disablesFlag() ||
		t.isWritten() && (t.isRestored() || d.emergency || t.verb == auditGuardRevert)
}

// disablesFlag reports whether the command disabled a flag that its definition or a schedule had enabled.
func (ie *itemEdit) disablesFlag() bool {
	switch {
	case ie.kind != model.ObjectFlag || ie.before == nil || ie.after == nil:
		return false
	case len(ie.endedOccurrences) > 0:
		return !ie.flagDefinition().Enabled
	}
	// The search spares a large write the decoding of flags that were disabled already.
	return ie.before != ie.after && bytes.Contains(ie.before.Record, []byte(`"enabled":true`)) &&
		!ie.flagDefinition().Enabled && ie.before.Flag().Enabled
}

// setMitigationTime sets the time of the last mitigation in an unpublished environment. The time 0 is not hashed.
func setMitigationTime(s *State, e *Environment, at int64) {
	leaf := func() hashSum { return newLeaf(leafMitigation, e.tenant, e.key).numbers(uint64(e.mitigatedAt)).sum() }
	if e.mitigatedAt > 0 {
		s.restSum.remove(leaf())
	}
	e.mitigatedAt = at
	if at > 0 {
		s.restSum.add(leaf())
	}
}

// mitigationReason returns how the command has mitigated the flag of an item edit, or "" if it has not.
func (d *draft) mitigationReason(t *itemEdit) string {
	switch {
	case t.kind != model.ObjectFlag:
		return ""
	case t.mitigation != "":
		return t.mitigation
	case t.isRestored() && (t.isWritten() || t.overridesChanged()):
		return recordf("flag %s was reverted", t.key)
	case d.emergency && t.isWritten():
		return recordf("flag %s was changed in an emergency", t.key)
	}
	return ""
}
