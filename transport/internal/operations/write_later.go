package operations

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/freetext"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// This file handles a direct write that has a start time. It becomes a change request that needs no approval; see fsm.Change.Direct.

// opensRequest reports whether a write is stored in a new change request instead of being applied.
func opensRequest(o *hoistv1.WriteOptions) bool {
	return o.GetChangeId() == "" && (o.GetChangeTitle() != "" || o.GetStartAt() != "" && o.GetStartAt() != noStartTime)
}

// goesIntoRequest reports whether a write is stored in a new or an open change request instead of being applied.
func goesIntoRequest(o *hoistv1.WriteOptions) bool { return opensRequest(o) || o.GetChangeId() != "" }

// isScheduledWrite reports whether a command is a direct write with a start time. Requests and promotions have start times of their own.
func isScheduledWrite(cmd fsm.Command, o *hoistv1.WriteOptions) bool {
	switch cmd.(type) {
	case fsm.OpenChange, fsm.EditChange, fsm.OpenPromotion:
		return false
	}
	return opensRequest(o) && o.GetChangeTitle() == ""
}

// scheduledWriteTitle returns the comment of a write as a title, or else a description such as "Enable flag search".
func scheduledWriteTitle(state *fsm.State, cmd fsm.Command, comment string) string {
	if comment == "" {
		comment = describeCommand(state, cmd)
	}
	title, _ := freetext.Normalize(comment, freetext.Title) // the notes keep the whole comment
	return title
}

func describeCommand(state *fsm.State, cmd fsm.Command) string {
	target := fsm.TargetOf(cmd)
	_, action, _ := strings.Cut(cmd.Verb(), ".")
	switch c := cmd.(type) {
	case fsm.Batch:
		if len(c.Commands) == 1 {
			return describeCommand(state, c.Commands[0])
		}
		return fmt.Sprintf("Make %d changes", len(c.Commands))
	case fsm.PutFlag:
		if changesOnlyDefault(state, c) { // the steps of a ramp differ in nothing else
			return fmt.Sprintf("Set %s to %s by default", target.Key, warnings.DescribeServe(c.Flag.Default))
		}
	case fsm.StartRollout:
		action = "roll out"
	case fsm.EditMembers:
		if len(c.Add) > 0 && len(c.Remove) == 0 { // without the keys, because chat channels show titles
			return fmt.Sprintf("Add %s to segment %s", english.Plural(len(c.Add), "key", ""), c.Key)
		}
		if len(c.Add) == 0 && len(c.Remove) > 0 {
			return fmt.Sprintf("Remove %s from segment %s", english.Plural(len(c.Remove), "key", ""), c.Key)
		}
		action = "edit"
	}
	if action == "put" || action == "" {
		action = "edit"
	}
	return fmt.Sprintf("%s%s %s %s", strings.ToUpper(action[:1]), action[1:], target.Object, target.Key)
}

// changesOnlyDefault reports whether a put gives the default of a stored flag another variant or other percentages, and nothing else.
func changesOnlyDefault(state *fsm.State, put fsm.PutFlag) bool {
	env, exists := state.Environment(put.Tenant, put.Environment)
	if !exists || put.Flag == nil || put.Flag.Default == nil {
		return false
	}
	record, exists := env.Flag(put.Flag.Key)
	if !exists || record.Flag().Default == nil {
		return false
	}
	return warnings.DescribeServe(record.Flag().Default) != warnings.DescribeServe(put.Flag.Default) &&
		slices.Equal(merge.ChangedFlagPaths(record.Flag(), put.Flag), []string{merge.PathDefault})
}

// unreviewedContent returns the write that a command schedules without a review, if there is one. The limits of direct writes
// apply to that content.
func unreviewedContent(state *fsm.State, cmd fsm.Command) (content fsm.Command, ok bool) {
	var batch fsm.Batch
	switch c := cmd.(type) {
	case fsm.OpenChange:
		batch, ok = fsm.Batch{Scope: c.Scope, Commands: c.Commands}, c.Direct
	case fsm.EditChange:
		_, held, found := state.Change(c.Tenant, c.ID)
		batch, ok = fsm.Batch{Scope: c.Scope, Commands: c.Commands}, found && held.Direct
	}
	if len(batch.Commands) == 1 {
		return batch.Commands[0], ok
	}
	return batch, ok
}

// checkScheduledWriteCanRun rejects a direct write that would fail at its start time. No reviewer would notice that it is blocked.
func (wr *writer) checkScheduledWriteCanRun(ctx context.Context, p fsm.Proposal, cmd fsm.Command) error {
	open, _ := cmd.(fsm.OpenChange)
	if !open.Direct || len(open.Commands) > changereview.MaxCommands || fsm.Check(cmd) != nil {
		return nil
	}
	trial := &checkedWrite{}
	receipt, err := wr.simulate(ctx, p, cmd, trial)
	if err != nil {
		return nil // the write itself reports the error, and stores it for retries
	}
	env, _ := trial.simulated.Environment(open.Tenant, open.Environment)
	c, ok := env.Opened(receipt.Revision)
	if !ok {
		return nil
	}
	for _, blocker := range changereview.Blockers(trial.simulated, env, c, auth.Caller{Actor: p.Actor}) {
		if blocker.Kind == model.KindConflict || blocker.Kind == model.KindInvalid { // a freeze can end, and a token can be renewed
			return fsm.TargetOf(cmd).Annotate(&model.Error{Kind: blocker.Kind, Op: cmd.Verb(), Problems: blocker.Problems,
				Detail:      "nothing was scheduled, because the write would fail at its start time: " + blocker.Detail,
				Boilerplate: blocker.Boilerplate})
		}
	}
	return nil
}
