package operations

import (
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// checkedWrite is one write on its way through the steps of writer.write. It does not keep the built command, which may be large.
type checkedWrite struct {
	request  Request
	builder  commandBuilder
	proposal fsm.Proposal // without its command
	text     textNormalizer

	// Set by buildCommand, which a replay usually skips.
	builtFrom         *fsm.State
	before            *fsm.State // builtFrom, or nil if the write is not checked against clients
	target            model.Target
	launch            fsm.Command // the command, if mayLaunch reports true for it
	setsPolicy        bool
	movesEnvironments bool // it reorders or deletes environments
	isUrgent          bool // an urgent write, whose caller must not wait for any check
	isStop            bool // an urgent write, or one that reduces a release
	restores          bool
	isEmptyBatch      bool
	schedulesWork     bool
	changesOnlyItems  bool         // see the function of that name
	kills             bool         // the command is a kill, or fires a trigger
	commandWarnings   problem.List // follow from the command alone
	urgentWarnings    problem.List // replace the checks against clients
	schedules         scheduleNotes

	// Set while the command is submitted.
	guard          guardNotes
	repeatedChange string     // ID of the open change request that already holds the write
	simulated      *fsm.State // the result of a dry run

	// Set once the write has succeeded.
	after   *fsm.State // simulated, or a state that contains the write
	receipt *hoistv1.Receipt
	preview changePreview
}

// buildCommand builds the command from a state, normalizes its text, and notes what the later steps need to know about it.
func (w *checkedWrite) buildCommand(state *fsm.State) (fsm.Command, error) {
	cmd, err := w.builder.build(state)
	if err != nil {
		return nil, err
	}
	cmd = w.text.normalizeCommand(cmd)
	level := priority.Of(state, cmd)
	w.builtFrom, w.target, w.isUrgent, w.isStop = state, fsm.TargetOf(cmd), level == priority.Urgent, level >= priority.Stopping
	_, w.restores = cmd.(fsm.Restore)
	_, w.setsPolicy = cmd.(fsm.SetPolicy)
	w.movesEnvironments = cmd.Verb() == fsm.OrderEnvironments{}.Verb() || cmd.Verb() == fsm.DeleteEnvironment{}.Verb()
	batch, isBatch := cmd.(fsm.Batch)
	w.isEmptyBatch = isBatch && len(batch.Commands) == 0
	w.changesOnlyItems, w.schedulesWork = changesOnlyItems(cmd), schedulesWork(cmd)
	switch cmd.(type) {
	case fsm.Kill, fsm.KillRollouts, fsm.FireTrigger:
		w.kills = true
	}
	if mayLaunch(cmd) {
		w.launch = cmd
	}
	_, isDraft := cmd.(fsm.OpenPromotion) // a promotion is checked when it is validated
	if !w.isUrgent && (w.request.Options.GetDryRun() || !isDraft) {
		w.before = state
	} else if env, ok := w.environmentIn(state); ok && w.target.Object == model.ObjectFlag {
		w.urgentWarnings = impact.TeamWarning(state, env, w.request.Caller.Actor, w.target.Object, w.target.Key)
	}
	w.guard.noteObjects(cmd)
	w.commandWarnings = revisionWarnings(cmd, w.proposal.ExpectedRevision)
	w.commandWarnings = append(w.commandWarnings, endDateWarnings(state, cmd, w.request.Options.GetStartAt())...)
	if w.request.changeNotes == nil { // a revert has the risks in its notes
		w.commandWarnings, w.schedules = append(w.commandWarnings, undoWarnings(state.UndoRisksOf(cmd))...), scheduleNotesOf(state, cmd)
	}
	return cmd, nil
}

// revision returns the revision that the write has in the state after it, also for a dry run.
func (w *checkedWrite) revision() uint64 {
	if w.simulated != nil {
		return w.simulated.Index()
	}
	return w.receipt.GetRevision()
}

// isFirstCommit reports whether this request added the write to the log, which neither a dry run nor a retry does.
func (w *checkedWrite) isFirstCommit() bool {
	return !w.receipt.GetDryRun() && !w.receipt.GetReplayed()
}

func (w *checkedWrite) environmentIn(state *fsm.State) (*fsm.Environment, bool) {
	if state == nil {
		return nil, false
	}
	return state.Environment(w.target.Tenant, w.target.Environment)
}

// environmentBefore returns the environment of a checked write as it was when the command was built.
func (w *checkedWrite) environmentBefore() (*fsm.Environment, bool) { return w.environmentIn(w.before) }

// readableEnvironment returns the environment after the write, if the caller may read it.
func (w *checkedWrite) readableEnvironment() (*fsm.Environment, bool) {
	env, ok := w.environmentIn(w.after)
	return env, ok && w.request.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) == nil
}

// changeRequest returns the change request or promotion that the write opened or acted on.
func (w *checkedWrite) changeRequest(after *fsm.Environment, receipt *hoistv1.Receipt) (*fsm.Change, bool) {
	if id := w.request.Options.GetChangeId(); id != "" {
		return after.Change(id)
	}
	if c, ok := after.Change(w.target.Key); ok && w.target.Object == model.ObjectChange {
		return c, true
	}
	return after.Opened(receipt.GetRevision())
}
