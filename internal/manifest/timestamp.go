package manifest

import (
	"regexp"
	"strings"
	"time"
)

// timestampPattern matches a date, a time and an offset as YAML libraries, databases and users write them.
var timestampPattern = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)(?:T| +)([\d:.]+) *(Z|UTC|[+-][\d:]+)$`)

// normalizeTimestamp returns a time with an offset in RFC 3339. It returns any other string unchanged, for validation to report. That
// includes a time without an offset, which is ambiguous.
func normalizeTimestamp(text string) string {
	parts := timestampPattern.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text)))
	if parts == nil {
		return text
	}
	joined := parts[1] + "T" + parts[2] + strings.Replace(parts[3], "UTC", "Z", 1)
	for _, clock := range []string{"T15:04:05", "T15:04"} {
		for _, offset := range []string{"Z07:00", "Z0700", "Z07"} {
			if at, err := time.Parse(time.DateOnly+clock+offset, joined); err == nil {
				return at.Format(time.RFC3339Nano)
			}
		}
	}
	return text
}

func normalizeEndDates(until map[string]string) {
	for key, date := range until {
		until[key] = normalizeTimestamp(date)
	}
}
