// Package rolloutrule names the decision rules of the rollout controller. rollout.Decide documents their conditions and their priority.
//
// Rollout events store and hash these values, so they must never change.
package rolloutrule

// The decision rules.
const (
	Ended           = "D1"  // the rollout has ended
	Failure         = "D2"  // a metric failed, or the error budget began to burn after the last weight increase
	Deadline        = "D3"  // the progress deadline has passed
	Inconclusive    = "D4"  // a metric has no data or is inconclusive, or the deadline pauses the rollout
	Paused          = "D5"  // the rollout is paused
	Blocked         = "D6"  // a freeze, a burning error budget or an out-of-sync proxy blocks the rollout
	StepPending     = "D7"  // the step is not done
	EvidenceMissing = "D8"  // the wait has elapsed without sufficient evidence
	EarlyAdvance    = "D9"  // the evidence is complete before the wait has elapsed
	Complete        = "D10" // the last step is done
	Advance         = "D11" // the step is done, and another step remains
)

// WorsenedPrefix starts the detail of an outcomes measurement at 100 % that is much worse than the stable variant was at a lower weight.
const WorsenedPrefix = "much worse than the last stable result: "
