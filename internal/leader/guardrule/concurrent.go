package guardrule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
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
	kind, key, _ := strings.Cut(e.object, "/")
	if kind == string(model.ObjectFlag) && e.isCreation && e.Record != nil {
		if f, err := evaluator.FlagOf(e.Record); err == nil && f.Kind != evaluator.KindConfig && !f.Enabled {
			return false
		}
	}
	return env.EffectAt(e.Revision).Changes(model.ObjectKind(kind), key)
}

// describeUnguarded names the schedules that took effect and the unguarded writes, during a guard or too shortly before it to show in its
// baseline. It names each write once, the newest first.
func describeUnguarded(env *fsm.Environment, g *model.Guard) (names []string) {
	since := g.Started - longestScrapeInterval.Milliseconds()
	for _, x := range env.Scheduled() {
		if x.Effect != nil && x.At > since {
			names = append(names, "a schedule of flag "+x.Flag)
		}
	}
	var edits []edit
	env.EachFlag(func(f *fsm.FlagRecord) {
		if f.UpdatedAt > since {
			edits = append(edits, editsSince(env, string(model.ObjectFlag)+"/"+f.Key, since)...)
		}
	})
	for _, s := range env.Segments() {
		if s.UpdatedAt > since {
			edits = append(edits, editsSince(env, string(model.ObjectSegment)+"/"+s.Key, since)...)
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
		named, names = e.Revision, append(names, name)
	}
	return names
}

// maxExaminedEdits limits the work of describeUnguarded, which delays a revert.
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
		unguarded = describeUnguarded(env, g)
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
