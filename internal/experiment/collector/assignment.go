package collector

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// assignment reports whether any split of a subject could have assigned an arm to the user with an ID.
type assignment func(id string, arm int) bool

// experimentAssignment checks against the experiment's only split. Users outside its allocation in a group have no arm.
func experimentAssignment(x *model.Experiment) assignment {
	running := *x
	running.State = model.ExperimentRunning
	effect := running.Effect()
	split := effect.Serve.Split
	if x.Group != "" {
		split = effect.Rings[0].Serve.Split
	}
	return func(id string, arm int) bool {
		return (x.Group == "" || inGroupAllocation(x, id)) && assigns(split, id, x.Arms[arm].Variant)
	}
}

func inGroupAllocation(x *model.Experiment, id string) bool {
	bucket := bucketOf(x.Group, id)
	for _, p := range x.Ranges {
		if p.From <= bucket && bucket < p.To {
			return true
		}
	}
	return false
}

// rolloutAssignment checks against every weight of the current attempt, and against the plan's rings, whose members an event does not
// reveal. A higher weight always includes the users of a lower one.
func rolloutAssignment(r *model.Rollout) assignment {
	var weights []model.Percent
	for _, round := range r.Rounds {
		weights = append(weights, round.Shares[1])
	}
	for _, ring := range r.Plan().Rings {
		weights = append(weights, ring.Share())
	}
	lowest, highest := splitAt(r, slices.Min(weights)), splitAt(r, slices.Max(weights))
	return func(id string, arm int) bool {
		if arm == 0 {
			return assigns(lowest, id, r.Stable)
		}
		return assigns(highest, id, r.Candidate)
	}
}

// splitAt returns the split that a rollout serves at a weight.
func splitAt(r *model.Rollout, weight model.Percent) *evaluator.Split {
	atWeight := *r
	atWeight.Weight = weight
	return atWeight.Effect(nil).Serve.Split
}

// assigns reports whether a split serves a variant to the user with an ID.
func assigns(split *evaluator.Split, id, variant string) bool {
	hash := uint64(evaluator.HashPosition(split.Hash, split.Salt, id))
	return slices.ContainsFunc(split.Ranges, func(r evaluator.Range) bool { return r.From <= hash && hash < r.To && r.Variant == variant })
}

func bucketOf(salt, id string) model.Percent {
	return model.Percent(evaluator.Unit(evaluator.Bucket(salt, id)))
}
