// Before cluster version 8, end dates were schedules. This file reads them from a flag's history, for diffs and messages.

package flagcmd

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	verbScheduleRun = "schedule.move"
	verbMigrateFlag = "flag.migrate"
)

func flagOfVersion(v *hoistv1.Version) enddate.Item {
	flag, _ := evaluator.DecodeFlag(v.GetRecord()) // nil for a deletion
	return enddate.Of(flag)
}

// scheduledExpiries returns, by revision, the targets that schedules have removed, each with that time. versions are newest first.
func scheduledExpiries(versions []*hoistv1.Version) map[uint64]enddate.Dates {
	expiries := map[uint64]enddate.Dates{}
	for i, v := range versions {
		if v.GetVerb() != verbScheduleRun || i+1 == len(versions) {
			continue
		}
		removed := flagOfVersion(v).Unlisted(flagOfVersion(versions[i+1]).AllKeys())
		for key := range removed {
			removed[key] = enddate.Format(v.GetAt().AsTime().UnixMilli())
		}
		expiries[v.GetRevision()] = removed
	}
	return expiries
}

// withScheduledEnds returns a version with the end dates that the server adds when it restores it, as far as the later versions show them.
func withScheduledEnds(target *hoistv1.Version, versions []*hoistv1.Version) *hoistv1.Version {
	var dates enddate.Dates
	expiries := scheduledExpiries(versions)
	for _, v := range slices.Backward(versions) {
		if v.GetRevision() <= target.GetRevision() {
			continue
		}
		if v.GetVerb() == verbMigrateFlag {
			dates = dates.With(flagOfVersion(v).Dates())
			break
		}
		dates = flagOfVersion(v).Unlisted(dates).With(expiries[v.GetRevision()]) // a key that was added again has no date
	}
	flag := flagOfVersion(target)
	if dates = flag.Listed(dates); len(dates) == 0 {
		return target
	}
	return &hoistv1.Version{Revision: target.GetRevision(), Record: flag.WithDates(dates).Canonical()}
}
