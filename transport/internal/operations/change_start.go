package operations

import (
	"bytes"
	"math"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// This file reviews a change request against the definitions that it will meet at its start time.

// compareAtStart gives the item of a command the difference at the request's start, if the item will have changed by then.
// baseline names the version in before.
func compareAtStart(item *hoistv1.ChangedItem, command fsm.Command, before, after *fsm.Environment, baseline string) {
	t := fsm.TargetOf(command)
	if item.GetAfter() == nil || item.GetBefore() == nil { // it does not edit a definition
		return
	}
	was, is := fsm.DiffCommand(before, command, math.MaxUint64).Before, fsm.DiffCommand(after, command, math.MaxUint64).Before
	if was == nil || is == nil || bytes.Equal(was, item.GetBefore()) {
		return
	}
	item.BeforeStart, item.AfterStart, item.Lines = was, is, describeRecordDiff(t.Object, t.Key, was, is)
	if len(item.GetLines()) == 0 {
		item.Lines = []string{"no difference from " + baseline}
	}
}
