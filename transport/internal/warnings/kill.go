package warnings

import (
	"context"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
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

// OfManifestKills names the flags that a kill keeps from serving what the files declare.
func OfManifestKills(env *fsm.Environment, files fsm.Content) (warnings []*hoistv1.ManifestWarning) {
	for _, f := range files.Flags {
		overrides := env.Overrides(f.Key)
		if !model.Killed(overrides) {
			continue
		}
		served, declared := model.KillResultOf(model.Effective(f, overrides)), model.KillResultOf(f)
		if f.Enabled && !f.Archived || !served.Equal(declared) {
			warnings = append(warnings, &hoistv1.ManifestWarning{Flag: f.Key, Kind: "overridden", Message: fmt.Sprintf(
				"flag %s is killed, so it serves %s regardless of the files; to end the kill: hoist flag unkill %[1]s -e %[3]s",
				f.Key, describeKillResult(served, declared), env.Key()+ChangeOptionIn(env))})
		}
	}
	return warnings
}

// haltedByKillWarnings names the rollouts that the kills of a write have paused or aborted.
func (*Checker) haltedByKillWarnings(_ context.Context, w *Write) (warnings problem.List) {
	env, ok := w.environmentIn(w.After)
	if !ok {
		return nil
	}
	isNewKill := func(x model.Override) bool {
		return x.Owner == model.OwnerKill && x.Revision == w.Receipt.GetRevision()
	}
	for _, r := range env.LiveRollouts() {
		if r.Phase.Live() && slices.ContainsFunc(env.Overrides(r.Flag), isNewKill) {
			warnings = append(warnings, pausedRetirementWarning(r))
		}
	}
	warnings = warnings.Limit(maxFlagWarnings, "%d more rollouts are paused")
	if !w.IsUrgent { // other writes are spared the search through all ended rollouts
		return warnings
	}
	var aborted problem.List
	for _, id := range RolloutsEndedAt(env, w.Receipt.GetRevision()) {
		if r, _ := env.Rollout(id); r.Phase == model.PhaseAborted && slices.ContainsFunc(env.Overrides(r.Flag), isNewKill) {
			warning := problem.New(problem.Killed, "rollout %s of flag %s is aborted, and an unkill does not resume it", id, r.Flag)
			aborted = append(aborted, warning.About(model.ObjectRollout, id))
		}
	}
	var paused problem.List
	for _, x := range env.Experiments() {
		if isPausedByKill(env, x) && x.Revision == w.Receipt.GetRevision() {
			warning := problem.New(problem.Killed, "experiment %s of flag %s is paused, and an unkill does not resume it", x.Key, x.Flag)
			paused = append(paused, warning.About(model.ObjectExperiment, x.Key))
		}
	}
	return slices.Concat(warnings, aborted.Limit(maxFlagWarnings, "%d more rollouts are aborted"),
		paused.Limit(maxFlagWarnings, "%d more experiments are paused"))
}

// isPausedByKill reports whether the present kill of its flag has paused an experiment.
func isPausedByKill(env *fsm.Environment, x *model.Experiment) bool {
	return x.State == model.ExperimentPaused && x.Revision == killRevision(env, x.Flag)
}

// killRevision returns 0 for a flag that is not killed.
func killRevision(env *fsm.Environment, flag string) uint64 {
	for _, x := range env.Overrides(flag) {
		if x.Owner == model.OwnerKill {
			return x.Revision
		}
	}
	return 0
}

// OfUnresumedReleases names the rollouts and experiments that stay stopped when some commands end their kills and resume the plans.
func OfUnresumedReleases(env *fsm.Environment, commands []fsm.Command) (warnings problem.List) {
	isUnkilled := map[string]bool{}
	for _, c := range commands {
		if unkill, ok := c.(fsm.Unkill); ok {
			isUnkilled[unkill.Key] = true
		}
	}
	for _, r := range env.Rollouts() {
		isKill := func(e model.Event) bool {
			return e.Action == model.RolloutActionAbort && e.Revision == killRevision(env, r.Flag)
		}
		if isUnkilled[r.Flag] && r.Phase == model.PhaseAborted && slices.ContainsFunc(r.History(), isKill) {
			warnings = append(warnings, problem.New(problem.Killed, "rollout %s of flag %s stays aborted", r.ID, r.Flag).
				About(model.ObjectRollout, r.ID).WithCommand("to run it again from its first step", "hoist rollout retry "+r.ID))
		}
	}
	for _, x := range env.Experiments() {
		if isUnkilled[x.Flag] && isPausedByKill(env, x) {
			warnings = append(warnings, problem.New(problem.Killed, "experiment %s of flag %s stays paused", x.Key, x.Flag).
				About(model.ObjectExperiment, x.Key).WithCommand("to resume it", "hoist experiment resume "+x.Key))
		}
	}
	return warnings.Limit(maxFlagWarnings, "%d more rollouts and experiments stay stopped")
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

// KeptOff names the rollouts and experiments that the KillRollouts at revision has left in effect, because they keep users off.
func KeptOff(env *fsm.Environment, revision uint64) (warnings problem.List) {
	for _, r := range env.LiveRollouts() {
		if r.Phase.Live() && r.Created < revision && r.WaitsFor(model.ReasonManual) {
			warnings = append(warnings, pausedRetirementWarning(r))
		}
	}
	for _, x := range env.Experiments() {
		if x.State == model.ExperimentRunning {
			warning := problem.New(problem.KeptOff, "experiment %s keeps running, because a pause would serve %s to more users",
				x.Key, x.Flag)
			warnings = append(warnings,
				warning.About(model.ObjectExperiment, x.Key).WithCommand("to pause it", "hoist experiment pause "+x.Key))
		}
	}
	return warnings
}

// StillScheduled names the scheduled change requests and promotions that may release something after an emergency stop.
func StillScheduled(state *fsm.State, env *fsm.Environment) (warnings problem.List) {
	const maxNamed = 5
	for _, c := range env.ScheduledChanges() {
		onlyStops := c.Kind == fsm.ChangeEdit && priority.Of(state, fsm.Batch{Commands: c.Commands()}) == priority.Urgent
		if onlyStops || c.OnlyReducesExposure(env) || env.HoldingFreeze(c) != nil {
			continue
		}
		name := fmt.Sprintf("change request %q", c.Title)
		if c.Kind == fsm.ChangePromotion {
			name = "promotion " + c.ID
		}
		warning := problem.New(problem.Scheduled, "%s is still applied at %s", name, problem.TimeText(c.NotBefore))
		warnings = append(warnings, warning.About(model.ObjectChange, c.ID).WithTime(c.NotBefore).
			WithCommand("to keep it from running", "hoist env freeze --reason incident"))
	}
	return warnings.Limit(maxNamed, "%d more change requests and promotions are still scheduled")
}

// RolloutsEndedAt returns the sorted IDs of the rollouts that the entry at revision ended.
func RolloutsEndedAt(env *fsm.Environment, revision uint64) (ids []string) {
	isEnd := func(e model.Event) bool {
		return e.Revision == revision && (e.Action == model.RolloutActionAbort || e.Action == model.RolloutActionDismiss)
	}
	for _, one := range env.Rollouts() {
		if slices.ContainsFunc(one.History(), isEnd) {
			ids = append(ids, one.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// maxUndoWarnings limits the warnings about weakened kills for one write.
const maxUndoWarnings = 20

func undoWarnings(risks []fsm.UndoRisk) (warnings problem.List) {
	for _, risk := range risks {
		warnings = append(warnings, problem.New(problem.WeakenedKill, "%s", risk).About(risk.Object, risk.Key))
	}
	return warnings.Limit(maxUndoWarnings, "%d more flags and segments may serve what a kill has turned off")
}
