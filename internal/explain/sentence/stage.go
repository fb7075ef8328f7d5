package sentence

import "github.com/hoistflags/hoist/fsm/model"

// stage is a step that changes the audience of a rollout, with the waiting steps that follow it.
type stage struct {
	first  int // index of its first step
	weight model.Percent
	ring   string
}

// audience names the users of the stage.
func (s stage) audience() string {
	if s.ring != "" {
		return "ring " + s.ring
	}
	return Percent(PercentOfWeight(int(s.weight)))
}

// stagesOf ends with a stage for all users even if no step sets that weight, because every rollout completes at 100 %.
func stagesOf(r *model.Rollout) (stages []stage) {
	weight := r.MinWeight()
	for i, step := range r.Steps() {
		previous := weight
		if step.SetWeight != nil {
			weight = max(*step.SetWeight, r.MinWeight())
		}
		if i == 0 || weight != previous || step.SetRing != "" {
			stages = append(stages, stage{first: i, weight: weight, ring: step.SetRing})
		}
	}
	if weight != model.All {
		stages = append(stages, stage{first: len(r.Steps()), weight: model.All})
	}
	return stages
}

// stageAt returns the stage of a step, and the following stage. next is nil if only the completion is left.
func stageAt(r *model.Rollout, step int) (current stage, next *stage) {
	for _, s := range stagesOf(r) {
		if s.first > step {
			return current, &s
		}
		current = s
	}
	return current, nil
}

// stepsBetween returns the steps from the index first up to end that run.
func stepsBetween(r *model.Rollout, first, end int) (steps []model.Step) {
	for i := first; i < end; i++ {
		if !r.OmitsStep(i) {
			steps = append(steps, r.Steps()[i])
		}
	}
	return steps
}
