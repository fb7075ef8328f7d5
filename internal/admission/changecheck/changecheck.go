// Package changecheck is the leader's step before an action on a change request or promotion. It puts its result into the proposal.
package changecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/admission/patternlimit"
	"github.com/hoistflags/hoist/internal/format/valueschema"
	"github.com/hoistflags/hoist/internal/leader/coverage"
)

// Verdict returns the verdict on an action, or nil if the action needs none.
func Verdict(state *fsm.State, env *fsm.Environment, c *fsm.Change, action fsm.TransitionChange, now time.Time) *verdict.Change {
	effect := coverage.Of(state, env, c, now)
	if action.Action == fsm.ChangeActionValidate && c.Kind == fsm.ChangePromotion && c.Open() {
		return &verdict.Change{Revision: state.Index(), Hash: c.Hash, StartTime: c.StartTime(), Rows: effect.Rows(),
			Promotion: state.PromotionVerdict(env, c)}
	}
	v := state.MergeVerdict(env, c, action)
	if v != nil {
		checkMergedPatterns(state, v)
		addCoverage(v, effect, c, action)
		if action.Action == fsm.ChangeActionApply || action.Action == fsm.ChangeActionDue {
			v.Uncovered = cmp.Or(state.OutdatedValidation(env, c), v.Uncovered)
		}
		if action.Action == fsm.ChangeActionRecheck {
			v.Notice = notice(c, effect, v)
		}
	}
	return v
}

// checkMergedPatterns turns a merge into a conflict if the patterns of both edits together exceed the limit of a direct write.
func checkMergedPatterns(state *fsm.State, v *verdict.Change) {
	for _, merged := range v.Merged {
		command, err := fsm.DecodeCommand(merged.Command)
		if err == nil && patternlimit.Check(state, command) != nil { // Apply rejects a command that does not decode
			t := fsm.TargetOf(command)
			summary := fmt.Sprintf("%s %q was changed, and the patterns of both edits together are too large", t.Object, t.Key)
			v.Merged, v.Conflicts = nil, []verdict.Conflict{{Index: merged.Index, Summary: summary}}
			return
		}
	}
}

// VerdictOf is Verdict for an encoded command of any kind.
func VerdictOf(state *fsm.State, command []byte, now time.Time) *verdict.Change {
	action, ok := fsm.DecodeChangeAction(command)
	if !ok {
		return state.ScheduleVerdict(command)
	}
	env, ok := state.Environment(action.Tenant, action.Environment)
	if !ok {
		return nil
	}
	c, ok := env.Change(action.ID)
	if !ok {
		return nil
	}
	return Verdict(state, env, c, action, now)
}

// maxAttempts limits how often an action is checked again. Of several concurrent actions on one item, each attempt lets one through.
const maxAttempts = 32

// Submit calls submit with a copy of p that carries the verdicts on its action and on its values. submit applies or simulates the proposal,
// and returns the error of its outcome. If another write has outdated a verdict, Submit checks the current state and calls submit again;
// the earlier call has then changed nothing. If p waits for a verdict on possible stops, Submit first calls submit with that.
func Submit(ctx context.Context, current func() *fsm.State, p *fsm.Proposal, submit func(*fsm.Proposal) error) error {
	own := *p
	for attempt := 1; ; attempt++ {
		state, now := current(), time.UnixMilli(cmp.Or(p.At, time.Now().UnixMilli()))
		var err error
		own.Command, err = withoutRevival(state, p.Command)
		if err != nil {
			return err
		}
		own.Verdict = VerdictOf(state, own.Command, now)
		if _, isAction := fsm.DecodeChangeAction(own.Command); isAction && own.Verdict != nil {
			addPlanVerdict(ctx, state, &own, now)
		}
		err = state.SubmitValidated(&own, valueschema.Compiler(ctx), submit)
		hasPendingStops := errors.Is(err, verdict.ErrPendingStops)
		if !hasPendingStops && !errors.Is(err, verdict.ErrOutdated) || attempt == maxAttempts || ctx.Err() != nil {
			return err
		}
		if hasPendingStops {
			if err := submitHolds(current(), p, submit); err != nil {
				return err
			}
		}
	}
}

// submitHolds submits the verdicts on the possible stops for which a proposal waits, so that its result does not depend on when the
// controller evaluates them.
func submitHolds(state *fsm.State, waiting *fsm.Proposal, submit func(*fsm.Proposal) error) error {
	command, err := fsm.DecodeCommand(waiting.Command)
	if err != nil {
		return err
	}
	t := fsm.TargetOf(command)
	env, exists := state.Environment(t.Tenant, t.Environment)
	if !exists || !env.HasPendingStops() {
		return nil
	}
	p := &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, At: waiting.At}
	p.Command, err = fsm.EncodeCommand(state.EvaluateStops(env))
	if err != nil {
		return err
	}
	return submit(p)
}

// Simulate returns the state after the leader has checked and applied a proposal. It changes nothing.
func Simulate(ctx context.Context, state *fsm.State, p *fsm.Proposal) (after *fsm.State, receipt fsm.Receipt, err error) {
	err = Submit(ctx, func() *fsm.State { return state }, p, func(validated *fsm.Proposal) (err error) {
		after, receipt, err = state.Simulate(validated)
		if err == nil {
			state = after // the proposal can follow a verdict on possible stops
		}
		return err
	})
	return after, receipt, err
}

// SimulateAction is Simulate for an action of the cluster itself.
func SimulateAction(ctx context.Context, state *fsm.State, action fsm.TransitionChange, now time.Time) (*fsm.State, fsm.Receipt, error) {
	command, err := fsm.EncodeCommand(action)
	if err != nil {
		return nil, fsm.Receipt{}, err
	}
	return Simulate(ctx, state, &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, At: now.UnixMilli(), Command: command})
}
