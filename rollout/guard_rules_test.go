package rollout_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestGuard_RevertKeepsKillOfFlagThatScheduleEnables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOperator(t, sequence{version: fsm.StateVersion})
		defer o.close()
		f := newColorFlag("search", "blue")
		f.Enabled = false
		o.mustApply(fsm.PutFlag{Scope: dev, Flag: f})
		o.mustApply(fsm.Kill{Scope: dev, Key: "payments"})
		o.mustApply(fsm.PutSchedule{
			Scope: dev, Schedule: &model.Schedule{Flag: f.Key, Action: model.ActionEnable, Start: instantIn(time.Second)},
		})
		o.advanceAndRecord(2 * time.Second)
		f.Prerequisites = prerequisiteOn("payments")
		write := o.send(fsm.PutFlag{Scope: dev, Flag: f}, &model.GuardOptions{For: 60_000}, "flag edit")
		o.setMetricProvider(constantProvider(1))
		o.advanceAndRecord(time.Minute)
		require.Equal(t, model.GuardConflict, o.guards()[0].Status)
		require.Equal(t, write.served, o.lastFrame().served)
	})
}

// The segment payers consists of the users of the flag payments, and beta is a list.
func TestGuard_DoesNotPassRuleThatKillTurnedOff(t *testing.T) {
	for _, c := range []struct {
		flag, serves, segment string
		want                  model.GuardStatus
	}{
		{"search", "blue", "payers", model.GuardInconclusive}, // adds a rule that matches no user
		{"theme", "off", "", model.GuardInconclusive},         // removes such a rule
		{"theme", "off", "beta", model.GuardPassed},           // replaces it with a rule that matches
		{"search", "green", "payers", model.GuardPassed},      // also changes the default
	} {
		synctest.Test(t, func(t *testing.T) {
			o := newOperator(t, sequence{version: fsm.StateVersion})
			defer o.close()
			f := newColorFlag(c.flag, c.serves)
			if c.segment != "" {
				f.Rules = segmentRules(c.segment, "green")
			}
			o.send(fsm.PutFlag{Scope: dev, Flag: f}, &model.GuardOptions{For: 60_000}, "flag edit")
			o.send(fsm.Kill{Scope: dev, Key: "payments"}, nil, "flag kill")
			o.advanceAndRecord(2 * time.Minute)
			require.Equal(t, c.want, o.guards()[0].Status, "%+v", c)
		})
	}
}
