package rollout_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
)

// This file has the invariants of the combination test that concern one guard.

// guardedWrite is an ended guard with the frames around its write and its end.
type guardedWrite struct {
	*trace
	*model.Guard
	metric             string
	beforeWrite, write *frame
	beforeEnd, end     *frame
	until              time.Time
}

// eachGuard turns a check of one guard into a check of a trace.
func eachGuard(check func(guardedWrite) error) func(*trace) error {
	return func(tr *trace) error {
		for _, g := range slices.Backward(tr.lastFrame().env.Guards()) {
			if g.Status == model.GuardRunning { // checkWorkEnds reports it
				continue
			}
			err := check(guardedWrite{
				tr, g, g.Template, tr.frames[g.Revision-1], tr.frames[g.Revision], tr.frames[g.EndRevision-1], tr.frames[g.EndRevision],
				time.UnixMilli(g.Until),
			})
			if err != nil {
				return fmt.Errorf("guard %s ended as %s, but %w", g.ID, g.Status, err)
			}
		}
		return nil
	}
}

// lifetime returns the frames from the write until just before the guard's end.
func (g guardedWrite) lifetime() []*frame { return g.frames[g.Revision:g.EndRevision] }

// firstAlarmTime returns when the pager received the first critical notification about the guard.
func (g guardedWrite) firstAlarmTime() (at time.Time, ok bool) {
	g.pager.mu.Lock()
	defer g.pager.mu.Unlock()
	i := slices.IndexFunc(g.pager.received, func(n fsm.Notification) bool { return n.Subject == "guard/"+g.ID })
	if i < 0 {
		return at, false
	}
	return g.pager.times[i], true
}

// writesOnlyDefinitions reports whether the write left all kills and schedules as they were.
func (g guardedWrite) writesOnlyDefinitions() bool {
	return reflect.DeepEqual(g.beforeWrite.overrides, g.write.overrides)
}

// isUndone reports whether the objects have their definitions from before the write in a frame.
func (g guardedWrite) isUndone(f *frame) bool {
	return f.sameDefinitions(g.beforeWrite.configuration, g.Objects...)
}

// hasHealthyBaseline reports whether no recent sample from before the write can show a failure.
func (g guardedWrite) hasHealthyBaseline() bool {
	return g.timeWithHealth(g.metric, failing, g.write.at.Add(-2*metricInterval-reactionTime), g.write.at) == 0
}

// hasFailingBaseline reports whether one leader had the time to sample the failing metric before the write, and to record that.
func (g guardedWrite) hasFailingBaseline() bool {
	from := g.write.at.Add(-metricInterval - reactionTime)
	lacksPolicy := func(f *frame) bool {
		return g.frames[f.revision+1].at.After(from) && f.env.Policy().DefaultGuard().For == 0
	}
	restartsMeanwhile := func(at time.Time) bool { return at.After(from) && at.Before(g.write.at.Add(reactionTime)) }
	return g.hasHealthThroughout(g.metric, failing, from, g.write.at) && !slices.ContainsFunc(g.frames[g.first:g.Revision], lacksPolicy) &&
		!slices.ContainsFunc(g.restarts, restartsMeanwhile)
}

func checkRevertIsJustified(g guardedWrite) error {
	switch {
	case g.Status != model.GuardReverted && g.Status != model.GuardConflict:
	case g.timeWithHealth(g.metric, failing, g.write.at, g.end.at) == 0:
		return errors.New("its metric never failed")
	case g.end.served != g.beforeEnd.served && !g.beforeEnd.sameDefinitions(g.write.configuration, changedObjects(g.beforeEnd, g.end)...):
		if !guardrule.Applies(g.Guard) || !g.servesOnlyKnownResults() {
			return fmt.Errorf("it overwrote a later write: %s", g.beforeEnd.served.changesTo(g.end.served))
		}
	}
	return nil
}

// failedBefore returns the guards of earlier writes to the same objects that failed while this guard was running.
func (g guardedWrite) failedBefore() []*model.Guard {
	return slices.DeleteFunc(g.end.env.Guards(), func(other *model.Guard) bool {
		return other.Failed == 0 || other.Revision >= g.Revision || other.EndRevision <= g.Revision ||
			!slices.ContainsFunc(other.Objects, func(object string) bool { return slices.Contains(g.Objects, object) })
	})
}

// servesOnlyKnownResults reports whether, apart from overrides, each user has the result from just before the revert, or the one that the
// definitions from before the write, or before an earlier failed write, give.
func (g guardedWrite) servesOnlyKnownResults() bool {
	ofWrite := func(x model.Override) bool { return slices.Contains(g.Objects, "flag/"+x.Flag) }
	present := g.beforeEnd.withoutOverrides(ofWrite)
	earlier := present.withDefinitions(g.beforeWrite.configuration, g.Objects...)
	known := []servedVariants{present.evaluateAll(), earlier.evaluateAll()}
	for _, other := range g.failedBefore() {
		shared := slices.DeleteFunc(slices.Clone(other.Objects), func(object string) bool { return !slices.Contains(g.Objects, object) })
		earlier = earlier.withDefinitions(g.frames[other.Revision-1].configuration, shared...)
		known = append(known, earlier.evaluateAll())
	}
	after := g.end.withoutOverrides(ofWrite).evaluateAll()
	for i := range flagKeys {
		for u := range userKeys {
			if !slices.ContainsFunc(known, func(s servedVariants) bool { return s[i][u] == after[i][u] }) {
				return false
			}
		}
	}
	return true
}

func checkRevertKeepsKills(g guardedWrite) error {
	return checkKillsKeepEffect(g.beforeEnd, g.end, g.beforeWrite)
}

func checkUndoStays(g guardedWrite) error {
	if g.Suspect == "" && g.undoTarget(g.write) != nil && g.end.served != g.beforeEnd.served {
		return fmt.Errorf("its write was an undo: %s", g.beforeEnd.served.changesTo(g.end.served))
	}
	return nil
}

func checkBaseline(g guardedWrite) error {
	mustImprove := len(g.Repeated) > 0 || g.Metrics[0].Lingering || len(g.failedBefore()) > 0
	if mustImprove && !g.end.at.Before(g.until) {
		return nil
	}
	if g.ByPolicy && g.Suspect == "" && g.end.served != g.beforeEnd.served && g.hasFailingBaseline() &&
		g.hasHealthThroughout(g.metric, failing, g.write.at, g.end.at) {
		return fmt.Errorf("its metric was failing before the write: %s", g.beforeEnd.served.changesTo(g.end.served))
	}
	return nil
}

func checkPassHasEvidence(g guardedWrite) error {
	switch {
	case g.Status != model.GuardPassed:
	case g.end.at.Before(g.until):
		return errors.New("its time was not over")
	case g.timeWithHealth(g.metric, healthy, g.until.Add(-reactionTime), g.end.at) == 0:
		return errors.New("its metric was not healthy at the end")
	}
	return nil
}

// checkPassWasServed counts the time during which reverting the write would change no result, and a user does not get a result that the
// write would have without the kills and without the overrides of the written flags.
func checkPassWasServed(g guardedWrite) error {
	if g.Status != model.GuardPassed {
		return nil
	}
	masks := func(x model.Override) bool { return isKill(x) || slices.Contains(g.Objects, "flag/"+x.Flag) }
	reverted := func(c configuration) servedVariants {
		return c.withDefinitions(g.beforeWrite.configuration, g.Objects...).evaluateAll()
	}
	hasEffect := func(c configuration) bool { return c.evaluateAll() != reverted(c) }
	isMasked := func(f *frame) bool {
		written, earlier := f.withoutOverrides(masks).evaluateAll(), reverted(f.withoutOverrides(masks))
		for i := range flagKeys {
			for u := range userKeys {
				if written[i][u] != earlier[i][u] && written[i][u] != f.served[i][u] {
					return !slices.ContainsFunc(f.allocations(), hasEffect)
				}
			}
		}
		return false
	}
	var total time.Duration
	var previous *frame
	masked := false
	for _, f := range g.lifetime() {
		if previous == nil || f.env.Snapshot() != previous.env.Snapshot() || f.env.DeclaredRevision() == f.revision ||
			len(f.overrides) != len(previous.overrides) {
			masked = len(f.overrides) > 0 && f.sameDefinitions(g.write.configuration, g.Objects...) && isMasked(f)
		}
		if previous = f; masked {
			total += g.frames[f.revision+1].at.Sub(f.at)
		}
	}
	if duration := g.until.Sub(g.write.at); total > duration/2+metricInterval && g.writesOnlyDefinitions() {
		return fmt.Errorf("a kill or an override masked its write for %s of %s", total.Round(time.Second), duration)
	}
	return nil
}

func checkPassWasDelivered(g guardedWrite) error {
	late := g.deliveryTime(g.Revision).Sub(g.write.at)
	if g.Status == model.GuardPassed && g.write.served != g.beforeWrite.served && late > g.until.Sub(g.write.at)/2 {
		return fmt.Errorf("the clients lacked its write for %s", late.Round(time.Second))
	}
	return nil
}

// failureDeadline returns a time at which the guard must have measured a failure.
func (g guardedWrite) failureDeadline() (at time.Time, ok bool) {
	starts := []time.Time{g.write.at}
	for _, c := range g.metrics {
		if c.at.After(g.write.at) {
			starts = append(starts, c.at)
		}
	}
	for _, from := range starts {
		if at = from.Add(metricInterval + reactionTime); at.Before(g.until) && g.hasHealthThroughout(g.metric, failing, from, at) {
			return at, true
		}
	}
	return at, false
}

// longestWait is how long a failed guard may wait for later guards.
const longestWait = 2*metricInterval + reactionTime

// longestPostponement is how long after a possible repair its metric may take to recover.
const longestPostponement = 6 * time.Minute

func checkFailureIsAnnounced(g guardedWrite) error {
	failed, ok := g.failureDeadline()
	hasTime := (g.ByPolicy || guardrule.Applies(g.Guard)) && !g.hasHealthyBaseline() || g.Mitigation && g.Metrics[0].Before == nil
	if !ok || hasTime { // checkFinalFailureIsAnnounced covers those
		return nil
	}
	due := failed.Add(longestWait)
	if g.Metrics[0].RecoverBy > 0 { // the alarm is still due at once
		due = g.write.at.Add(longestPostponement + longestWait)
	}
	if waited := g.end.at.Sub(failed); g.end.at.After(due) {
		return fmt.Errorf("only %s after its metric had failed", waited.Round(time.Second))
	}
	endedEarly := g.Status == model.GuardCancelled && g.end.at.Before(failed) || g.EndRevision == g.Revision // it had nothing to measure
	if endedEarly || g.Undone || slices.ContainsFunc(g.lifetime(), g.isUndone) {
		return nil
	}
	if at, ok := g.firstAlarmTime(); !ok || at.After(failed.Add(reactionTime)) {
		return errors.New("no critical notification followed the failure of its metric in time")
	}
	return nil
}

func checkFinalFailureIsAnnounced(g guardedWrite) error {
	from := g.until.Add(-metricInterval - reactionTime)
	if !guardrule.Applies(g.Guard) || g.Status == model.GuardCancelled || g.end.at.Before(g.until) || from.Before(g.write.at) ||
		!g.hasHealthThroughout(g.metric, failing, from, g.end.at) {
		return nil
	}
	if _, alarmed := g.firstAlarmTime(); !alarmed || g.Status != model.GuardReverted && !g.FailingAndLive() {
		return errors.New("its metric was failing at the end, and it raised no alarm")
	}
	return nil
}

// checkConflictHasCause accepts as causes a later write that was not reverted, any override, and earlier definitions that are invalid now
// or whose own guard failed without reverting them.
func checkConflictHasCause(g guardedWrite) error {
	if g.Status != model.GuardConflict || len(g.beforeEnd.overrides) > 0 || !g.writesOnlyDefinitions() {
		return nil
	}
	for _, f := range g.lifetime()[1:] {
		other := f.endedGuard()
		if other != nil && other.Revision < g.Revision && other.Failed > 0 && other.Status != model.GuardReverted &&
			slices.ContainsFunc(other.Objects, func(object string) bool { return slices.Contains(g.Objects, object) }) {
			return nil
		}
		if f.sameDefinitions(g.frames[f.revision-1].configuration, g.Objects...) || f.endedGuard() != nil {
			continue
		}
		if later, ok := g.beforeEnd.env.Guard(model.GuardID(f.revision)); !ok || later.Status != model.GuardReverted {
			return nil
		}
	}
	reverted := g.beforeEnd.withDefinitions(g.beforeWrite.configuration, g.Objects...)
	if g.beforeEnd.state.Validate(fsm.Batch{Scope: dev, Commands: fsm.Diff(dev, g.beforeEnd.env, reverted.content(), true)}) != nil {
		return nil
	}
	if expected := reverted.evaluateAll(); expected != g.end.served {
		return fmt.Errorf("nothing prevented the revert, which would change %s; it reports %q",
			g.end.served.changesTo(expected), g.Conflict)
	}
	return nil
}

func checkUndoneWriteIsQuiet(g guardedWrite) error {
	if g.Status == model.GuardConflict && g.writesOnlyDefinitions() && g.isUndone(g.beforeEnd) {
		return errors.New("its write had been undone")
	}
	return nil
}
