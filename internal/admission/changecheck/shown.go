package changecheck

import (
	"context"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/format/valueschema"
	"github.com/hoistflags/hoist/internal/leader/coverage"
)

// maxSharedEntryBytes is the size up to which commands leave space for the rows of an effect in their log entry.
const maxSharedEntryBytes = 48 << 10

// addCoverage adds the comparison of a request's effect to the verdict on an action.
func addCoverage(v *verdict.Change, effect *coverage.Effect, c *fsm.Change, action fsm.TransitionChange) {
	isApproval := action.Action == fsm.ChangeActionApprove
	if c.Shown == nil || action.Action == fsm.ChangeActionSchedule || !isApproval && len(c.Approvals) == 0 {
		return
	}
	v.Inputs = effect.Inputs()
	v.IsUnseen = isApproval && action.Hash != "" && !effect.WasShownAs(action.Hash)
	if v.IsUnseen {
		return
	}
	v.Uncovered = effect.Uncovered()
	if v.Uncovered == "" && action.Action == fsm.ChangeActionRecheck {
		v.Weakening = effect.Weakening()
	}
	if isApproval && mergedBytes(v) <= maxSharedEntryBytes {
		v.Rows = effect.Rows()
	}
}

func mergedBytes(v *verdict.Change) (size int) {
	for _, merged := range v.Merged {
		size += len(merged.Command)
	}
	return size
}

// simulateValidated returns the state after a proposal that already has its verdict, if it needs one.
func simulateValidated(ctx context.Context, state *fsm.State, p *fsm.Proposal) (after *fsm.State, receipt fsm.Receipt, err error) {
	err = state.SubmitValidated(p, valueschema.Compiler(ctx), func(validated *fsm.Proposal) (err error) {
		after, receipt, err = state.Simulate(validated)
		return err
	})
	return after, receipt, err
}

// WithShownEffect gives a command that opens or edits a request the rows of its effect and its directions, and each new one-time schedule
// its direction. p is the proposal that will carry the command. The rows stay empty if the request is large, or is going to be rejected.
//
// Any server may call it. If its state lags, a read of the request returns a hash that identifies the newer effect.
func WithShownEffect(ctx context.Context, state *fsm.State, p fsm.Proposal, cmd fsm.Command, now time.Time) fsm.Command {
	cmd = withScheduleDirections(state, p.Actor, cmd, now)
	rows, id := new(""), ""
	var shown fsm.Command
	var commands []fsm.Command
	switch c := cmd.(type) {
	case fsm.OpenChange:
		c.Shown = rows
		shown, commands = c, c.Commands
	case fsm.EditChange:
		c.Shown = rows
		shown, commands, id = c, c.Commands, c.ID
	}
	if shown == nil {
		return cmd
	}
	if isLarge(commands) {
		return shown
	}
	var err error
	p.Command, err = fsm.EncodeCommand(shown)
	if err != nil || len(p.Command) > maxSharedEntryBytes {
		return shown
	}
	after, receipt, err := simulateValidated(ctx, state, &p)
	if err != nil {
		return shown
	}
	t := fsm.TargetOf(cmd)
	if env, ok := after.Environment(t.Tenant, t.Environment); ok {
		c, ok := env.Change(id)
		if id == "" {
			c, ok = env.Opened(receipt.Revision)
		}
		if ok && c.Shown != nil {
			after = after.SharingForks() // the rows and the directions both run the earlier requests
			*rows = coverage.Of(after, env, c, now).Rows()
			return withDirections(shown, requestDirections(after, env, c, now))
		}
	}
	return shown
}

// withDirections sets the directions of a command that opens or edits a request.
func withDirections(cmd fsm.Command, directions string) fsm.Command {
	if edit, ok := cmd.(fsm.EditChange); ok {
		edit.Directions = directions
		return edit
	}
	open := cmd.(fsm.OpenChange)
	open.Directions = directions
	return open
}

// isLarge reports, without encoding them, whether commands are certain to exceed maxSharedEntryBytes.
func isLarge(commands []fsm.Command) bool {
	const minCommandBytes, minKeyBytes = 16, 3
	size := minCommandBytes * len(commands)
	for _, command := range commands {
		switch c := command.(type) {
		case fsm.PutSegment:
			size += minKeyBytes * (len(c.Segment.Include) + len(c.Segment.Exclude))
		case fsm.EditMembers:
			size += minKeyBytes * (len(c.Add) + len(c.Remove))
		}
	}
	return size > maxSharedEntryBytes
}
