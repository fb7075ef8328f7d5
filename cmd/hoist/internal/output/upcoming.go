package output

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/internal/schedules/zone"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// UpcomingTime returns the time of a pending change in its own time zone, or else its condition.
func UpcomingTime(u *hoistv1.UpcomingChange) string {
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

// UpcomingCause returns the cause of a pending change, such as "schedule s4 of flag checkout".
func UpcomingCause(u *hoistv1.UpcomingChange) string {
	if node, isExpiry := strings.CutPrefix(u.GetCause(), "until/"); isExpiry {
		return "end date in " + strings.Replace(node, "/", " ", 1)
	}
	text := strings.Replace(strings.Replace(u.GetCause(), "change/", "change request/", 1), "/", " ", 1)
	if u.GetCauseFlag() != "" {
		text += " of flag " + u.GetCauseFlag()
	}
	if u.GetCron() != "" {
		text += fmt.Sprintf(", recurring at %q", u.GetCron())
	}
	return text
}
