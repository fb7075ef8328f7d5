package model

// RolloutAction is an action on a rollout.
type RolloutAction string

// The rollout actions. Only the controller uses those of the second group.
const (
	RolloutActionPause       RolloutAction = "pause"
	RolloutActionResume      RolloutAction = "resume"
	RolloutActionPromote     RolloutAction = "promote"      // end the current step now
	RolloutActionPromoteFull RolloutAction = "promote-full" // complete now, whatever steps are left
	RolloutActionSkip        RolloutAction = "skip"         // end the current step and leave out the next one
	RolloutActionApprove     RolloutAction = "approve"
	RolloutActionAbort       RolloutAction = "abort"
	RolloutActionDismiss     RolloutAction = "dismiss" // remove the candidate from a preview audience that kept it after an abort
	RolloutActionRetry       RolloutAction = "retry"   // start a stopped rollout again at step 0

	RolloutActionAdvance  RolloutAction = "advance" // go to the next step
	RolloutActionRollback RolloutAction = "rollback"
	RolloutActionHold     RolloutAction = "wait"     // pause because of measurements
	RolloutActionContinue RolloutAction = "continue" // resume because data is available again
	RolloutActionComplete RolloutAction = "land"     // write the candidate into the flag and end
	RolloutActionStall    RolloutAction = "stall"    // record that the progress deadline passed
	RolloutActionWarn     RolloutAction = "warn"     // record why a metric cannot pass, and notify; since state version 9
	RolloutActionAlarm    RolloutAction = "alarm"    // likewise, with a critical notification
)

// Text returns the display name of the action. The log, the API and metrics use the stored name.
func (a RolloutAction) Text() string {
	if a == RolloutActionComplete {
		return "complete"
	}
	return string(a)
}

// ByController reports whether the action is reserved for the controller.
func (a RolloutAction) ByController() bool {
	switch a {
	case RolloutActionAdvance, RolloutActionRollback, RolloutActionHold, RolloutActionContinue, RolloutActionComplete, RolloutActionStall,
		RolloutActionWarn, RolloutActionAlarm:
		return true
	}
	return false
}

// Known reports whether a command may request the action.
func (a RolloutAction) Known() bool {
	switch a {
	case RolloutActionPause, RolloutActionResume, RolloutActionPromote, RolloutActionPromoteFull, RolloutActionSkip,
		RolloutActionApprove, RolloutActionAbort, RolloutActionDismiss, RolloutActionRetry:
		return true
	}
	return a.ByController()
}

// Overrides reports whether the action bypasses the plan, and so needs a reason.
func (a RolloutAction) Overrides() bool {
	return a == RolloutActionPromoteFull || a == RolloutActionSkip
}

// RolloutActionStart is the first transition of a rollout, made by StartRollout. RolloutActionSupersede ends a rollout that another one
// replaces.
const (
	RolloutActionStart     RolloutAction = "start"
	RolloutActionSupersede RolloutAction = "supersede"
)

// Transitions that are caused by changes to the rollout's flag.
const (
	RolloutActionHidden RolloutAction = "hidden" // no user can be served the candidate any more
	RolloutActionSeen   RolloutAction = "seen"
)

// RolloutActionUnfreeze is the transition at the end of a freeze. Its value is an older term that stored records contain.
const RolloutActionUnfreeze RolloutAction = "thaw"

// BlockedByFreeze reports whether a freeze blocks the action. A freeze blocks actions that can lead to a larger audience, and never those
// that reduce it.
func (a RolloutAction) BlockedByFreeze() bool {
	switch a {
	case RolloutActionPromote, RolloutActionPromoteFull, RolloutActionSkip, RolloutActionRetry,
		RolloutActionAdvance, RolloutActionComplete, RolloutActionApprove:
		return true
	}
	return false
}

// RolloutActionGates is the transition recorded when gates start or stop pausing a rollout. The command EvaluateGates makes it.
const RolloutActionGates RolloutAction = "gates"
