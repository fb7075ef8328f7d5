package server

import (
	"time"
	_ "time/tzdata" // so that TZ works on a machine without time zones; schedules use those of internal/schedules/zone

	"github.com/hoistflags/hoist/rollout"
)

// calendars evaluates cron expressions and local times for the API. It adapts package rollout, which transport does not import.
type calendars struct{}

func (calendars) Next(cron, zone string, t time.Time) (time.Time, error) {
	c, err := rollout.NewCalendar(cron, zone)
	if err != nil {
		return time.Time{}, err
	}
	return c.Next(t)
}

func (calendars) Local(shown time.Time, zone string) (time.Time, error) {
	return rollout.Local(shown, zone)
}
