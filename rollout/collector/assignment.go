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
		hash := uint64(evaluator.Bucket(split.Salt, id))
		return (x.Group == "" || inGroupAllocation(x, id)) &&
			slices.ContainsFunc(split.Ranges, func(r evaluator.Range) bool {
				return r.From <= hash && hash < r.To && r.Variant == x.Arms[arm].Variant
			})
	}
}

func inGroupAllocation(x *model.Experiment, id string) bool {
	bucket := bucketOf(x.Group, id)
	for _, p := range x.Places {
		if p.From <= bucket && bucket < p.To {
			return true
		}
	}
	return false
}

// rolloutAssignment checks against every weight of the current attempt, and against the plan's rings, whose members an event does not
// reveal. All these splits use the same salt and give the candidate the lowest buckets.
func rolloutAssignment(r *model.Rollout, salt string) assignment {
	var weights []model.Percent
	for _, round := range r.Rounds {
		weights = append(weights, round.Shares[1])
	}
	for _, ring := range r.Plan().Rings {
		weights = append(weights, ring.Share())
	}
	lowest, highest := slices.Min(weights), slices.Max(weights)
	return func(id string, arm int) bool {
		if arm == 0 {
			return bucketOf(salt, id) >= lowest
		}
		return bucketOf(salt, id) < highest
	}
}

func bucketOf(salt, id string) model.Percent {
	return model.Percent(evaluator.Unit(evaluator.Bucket(salt, id)))
}
