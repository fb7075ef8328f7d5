package rollout

import (
	"time"

	"github.com/hoistflags/hoist/internal/schedules/calendar"
)

// Calendar computes the occurrences of a five-field cron expression in a time zone. A local time that daylight saving time skips maps to
// the first instant after the gap, and a repeated local time maps to its first instance. Occurrences that map to the same instant run once.
type Calendar struct{ calendar *calendar.Calendar }

// NewCalendar parses a cron expression (minute, hour, day of month, month, day of week) and an IANA time zone name. An empty name means
// UTC.
func NewCalendar(cron, name string) (*Calendar, error) {
	c, err := calendar.New(cron, name)
	if err != nil {
		return nil, err
	}
	return &Calendar{c}, nil
}

// Local converts a wall-clock time in the named zone to an instant. A repeated time maps to its first instance, and a skipped time to the
// end of the gap.
func Local(shown time.Time, name string) (time.Time, error) { return calendar.Local(shown, name) }

// Next returns the first occurrence after t, or an error if there is none.
func (c *Calendar) Next(t time.Time) (time.Time, error) { return c.calendar.Next(t) }
