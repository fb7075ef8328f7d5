package warnings

import (
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// OfResumedPlans lists the plans that an unkill or an enable resumes.
func OfResumedPlans(plans []fsm.HeldPlan) problem.List {
	if len(plans) == 0 {
		return problem.List{problem.New(problem.Ignored, "no plan is resumed, because none is held by this stop alone")}
	}
	return problem.List{problem.New(problem.Resumed, "this resumes %s", planNames(plans))}
}
