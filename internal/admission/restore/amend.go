// Package restore holds the safeguards of returning to an earlier state, which a restore and a recovery share. It compares that state with
// the one that it replaces, and carries mitigations over to it. Previews use the same functions, so they describe the state that is
// installed.
package restore

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Options select what is added to an earlier state before it is installed.
type Options struct {
	KeepKills       bool // keep the current kills, and abort the rollouts that were aborted or rolled back since
	Freeze          bool // freeze the cluster until an operator unfreezes it
	KeepMitigations bool // KeepKills, restart no launch, and repeat the disables, cuts, reverts, holds, pauses, freezes and revocations
	DiscardCuts     bool // with KeepMitigations, still restore the flags and segments from which an edit has taken a feature since
}

// Cause is the reason why a cluster returns to an earlier state.
type Cause struct {
	actor, verb, description string
	lostAfter                time.Time
}

// FromBackup is the restore of a backup that was created at a time, from a state of the given age.
func FromBackup(created time.Time, ageMS int64) Cause {
	current := created.Add(-time.Duration(ageMS) * time.Millisecond)
	return Cause{restoreActor, "cluster.restore", "the cluster was restored from a backup", current}
}

// The IDs of the system actors that amend a state.
const (
	restoreActor  = "restore"
	recoveryActor = "recovery"
)

// FromSurvivor is a recovery from a server whose state was current at a time.
func FromSurvivor(current time.Time) Cause {
	return Cause{recoveryActor, "cluster.recover", "the cluster was recovered from one server", current}
}

// maxReason is the length in bytes to which a carried reason is shortened. It is below the limit of every command.
const maxReason = 500

// Amend returns the earlier state at the current state version, with an audit event of the cause. It applies the options and the current
// workload bindings as commands, which therefore have audit events and notifications too. The result's NewEvents holds those events. now
// is in unix ms. kills are those of an operator, which earlier has not seen.
//
// A kill, an abort or the freeze of the cluster that cannot be applied is an error. Any other mitigation is then left out, and Compare
// lists it as lost.
func Amend(earlier, current *fsm.State, cause Cause, o Options, now int64, kills ...fsm.Command) (*fsm.State, error) {
	var optional, required []fsm.Command
	if o.KeepMitigations {
		var err error
		if current, err = withAllHolds(current); err != nil {
			return nil, err
		}
		optional = keptMitigations(earlier, current, now)
		if !o.Freeze { // the freeze holds that work
			optional = append(overdueLaunches(earlier, current, now), optional...)
		}
	}
	if o.KeepKills || o.KeepMitigations {
		required = keptKills(earlier, current)
	}
	required = slices.Concat(required, kills, keptBindings(earlier, current))
	if o.Freeze {
		required = append(required, cause.freeze(earlier))
	}
	run := amendKeepingCuts
	if !o.KeepMitigations || o.DiscardCuts {
		run = amend
	}
	amended, _, err := run(earlier, current, cause, optional, required, now)
	return amended, err
}

// withAllHolds returns a state with the holds of its latest stops, which the leader may not have stored yet.
func withAllHolds(s *fsm.State) (_ *fsm.State, err error) {
	for env := range environments(s) {
		scope := model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
		if s, err = s.AfterHolds(context.Background(), scope); err != nil {
			return nil, fmt.Errorf("cannot find the held plans of %s/%s: %w", scope.Tenant, scope.Environment, err)
		}
	}
	return s, nil
}

// freeze returns the command that freezes a restored state for the cause. It delays ends too, because they have not been reviewed yet.
func (c Cause) freeze(restored *fsm.State) fsm.Command {
	return fsm.Freeze{Of: model.OfCluster, Reason: c.description, DelaysEnds: canPassEnds(restored)}
}

// canPassEnds reports whether a new freeze lets planned ends run unless its command has DelaysEnds.
func canPassEnds(s *fsm.State) bool { return s.CheckSupported(fsm.Freeze{DelaysEnds: true}) == nil }

// amend applies the optional commands and then the required ones, and returns the outcomes of the optional commands.
func amend(earlier, current *fsm.State, cause Cause, optional, required []fsm.Command, now int64) (*fsm.State, []fsm.Outcome, error) {
	return amendWith(earlier, current, cause, optional, required, nil, now)
}

// amendKeepingCuts is amend, and then repeats the cuts that its result would still undo. A flag whose abort or revert was repeated needs
// nothing more, and so returns to the backup in every other respect.
func amendKeepingCuts(
	earlier, current *fsm.State, cause Cause, optional, required []fsm.Command, now int64,
) (*fsm.State, []fsm.Outcome, error) {
	amended, outcomes, err := amend(earlier, current, cause, optional, required, now)
	if err != nil {
		return nil, nil, err
	}
	if cuts := keptCuts(amended, current); len(cuts) > 0 {
		return amendWith(earlier, current, cause, optional, required, cuts, now)
	}
	return amended, outcomes, nil
}

// amendWith is amend with further optional commands that run last.
func amendWith(
	earlier, current *fsm.State, cause Cause, optional, required, last []fsm.Command, now int64,
) (*fsm.State, []fsm.Outcome, error) {
	commands := slices.Concat(optional, required, last) // a kill would prevent the revert of a guard
	// No server may run an old backup under its old rules, not even until the leader's next entry.
	if version := max(current.ClusterVersion(), fsm.OldestLiveVersion); version > earlier.ClusterVersion() {
		commands = slices.Insert(commands, 0, fsm.Command(fsm.RaiseVersion{Version: version}))
	}
	amended, outcomes, err := earlier.Amend(fsm.Amendment{
		Actor: model.Actor{Kind: model.ActorSystem, ID: cause.actor}, At: now, Verb: cause.verb, Replaced: current, Commands: commands,
		Reason: fmt.Sprintf("%s; writes after %s may be lost, including kills and token revocations",
			cause.description, timeText(cause.lostAfter.UnixMilli())),
	})
	if err != nil {
		return nil, nil, err
	}
	outcomes = outcomes[:len(outcomes)-len(last)]
	outcomes = outcomes[len(outcomes)-len(optional)-len(required):]
	for _, outcome := range outcomes[len(optional):] {
		if outcome.Err != nil {
			return nil, nil, outcome.Err
		}
	}
	return amended, outcomes[:len(optional)], nil
}

// keptKills returns the commands of Options.KeepKills.
func keptKills(backup, current *fsm.State) (commands []fsm.Command) {
	for env, restored := range commonEnvironments(backup, current) {
		scope := model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
		// Aborts come first, because a kill ends the rollouts of its flag. The kill of a config leaves nothing but an aborted rollout.
		for _, r := range restored.LiveRollouts() {
			if ended := abortedSince(r, env); ended != nil {
				commands = append(commands, fsm.TransitionRollout{Scope: scope, ID: r.ID, Action: model.RolloutActionAbort,
					Reason: keptReason(phaseText(ended.Phase)+" at "+timeText(ended.EndedAt), ended.Cause)})
			}
		}
		for _, change := range restored.ScheduledChanges() {
			is, ok := env.Change(change.ID)
			if (!ok || !isStillScheduled(change, is)) && len(killsEndedBy(change, env)) > 0 {
				commands = append(commands, fsm.TransitionChange{
					Scope:   scope,
					ID:      change.ID,
					Action:  fsm.ChangeActionCancel,
					Comment: "it would end a kill that a restore has kept",
				})
			}
		}
		for _, flag := range restored.Flags() {
			kill, result := env.KillOf(flag.Key)
			if kill == nil || flag.Flag().Kind == evaluator.KindConfig {
				continue
			}
			if _, has := restored.KillOf(flag.Key); has == nil || !has.Equal(result) {
				commands = append(commands, fsm.Kill{Scope: scope, Key: flag.Key, Reason: keptReason(killText(*kill), kill.Reason)})
			}
		}
	}
	return commands
}

// abortedSince returns the current version of a live restored rollout, or its successor, if that was aborted or rolled back, or else nil.
func abortedSince(r *model.Rollout, current *fsm.Environment) *model.Rollout {
	ended, exists := current.Rollout(r.ID)
	if !exists || !r.Phase.Live() {
		return nil
	}
	if ended.Phase == model.PhaseSuperseded {
		ended = cmp.Or(current.AbortedRollout(r.Plan()), ended)
	}
	if !ended.Phase.Retriable() {
		return nil
	}
	return ended
}

// commonEnvironments iterates over the current environments that the backup has too, each with its version in the backup.
func commonEnvironments(backup, current *fsm.State) iter.Seq2[*fsm.Environment, *fsm.Environment] {
	return func(yield func(env, restored *fsm.Environment) bool) {
		for env := range environments(current) {
			if restored, ok := backup.Environment(env.Tenant(), env.Key()); ok && !yield(env, restored) {
				return
			}
		}
	}
}

// keptReason returns the reason of an action that is carried over.
func keptReason(action, reason string) string {
	text := "kept across a restore: " + withReason(action, reason)
	return strings.ToValidUTF8(text[:min(len(text), maxReason)], "")
}

// environments iterates over the environments of all tenants.
func environments(s *fsm.State) iter.Seq[*fsm.Environment] {
	return func(yield func(*fsm.Environment) bool) {
		for _, tenant := range s.Tenants() {
			for _, env := range s.Environments(tenant) {
				if !yield(env) {
					return
				}
			}
		}
	}
}

// kills iterates over the kill overrides of an environment, sorted by flag.
func kills(env *fsm.Environment) iter.Seq[model.Override] {
	return overrides(env, func(x model.Override) bool { return x.Owner == model.OwnerKill })
}

func overrides(env *fsm.Environment, selects func(model.Override) bool) iter.Seq[model.Override] {
	return func(yield func(model.Override) bool) {
		for _, flag := range env.Flags() {
			for _, x := range env.Overrides(flag.Key) {
				if selects(x) && !yield(x) {
					return
				}
			}
		}
	}
}

// killsEndedBy returns the killed flags of an environment that a change request unkills.
func killsEndedBy(change *fsm.Change, env *fsm.Environment) (flags []string) {
	for _, c := range change.Commands() {
		if unkill, ok := c.(fsm.Unkill); ok && model.Killed(env.Overrides(unkill.Key)) {
			flags = append(flags, unkill.Key)
		}
	}
	return flags
}

func killText(kill model.Override) string {
	return fmt.Sprintf("killed by %s at %s", actorText(kill.By), timeText(kill.At))
}

func actorText(a model.Actor) string { return cmp.Or(a.ID, a.Kind) }

func phaseText(p model.Phase) string { return strings.ReplaceAll(string(p), "_", " ") }

func timeText(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

func withReason(text, reason string) string {
	if reason == "" {
		return text
	}
	return text + ": " + reason
}
