package input

import (
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/replay/duration"
	"github.com/hoistflags/hoist/rollout"
)

// ParseTimeOption parses a time with a UTC offset, or a local time in the given zone. It rejects a local time without a zone instead of
// assuming the zone of this machine.
func ParseTimeOption(cmd *cobra.Command, option, text, zone string) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	written := normalizeTime(text)
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00"} {
		if at, err := time.Parse(layout, written); err == nil {
			return timestamppb.New(at), nil
		}
	}
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04"} {
		shown, err := time.Parse(layout, written)
		if err != nil {
			continue
		}
		if zone == "" {
			return nil, failure.Usage(cmd, "--%s %s has no time zone: add --timezone, or an offset as in %sZ", option, text, written)
		}
		at, err := rollout.Local(shown, zone)
		if err != nil {
			return nil, failure.Usage(cmd, "--timezone: %v", err)
		}
		return timestamppb.New(at), nil
	}
	return nil, failure.Usage(cmd, "invalid --%s %q: expected a time such as 2030-12-24T18:00:00Z or 2030-12-24T18:00", option, text)
}

// ParsePastTime parses a date and time, a time of day, or a duration before now. Without a UTC offset, the time is in the zone of now.
func ParsePastTime(text string, now time.Time) (time.Time, bool) {
	if ago, err := duration.Parse(text); err == nil {
		return now.Add(-ago), true
	}
	for _, clock := range []string{"15:04:05Z07:00", "15:04Z07:00", "15:04:05", "15:04"} {
		if at, err := time.ParseInLocation("2006-01-02T"+clock, normalizeTime(text), now.Location()); err == nil {
			return at, true
		}
		if at, err := time.ParseInLocation(clock, normalizeTime(text), time.UTC); err == nil {
			today := now
			if strings.HasSuffix(clock, "Z07:00") {
				today = now.In(at.Location())
			}
			return time.Date(today.Year(), today.Month(), today.Day(), at.Hour(), at.Minute(),
				at.Second(), at.Nanosecond(), today.Location()), true
		}
	}
	at, err := time.ParseInLocation(time.DateOnly, normalizeTime(text), now.Location())
	return at, err == nil
}

// normalizeTime converts a time such as 2030-12-24 18:00 +01:00 to RFC 3339 syntax.
func normalizeTime(text string) string {
	day, clock, ok := strings.Cut(strings.ToUpper(strings.TrimSpace(text)), " ")
	if !ok {
		return day
	}
	return day + "T" + strings.ReplaceAll(clock, " ", "")
}
