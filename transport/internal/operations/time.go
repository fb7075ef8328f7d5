package operations

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/transport/internal/problem"
)

// TimeText formats Unix milliseconds as RFC 3339 in whole seconds. It returns "" for 0.
func TimeText(ms int64) string {
	if ms == 0 {
		return ""
	}
	return problem.TimeText(ms)
}

// TimestampText formats a timestamp as RFC 3339. It returns "" for nil.
func TimestampText(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return t.AsTime().Format(time.RFC3339Nano)
}

// parseTime parses an RFC 3339 time, or a local time in zone.
func parseTime(calendars Calendars, text, zone string) (time.Time, error) {
	at, err := time.Parse(time.RFC3339, text)
	if err == nil || zone == "" || calendars == nil {
		return at, err
	}
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02 15:04"} {
		if shown, wrong := time.Parse(layout, text); wrong == nil {
			return calendars.Local(shown, zone)
		}
	}
	return at, err
}
