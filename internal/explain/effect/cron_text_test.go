package effect

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestCronText_NamesTimeAndWeekdays(t *testing.T) {
	for cron, want := range map[string]string{
		"5 9 * * 1-5":   "09:05 UTC (Monday to Friday)",
		"30 17 * * 0,6": "17:30 UTC (Saturday and Sunday)",
		"0 0 * * 7":     "00:00 UTC (Sunday)",
		"0 9 1 * *":     "`0 9 1 * *`",
		"*/5 9 * * *":   "`*/5 9 * * *`",
	} {
		assert.Equal(t, want, cronText(&model.Schedule{Cron: cron}))
	}
}
