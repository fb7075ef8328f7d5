package warnings

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/format/clustertime"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

func (*Checker) clusterTimeWarnings(_ context.Context, w *Write) problem.List {
	if w.TimeOffset != "" {
		return problem.List{problem.New(problem.ClusterTime, "%s", w.TimeOffset).WithRemedy(clustertime.Remedy)}
	}
	return nil
}

// revisionWarnings returns a warning if the expected revision of a command cannot detect a concurrent write to the same object. Such
// objects have no revision of their own. Earlier releases accepted these requests, so they cannot be rejected.
func revisionWarnings(cmd fsm.Command, expected *uint64) problem.List {
	if expected == nil {
		return nil
	}
	var object, remedy string
	switch cmd.(type) {
	case fsm.SetPolicy:
		object, remedy = "the policy", "use hoist env policy --if-policy, or SetPolicyRequest.expected"
	case fsm.PutBudget:
		object, remedy = "the error budget", "use SetBudgetRequest.expected"
	case fsm.OrderEnvironments:
		object = "the order of environments"
	case fsm.Freeze, fsm.Unfreeze:
		object = "a freeze"
	case fsm.PutMetric, fsm.DeleteMetric:
		if *expected == 0 { // "must not exist" is checked
			return nil
		}
		object = "a metric"
	default:
		return nil
	}
	warning := problem.New(problem.Ignored, "the expected revision does not detect a concurrent change of %s, which has no revision",
		object)
	return problem.List{warning.WithRemedy(remedy)}
}

// emptyScheduleWarnings reports a write with a start time that has scheduled nothing, such as flag files that match today's flags.
func (*Checker) emptyScheduleWarnings(_ context.Context, w *Write) problem.List {
	if !w.isEmptyBatch || !w.OpensRequest || w.Options.GetStartAt() == "" {
		return nil
	}
	warning := problem.New(problem.Ignored, "nothing was scheduled, because the write does not differ from today's flags")
	return problem.List{warning.WithRemedy("to end a planned change, schedule a command that names the value, such as hoist flag set")}
}
