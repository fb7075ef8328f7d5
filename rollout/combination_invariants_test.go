package rollout_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
)

// invariants lists what must hold in every sequence of the combination test. A check returns the first violation, or nil.
var invariants = []struct {
	name             string
	check            func(*trace) error
	brokenInVersion4 bool
}{
	{"only writes change what is served", checkOnlyWritesChangeResults, false},
	{"the effect covers every changed result", checkEffectCoversChanges, false},
	{"a kill lasts until an operator ends it", checkKillsLast, false},
	{"a rollout advances only on healthy metrics", checkRolloutEvidence, false},
	{"only planned ends and reductions pass a freeze", checkFreezes, false},
	{"all work ends", checkWorkEnds, false},
	{"an undo serves the earlier results", checkUndoResults, false},
	{"a manual undo warns if it turns on what a kill turned off", checkUndoWarns, false},
	{"apply keeps automatic results", checkApplyKeepsResults, false},
	{"an undo restores what apply keeps", checkUndoProvenance, true},
	{"under team approval no edit changes another team's results without that team", checkTeamApproval, true},
	{"no user is served a result that an approved effect did not cover", checkApprovalsCoverResults, true},
	{"a revert needs a failure and overwrites no write", eachGuard(checkRevertIsJustified), false},
	{"a revert turns on nothing that a kill turned off", eachGuard(checkRevertKeepsKills), true},
	{"the default guard reverts no undo", eachGuard(checkUndoStays), true},
	{"the default guard ignores an earlier failure", eachGuard(checkBaseline), true},
	{"a guard passes only on healthy metrics", eachGuard(checkPassHasEvidence), false},
	{"a guard passes only a write that was served", eachGuard(checkPassWasServed), true},
	{"a guard passes only a write that clients received", eachGuard(checkPassWasDelivered), true},
	{"a failed guard alarms at once and ends soon", eachGuard(checkFailureIsAnnounced), true},
	{"a write that fails at the end is reverted or alarms", eachGuard(checkFinalFailureIsAnnounced), false},
	{"a conflict has a cause", eachGuard(checkConflictHasCause), true},
	{"an undone write raises no alarm", eachGuard(checkUndoneWriteIsQuiet), true},
}

// findViolations returns the first violation of each invariant, by its name. After an upgrade it skips those that the earlier rules break.
func (tr *trace) findViolations() map[string]string {
	violations, upgraded := map[string]string{}, tr.frames[tr.first].state.ClusterVersion() < tr.lastFrame().state.ClusterVersion()
	for _, invariant := range invariants {
		if upgraded && invariant.brokenInVersion4 {
			continue
		}
		if err := invariant.check(tr); err != nil {
			violations[invariant.name] = err.Error()
		}
	}
	return violations
}

// reactionTime is how long the controller may take to measure, commit and notify, including an election.
const reactionTime = 5 * time.Second

// appliedChange returns the change request or promotion that the entry applied, or nil.
func (f *frame) appliedChange() *fsm.Change {
	if action, ok := f.command.(fsm.TransitionChange); ok {
		if c, ok := f.env.Change(action.ID); ok && c.Executed == f.revision {
			return c
		}
	}
	return nil
}

// endedGuard returns the guard that the entry ended, or nil.
func (f *frame) endedGuard() *model.Guard {
	if end, ok := f.command.(fsm.EndGuard); ok {
		if g, ok := f.env.Guard(end.ID); ok && g.EndRevision == f.revision {
			return g
		}
	}
	return nil
}

// revertsPart reports whether the entry ended a guard as a conflict, and may have reverted the rest of its write.
func (f *frame) revertsPart() bool {
	end, ok := f.command.(fsm.EndGuard)
	return ok && end.Verdict != nil && end.Verdict.Status == model.GuardConflict && end.Verdict.Revert != nil
}

// undoTarget returns the frame whose definitions a manual or automatic undo restored, or nil if the entry is no undo.
func (tr *trace) undoTarget(f *frame) *frame {
	if c := f.appliedChange(); c != nil {
		return tr.frames[tr.frames[c.Created].undoesTo]
	}
	if g := f.endedGuard(); g != nil && (g.Status == model.GuardReverted || f.revertsPart()) {
		return tr.frames[g.Revision-1]
	}
	if _, opensRequest := f.command.(fsm.OpenChange); opensRequest || f.rejected {
		return nil
	}
	return tr.frames[f.undoesTo]
}

// undoneObjects returns the objects that an undo is meant to restore.
func (tr *trace) undoneObjects(f *frame) []string {
	command := f.command
	if c := f.appliedChange(); c != nil {
		command = c.Commands()[0]
	}
	switch c := command.(type) {
	case fsm.Restore:
		return []string{string(c.Object) + "/" + c.Key}
	case fsm.EndGuard:
		return f.endedGuard().Objects
	case fsm.TransitionChange:
		promotion, _ := f.env.Change(c.ID)
		return changedObjects(tr.frames[promotion.Executed-1], tr.frames[promotion.Executed])
	}
	return changedObjects(tr.undoTarget(f), tr.frames[f.revision-1])
}

// changedObjects returns the objects whose definitions differ between two frames.
func changedObjects(a, b *frame) []string {
	all := maps.Clone(a.definitions)
	maps.Copy(all, b.definitions)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(object string) bool { return a.sameDefinitions(b.configuration, object) })
}

func checkOnlyWritesChangeResults(tr *trace) error {
	for before, f := range tr.entries {
		mayChange := !f.rejected
		switch c := f.command.(type) {
		case fsm.Measured, fsm.EnqueueNotifications, fsm.Freeze, fsm.Unfreeze, fsm.SetPolicy,
			fsm.OpenChange, fsm.OpenPromotion, fsm.PutExperiment:
			mayChange = false
		case fsm.EndGuard:
			mayChange = tr.undoTarget(f) != nil
		case fsm.TransitionChange:
			mayChange = mayChange && (f.appliedChange() != nil || c.Action == fsm.ChangeActionRollback)
		}
		if !mayChange && f.served != before.served {
			return fmt.Errorf("%s at revision %d changed %s", f.command.Verb(), f.revision, before.served.changesTo(f.served))
		}
	}
	return nil
}

func checkKillsLast(tr *trace) error {
	killed := map[string]bool{}
	for _, f := range tr.entries {
		commands := []fsm.Command{f.command}
		if c := f.appliedChange(); c != nil {
			commands = c.Commands()
		}
		for _, c := range commands {
			switch c := c.(type) {
			case fsm.Kill:
				killed[c.Key] = killed[c.Key] || !f.rejected
			case fsm.Unkill:
				killed[c.Key] = killed[c.Key] && f.rejected
			}
		}
		for i, key := range flagKeys {
			switch deleted := f.definitions["flag/"+key] == ""; {
			case !killed[key]:
			case deleted && f.endedGuard() == nil:
				killed[key] = false
			case deleted || slices.ContainsFunc(f.served[i][:], isOn):
				return fmt.Errorf("%s at revision %d ended the kill of %s", f.command.Verb(), f.revision, key)
			}
		}
	}
	return nil
}

func checkRolloutEvidence(tr *trace) error {
	for before, f := range tr.entries {
		c, ok := f.command.(fsm.TransitionRollout)
		if !ok || !f.automatic || c.Action == model.RolloutActionRollback || f.served == before.served {
			continue
		}
		r, _ := f.env.Rollout(c.ID)
		if metric := r.Plan().Metrics()[0].Name; tr.timeWithHealth(metric, healthy, f.at.Add(-metricInterval-reactionTime), f.at) == 0 {
			return fmt.Errorf("revision %d changed %s, although metric %s was not healthy",
				f.revision, before.served.changesTo(f.served), metric)
		}
	}
	return nil
}

func checkFreezes(tr *trace) error {
	for before, f := range tr.entries {
		action, _ := f.command.(fsm.TransitionRollout)
		if !f.automatic || f.served == before.served || f.endedGuard() != nil || action.Action == model.RolloutActionRollback {
			continue
		}
		if action.ID == "" && (f.isPlannedEnd(before) || before.served.onlyTurnsOff(f.served)) {
			continue
		}
		for i, key := range flagKeys {
			// The freeze of one flag does not hold changes of its dependencies.
			written := !f.sameDefinitions(before.configuration, "flag/"+key) || !reflect.DeepEqual(f.overrides[key], before.overrides[key])
			if f.served[i] != before.served[i] && (f.env.Frozen() != nil || written && f.env.FrozenFor(key) != nil) {
				return fmt.Errorf("%s at revision %d changed %s during a freeze", f.command.Verb(),
					f.revision, before.served.changesTo(f.served))
			}
		}
	}
	return nil
}

// isPlannedEnd reports whether the entry has removed keys at their end date, or has ended the effect of a schedule at its end.
func (f *frame) isPlannedEnd(before *frame) bool {
	advance, isAdvance := f.command.(fsm.AdvanceSchedule)
	_, isExpiry := f.command.(fsm.ExpireKeys)
	return isExpiry || isAdvance && slices.ContainsFunc(before.overrides[advance.Flag], func(x model.Override) bool {
		return x.Schedule != nil && x.Schedule.ID == advance.ID && x.Progress.On && x.Schedule.End != "" &&
			x.Schedule.End <= model.Instant(f.state.Now())
	})
}

// onlyTurnsOff reports whether no user gets another result than before, apart from off.
func (s servedVariants) onlyTurnsOff(next servedVariants) bool {
	for f := range flagKeys {
		for u := range userKeys {
			if s[f][u] != next[f][u] && isOn(next[f][u]) {
				return false
			}
		}
	}
	return true
}

// checkWorkEnds also detects a controller that fills the log by repeating a rejected proposal.
func checkWorkEnds(tr *trace) error {
	repeats := 0
	for before, f := range tr.entries {
		if _, measures := f.command.(fsm.Measured); measures || !f.automatic || f.deposed || !reflect.DeepEqual(f.command, before.command) {
			repeats = 0
		} else if repeats++; repeats == 5 {
			return fmt.Errorf("the controller keeps proposing %s at revision %d", f.command.Verb(), f.revision)
		}
	}
	if work := tr.lastFrame().pendingWork(); work != "" {
		return fmt.Errorf("%s has not ended", work)
	}
	return nil
}

// pendingWork names a guard, change request or schedule that must end without an operator, or returns "".
func (f *frame) pendingWork() string {
	if running := f.env.RunningGuards(); len(running) > 0 {
		return "guard " + running[0].ID
	}
	if scheduled := f.env.ScheduledChanges(); len(scheduled) > 0 {
		return "change " + changeName(scheduled[0])
	}
	if due, ok := f.env.NextSchedule(); ok {
		return "a schedule of " + due.Flag
	}
	return ""
}

func checkUndoResults(tr *trace) error {
	for before, f := range tr.entries {
		target := tr.undoTarget(f)
		if target == nil {
			continue
		}
		if end, ok := f.command.(fsm.EndGuard); ok && end.Verdict != nil &&
			len(end.Verdict.Revert.Kept)+len(end.Verdict.Revert.Merged) > 0 {
			continue // checkRevertIsJustified has the rule for a revert that keeps later edits
		}
		want := before.withDefinitions(target.configuration, tr.undoneObjects(f)...)
		want.overrides = f.overrides
		if expected := want.evaluateAll(); expected != f.served {
			return fmt.Errorf("the undo at revision %d differs from revision %d in %s",
				f.revision, target.revision, expected.changesTo(f.served))
		}
	}
	return nil
}

// checkKillsKeepEffect requires that after an undo, a user who was served off only because of kills is not served as if there were none.
// A result that the user already got in the restored frame, under the same kills, is allowed.
func checkKillsKeepEffect(before, after, restored *frame) error {
	if before.served == after.served || len(before.overrides) == 0 {
		return nil
	}
	unkilledBefore, unkilledAfter := before.withoutOverrides(isKill).evaluateAll(), after.withoutOverrides(isKill).evaluateAll()
	sameKills := !slices.ContainsFunc(flagKeys[:], func(key string) bool {
		return model.Killed(restored.overrides[key]) != model.Killed(after.overrides[key])
	})
	for f, flag := range flagKeys {
		for u, user := range userKeys {
			now := after.served[f][u]
			if sameKills && now == restored.served[f][u] {
				continue
			}
			if !isOn(before.served[f][u]) && isOn(unkilledBefore[f][u]) && isOn(now) && now == unkilledAfter[f][u] {
				return fmt.Errorf("a kill had turned off %s for %s, who now gets %s", flag, user, now)
			}
		}
	}
	return nil
}

func checkUndoWarns(tr *trace) error {
	for before, f := range tr.entries {
		target := tr.undoTarget(f)
		if f.automatic || target == nil {
			continue
		}
		if err := checkKillsKeepEffect(before, f, target); err != nil && len(before.state.UndoRisksOf(f.command)) == 0 {
			return fmt.Errorf("the undo at revision %d has no warning, but %w", f.revision, err)
		}
	}
	return nil
}

// servedAfterApply returns what users would be served, without overrides, if one flag of the files were applied to the frame. The other
// objects are taken from surroundings.
func (f *frame) servedAfterApply(files fsm.Content, object string, transitionContext *frame) servedVariants {
	merged, _ := f.state.MergeFiles(f.env, files, drift.Options{Overwrites: true})
	flag := merged.Flags[slices.Index(flagKeys[:], strings.TrimPrefix(object, "flag/"))]
	c := configuration{definitions: maps.Clone(transitionContext.definitions)}
	c.definitions[object] = string(flag.Canonical())
	return c.evaluateAll()
}

// leavesOut reports whether an apply of files would leave out an object.
func (f *frame) leavesOut(files fsm.Content, object string) bool {
	_, items := f.state.MergeFiles(f.env, files, drift.Options{Overwrites: true})
	return slices.ContainsFunc(items, func(it drift.Item) bool { return it.Node == object && it.LeftOut != "" })
}

// checkApplyKeepsResults requires that files which would change nothing before the result of a rollout, an experiment or a schedule is
// written change nothing after it either.
func checkApplyKeepsResults(tr *trace) error {
	for before, f := range tr.entries {
		switch f.command.(type) {
		case fsm.TransitionRollout, fsm.TransitionExperiment, fsm.AdvanceSchedule:
		default:
			continue
		}
		for _, object := range changedObjects(before, f) {
			at := slices.Index(flagKeys[:], strings.TrimPrefix(object, "flag/"))
			if !tr.wasApplied(before, object) || string(f.files.Flags[at].Canonical()) != before.definitions[object] {
				continue
			}
			if now, next := (configuration{definitions: f.definitions}).evaluateAll(), f.servedAfterApply(f.files, object, f); now != next {
				return fmt.Errorf("after revision %d, applying the unchanged files would change %s", f.revision, now.changesTo(next))
			}
		}
	}
	return nil
}

// wasApplied reports whether a direct apply, or the setup, wrote the definition that an object has in a frame.
func (tr *trace) wasApplied(f *frame, object string) bool {
	for f.revision > tr.first && f.sameDefinitions(tr.frames[f.revision-1].configuration, object) {
		f = tr.frames[f.revision-1]
	}
	batch, _ := f.command.(fsm.Batch)
	return batch.Files || f.revision == tr.first
}

// checkUndoProvenance requires that after an undo, the files of the restored time have the effect that they had then.
func checkUndoProvenance(tr *trace) error {
	for before, f := range tr.entries {
		target := tr.undoTarget(f)
		if target == nil {
			continue
		}
		for _, object := range changedObjects(before, f) {
			isMerged := f.endedGuard() != nil && f.definitions[object] != target.definitions[object] // it keeps the later writes
			if !strings.HasPrefix(object, "flag/") || f.definitions[object] == "" || isMerged {
				continue
			}
			then := target // the last frame with the restored version: an apply may have adopted it
			for then.revision < before.revision && then.sameDefinitions(tr.frames[then.revision+1].configuration, object) {
				then = tr.frames[then.revision+1]
			}
			if then.leavesOut(then.files, object) || f.leavesOut(then.files, object) { // that depends on its rollouts and schedules
				continue
			}
			if want, got := then.servedAfterApply(then.files, object, f), f.servedAfterApply(then.files, object, f); want != got {
				return fmt.Errorf(
					"after the undo at revision %d, applying the files of revision %d has another result than it had then: %s",
					f.revision, then.revision, want.changesTo(got))
			}
		}
	}
	return nil
}
