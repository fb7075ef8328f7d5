package flagcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/fsm/zone"
	"github.com/hoistflags/hoist/internal/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The values of FlagState.status.
const (
	statusOn       = "on"
	statusOff      = "off"
	statusKilled   = "killed"
	statusArchived = "archived"
)

// isTable reports whether the output is for a reader, and not for a program.
func isTable(a *command.App) bool { return a.Output == "table" || a.Output == "wide" }

// showUpcoming prints the pending changes of a flag, if there are any.
func showUpcoming(a *command.App, timeline *hoistv1.FlagTimeline) {
	if !isTable(a) || len(timeline.GetUpcoming()) == 0 && !timeline.GetPartial() {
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
	when := whenText(u)
	return strings.ToUpper(when[:1]) + when[1:] + " (" + causeText(u) + ")"
}

// whenText returns the time of a pending change in its own time zone, or else its condition.
func whenText(u *hoistv1.UpcomingChange) string {
	if u.GetAt() == nil {
		return cmp.Or(u.GetCondition(), "later")
	}
	at := u.GetAt().AsTime().Local()
	if location, err := zone.Load(u.GetZone()); u.GetZone() != "" && err == nil {
		at = at.In(location)
	}
	if strings.HasPrefix(u.GetCause(), "rollout/") {
		return "from about " + at.Format("Mon 2 Jan 2006 15:04 -07:00")
	}
	return "from " + at.Format("Mon 2 Jan 2006 15:04 -07:00")
}

// causeText returns the cause of a pending change, such as "schedule s4 of flag checkout".
func causeText(u *hoistv1.UpcomingChange) string {
	text := strings.Replace(strings.Replace(u.GetCause(), "change/", "change request/", 1), "/", " ", 1)
	if u.GetCauseFlag() != "" {
		text += " of flag " + u.GetCauseFlag()
	}
	if u.GetCron() != "" {
		text += fmt.Sprintf(", recurring at %q", u.GetCron())
	}
	return text
}

// showForecast notes which pending changes decide the results for a future time, and what is assumed.
func showForecast(a *command.App, forecast *hoistv1.Forecast, at command.HistoryPoint) {
	if !isTable(a) {
		return
	}
	a.Notef("forecast for %s", output.LocalTime(at.Time))
	for _, u := range forecast.GetDecidingChanges() {
		a.Notef("%s: decided by %s, %s", u.GetKey(), causeText(u), whenText(u))
	}
	if len(forecast.GetDecidingChanges()) == 0 {
		a.Notef("no pending change alters the result for this context until then")
	}
	for _, assumption := range forecast.GetAssumptions() {
		a.Notef("assumed: %s", assumption)
	}
}
