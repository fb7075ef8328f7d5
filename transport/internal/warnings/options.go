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

// freezeRevisionWarning reports that the expected revision of a freeze detects nothing. A freeze is a stop, so it is not rejected for that.
func freezeRevisionWarning(cmd fsm.Command, isConditional bool) problem.List {
	if _, freezes := cmd.(fsm.Freeze); !freezes || !isConditional {
		return nil
	}
	return problem.List{
		problem.New(problem.Ignored, "the expected revision does not detect a concurrent change of a freeze, which has no revision"),
	}
}

// emptyScheduleWarnings reports a write with a start time that has scheduled nothing, such as flag files that match today's flags.
func (*Checker) emptyScheduleWarnings(_ context.Context, w *Write) problem.List {
	if !w.isEmptyBatch || !w.OpensRequest || w.Options.GetStartAt() == "" {
		return nil
	}
	warning := problem.New(problem.Ignored, "nothing was scheduled, because the write does not differ from today's flags")
	return problem.List{warning.WithRemedy("to end a planned change, schedule a command that names the value, such as hoist flag set")}
}
