// Package calendar computes the occurrences of cron expressions, for the controller that runs schedules and for the timeline.
package calendar

import (
	"fmt"
	"strings"
	"time"

	"github.com/adhocore/gronx"

	"github.com/hoistflags/hoist/internal/schedules/zone"
)

// Calendar computes the occurrences of a five-field cron expression in a time zone. A local time that daylight saving time skips maps to
// the first instant after the gap, and a repeated local time maps to its first instance. Occurrences that map to the same instant run once.
//
// In Berlin, 30 2 * * * runs at 3:00 on 29 March 2026, which has no 2:30, and once on 25 October, which has two.
type Calendar struct {
	cron string
	zone *time.Location
}

// New parses a cron expression (minute, hour, day of month, month, day of week) and an IANA time zone name. An empty name means
// UTC.
func New(cron, name string) (*Calendar, error) {
	location, err := zone.Load(name)
	if err != nil {
		return nil, err
	}
	if n := len(strings.Fields(cron)); n != 5 {
		return nil, fmt.Errorf("cron %q has %d fields; expected five: minute, hour, day of month, month, day of week", cron, n)
	}
	if !gronx.IsValid(cron) {
		return nil, fmt.Errorf("invalid cron %q: expected valid values and rising ranges, such as 0 9 * * 1-5; a weekend is 6-7", cron)
	}
	c := &Calendar{cron: cron, zone: location}
	if _, err := gronx.NextTickAfter(cron, time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC), true); err != nil {
		return nil, fmt.Errorf("cron %q matches no date", cron)
	}
	return c, nil
}

// Local converts a wall-clock time in the named zone to an instant. A repeated time maps to its first instance, and a skipped time to the
// end of the gap.
func Local(shown time.Time, name string) (time.Time, error) {
	location, err := zone.Load(name)
	if err != nil {
		return time.Time{}, err
	}
	return Resolve(shown, location), nil
}

// Next returns the first occurrence after t, or an error if there is none.
func (c *Calendar) Next(t time.Time) (time.Time, error) {
	local := WallClock(t, c.zone)
	for range 2048 { // skips local times that repeat or fall into a gap
		next, err := gronx.NextTickAfter(c.cron, local, false)
		if err != nil || !next.After(local) {
			return time.Time{}, fmt.Errorf("cron %q matches no date after %s", c.cron, t)
		}
		if at := Resolve(next, c.zone); at.After(t) {
			return at, nil
		}
		local = next
	}
	return time.Time{}, fmt.Errorf("cron %q matches no date after %s", c.cron, t)
}

// First returns the first occurrence after now that is not before start, which may be zero.
func (c *Calendar) First(start, now time.Time) (time.Time, error) {
	if start.After(now) {
		now = start.Add(-time.Millisecond) // Next is exclusive
	}
	return c.Next(now)
}

// Newest returns the latest occurrence that is not after now, and the number of occurrences before it, starting at the occurrence first.
// The count stops at 1,000.
func (c *Calendar) Newest(first, now time.Time) (newest time.Time, before int, err error) {
	const most = 1000
	for newest = first; ; before++ {
		next, err := c.Next(newest)
		if err != nil || next.After(now) {
			return newest, before, nil //nolint:nilerr // it never comes again
		}
		if before == most {
			return c.Previous(now), before, nil
		}
		newest = next
	}
}

// Previous returns the latest occurrence that is not after now. The caller must know that there is one.
func (c *Calendar) Previous(now time.Time) time.Time {
	// Widen the search backwards until it contains an occurrence, then walk forward.
	for back := time.Hour; ; back *= 4 {
		at, err := c.Next(now.Add(-back))
		if err != nil || at.After(now) {
			continue
		}
		for {
			next, err := c.Next(at)
			if err != nil || next.After(now) {
				return at
			}
			at = next
		}
	}
}

// WallClock returns the local time of t in the zone, represented as a UTC time.
func WallClock(t time.Time, zone *time.Location) time.Time {
	l := t.In(zone)
	return time.Date(l.Year(), l.Month(), l.Day(), l.Hour(), l.Minute(), l.Second(), 0, time.UTC)
}

// Resolve is Local for a loaded time zone.
func Resolve(shown time.Time, zone *time.Location) time.Time {
	at := time.Date(shown.Year(), shown.Month(), shown.Day(), shown.Hour(), shown.Minute(), shown.Second(), 0, zone)
	start, end := at.ZoneBounds()
	switch w := WallClock(at, zone); {
	case w.After(shown): // skipped time; at is after the gap
		return start
	case w.Before(shown): // skipped time; at is before the gap
		return end
	}
	if start.IsZero() {
		return at
	}
	_, before := start.Add(-time.Second).Zone()
	if earlier := shown.Add(-time.Duration(before) * time.Second); earlier.Before(start) { // repeated time; use its first instance
		return earlier.In(zone)
	}
	return at
}
