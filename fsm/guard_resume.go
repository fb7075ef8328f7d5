package fsm

import (
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// A schedule, a rollout or an experiment can override a write for longer than its guard runs. The end of that override releases the write,
// so the leader then resumes the guard. This file records such overrides, and leader_guard_resume.go finds the guards that are due.

// overriddenFlags returns the Overridden of a guard, with the overrides that mask its write now.
func (e *Environment) overriddenFlags(g *storedGuard) map[string]string {
	if g.StartVersion < stateversion.StagedReverts {
		return nil
	}
	if g.Mitigation || g.Exposure.Mask == "" && len(g.Unmeasured) == 0 {
		return g.Overridden
	}
	owners, graph := map[string]string{}, e.killGraph(nil)
	maps.Copy(owners, g.Overridden)
	for i := range g.undo.images {
		m := &g.undo.images[i]
		if m.kind != model.ObjectFlag {
			continue
		}
		mask := graph.flagMask(m, g, false)
		if _, isListed := owners[m.key]; !isListed && g.Resumed && (mask != "" || e.laterWriteMask(m, g) != "") {
			owners[m.key] = "" // a kill or a disable has interrupted the resumed guard, so the write is still unmeasured
		}
		for _, x := range e.Overrides(m.key) {
			if mask == overrideMask(x.Owner, m.key) {
				owners[m.key] = x.Owner
			}
		}
	}
	return ifElse(len(owners) > 0, owners, nil)
}

// mayResume reports whether a guard has ended without a result, and no operator has cancelled it or was alerted.
func mayResume(g *model.Guard) bool {
	return g.Retained && g.Unverified() && g.Status != model.GuardCancelled && !g.FailingAndLive()
}

// indexResumable updates the list of the guards that wait for the end of an override. g is nil if the guard was removed.
func (l *guardList) indexResumable(id string, g *model.Guard) {
	at, isListed := slices.BinarySearch(l.resumable, id)
	switch waits := g != nil && len(g.Overridden) > 0 && mayResume(g); {
	case waits && !isListed:
		l.resumable = slices.Insert(slices.Clone(l.resumable), at, id)
	case !waits && isListed:
		l.resumable = slices.Delete(slices.Clone(l.resumable), at, at+1)
	}
}

// resume starts an ended guard again as if its write were made now, so it has new baselines.
func (d guardDraft) resume(c ResolveGuard, old *storedGuard) error {
	if !slices.Contains(d.env.resumable, old.ID) {
		return withDetail(forCommand(c, &model.Error{Kind: model.KindState, State: string(old.Status)}),
			"the guard does not wait for the end of an override")
	}
	if err := d.checkCapacity(c, old.undo); err != nil {
		return err
	}
	next := &storedGuard{Guard: d.nextRun(c, old), undo: old.undo}
	d.describeTimeBefore(next.Guard)
	next.Unmeasured = d.env.unmeasuredParts(next)
	next.Overridden = d.env.overriddenFlags(next)
	putGuard(d.state, d.env, old, next)
	d.storeObservations(d.env, next, "", nil)
	d.otherDataChanged = true
	d.auditAndNotify(d.env, next.Guard, verbMeasureGuard, recordf("users get the write now, because it is no longer overridden"))
	return nil
}
