package effect

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// weeklyCron matches a cron expression with one time of day, and a list or a range of weekdays.
var weeklyCron = regexp.MustCompile(`^(\d\d?) (\d\d?) \* \* (\*|[0-7]-[0-7]|[0-7](?:,[0-7])*)$`)

var weekdayWords = strings.NewReplacer("*", "every day", "-", " to ", ",", " and ", "0,6", "Saturday and Sunday",
	"0", "Sunday", "1", "Monday", "2", "Tuesday", "3", "Wednesday", "4", "Thursday", "5", "Friday", "6", "Saturday", "7", "Sunday")

// cronText returns when a schedule recurs, such as "09:00 UTC (Monday to Friday)". It quotes an expression that has no such wording.
func cronText(s *model.Schedule) string {
	fields := weeklyCron.FindStringSubmatch(s.Cron)
	if fields == nil {
		return quote(strings.TrimSpace(s.Cron + " " + s.Zone))
	}
	return fmt.Sprintf("%02s:%02s %s (%s)", fields[2], fields[1], cmp.Or(s.Zone, "UTC"), weekdayWords.Replace(fields[3]))
}
