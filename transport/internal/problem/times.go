package problem

import (
	"regexp"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// timePattern matches a time in RFC 3339 and UTC, unless it is quoted as the user's input or is part of a name.
var timePattern = regexp.MustCompile(`(?:^|[\s(])(\d{4}-\d\d-\d\dT[\d:.]{8,}Z)`)

// NamedTimes returns the distinct times in some messages. A message can quote a text of the state machine, which has no fields for them.
func NamedTimes(messages ...string) (times []*hoistv1.NamedTime) {
	seen := map[string]bool{}
	for _, message := range messages {
		for _, match := range timePattern.FindAllStringSubmatch(message, -1) {
			if at, err := time.Parse(time.RFC3339, match[1]); err == nil && !seen[match[1]] {
				seen[match[1]], times = true, append(times, &hoistv1.NamedTime{Text: match[1], At: timestamppb.New(at)})
			}
		}
	}
	return times
}
