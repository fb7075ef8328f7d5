package restore

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
)

// keptMitigations returns the commands that Options.KeepMitigations adds to those of KeepKills.
func keptMitigations(backup, current *fsm.State, now int64) (commands []fsm.Command) {
	var freezes []fsm.Command
	for env, restored := range commonEnvironments(backup, current) {
		scope := model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
		for _, g := range revertedGuards(restored, env) {
			commands = append(commands, fsm.EndGuard{Scope: scope, ID: g.ID, Verdict: guardrule.RepeatRevert(restored, g, now)})
		}
		for _, flag := range env.Flags() {
			if disabledSince(restored, env, flag) {
				commands = append(commands, fsm.SetEnabled{Scope: scope, Key: flag.Key})
			}
		}
		commands = append(commands, keptPauses(scope, restored, env)...)
		commands = append(commands, keptHolds(restored, env)...)
		commands = append(commands, stoppedLaunches(backup, restored, env)...)
		for _, f := range slices.Backward(endingFreezes(restored, env, now)) { // the longest is last, and replaces the others of its scope
			if c := keptFreeze(backup, scope, f, now); f.Kind != model.FreezeBudget && !slices.Contains(freezes, c) {
				freezes = append(freezes, c)
			}
		}
	}
	return slices.Concat(commands, freezes, keptRevocations(backup, current, now))
}

// revertedGuards returns the current versions of the restored guards that have reverted their writes since, in the order of the reverts.
func revertedGuards(restored, current *fsm.Environment) (reverted []*model.Guard) {
	for _, g := range restored.RunningGuards() {
		if is, ok := sameGuard(current, g); ok && is.Status == model.GuardReverted {
			reverted = append(reverted, is)
		}
	}
	slices.SortFunc(reverted, func(a, b *model.Guard) int { return cmp.Compare(a.EndRevision, b.EndRevision) })
	return reverted
}

// sameGuard returns the version of a guard in another environment. IDs are revisions, which another history also has.
func sameGuard(env *fsm.Environment, g *model.Guard) (*model.Guard, bool) {
	is, ok := env.Guard(g.ID)
	return is, ok && is.Started == g.Started
}

// disabledSince reports whether a current flag is disabled, and the restored environment enables it, by its definition or by a schedule.
func disabledSince(restored, current *fsm.Environment, flag *fsm.FlagRecord) bool {
	old, ok := restored.Flag(flag.Key)
	if !ok {
		return false
	}
	enables := func(x model.Override) bool {
		return x.Schedule != nil && x.Effect != nil && x.Schedule.Action == model.ActionEnable
	}
	hasEnded := slices.ContainsFunc(restored.Overrides(flag.Key), enables) && !slices.ContainsFunc(current.Overrides(flag.Key), enables)
	return (hasEnded || !bytes.Equal(old.Record, flag.Record) && old.Flag().Enabled) && !flag.Flag().Enabled
}

// keptPauses returns the commands that repeat the pauses of rollouts and experiments.
func keptPauses(scope model.Scope, restored, current *fsm.Environment) (commands []fsm.Command) {
	for _, r := range restored.LiveRollouts() {
		if current.PausedRollout(r.Plan()) != nil && !r.WaitsFor(model.ReasonManual) { // it may have been superseded since
			commands = append(commands,
				fsm.TransitionRollout{Scope: scope, ID: r.ID, Action: model.RolloutActionPause, Reason: keptReason("paused", "")})
		}
	}
	for _, x := range restored.Experiments() {
		if is, ok := current.Experiment(x.Key); ok && x.State == model.ExperimentRunning && is.State != x.State {
			commands = append(commands,
				fsm.TransitionExperiment{Scope: scope, Key: x.Key, Action: model.ExperimentPause, Reason: keptReason("stopped", "")})
		}
	}
	return commands
}

// keptHolds returns the commands that hold the restored plans which a stop has held since.
func keptHolds(restored, current *fsm.Environment) (commands []fsm.Command) {
	for _, change := range restored.Changes() {
		if is, ok := heldChange(change, current); ok {
			commands = append(commands, current.RepeatChangeHold(is))
		}
	}
	for x := range schedules(restored) {
		if is, ok := heldSchedule(x, current); ok {
			commands = append(commands, current.RepeatScheduleHold(is))
		}
	}
	return commands
}

// heldChange returns the current version of a restored request or promotion, if only that version is held.
func heldChange(old *fsm.Change, current *fsm.Environment) (*fsm.Change, bool) {
	is, exists := current.Change(old.ID)
	if !exists || !old.Open() {
		return nil, false
	}
	return is, is.IsHeld() && !old.IsHeld()
}

// heldSchedule returns the current version of a restored schedule that runs, if that version is held.
func heldSchedule(x model.Override, current *fsm.Environment) (model.Override, bool) {
	is, exists := sameSchedule(current, x)
	if !exists || x.Progress.State != "" || is.Progress.State != model.ScheduleHeld {
		return is, false
	}
	// A hold keeps the schedule's effect. If that effect has ended since, stoppedLaunches removes it instead.
	return is, x.Effect == nil || is.Effect != nil
}

// endingFreezes returns the active freezes of the current environment that no restored freeze outlasts, the longest first.
func endingFreezes(restored, current *fsm.Environment, now int64) []*model.Frozen {
	return slices.DeleteFunc(slices.Clone(current.Freezes()), func(f *model.Frozen) bool {
		return !freezeActive(f, now) || slices.ContainsFunc(restored.Freezes(), func(kept *model.Frozen) bool {
			return kept.Same(f) && (kept.Until == 0 || f.Until != 0 && kept.Until >= f.Until)
		})
	})
}

func freezeActive(f *model.Frozen, now int64) bool { return f.Until == 0 || now < f.Until }

// ClusterFrozen reports whether a state has a freeze of the whole cluster at the time now, in unix ms.
func ClusterFrozen(s *fsm.State, now int64) bool {
	for env := range environments(s) {
		if slices.ContainsFunc(env.Freezes(), func(f *model.Frozen) bool { return f.Of == model.OfCluster && freezeActive(f, now) }) {
			return true
		}
	}
	return false
}

// keptFreeze returns the command that repeats an active freeze until its end.
func keptFreeze(backup *fsm.State, scope model.Scope, f *model.Frozen, now int64) fsm.Command {
	c := fsm.Freeze{Of: f.Of, Flag: f.Flag, Kind: f.Kind, Reason: keptReason("frozen by "+actorText(f.By), f.Reason)}
	c.DelaysEnds = !f.PassesEnds && canPassEnds(backup)
	if f.Of == model.OfTenant {
		c.Tenant = scope.Tenant
	} else if f.Of != model.OfCluster {
		c.Scope = scope
	}
	if f.Until > 0 {
		c.For = model.Duration(f.Until - now)
	}
	return c
}

// keptRevocations returns the commands that revoke tokens again. If that would leave no token that can manage the cluster, such tokens
// stay valid.
func keptRevocations(backup, current *fsm.State, now int64) (commands []fsm.Command) {
	var ofManagers []fsm.Command
	managerRemains := false
	backup.EachToken(func(t *fsm.Token) {
		if t.RevokedOrExpired(now) {
			return
		}
		manages := t.Everywhere && t.Role.Includes(model.RoleAdmin)
		is, known := current.Token(t.ID)
		if !known || is.RevokedAt == 0 {
			managerRemains = managerRemains || manages
			return
		}
		if c := keptRevocation(is); manages {
			ofManagers = append(ofManagers, c)
		} else {
			commands = append(commands, c)
		}
	})
	if managerRemains {
		return append(commands, ofManagers...)
	}
	return commands
}

// keptRevocation returns the command that repeats the revocation of a token.
func keptRevocation(t *fsm.Token) fsm.Command {
	return fsm.RevokeToken{Tenant: t.Tenant, ID: t.ID, Reason: keptReason("revoked by "+actorText(t.RevokedBy), t.Reason)}
}
