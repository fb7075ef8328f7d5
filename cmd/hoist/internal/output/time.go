package output

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/schedules/zone"
)

// timeLayout has no space before the UTC offset, so scripts that split a table at spaces see two fields. Options accept this format.
const timeLayout = "2006-01-02 15:04:05Z07:00"

// LocalTime formats t in the local time zone, with its UTC offset.
func LocalTime(t time.Time) string { return t.Local().Format(timeLayout) }

// TimeOfDay is LocalTime without the date.
func TimeOfDay(t time.Time) string { return t.Local().Format("15:04:05Z07:00") }

// Time is LocalTime for a timestamp of the API. It returns "-" for nil.
func Time(t *timestamppb.Timestamp) string {
	if t == nil {
		return "-"
	}
	return LocalTime(t.AsTime())
}

// TimeIn formats t in the named IANA time zone, followed by that name. It falls back to Time if the name is empty or unknown.
func TimeIn(t *timestamppb.Timestamp, name string) string {
	location, err := zone.Load(name)
	if t == nil || name == "" || err != nil {
		return Time(t)
	}
	return t.AsTime().In(location).Format(timeLayout) + " " + name
}

// DurationText shortens a duration of the API, such as "15m0s", to "15m". It returns other text, such as "off", unchanged.
func DurationText(text string) string {
	if d, err := duration.Parse(text); err == nil && d.String() == text {
		return duration.Format(d)
	}
	return text
}
