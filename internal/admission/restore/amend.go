// Package restore compares a backup with the state that it replaces, and carries safety actions over to it. The leader and the preview of
// "hoist cluster restore" use the same functions, so the preview describes the state that is installed.
package restore

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Options select what is added to a backup before it is installed.
type Options struct {
	KeepKills bool // keep the flags that are killed now killed, and abort the rollouts that were aborted or rolled back since the backup
	Freeze    bool // freeze the cluster until an operator unfreezes it
}

// maxReason is the length in bytes to which a carried reason is shortened. It is below the limit of every command.
const maxReason = 500

// Amend returns the backup with the options applied as ordinary commands, which therefore have audit events and notifications. The
// result's NewEvents holds those events. It returns backup itself if there is nothing to add. now is in unix ms.
func Amend(backup, current *fsm.State, o Options, now int64) (*fsm.State, error) {
	commands := amendments(backup, current, o)
	if len(commands) == 0 {
		return backup, nil
	}
	if version := current.ClusterVersion(); version > backup.ClusterVersion() { // a freeze holds less under older rules
		commands = append([]fsm.Command{fsm.RaiseVersion{Version: version}}, commands...)
	}
	var saved bytes.Buffer
	if err := backup.Save(&saved); err != nil {
		return nil, err
	}
	store := fsm.NewStore()
	if err := store.Load(&saved); err != nil {
		return nil, err
	}
	entries := make([]fsm.Entry, len(commands))
	for i, c := range commands {
		encoded, err := fsm.EncodeCommand(c)
		if err != nil {
			return nil, err
		}
		index := max(backup.Index(), current.Index()) + uint64(i) + 1 // revisions of the replaced history are not reused
		p := fsm.Proposal{
			RequestID: fmt.Sprintf("restore/%d/%d", now, index),
			Actor:     model.Actor{Kind: model.ActorSystem, ID: "restore"},
			At:        now,
			Command:   encoded,
		}
		entries[i] = fsm.Entry{Index: index, Data: p.Encode()}
	}
	for _, outcome := range store.Apply(entries) {
		if outcome.Err != nil {
			return nil, outcome.Err
		}
	}
	return store.State(), nil
}

// amendments returns the commands that the options add to a backup.
func amendments(backup, current *fsm.State, o Options) (commands []fsm.Command) {
	for env := range environments(current) {
		restored, ok := backup.Environment(env.Tenant(), env.Key())
		if !ok || !o.KeepKills {
			continue
		}
		scope := model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
		// Aborts come first, because a kill ends the rollouts of its flag. The kill of a config leaves nothing but an aborted rollout.
		for _, r := range restored.LiveRollouts() {
			if ended, ok := env.Rollout(r.ID); ok && r.Phase.Live() && ended.Phase.Retriable() {
				commands = append(commands, fsm.TransitionRollout{Scope: scope, ID: r.ID, Move: model.RolloutActionAbort,
					Reason: keptReason(phaseText(ended.Phase)+" at "+timeText(ended.EndedAt), ended.Cause)})
			}
		}
		for _, change := range restored.ScheduledChanges() {
			is, ok := env.Change(change.ID)
			if unchanged := ok && is.Status == change.Status && is.NotBefore == change.NotBefore; !unchanged &&
				len(killsEndedBy(change, env)) > 0 {
				commands = append(commands, fsm.TransitionChange{
					Scope:   scope,
					ID:      change.ID,
					Move:    fsm.ChangeActionCancel,
					Comment: "it would end a kill that a restore has kept",
				})
			}
		}
		for kill := range kills(env) {
			if flag, ok := restored.Flag(kill.Flag); ok && flag.Flag().Kind != evaluator.KindConfig &&
				!model.Killed(restored.Overrides(kill.Flag)) {
				commands = append(commands, fsm.Kill{Scope: scope, Key: kill.Flag, Reason: keptReason(killText(kill), kill.Reason)})
			}
		}
	}
	if o.Freeze {
		commands = append(commands, fsm.Freeze{Of: model.OfCluster, Reason: "the cluster was restored from a backup"})
	}
	return commands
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
	return func(yield func(model.Override) bool) {
		for _, flag := range env.Flags() {
			for _, x := range env.Overrides(flag.Key) {
				if x.Owner == model.OwnerKill && !yield(x) {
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
