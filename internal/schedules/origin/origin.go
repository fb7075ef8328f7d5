// Package origin finds the author of a schedule. A schedule stores only the actor of its write, who is the approver if a change request
// has created it.
package origin

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Author returns the author of the request that created a schedule. It returns the actor of the write if that was direct, or if the
// request is no longer stored. x must be the override of a schedule.
func Author(env *fsm.Environment, x model.Override) model.Actor {
	if revision := creationOf(env, x); revision > 0 {
		if request := env.AppliedAt(revision); request != nil {
			return request.Authors[0]
		}
	}
	return x.By
}

// creationOf returns the revision that created a schedule, or 0 if that is unknown.
func creationOf(env *fsm.Environment, x model.Override) uint64 {
	if !x.Schedule.Declared() {
		number, _, _ := strings.Cut(strings.TrimPrefix(x.Schedule.ID, "s"), "-") // see model.ScheduleID
		revision, _ := strconv.ParseUint(number, 10, 64)                         // the ID of an end date has no revision
		return revision
	}
	// A schedule from a file has no ID, and each step or hold renews its revision.
	isSame := func(other model.Override) bool { return other.Owner == x.Owner && other.Schedule.Equal(x.Schedule) }
	for revision := x.Revision; ; {
		if flag, ok := env.Flag(x.Flag); ok && flag.Created == revision {
			return revision
		}
		_, earlier, whole := env.At(model.ObjectFlag, x.Flag, revision-1)
		at := slices.IndexFunc(earlier, isSame)
		switch {
		case !whole, at >= 0 && earlier[at].Revision >= revision: // the history does not reach further back
			return 0
		case at < 0:
			return revision
		}
		revision = earlier[at].Revision
	}
}
