package model

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// A rollout that continues a split or supersedes a rollout can have several steps that add no users. This file runs them as one step. The
// steps keep their indexes, to which events, analysis runs and startingStep refer.

// MinWeight returns the weight at which the current attempt has started. No step serves less.
func (r *Rollout) MinWeight() Percent { return max(r.InitialWeight(), r.Floor) }

// countMergedSteps returns the number of leading steps that stay at MinWeight.
func (r *Rollout) countMergedSteps() int {
	if r.StartVersion < stateversion.MergedSteps {
		return 0
	}
	if r.MinWeight() == 0 {
		return 0
	}
	if n := slices.IndexFunc(r.Steps(), func(s Step) bool { return s.SetWeight != nil && *s.SetWeight > r.MinWeight() }); n >= 0 {
		return n
	}
	return len(r.Steps())
}

// OmitsStep reports whether a step never runs. That is a weight at or below MinWeight with its timed wait, if another such pair follows.
func (r *Rollout) OmitsStep(step int) bool {
	steps := r.Steps()[:r.countMergedSteps()]
	isHeldWeight := func(i int) bool {
		return i >= 0 && i+1 < len(steps) && steps[i].SetWeight != nil && steps[i+1].isTimedHold()
	}
	return isHeldWeight(step) && isHeldWeight(step+2) || isHeldWeight(step-1) && isHeldWeight(step+1)
}

// StepAfterPromote returns the step that a promote enters. It leaves MinWeight, unless an approval, a gate or an analysis comes first.
func (r *Rollout) StepAfterPromote() int {
	next, merged := r.Step+1, r.Steps()[:r.countMergedSteps()]
	for next < len(merged) && (merged[next].SetWeight != nil || merged[next].Hold != nil) {
		next++
	}
	return next
}

// PromoteShortensHold reports whether a promote of a live rollout would end or pass a timed wait.
func (r *Rollout) PromoteShortensHold() bool {
	return r.Current() != nil && slices.ContainsFunc(r.Steps()[r.Step:r.StepAfterPromote()], func(s Step) bool { return s.isTimedHold() })
}

func (s *Step) isTimedHold() bool { return s.Hold != nil && !s.Hold.Forever() }
