package model_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

const (
	monday  = `"2030-12-02T06:00:00.000Z"`
	tuesday = `"2030-12-03T06:00:00.000Z"`

	oneTimeSchedule = `{"flag":"checkout","action":"ENABLE","start":` + monday + `}`
	fileSchedule    = `{"flag":"checkout","variant":"new","base":"old",
		"levels":[{"at":` + monday + `,"weight":10000},{"at":` + tuesday + `,"weight":100000}]}`
)

func TestScheduleCheck_NamesInvalidField(t *testing.T) {
	metadata := func(n int) string {
		entries := jsonList(n, `"key-%d":"value"`)
		return `"metadata":{` + entries[1:len(entries)-1] + `}`
	}
	assertProblems(t, oneTimeSchedule, (*model.Schedule).Check, map[string]string{
		`"action":"RESTART"`:             "/action",
		`"start":""`:                     "/startTime",
		`"start":"2030-12-02T06:00:00Z"`: "/startTime",
		`"end":` + tuesday:               valid,
		`"end":` + monday:                "/endTime",
		`"start":"","cron":"0 9 * * 1"`:  valid,
		`"cron":"0 0 9 * * 1"`:           "/cron",
		`"land":true`:                    valid,
		`"land":true,"end":` + tuesday:   "/land",
		`"land":true,"cron":"0 9 * * 1"`: "/land",
		`"rule":"staff"`:                 "/rule",
		`"hash":"crc"`:                   "/hash",
		`"levels":[{}]`:                  "/levels",
		metadata(16):                     valid,
		metadata(17):                     "/metadata",

		`"action":"SET_VALUE"`:                                "/targetValue",
		`"action":"SET_VALUE","variant":"a b"`:                "/targetValue",
		`"action":"SET_VALUE","variant":"new","rule":"staff"`: valid,
		`"action":"SET_VALUE","value":5`:                      valid,
		`"action":"SET_PERCENTAGE","weight":100000`:           valid,
		`"action":"SET_PERCENTAGE","weight":100001`:           "/targetPercentage",
		`"action":"SET_PERCENTAGE","weight":-1`:               "/targetPercentage",
		`"action":"SET_PERCENTAGE","base":"a b"`:              "/base",
	})
	assertProblems(t, fileSchedule, (*model.Schedule).Check, map[string]string{
		`"base":"new"`:      "/base",
		`"levels":[]`:       "/levels",
		`"start":` + monday: "/action",
		`"land":true`:       "/action",
		`"value":5`:         "/action",
		`"weight":5`:        "/action",
		`"levels":[{"at":` + monday + `},{"at":` + monday + `}]`: "/levels/1/at",
	})
}

func TestSchedule_ServesItsCurrentLevel(t *testing.T) {
	s, err := model.DecodeSchedule([]byte(fileSchedule))
	require.NoError(t, err)
	const mondayMillis = 1_922_421_600_000
	require.Equal(t, monday, fmt.Sprintf("%q", model.Instant(mondayMillis)))
	for now, percent := range map[int64]int{mondayMillis - 1: 0, mondayMillis: 10, mondayMillis + 24*hour: 100} {
		users := usersOfNew(t, s.EffectAt(&model.Progress{On: true, Reached: s.Reached(now)}))
		assert.InDelta(t, sampleSize*percent/100, len(users), sampleError, model.Instant(now))
	}
}

func TestSchedule_HasEffectUnlessWaitingOrSuspended(t *testing.T) {
	running := model.Progress{On: true}
	for _, c := range []struct {
		schedule string
		progress model.Progress
		want     string
	}{
		{`"action":"DISABLE"`, model.Progress{}, "old"},
		{`"action":"DISABLE"`, running, "off"},
		{`"action":"DISABLE"`, model.Progress{On: true, State: model.SchedulePaused}, "off"},
		{`"action":"DISABLE"`, model.Progress{On: true, State: model.ScheduleSuspended}, "old"},
		{`"action":"REMOVE_TARGET","variant":"new"`, model.Progress{On: true}, "old"},
		{`"action":"SET_VALUE","variant":"new"`, running, "new"},
		{`"action":"SET_VALUE","variant":"new","rule":"staff"`, running, "old"},
		{`"action":"SET_PERCENTAGE","variant":"new","base":"old","weight":100000`, running, "new"},
		{`"action":"SET_PERCENTAGE","variant":"new","base":"old","weight":99999`, running, "old"}, // a split needs a key
	} {
		s := decode[model.Schedule](t, oneTimeSchedule, "{"+c.schedule+"}")
		override := model.Override{Owner: s.Owner(), Controls: s.RolloutTarget(), Effect: s.EffectAt(&c.progress)}
		assert.Equal(t, c.want, servedTo(t, checkoutFlag(t, staffRule), "", override).Variant, c)
	}
}

func TestSchedule_ReportsStatusAndNextRun(t *testing.T) {
	const window, recurring, none = `{"end":` + tuesday + `}`, `{"cron":"0 9 * * 1"}`, `""`
	for _, c := range []struct {
		schedule, progress, wantStatus, wantNext string
		done                                     bool
	}{
		{`{}`, `{}`, "waiting", monday, false},
		{`{}`, `{"on":true,"reached":1}`, "active", none, true},
		{window, `{"on":true,"reached":1}`, "active", tuesday, false},
		{window, `{"on":true,"reached":1,"state":"paused"}`, "paused", none, true},
		{window, `{"reached":2}`, "ended", none, true},
		{recurring, `{}`, "waiting", none, false},
		{recurring, `{"next":` + tuesday + `}`, "waiting", tuesday, false},
		{recurring, `{"over":true}`, "ended", none, true},
	} {
		o := &model.Override{
			Schedule: decode[model.Schedule](t, oneTimeSchedule, c.schedule),
			Progress: decode[model.Progress](t, c.progress),
		}
		assert.Equal(t, []any{c.wantStatus, c.wantNext, c.done}, []any{o.ScheduleStatus(), fmt.Sprintf("%q", o.Next()), o.Done()}, c)
	}
}

func TestProgress_KeepsLast20Occurrences(t *testing.T) {
	var p model.Progress
	for revision := range uint64(21) {
		p = p.Note(model.Occurrence{Revision: revision})
	}
	require.Len(t, p.Runs, 20)
	assert.Equal(t, uint64(1), p.Runs[0].Revision)
}
