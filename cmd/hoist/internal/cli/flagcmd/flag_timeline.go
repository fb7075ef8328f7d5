package flagcmd

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The values of FlagState.status.
const (
	statusOn       = "on"
	statusOff      = "off"
	statusKilled   = "killed"
	statusArchived = "archived"
)

// showUpcoming prints the pending changes of a flag, if there are any.
func showUpcoming(a *command.App, timeline *hoistv1.FlagTimeline) {
	if !a.ShowsTable() || len(timeline.GetUpcoming()) == 0 && !timeline.GetPartial() {
		return
	}
	a.Print("\nNow: %s\n", effect.Plain(timeline.GetServes()))
	for _, u := range timeline.GetUpcoming() {
		a.Print("%s: %s\n", upcomingHeading(u), effect.Plain(u.GetServes()))
	}
	if timeline.GetPartial() {
		a.Print("%s\n", furtherChanges)
	}
}

const furtherChanges = "Further changes may follow."

// upcomingHeading words the time and the cause of a pending change.
func upcomingHeading(u *hoistv1.UpcomingChange) string {
	when := output.UpcomingTime(u)
	heading := strings.ToUpper(when[:1]) + when[1:]
	if u.GetCause() == model.OwnerKill && u.GetCondition() != "" { // the condition names the kill
		return heading
	}
	return heading + " (" + output.UpcomingCause(u) + ")"
}

// omitOwnEndDates removes the pending changes that only repeat the list of a flag's end dates.
func omitOwnEndDates(timeline *hoistv1.FlagTimeline, key string) {
	if timeline != nil {
		timeline.Upcoming = slices.DeleteFunc(timeline.Upcoming, func(u *hoistv1.UpcomingChange) bool {
			return u.GetCause() == "until/flag/"+key
		})
	}
}
