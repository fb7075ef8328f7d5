package input

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/schedules/calendar"
	"github.com/hoistflags/hoist/internal/schedules/zone"
)

// TimeUse is what an option does with a time. It decides the meaning of a duration and of a date.
type TimeUse int

const (
	StartTime TimeUse = iota // a duration counts from now, and a date means the start of that day
	EndTime                  // a duration counts from now, and a date means the end of that day
	PastTime                 // a duration counts back from now, even with a plus sign, and a date means the start of that day
)

// The errors of ParseTime that callers distinguish.
var (
	ErrTimeSyntax = errors.New(`expected a date such as 2030-12-24, a time such as "2030-12-24 18:00", or a duration such as 2h or 14d`)
	ErrNoTimeZone = errors.New("it has no time zone")
)

var (
	// clockPattern splits a time into its date, its time of day, its UTC offset and the name of its zone.
	clockPattern = regexp.MustCompile(`(?i)^(?:(.*?)(?:T|,? +))??(\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?)` +
		` *(Z|UTC|GMT|[+-] *\d\d(?::?\d\d)?)?(?:[ \[]+([a-z][\w/+-]*)\]?)?$`)
	// dateLayouts are the formats in which hoist prints a date.
	dateLayouts  = []string{time.DateOnly, "2 January 2006", "2 Jan 2006", "Mon 2 Jan 2006", "2 January", "Mon 2 Jan"}
	relativeDays = map[string]int{"yesterday": -1, "": 0, "today": 0, "tomorrow": 1}
)

// ParseTime reads the value of any option that takes a time. location applies if the text names no zone. If location is nil, such a text
// is rejected with ErrNoTimeZone, except that a PastTime in ISO 8601 is in the zone of now.
func ParseTime(text string, use TimeUse, now time.Time, location *time.Location) (time.Time, error) {
	text = Trim(text)
	if text == "" {
		return time.Time{}, ErrTimeSyntax
	}
	if length, err := duration.Parse(text); err == nil {
		if use == PastTime {
			return now.Add(-length), nil
		}
		if length < time.Second {
			return time.Time{}, errors.New("expected a duration of at least 1s")
		}
		return now.Add(length).Round(time.Second), nil
	}
	date, clock := text, ""
	if m := clockPattern.FindStringSubmatch(text); m != nil {
		named, err := parseZone(m[3], m[4])
		if err != nil {
			return time.Time{}, err
		}
		date, clock, location = m[1], m[2], cmp.Or(named, location)
	}
	if _, isISO := parseLayouts(date, time.DateOnly); location == nil && use == PastTime && (isISO || date == "") {
		location = now.Location()
	}
	day, hasYear, isDate := parseDate(date, now.In(cmp.Or(location, time.UTC)))
	hour, isClock := parseLayouts(cmp.Or(clock, "00:00"), "15:04:05", "15:04")
	switch {
	case !isDate || !isClock:
		return time.Time{}, ErrTimeSyntax
	case location == nil:
		return time.Time{}, ErrNoTimeZone
	case use == EndTime && clock == "":
		day = day.AddDate(0, 0, 1)
	}
	wallClockIn := func(l *time.Location) time.Time {
		return time.Date(day.Year(), day.Month(), day.Day(), hour.Hour(), hour.Minute(), hour.Second(), hour.Nanosecond(), l)
	}
	if use == PastTime {
		return wallClockIn(location), nil
	}
	// A change of daylight saving time is resolved as for the occurrences of a cron expression.
	at := calendar.Resolve(wallClockIn(time.UTC).Truncate(time.Second), location).Add(time.Duration(hour.Nanosecond())).In(location)
	if !hasYear && at.Before(now) {
		return time.Time{}, fmt.Errorf("%s has passed; write the whole date", at.Format("2006-01-02 15:04Z07:00"))
	}
	return at, nil
}

// parseZone returns the zone with a UTC offset, or else the zone with an IANA name. It returns nil if both are empty.
func parseZone(offset, name string) (location *time.Location, err error) {
	if name != "" {
		location, err = zone.Load(name)
		if err != nil || offset == "" && !strings.Contains(name, "/") { // abbreviations are ambiguous
			return nil, errors.New("expected a 24-hour time, and a zone such as UTC, +01:00 or Europe/Berlin")
		}
	}
	if offset == "" {
		return location, nil
	}
	offset = strings.NewReplacer("UTC", "Z", "GMT", "Z", " ", "").Replace(strings.ToUpper(offset))
	at, ok := parseLayouts(offset, "Z07:00", "Z0700", "Z07")
	if !ok {
		return nil, ErrTimeSyntax
	}
	return at.Location(), nil
}

// parseDate returns the midnight of a date in UTC. The parts that the text omits are those of today.
func parseDate(text string, today time.Time) (day time.Time, hasYear, ok bool) {
	if days, isRelative := relativeDays[strings.ToLower(text)]; isRelative {
		return time.Date(today.Year(), today.Month(), today.Day()+days, 0, 0, 0, 0, time.UTC), false, true
	}
	day, ok = parseLayouts(text, dateLayouts...)
	if day.Year() != 0 {
		return day, true, ok
	}
	thisYear := day.AddDate(today.Year(), 0, 0)
	return thisYear, false, thisYear.Day() == day.Day() // this year may lack 29 February
}

func parseLayouts(text string, layouts ...string) (time.Time, bool) {
	for _, layout := range layouts {
		if at, err := time.ParseInLocation(layout, text, time.UTC); err == nil {
			return at, true
		}
	}
	return time.Time{}, false
}
