package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func scheduleOffAtCommand(flag string, at int64) fsm.Command {
	return fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{
		Flag: flag, Variant: "off", Base: "on", Levels: []model.Level{{At: model.Instant(at), Weight: 100_000}},
	}}
}

func TestGuard_EndsAtOnceIfKillHidesWholeWrite(t *testing.T) {
	put := func(flag string) fsm.Command { return putFlagCommand(t, flag) }
	edit, servesOff := putSplitOfFlagA(t, "r", "on", 50), put(flagServingOff("a"))
	for name, c := range map[string]struct {
		before []string
		write  fsm.Command
		want   model.GuardStatus
	}{
		"early schedule":                 {nil, devBatch(scheduleOffAtCommand("a", startMillis+10_000)), model.GuardNotMeasured},
		"beside a new flag":              {nil, devBatch(edit, put(flagServingOn("c", ""))), model.GuardRunning},
		"beside a deletion":              {nil, devBatch(edit, fsm.DeleteFlag{Scope: dev, Key: "b"}), model.GuardRunning},
		"same result as the kill":        {nil, servesOff, model.GuardRunning},
		"same result, with dependents":   {[]string{flagWithPrerequisites("b", "a")}, servesOff, model.GuardNotMeasured},
		"another off variant, all users": {nil, put(withOffVariantOn(flagServingOn("a", ""))), model.GuardNotMeasured},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.putFlags(c.before...)
			n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
			assert.Equal(t, c.want, n.guardStatus(n.applyWithOneMinuteGuard(c.write)))
		})
	}
}

func TestGuard_ScheduleDoesNotExposeSegmentWithSameKey(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(putSegmentCommand(t, `{"key":"s"}`))
	n.putFlags(flagOffIfAny("a", clauseInS), flagServingOn("s", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	write := devBatch(putSegmentCommand(t, `{"key":"s","include":["u"]}`), scheduleOffAtCommand("s", n.now+10_000))
	_, g := n.guard(n.applyWithOneMinuteGuard(write))
	assert.Contains(t, g.Unmeasured, "segment/s")
	assert.NotContains(t, g.Unmeasured, "flag/s")
}
