package operations

import (
	"cmp"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
)

// This file makes an edit take effect under the rollouts, experiments and schedules of its flag, or rejects it.

// underOverrides returns a PutFlag with the schedules that it cuts or ends. It fails if an override would hide the edit.
func (w *checkedWrite) underOverrides(state *fsm.State, put fsm.PutFlag) (fsm.PutFlag, error) {
	env, exists := state.Environment(put.Tenant, put.Environment)
	if !exists || put.Flag == nil {
		return put, nil
	}
	named := w.Options.GetNamedPaths()
	if !goesIntoRequest(w.Options) {
		put = state.WithCuts(put, named)
		if len(env.Overrides(put.Flag.Key)) == 0 || !mayLearnOfOverrides(w.Caller, put) {
			return put, nil
		}
		if len(named) == 0 && !w.Options.GetConfirmed() { // a script that only repeats its write confirms that
			if err := env.CheckNotRepeated(put, env); err != nil {
				return put, withMoreDetail(err, "if you want that, confirm the write (--yes, or the header "+auth.HeaderConfirm+")")
			}
		}
		return put, state.CheckTakesEffect(env, put, named, nil)
	}
	if !mayLearnOfOverrides(w.Caller, put) {
		return put, nil
	}
	var others []fsm.Command
	var start int64
	if held, ok := env.Change(w.Options.GetChangeId()); ok {
		start = held.StartTime()
		if !w.Options.GetReplaceChange() {
			others = held.Commands()
		}
	}
	if text := w.Options.GetStartAt(); text != "" {
		start = 0
		if at, err := time.Parse(time.RFC3339, text); err == nil { // withStartTime rejects an invalid time
			start = at.UnixMilli()
		}
	}
	then := env
	if start != 0 && len(env.Overrides(put.Flag.Key)) > 0 { // without a complete forecast, the present is the best guess
		then = cmp.Or(effect.NewDefinitionForecast(state, env, changereview.CurrentTime(state))(put.Flag.Key, start-1), env)
	}
	put, err := env.WithPlannedCuts(put, named, then)
	if err == nil && w.Options.GetChangeId() == "" { // in an existing request, the stored definition withdraws an edit
		err = env.CheckNotRepeated(put, then)
	}
	if err != nil {
		return put, err
	}
	return put, state.CheckPlanTakesEffect(env, then, put, named, others)
}

// mayLearnOfOverrides reports whether the error of a valid write may name the overrides of its flag. Any other write fails later.
func mayLearnOfOverrides(caller auth.Caller, c fsm.Command) bool {
	return caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, fsm.TargetOf(c).Environment) == nil && fsm.Check(c) == nil
}

// checkUnderOverrides rejects a write that would resume a held schedule, or that has several commands of which an override would hide one.
// The merge of flag files leaves such a flag out instead, and a revert is a stop, which must not fail because of one flag.
func (w *checkedWrite) checkUnderOverrides(state *fsm.State, cmd fsm.Command) error {
	t := fsm.TargetOf(cmd)
	env, exists := state.Environment(t.Tenant, t.Environment)
	if !exists || w.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) != nil {
		return nil
	}
	if batch, isBatch := cmd.(fsm.Batch); isBatch && !batch.Files && !w.IsRevert && w.Options.GetStartAt() == "" {
		for _, c := range batch.Commands {
			if put, isPut := c.(fsm.PutFlag); isPut && put.Flag != nil {
				put.Scope = batch.Scope
				if err := state.CheckTakesEffect(env, put, nil, batch.Commands); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
