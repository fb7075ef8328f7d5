package operations

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/clustertime"
	"github.com/hoistflags/hoist/transport/apierror"
)

// schedulesWork reports whether a command sets a time at which something is to happen.
func schedulesWork(cmd fsm.Command) bool {
	switch c := cmd.(type) {
	case fsm.PutSchedule:
		return true
	case fsm.TransitionChange:
		return c.At != 0
	case fsm.OpenChange:
		return c.StartAt != 0 || slices.ContainsFunc(c.Commands, schedulesWork)
	case fsm.Batch:
		return slices.ContainsFunc(c.Commands, schedulesWork)
	}
	return false
}

// describeTimeOffset describes a wrong cluster time if the write schedules work, and otherwise returns "".
func (wr *writer) describeTimeOffset(w *checkedWrite) string {
	node, ok := wr.node.(interface{ TimeOffset() (time.Duration, bool) })
	if start := w.request.Options.GetStartAt(); !ok || !w.schedulesWork && (start == "" || start == noStartTime) {
		return ""
	}
	offset, _ := node.TimeOffset()
	return clustertime.DescribeOffset(offset)
}

// withTimeOffsetHint adds a wrong cluster time to the error of an invalid scheduled write, whose time may only seem to be in the past.
func (wr *writer) withTimeOffsetHint(w *checkedWrite, err error) error {
	rejection, offset := apierror.From(err), wr.describeTimeOffset(w)
	if rejection == nil || rejection.Kind != model.KindInvalid || offset == "" {
		return err
	}
	hinted := *rejection
	hinted.Hint = "hoist doctor; " + offset
	return &hinted
}
