package guardrule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// This file finds the other releases that may have caused a failure. Times are in unix ms.

// edit is a version of a flag or segment.
type edit struct {
	fsm.Version
	object     string // such as flag/checkout
	isCreation bool
}

func objectName(object string) string { return strings.Replace(object, "/", " ", 1) }

// editsSince returns the edits of an object after a time, newest first.
func editsSince(env *fsm.Environment, object string, since int64) (edits []edit) {
	history := historyOf(env, object)
	for i, v := range history {
		if v.At > since {
			edits = append(edits, edit{Version: v, object: object, isCreation: i == len(history)-1})
		}
	}
	return edits
}

// isUnguardedRelease reports whether an edit has changed results without a guard, or with one that was cancelled. The revert of a guard,
// the result of a rollout and a new flag that is disabled do not count.
func (e edit) isUnguardedRelease(env *fsm.Environment) bool {
	isOfGuard := func(g *model.Guard) bool {
		return g.Revision == e.Revision && (g.Status != model.GuardCancelled || g.Undone) || g.EndRevision == e.Revision
	}
	if strings.HasPrefix(e.Verb, "rollout.") || slices.ContainsFunc(env.Guards(), isOfGuard) {
		return false
	}
	if strings.HasPrefix(e.object, itemnode.FlagPrefix) && e.isCreation && e.Record != nil {
		if f, err := evaluator.FlagOf(e.Record); err == nil && f.Kind != evaluator.KindConfig && !f.Enabled {
			return false
		}
	}
	return e.changesResults(env)
}

func (e edit) changesResults(env *fsm.Environment) bool {
	kind, key, _ := strings.Cut(e.object, "/")
	return env.EffectAt(e.Revision).Changes(model.ObjectKind(kind), key)
}

// unguardedRelease is a schedule that took effect, or a write without a guard.
type unguardedRelease struct {
	name, object string
	stopCommand  string // the arguments of hoist that take it away from users
	at           int64
}

// unguardedReleasesSince returns the unguarded releases after a time: first the schedules, and then each write once, the newest first.
func unguardedReleasesSince(env *fsm.Environment, since int64) (releases []unguardedRelease) {
	for _, x := range env.Scheduled() {
		if x = beforeKill(env, x); x.Effect != nil && x.At > since {
			object := itemnode.Flag(x.Flag)
			releases = append(releases, unguardedRelease{"a schedule of flag " + x.Flag, object, killCommand + x.Flag, x.At})
		}
	}
	var edits []edit
	env.EachFlag(func(f *fsm.FlagRecord) {
		if f.UpdatedAt > since {
			edits = append(edits, editsSince(env, itemnode.Flag(f.Key), since)...)
		}
	})
	for _, s := range env.Segments() {
		if s.UpdatedAt > since {
			edits = append(edits, editsSince(env, itemnode.Segment(s.Key), since)...)
		}
	}
	slices.SortFunc(edits, func(a, b edit) int {
		return cmp.Or(cmp.Compare(b.Revision, a.Revision), cmp.Compare(a.object, b.object))
	})
	var named uint64
	for _, e := range edits[:min(len(edits), maxExaminedEdits)] {
		if e.Revision == named || !e.isUnguardedRelease(env) {
			continue
		}
		name := fmt.Sprintf("unguarded revision %d (%s by %s)", e.Revision, objectName(e.object), cmp.Or(e.Actor.ID, e.Actor.Kind))
		if strings.HasPrefix(e.Verb, "schedule.") {
			name = "a schedule of " + objectName(e.object)
		}
		stop := cmp.Or(restoreCommand(env, e.object, e.Revision), fmt.Sprintf("env revert --at %d", e.Revision-1))
		named, releases = e.Revision, append(releases, unguardedRelease{name, e.object, stop, e.At})
	}
	return releases
}

// beforeKill returns a schedule as it was before the current kill of its flag, which may have suspended it.
func beforeKill(env *fsm.Environment, x model.Override) model.Override {
	if kill, _ := env.KillOf(x.Flag); kill != nil {
		earlier, _ := env.OverridesAt(x.Flag, kill.Revision-1)
		if at := slices.IndexFunc(earlier, func(other model.Override) bool { return other.Owner == x.Owner }); at >= 0 {
			return earlier[at]
		}
	}
	return x
}

// unguardedCauses returns the unguarded releases of other objects that came after a guard's write, and so shortly before its failure that
// they are likelier causes.
func unguardedCauses(env *fsm.Environment, g *model.Guard, f lateFailure) []unguardedRelease {
	return slices.DeleteFunc(unguardedReleasesSince(env, max(g.Started, f.healthyAt-f.span)), func(r unguardedRelease) bool {
		mayBeResponse := r.at == env.LastMitigation() || f.isContinued && r.at > f.healthyAt
		return mayBeResponse || slices.Contains(g.Objects, r.object)
	})
}

// findStop returns the time and the revision of the kill or the other mitigation that has stopped a release, or zeros.
func (r unguardedRelease) findStop(env *fsm.Environment) (at int64, revision uint64) {
	if key, isFlag := itemnode.CutFlag(r.object); isFlag {
		if kill, _ := env.KillOf(key); kill != nil && kill.At > r.at {
			return kill.At, kill.Revision
		}
	}
	if later := editsSince(env, r.object, r.at); len(later) > 0 && later[0].At == env.LastMitigation() {
		return later[0].At, later[0].Revision
	}
	return 0, 0
}

// findLiveUnguardedCause returns the first of the unguardedCauses that has not been stopped. The result is empty if there is none, or if
// the write is not established.
func findLiveUnguardedCause(env *fsm.Environment, g *model.Guard, now int64) unguardedRelease {
	if f, ok := lateFailureOf(g, now); ok {
		for _, r := range unguardedCauses(env, g, f) {
			if stoppedAt, _ := r.findStop(env); stoppedAt == 0 {
				return r
			}
		}
	}
	return unguardedRelease{}
}

// maxExaminedEdits limits the work of unguardedReleasesSince, which delays a revert.
const maxExaminedEdits = 200

// maxConcurrent limits how many other releases a result names.
const maxConcurrent = 5

// describeConcurrent names the other guarded writes and the rollouts that ran during a guard, those that failed first. If the guard has
// seen a sign of harm, it adds the unguarded releases. It returns "" if there were none.
func describeConcurrent(env *fsm.Environment, g *model.Guard, showsHarm bool) string {
	if !HasStages(g) {
		return ""
	}
	var failed, others, unguarded []string
	if showsHarm {
		// A release just before the write does not show in its baseline.
		for _, r := range unguardedReleasesSince(env, g.Started-longestScrapeInterval.Milliseconds()) {
			unguarded = append(unguarded, r.name)
		}
	}
	for _, other := range env.Guards() {
		if other.ID == g.ID || other.Status != model.GuardRunning && (other.Ended <= g.Started || other.EndRevision == other.Revision) {
			continue
		}
		name := "guard " + other.ID + " (" + objectName(other.Objects[0])
		if other.Count > 1 {
			name += fmt.Sprintf(" and %d more", other.Count-1)
		}
		name += " by " + cmp.Or(other.Actor.ID, other.Actor.Kind)
		if other.Status == model.GuardReverted {
			failed = append(failed, name+", reverted)")
		} else {
			others = append(others, name+")")
		}
	}
	for _, r := range env.Rollouts() {
		switch {
		case r.Phase == model.PhaseRolledBack && r.EndedAt > g.Started:
			failed = append(failed, "rollout "+r.ID+" (rolled back)")
		case r.Phase.Live() || r.EndedAt > g.Started:
			others = append(others, "rollout "+r.ID)
		}
	}
	names := slices.Concat(failed, others, unguarded)
	if rest := len(names) - maxConcurrent; rest > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxConcurrent], ", "), rest)
	}
	return strings.Join(names, ", ")
}
