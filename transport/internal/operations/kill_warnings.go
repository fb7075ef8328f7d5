package operations

import (
	"context"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// killWarnings reports that a killed flag was deleted or re-created, that its kill defers an edit, or that its kill was updated.
func killWarnings(before, after *fsm.Environment, key string) (warnings problem.List) {
	killed := func(format string, args ...any) problem.Problem {
		return problem.New(problem.Killed, format, args...).About(model.ObjectFlag, key)
	}
	record, exists := after.Flag(key)
	if !exists && model.Killed(before.Overrides(key)) {
		return problem.List{killed("flag %s is killed; deleting it by name ends the kill if the author may unkill, "+
			"and a new flag with this key is then served", key)}
	}
	overrides := after.Overrides(key)
	if !model.Killed(overrides) {
		return nil
	}
	flag := record.Flag()
	served, declared := model.KillResultOf(model.Effective(flag, overrides)), model.KillResultOf(flag)
	if old, existed := before.Flag(key); !existed {
		warnings = append(warnings, killed("flag %s was killed when it was deleted, so it is re-created killed", key).
			WithCommand("to end the kill", "hoist flag unkill "+key))
	} else if earlier := before.Overrides(key); model.Killed(earlier) {
		if was := model.KillResultOf(model.Effective(old.Flag(), earlier)); !was.Equal(served) {
			return problem.List{killed("the kill of flag %s changes from %s to %s",
				key, describeKillResult(was, served), describeKillResult(served, was))}
		}
	}
	if !served.Equal(declared) {
		warnings = append(warnings, killed("flag %s still serves %s. The edit to %s takes effect when the kill ends",
			key, describeKillResult(served, declared), describeKillResult(declared, served),
		).WithCommand("to serve it now", "hoist flag kill "+key+" --update"))
	}
	return warnings
}

// haltedByKillWarnings names the rollouts that the kills of a write have paused or aborted.
func (*writer) haltedByKillWarnings(_ context.Context, w *checkedWrite) (warnings problem.List) {
	env, ok := w.environmentIn(w.after)
	if !ok {
		return nil
	}
	isNewKill := func(x model.Override) bool {
		return x.Owner == model.OwnerKill && x.Revision == w.receipt.GetRevision()
	}
	for _, r := range env.LiveRollouts() {
		if r.Phase.Live() && slices.ContainsFunc(env.Overrides(r.Flag), isNewKill) {
			warnings = append(warnings, pausedRetirementWarning(r))
		}
	}
	warnings = warnings.Limit(maxFlagWarnings, "%d more rollouts are paused")
	if !w.isUrgent { // other writes are spared the search through all ended rollouts
		return warnings
	}
	var aborted problem.List
	for _, id := range rolloutsEndedAt(env, w.receipt.GetRevision()) {
		if r, _ := env.Rollout(id); r.Phase == model.PhaseAborted && slices.ContainsFunc(env.Overrides(r.Flag), isNewKill) {
			warning := problem.New(problem.Killed, "rollout %s of flag %s is aborted, and an unkill does not resume it", id, r.Flag)
			aborted = append(aborted, warning.About(model.ObjectRollout, id))
		}
	}
	return append(warnings, aborted.Limit(maxFlagWarnings, "%d more rollouts are aborted")...)
}

func pausedRetirementWarning(r *model.Rollout) problem.Problem {
	return problem.New(problem.KeptOff, "rollout %s is paused instead of aborted, because it turns %s off", r.ID, r.Flag).
		About(model.ObjectRollout, r.ID).WithCommand("to give the feature back to all its users", "hoist rollout abort "+r.ID)
}

// describeKillResult describes r, such as "off (false)". It mentions the visibility only if that of other differs.
func describeKillResult(r, other *model.KillResult) string {
	text := "the default in your code"
	switch {
	case r.Archived:
		return text + " (archived)"
	case r.Value != nil:
		text = fmt.Sprintf("%s (%.200s)", r.Variant, r.Value.AppendJSON(nil))
	case r.Variant != "":
		text = r.Variant + " (" + text + ")"
	}
	switch {
	case r.ClientVisible == other.ClientVisible:
		return text
	case r.ClientVisible:
		return text + " with clientVisible"
	}
	return text + " without clientVisible"
}
