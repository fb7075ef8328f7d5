package warnings

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// Write describes one write for the checks. It does not keep the command, which may be large. It is not safe for concurrent use.
type Write struct {
	// The request.
	Caller       auth.Caller
	Options      *hoistv1.WriteOptions // may be nil
	OpensRequest bool                  // the write is stored in a new change request instead of being applied
	IsFromFiles  bool
	IsRevert     bool // of an environment, whose notes already have its risks

	// Set by SetCommand, which a replay usually skips.
	Before        *fsm.State // from which the command was built
	Target        model.Target
	Launch        fsm.Command // the command, if MayLaunch reports true for it
	IsUrgent      bool        // its caller must not wait for any check
	ChecksClients bool        // false for an urgent write, and for the draft of a promotion
	Releases      Releases
	commandSummary

	KeepablePlans []fsm.HeldPlan // of the dry run of a direct write; see fsm.State.KeepablePlans

	// Set once the write has succeeded.
	After          *fsm.State // the result of a dry run, or a state that contains the write and possibly concurrent ones
	Receipt        *hoistv1.Receipt
	RequestedGuard *model.Guard         // a prototype, or nil
	TimeOffset     string               // describes a wrong cluster time if the write schedules work
	Preview        changereview.Preview // of the change request that the write leaves pending; computed on first use

	itemEffect      *fsm.WriteEffect // the cache of ItemEffect
	reachedRequests map[string]bool  // the cache of reachedChanges, by ID

	// Set by PredictHolds.
	simulatedRevision uint64 // of a dry run
	LacksHolds        bool   // After lacks the verdicts on some possible stops
}

// commandSummary is what only the checks need to know about a command.
type commandSummary struct {
	// priority is nil if the command is not known. It keeps the command until its first call, which only one flag's definition defers.
	priority func() priority.Level

	setsPolicy        bool
	movesEnvironments bool // it reorders or deletes environments
	restores          bool
	abortsRollout     bool
	isEmptyBatch      bool
	changesOnlyItems  bool         // see changesOrResumesOnlyItems and decidesPlainRequest
	kills             bool         // the command is a kill, or fires a trigger
	commandWarnings   problem.List // follow from the command alone
	urgentWarnings    problem.List // replace the checks against clients
	schedules         scheduleNotes
	ship              fsm.Command // the command, if it ships a variant of an experiment
	freeze            *fsm.Freeze // the command, if it is one
	rollsBack         string      // the ID of the promotion whose rollback the command performs or requests
}

// SetCommand notes what the checks need to know about a command that was built from a state.
func (w *Write) SetCommand(state *fsm.State, cmd fsm.Command) {
	w.priority = sync.OnceValue(func() priority.Level { return priority.Of(state, cmd) })
	w.Before, w.Target, w.IsUrgent = state, fsm.TargetOf(cmd), priority.MayBeUrgent(cmd) && w.priority() == priority.Urgent
	_, w.restores = cmd.(fsm.Restore)
	_, w.setsPolicy = cmd.(fsm.SetPolicy)
	w.movesEnvironments = cmd.Verb() == fsm.OrderEnvironments{}.Verb() || cmd.Verb() == fsm.DeleteEnvironment{}.Verb()
	batch, isBatch := cmd.(fsm.Batch)
	w.isEmptyBatch = isBatch && len(batch.Commands) == 0
	w.changesOnlyItems = changesOrResumesOnlyItems(state, cmd) || decidesPlainRequest(state, cmd)
	switch cmd.(type) {
	case fsm.Kill, fsm.KillRollouts, fsm.FireTrigger:
		w.kills = true
	}
	if move, ok := cmd.(fsm.TransitionChange); ok && move.Action == fsm.ChangeActionRollback {
		w.rollsBack = move.ID
	}
	if move, ok := cmd.(fsm.TransitionRollout); ok {
		w.abortsRollout = move.Action == model.RolloutActionAbort
	}
	if freeze, ok := cmd.(fsm.Freeze); ok {
		w.freeze = &freeze
	}
	if MayLaunch(cmd) {
		w.Launch = cmd
	}
	_, isDraft := cmd.(fsm.OpenPromotion) // a promotion is checked when it is validated
	if !w.IsUrgent && (w.Options.GetDryRun() || !isDraft) {
		w.ChecksClients = true
	} else if env, ok := w.environmentIn(state); ok && w.Target.Object == model.ObjectFlag {
		w.urgentWarnings = impact.TeamWarning(state, env, w.Caller.Actor, w.Target.Object, w.Target.Key)
	}
	w.commandWarnings = freezeRevisionWarning(cmd, w.Options != nil && w.Options.ExpectedRevision != nil)
	w.commandWarnings = append(w.commandWarnings, endDateWarnings(state, cmd, w.Options.GetStartAt())...)
	if env, ok := w.EnvironmentBefore(); ok && isBatch {
		w.commandWarnings = append(w.commandWarnings, OfSeveralKills(env, batch.Commands)...)
	}
	if env, ok := w.EnvironmentBefore(); ok {
		w.Releases = ReleasesOf(state, env, w.Caller.Actor, cmd)
		w.commandWarnings = append(w.commandWarnings, w.Releases.Warnings...)
	}
	if ship, ok := cmd.(fsm.TransitionExperiment); ok && ship.Action == model.ExperimentShip {
		w.ship = ship
	}
	if !w.IsRevert {
		w.commandWarnings, w.schedules = append(w.commandWarnings, undoWarnings(state.UndoRisksOf(cmd))...), scheduleNotesOf(state, cmd)
	}
}

// SetReplayedCommand is SetCommand for a replay, for which only the state after the write is known.
func (w *Write) SetReplayedCommand(cmd fsm.Command) {
	level := priority.Of(w.After, cmd)
	w.Target, w.priority = fsm.TargetOf(cmd), func() priority.Level { return level }
	w.IsUrgent, w.changesOnlyItems = level == priority.Urgent, changesOnlyItems(cmd)
}

// How long the response to a committed write waits for its effect or for a check, and the response to a kill.
const (
	EffectWait       = 2 * time.Second
	UrgentEffectWait = 250 * time.Millisecond
)

// changesOnlyItems reports whether a command changes nothing but flags and segments, with their schedules and rollouts.
func changesOnlyItems(cmd fsm.Command) bool {
	switch c := cmd.(type) {
	case fsm.Batch:
		return !slices.ContainsFunc(c.Commands, func(inner fsm.Command) bool { return !changesOnlyItems(inner) })
	case fsm.KillRollouts, fsm.FireTrigger:
		return true
	case fsm.Freeze, fsm.Unfreeze:
		return false
	}
	object := fsm.TargetOf(cmd).Object
	return object == model.ObjectFlag || object == model.ObjectSegment
}

// changesOrResumesOnlyItems is changesOnlyItems, and also allows the resume of a request that changes only items. The resume matters to
// other requests only if it schedules the request, and [effect.ReachedRequests] covers that.
func changesOrResumesOnlyItems(state *fsm.State, cmd fsm.Command) bool {
	commands := []fsm.Command{cmd}
	if batch, isBatch := cmd.(fsm.Batch); isBatch {
		commands = batch.Commands
	}
	return !slices.ContainsFunc(commands, func(inner fsm.Command) bool {
		resume, isResume := inner.(fsm.ResumeChange)
		if !isResume {
			return !changesOnlyItems(inner)
		}
		_, c, exists := state.Change(fsm.TargetOf(cmd).Tenant, resume.ID)
		return !exists || !isOpenRequestForItems(c)
	})
}

// decidesPlainRequest reports whether a command acts on a plain request, and leaves it without a start time.
func decidesPlainRequest(state *fsm.State, cmd fsm.Command) bool {
	action, ok := cmd.(fsm.TransitionChange)
	if !ok || action.Action == fsm.ChangeActionSchedule || action.Action == fsm.ChangeActionRollback {
		return false
	}
	_, c, exists := state.Change(action.Tenant, action.ID)
	return exists && isPlainRequest(c)
}

// isPlainRequest reports whether an open request has no start time, and changes only what changesOnlyItems allows. It then affects the
// scheduled requests like a direct write.
func isPlainRequest(c *fsm.Change) bool { return c.StartTime() == 0 && isOpenRequestForItems(c) }

// isOpenRequestForItems reports whether a request is open, and changes only what changesOnlyItems allows.
func isOpenRequestForItems(c *fsm.Change) bool {
	if !c.Open() || c.Oversized() || c.Reverts != "" {
		return false
	}
	return c.Kind == fsm.ChangePromotion || c.Kind == fsm.ChangeEdit && changesOnlyItems(fsm.Batch{Commands: c.Commands()})
}

// MayLaunch reports whether the command can give a rollout or an experiment control of a flag.
func MayLaunch(cmd fsm.Command) bool {
	switch c := cmd.(type) {
	case fsm.StartRollout, fsm.TransitionRollout, fsm.TransitionExperiment, fsm.TransitionChange:
		return true
	case fsm.Batch: // launches come last
		return len(c.Commands) > 0 && MayLaunch(c.Commands[len(c.Commands)-1])
	}
	return false
}

// revision returns the revision that the write has in the state after it, also for a dry run.
func (w *Write) revision() uint64 {
	if w.Receipt.GetDryRun() {
		return cmp.Or(w.simulatedRevision, w.After.Index())
	}
	return w.Receipt.GetRevision()
}

func (w *Write) environmentIn(state *fsm.State) (*fsm.Environment, bool) {
	if state == nil {
		return nil, false
	}
	return state.Environment(w.Target.Tenant, w.Target.Environment)
}

// EnvironmentBefore returns the environment as it was when the command was built. ok is false unless ChecksClients is set.
func (w *Write) EnvironmentBefore() (_ *fsm.Environment, ok bool) {
	if !w.ChecksClients {
		return nil, false
	}
	return w.environmentIn(w.Before)
}

// readableEnvironment returns the environment after the write, if the caller may read it.
func (w *Write) readableEnvironment() (*fsm.Environment, bool) {
	env, ok := w.environmentIn(w.After)
	return env, ok && w.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) == nil
}

// ChangeRequest returns the change request or promotion that the write opened or acted on.
func (w *Write) ChangeRequest(after *fsm.Environment, receipt *hoistv1.Receipt) (*fsm.Change, bool) {
	if id := w.Options.GetChangeId(); id != "" {
		return after.Change(id)
	}
	if c, ok := after.Change(w.Target.Key); ok && w.Target.Object == model.ObjectChange {
		return c, true
	}
	return after.Opened(receipt.GetRevision())
}

// ItemEffect returns the effect of a write that has changed only the flag or segment that it names, or nil for any other write. It saves
// the search for what was written. The receipt and the checks share the result, and with it the decoded definitions.
func (w *Write) ItemEffect() *fsm.WriteEffect {
	isItem := w.Target.Object == model.ObjectFlag || w.Target.Object == model.ObjectSegment
	if w.itemEffect == nil && isItem && w.Receipt.GetItems() == 1 {
		if env, ok := w.environmentIn(w.After); ok {
			w.itemEffect = w.After.EffectOnItem(env, w.Receipt.GetRevision(), w.Target.Object, w.Target.Key)
		}
	}
	return w.itemEffect
}

// compareEnvironments is fsm.EffectBetween. For the write of one item, it leaves out the items of concurrent writes.
func (w *Write) compareEnvironments(before, after *fsm.Environment) *fsm.WriteEffect {
	if w.ItemEffect() == nil {
		return fsm.EffectBetween(before, after)
	}
	return fsm.EffectBetween(before, after).Of(w.Target.Object, w.Target.Key)
}
