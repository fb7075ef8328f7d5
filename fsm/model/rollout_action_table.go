package model

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator/message"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// ActionTable determines which actions are allowed in a rollout's current state. A Transition executes them.
type ActionTable struct {
	Rollout *Rollout // the rollout that the action applies to
	Version int      // state version, which selects the rules
}

// Settled reports whether an action is already in effect. Repeating it is neither a change nor an error.
func (t ActionTable) Settled(m RolloutAction, by Actor, why string) bool {
	r := t.Rollout
	switch m {
	case RolloutActionAbort, RolloutActionRollback:
		return r.Phase.Retriable()
	case RolloutActionDismiss:
		return r.Phase.Retriable() && !r.Previewed
	case RolloutActionPause:
		own := func(w Wait) bool {
			return w.Reason == ReasonManual && SameApprover(w.By, by) && (why == "" || why == w.Why)
		}
		if t.Version < stateversion.Waits {
			return r.Phase == PhasePaused
		}
		return r.Phase == PhasePaused && slices.ContainsFunc(r.waits(), own)
	}
	return false
}

// Allows reports whether an action is allowed in the rollout's current state.
func (t ActionTable) Allows(m RolloutAction) bool {
	if t.Version < stateversion.Waits {
		return t.allowedInPhase(m)
	}
	switch r := t.Rollout; m {
	case RolloutActionPause, RolloutActionWarn, RolloutActionAlarm:
		return r.Phase.Live()
	case RolloutActionResume:
		return r.Phase == PhasePaused && slices.ContainsFunc(r.waits(), Wait.resumable)
	case RolloutActionApprove:
		return r.WaitsFor(ReasonApproval)
	case RolloutActionContinue:
		return r.WaitsFor(ReasonNoData)
	}
	return t.allowedInPhase(m)
}

// allowedInPhase implements the rules of state version 1.
func (t ActionTable) allowedInPhase(m RolloutAction) bool {
	r := t.Rollout
	inProgress := r.Phase == PhaseProgressing || r.Phase == PhaseHolding
	paused := r.Phase == PhasePaused
	switch m {
	case RolloutActionPause, RolloutActionAdvance, RolloutActionComplete:
		return inProgress
	case RolloutActionResume:
		return paused && r.Reason.Rank() >= ReasonManual.Rank()
	case RolloutActionPromote, RolloutActionSkip, RolloutActionAbort, RolloutActionRollback, RolloutActionHold, RolloutActionStall:
		return r.Phase.Live()
	case RolloutActionPromoteFull:
		return r.Phase.Live() || r.Phase.Retriable()
	case RolloutActionApprove:
		return paused && r.Reason == ReasonApproval
	case RolloutActionRetry, RolloutActionDismiss:
		return r.Phase.Retriable()
	case RolloutActionContinue:
		return paused && r.Reason == ReasonNoData
	}
	return false
}

// Illegal returns the error for an action that the rollout's phase does not allow. An empty hint selects the default hint.
func (r *Rollout) Illegal(action RolloutAction, hint string) *Error {
	if hint == "" {
		return r.illegalActionError(action, r.illegalHint(action))
	}
	return r.illegalActionError(action, message.Of(hint))
}

func (r *Rollout) illegalActionError(action RolloutAction, hint message.Text) *Error {
	phase := string(r.Phase)
	if r.Reason != "" {
		phase += "(" + string(r.Reason) + ")"
	}
	detail := textf("the rollout is %s, so %s is not possible", phase, action)
	if hint.Stored != "" {
		detail = textf("%s; %s", detail, hint)
	}
	return withDetail(&Error{Kind: KindIllegal, Revision: r.Revision}, detail)
}

// illegalHint returns the remedy for an action that the phase does not allow, or the zero Text.
func (r *Rollout) illegalHint(action RolloutAction) message.Text {
	switch {
	case r.Phase.Retriable() && action != RolloutActionResume:
		return textf("start it again with retry")
	case r.Reason == ReasonUnseen && action == RolloutActionResume:
		return textf("it resumes automatically when users can be served the candidate: %s", message.Recorded(r.HiddenSince().Why))
	case r.Reason == ReasonGate:
		return textf("%s; it resumes automatically when they open, and promote overrides them", message.Recorded(r.Gates.String()))
	case r.Phase == PhasePaused && action == RolloutActionResume:
		return textf("this wait is ended by promote or by an approval")
	case !r.Phase.Live():
		return textf("it has ended; start a new rollout, or use retry after an abort or a rollback")
	}
	return message.Text{}
}
