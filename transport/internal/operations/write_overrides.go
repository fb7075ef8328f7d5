package operations

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file presents the writes of the API to [fsm.State.UnderOverrides].

// underOverrides returns a command that takes effect under the rollouts, experiments and schedules of its flags. It fails if one of them
// would hide an edit.
func (w *checkedWrite) underOverrides(state *fsm.State, cmd fsm.Command) (fsm.Command, error) {
	t := fsm.TargetOf(cmd)
	env, exists := state.Environment(t.Tenant, t.Environment)
	if !exists {
		return cmd, nil
	}
	switch c := cmd.(type) {
	case fsm.PutFlag:
		return w.putUnderOverrides(state, env, c)
	case fsm.Restore:
		if stops := state.StopsBeforeRestore(env, c); len(stops) > 0 && w.Options.GetStartAt() == "" {
			return w.withStops(state, env, c, append(stops, c))
		}
	case fsm.Batch: // flag files have been merged already, and the revert of an environment names the overrides that it leaves
		if !c.Files && !w.IsRevert && w.Options.GetStartAt() == "" {
			return w.batchUnderOverrides(state, env, c)
		}
	}
	return cmd, nil
}

func (w *checkedWrite) putUnderOverrides(state *fsm.State, env *fsm.Environment, put fsm.PutFlag) (fsm.Command, error) {
	if put.Flag == nil || len(env.Overrides(put.Flag.Key)) == 0 && !goesIntoRequest(w.Options) || fsm.Check(put) != nil {
		return put, nil // an invalid write fails later
	}
	stored, exists := env.Flag(put.Flag.Key)
	if !exists {
		return put, nil
	}
	edit := fsm.FlagEdit{PutFlag: put, Named: w.Options.GetNamedPaths()}
	if w.request.setsDefault {
		edit.Named = append(slices.Clip(edit.Named), merge.PathDefault)
	}
	if w.request.IsMerged {
		edit.Previous = stored.Flag()
	}
	if goesIntoRequest(w.Options) {
		w.describeRequest(state, env, &edit)
	} else {
		edit.Proposal, edit.MayRepeat = &w.proposal, w.Options.GetConfirmed()
		edit.Flag = enddate.Of(put.Flag).Inherit(enddate.Of(stored.Flag())).Flag // in a batch, a put stores exactly its dates
	}
	commands, err := state.UnderOverrides(env, edit)
	if errors.Is(err, fsm.ErrRepeatedDefinition) && !edit.InRequest {
		err = withMoreDetail(err, "if you want that, confirm the write (--yes, or the header "+auth.HeaderConfirm+")")
	}
	if err != nil && w.mayLearnOfOverrides(env) {
		return nil, err
	}
	if named, stopsNothing := commands[0].(fsm.PutFlag); stopsNothing {
		put.Cuts, put.Ends = named.Cuts, named.Ends
		return put, nil
	}
	return w.withStops(state, env, put, commands)
}

// describeRequest adds to an edit what is known about the change request that it goes into.
func (w *checkedWrite) describeRequest(state *fsm.State, env *fsm.Environment, edit *fsm.FlagEdit) {
	edit.InRequest = true
	edit.MayRepeat = w.Options.GetChangeId() != "" // in an existing request, the stored definition withdraws an edit
	var start int64
	if held, ok := env.Change(w.Options.GetChangeId()); ok {
		start = held.StartTime()
		if !w.Options.GetReplaceChange() {
			edit.Others = held.Commands()
		}
	}
	if text := w.Options.GetStartAt(); text != "" {
		start = 0
		if at, err := time.Parse(time.RFC3339, text); err == nil { // withStartTime rejects an invalid time
			start = at.UnixMilli()
		}
	}
	if start != 0 && len(env.Overrides(edit.Flag.Key)) > 0 { // without a complete forecast, the present is the best guess
		edit.Then = cmp.Or(effect.NewDefinitionForecast(state, env, changereview.CurrentTime(state))(edit.Flag.Key, start-1), env)
	}
}

func (w *checkedWrite) batchUnderOverrides(state *fsm.State, env *fsm.Environment, batch fsm.Batch) (fsm.Command, error) {
	written := batch.Commands
	batch.Commands = make([]fsm.Command, 0, len(written))
	for _, c := range written {
		put, isPut := c.(fsm.PutFlag)
		if !isPut || put.Flag == nil || len(env.Overrides(put.Flag.Key)) == 0 || fsm.Check(put) != nil {
			batch.Commands = append(batch.Commands, c)
			continue
		}
		put.Scope = batch.Scope
		commands, err := state.UnderOverrides(env, fsm.FlagEdit{PutFlag: put, Others: written, MayRepeat: true})
		if err != nil && w.mayLearnOfOverrides(env) {
			return nil, err
		}
		w.noteStops(commands)
		batch.Commands = append(batch.Commands, commands...)
	}
	return batch, nil
}

// mayLearnOfOverrides reports whether the error of a write may name the overrides of its flag.
func (w *checkedWrite) mayLearnOfOverrides(env *fsm.Environment) bool {
	return w.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) == nil
}

// withStops returns the one command for the write of a flag that stops a rollout or an experiment. That command has another object than
// the write, so the flag's expected revision is checked here, and the named paths no longer apply.
func (w *checkedWrite) withStops(state *fsm.State, env *fsm.Environment, write fsm.Command, commands []fsm.Command) (fsm.Command, error) {
	held, isAdded := env.Change(w.Options.GetChangeId())
	if expected := w.proposal.ExpectedRevision; expected != nil && !(isAdded && held.Revision == *expected) {
		if err := env.CheckRevision(write, *expected); err != nil {
			return nil, err
		}
		w.isRevisionChecked = true
	}
	if len(w.Options.GetNamedPaths()) > 0 {
		w.request.Options = proto.CloneOf(w.Options)
		w.request.Options.NamedPaths = nil
	}
	w.noteStops(commands)
	if len(commands) == 1 {
		return commands[0], nil
	}
	return fsm.Batch{Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, Since: state.Index(), Commands: commands}, nil
}

// noteStops adds a warning for each rollout or experiment that an edit stops.
func (w *checkedWrite) noteStops(commands []fsm.Command) {
	for _, c := range commands {
		switch c := c.(type) {
		case fsm.TransitionRollout:
			w.stopWarnings = append(w.stopWarnings,
				problem.New(problem.StopsLaunch, "this edit aborts rollout %s", c.ID).About(model.ObjectRollout, c.ID))
		case fsm.TransitionExperiment:
			w.stopWarnings = append(w.stopWarnings, problem.New(problem.StopsLaunch,
				"this edit pauses experiment %s, so all its users get the control", c.Key).About(model.ObjectExperiment, c.Key))
		}
	}
}
