package fsm

import (
	"cmp"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file applies what failures.go knows to a write that starts a guard.

// rolloutFailureGuard is the duration of the guard for an undo or an unkill that serves what a rollout has rolled back.
const rolloutFailureGuard = 15 * 60_000

// guardForRepeatedFailure returns a new guard if an undo or an unkill serves what has failed before, or else nil. It is like the guard that
// failed. After a rollback it measures the template for guards, if there is one.
func (d guardDraft) guardForRepeatedFailure(c Command) *model.Guard {
	if d.state.version < stateversion.GuardVerdicts {
		if marking := d.restoredMark(c); marking != nil {
			return repeatGuard(marking, d.state.now)
		}
		return nil
	}
	var failures *failureFinder
	for _, t := range d.changedEdits {
		if _, byGuard := c.(EndGuard); byGuard || !t.isRestored() && !t.change().endsKill() {
			continue
		}
		if failures == nil {
			failures = newFailureFinder(d.state.version, d.before, d.state.now, d.editedResults)
		}
		failure, ok := failures.find(t.change())
		if failure.Guard != nil {
			return repeatGuard(failure.Guard, d.state.now)
		}
		if ok {
			if g, err := d.before.newGuard(c, model.GuardOptions{For: rolloutFailureGuard}, d.state.now); err == nil {
				return g
			}
		}
	}
	return nil
}

// editedResults returns the results of an object after the draft's command, before the command is recorded.
func (d guardDraft) editedResults(node string) *objectResults {
	switch t, isEdited := d.editsByNode[node]; {
	case !isEdited || t.before == t.after:
		return d.before.resultsOf(node)
	case t.after == nil:
		return newObjectResults(t.kind, nil)
	case t.kind == model.ObjectSegment:
		return newObjectResults(t.kind, t.segmentDefinition().Canonical())
	default:
		return newObjectResults(t.kind, t.after.Record)
	}
}

// recordRepeatedFailures sets the Repeated objects and the Suspect of a new guard.
func (d guardDraft) recordRepeatedFailures(g *model.Guard) {
	failures := newFailureFinder(d.state.version, d.before, d.state.now, d.editedResults)
	for _, t := range d.changedEdits {
		failure, ok := failures.find(t.change())
		if t.change().endsKill() && (ok || !d.isChangedSinceKill(t)) {
			g.Suspect = cmp.Or(g.Suspect, recordf("the write ends the kill of flag %s", t.key))
		}
		if !ok {
			continue
		}
		if len(g.Repeated) < maxGuardDefinitions {
			g.Repeated = append(g.Repeated, t.node)
		}
		if !d.isHeldByKill(g, t.node) {
			g.Suspect = cmp.Or(g.Suspect, suspicionOf(failure))
		}
	}
}

// isChangedSinceKill reports whether an unkill is known to serve other results than those that the kill stopped.
func (d guardDraft) isChangedSinceKill(t *itemEdit) bool {
	if d.state.version < stateversion.RepairedUnkills {
		return false
	}
	history := historyUpTo(d.before.versions(t.kind, t.key), findKill(t.oldOverrides).Revision-1)
	return len(history) > 0 && resultsDigest(t.kind, history[len(history)-1].Record) != d.editedResults(t.node).digest
}

// suspicionOf returns the Suspect of a write that repeats a failure, or "" if it repeats only a part of a failed write.
func suspicionOf(f verdict.Failure) string {
	switch {
	case f.Rollout != nil:
		return recordf("%s %s serves what rollout %s has rolled back", f.Object, f.Key, f.Rollout.ID)
	case f.IsPartial:
		return ""
	}
	return recordf("this definition of %s %s has failed guard %s", f.Object, f.Key, f.Guard.ID)
}

// repeatGuard returns a new guard with the metrics and the duration of an ended one, whose template may no longer exist.
func repeatGuard(ended *model.Guard, now int64) *model.Guard {
	g := &model.Guard{
		Status: model.GuardRunning, Template: ended.Template, Args: ended.Args, Notify: ended.Notify,
		Started: now, Until: now + int64(ended.Duration()),
	}
	for i := range ended.Metrics {
		m := &ended.Metrics[i]
		g.Metrics = append(g.Metrics, model.GuardMetric{
			Spec: m.Spec, State: model.MetricState{Name: m.Spec.Name, Index: i, DryRun: m.State.DryRun, Phase: model.RunPending},
		})
	}
	return g
}
