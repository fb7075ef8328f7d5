package operations

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/auth"
)

// Jobs are repeated. This file keeps a repeated write from opening a second change request.

// withoutRepeatedChange returns an empty write instead of a change request that repeats an open one, or whose rollout would not start.
// It then removes the proposal's precondition, which it has checked. It returns any other command unchanged.
func (wr *writer) withoutRepeatedChange(
	ctx context.Context, state *fsm.State, w *checkedWrite, p *fsm.Proposal, cmd fsm.Command,
) fsm.Command {
	req := w.request
	open, ok := cmd.(fsm.OpenChange)
	if !ok || req.Options.GetDryRun() || !opensRequest(req.Options) {
		return cmd
	}
	id := findEqualChange(state, open, req)
	if id == "" && !isRedundantStart(state, open, req) {
		return cmd
	}
	if p.ExpectedRevision != nil {
		if _, err := wr.simulate(ctx, *p, cmd, &checkedWrite{}); err != nil {
			return cmd // the write reports the error
		}
	}
	w.repeatedChange, p.ExpectedRevision = id, nil
	return fsm.Batch{Scope: open.Scope}
}

// isRedundantStart reports whether a change request only starts a rollout whose plan is running, or whose flag serves the target. Its
// approvers would see no effect, but applying it after a rollback would release the candidate again.
func isRedundantStart(state *fsm.State, open fsm.OpenChange, req Request) bool {
	env, ok := state.Environment(open.Tenant, open.Environment)
	if !ok || len(open.Commands) != 1 {
		return false
	}
	start, ok := open.Commands[0].(fsm.StartRollout)
	if !ok || fsm.Check(open) != nil || req.Caller.May(auth.Permission{Verb: start.Verb()}, env.Key()) != nil {
		return false
	}
	if open.StartAt > time.Now().UnixMilli() { // the flag may serve something else by then
		return false
	}
	after, err := state.AfterCommands(env, model.Actor{Kind: model.ActorSystem}, open.Commands)
	if err != nil {
		return false // the write reports the error
	}
	_, started := after.Rollout(model.RolloutID(start.Plan.Name, state.Index()+1))
	return !started
}

// findEqualChange returns the ID of the caller's open change request that has the same title, content, start time and guard, and can
// still be applied. The title of a rollout's start may differ. It returns "" if there is none.
func findEqualChange(state *fsm.State, open fsm.OpenChange, req Request) string {
	env, ok := state.Environment(open.Tenant, open.Environment)
	guard, err := parseGuardOptions(req.Options.GetGuard(), req.Options.GetGuardTemplate())
	if !ok || err != nil || req.Caller.May(auth.Permission{Verb: open.Verb()}, env.Key()) != nil {
		return "" // the write reports the error
	}
	hasTitle := func(c *fsm.Change) bool { // the title of a pipeline often names its run
		return c.Title == open.Title || slices.ContainsFunc(open.Commands, startsRollout)
	}
	for _, c := range env.Changes() {
		if c.StartAt != open.StartAt || c.AutoApply != open.AutoApply || c.Direct != open.Direct || !slices.Equal(c.Named, open.Named) {
			continue
		}
		if req.Options.KeepPlans != nil && c.KeepsPlans != req.Options.GetKeepPlans() {
			continue
		}
		if open.Direct && (c.Status != fsm.ChangeScheduled || c.NotBefore != open.StartAt) { // it was stopped or postponed
			continue
		}
		if c.Kind != fsm.ChangeEdit || !c.Open() || c.Status == fsm.ChangeRequested || !hasTitle(c) || c.Files != open.Files ||
			!model.SameApprover(c.Author, req.Caller.Actor) || guard != c.Guard && (guard == nil || c.Guard == nil || *guard != *c.Guard) {
			continue
		}
		held, heldErr := fsm.EncodeCommand(fsm.Batch{Scope: open.Scope, Commands: withoutDirections(c.Commands()), Record: c.FileRecord()})
		sent, sentErr := fsm.EncodeCommand(fsm.Batch{Scope: open.Scope, Commands: open.Commands, Record: open.Record})
		if heldErr == nil && sentErr == nil && bytes.Equal(held, sent) && (!c.Files || storesItsDefinitions(state, env, c)) &&
			!slices.ContainsFunc(state.Blockers(env, c, req.Caller.Actor),
				func(e *model.Error) bool { return e.Kind != model.KindFrozen }) {
			return c.ID
		}
	}
	return ""
}

// withoutDirections returns the commands of a request as their author has sent them, before the server gave schedules their directions.
func withoutDirections(commands []fsm.Command) []fsm.Command {
	commands = slices.Clone(commands)
	for i, command := range commands {
		if put, ok := command.(fsm.PutSchedule); ok {
			put.Direction = ""
			commands[i] = put
		}
	}
	return commands
}

// storesItsDefinitions reports whether applying a request would store its flags and segments as they are. It would not if it were merged
// with a later edit, which a new request from the same files would overwrite.
func storesItsDefinitions(state *fsm.State, env *fsm.Environment, c *fsm.Change) bool {
	after, err := state.AfterChange(env, c.ID)
	if err != nil {
		return true // its blockers decide
	}
	var written fsm.Content
	for _, command := range c.Commands() {
		switch put := command.(type) {
		case fsm.PutFlag:
			written.Flags = append(written.Flags, put.Flag)
		case fsm.PutSegment:
			written.Segments = append(written.Segments, put.Segment)
		}
	}
	return len(fsm.Diff(model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, after, written, false)) == 0
}

// repeatedChangeID returns the ID of the open change request that a write has repeated, or "". A replay has built no command, so the
// request is looked up again.
func (wr *writer) repeatedChangeID(w *checkedWrite) string {
	req := w.request
	if !w.Receipt.GetReplayed() || !opensRequest(req.Options) {
		return w.repeatedChange
	}
	state := wr.store.State()
	cmd, err := w.builder.build(state)
	if err == nil {
		cmd, err = asChange(state, cmd, req)
	}
	if err == nil {
		cmd, err = withStartTime(cmd, req.Options.GetStartAt())
	}
	if err == nil {
		cmd, err = withAutoApply(cmd, req.Options.GetAutoApply())
	}
	open, ok := cmd.(fsm.OpenChange)
	if err != nil || !ok {
		return "" // the write no longer applies, so no open request holds it
	}
	return findEqualChange(state, open, req)
}
