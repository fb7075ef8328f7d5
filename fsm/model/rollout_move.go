package model

// Move is what is done to a rollout.
type Move string

// The moves. Those of the second group are the controller's.
const (
	MovePause       Move = "pause"
	MoveResume      Move = "resume"
	MovePromote     Move = "promote"      // end the current step now
	MovePromoteFull Move = "promote-full" // complete now, whatever steps are left
	MoveSkip        Move = "skip"         // end the current step and leave out the next one
	MoveApprove     Move = "approve"
	MoveAbort       Move = "abort"
	MoveDismiss     Move = "dismiss" // take the candidate from a preview audience that kept it after the end
	MoveRetry       Move = "retry"   // start a stopped rollout again at step 0

	MoveAdvance  Move = "advance" // go to the next step
	MoveRollback Move = "rollback"
	MoveHold     Move = "wait"     // pause for a reason that was measured
	MoveContinue Move = "continue" // there is data again
	MoveComplete Move = "land"     // write the candidate into the flag and end
	MoveStall    Move = "stall"    // note that the deadline passed
)

// Text is the move as people read it. The log, the API and metrics keep the name that it is stored by.
func (m Move) Text() string {
	if m == MoveComplete {
		return "complete"
	}
	return string(m)
}

// ByController tells whether only the controller makes the move.
func (m Move) ByController() bool {
	switch m {
	case MoveAdvance, MoveRollback, MoveHold, MoveContinue, MoveComplete, MoveStall:
		return true
	}
	return false
}

// Known tells whether somebody can ask for the move.
func (m Move) Known() bool {
	switch m {
	case MovePause, MoveResume, MovePromote, MovePromoteFull, MoveSkip, MoveApprove, MoveAbort, MoveDismiss, MoveRetry:
		return true
	}
	return m.ByController()
}

// Overrides tells whether the move passes over what was planned, and so needs a reason.
func (m Move) Overrides() bool { return m == MovePromoteFull || m == MoveSkip }

// MoveStart is the first move of a rollout; StartRollout makes it. MoveSupersede ends one because another took its place.
const (
	MoveStart     Move = "start"
	MoveSupersede Move = "supersede"
)

// What happens to the flag of a rollout, and is nobody's move.
const (
	MoveHidden Move = "hidden" // nobody can see the candidate any more
	MoveSeen   Move = "seen"
)

// MoveUnfreeze is made by the end of a freeze, not by a person or the controller. Its text is an older word, which records carry.
const MoveUnfreeze Move = "thaw"

// BlockedByFreeze: what raises, or leads there, waits; what lowers never does.
func (m Move) BlockedByFreeze() bool {
	switch m {
	case MovePromote, MovePromoteFull, MoveSkip, MoveRetry, MoveAdvance, MoveComplete, MoveApprove:
		return true
	}
	return false
}

// MoveGates is what the history calls it when gates begin or cease to hold a rollout; the command JudgeGates makes it.
const MoveGates Move = "gates"
