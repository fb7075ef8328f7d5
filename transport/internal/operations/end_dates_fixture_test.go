package operations_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/schedules/due"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// runWithFakeClock runs a subtest in which fixture.passHours takes no time.
func runWithFakeClock(t *testing.T, name string, test func(*testing.T, *fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f, _ := newGuardedFixture(t)
			test(t, f)
		})
	})
}

// passHours advances the fake clock, and runs the due steps after each hour, as the controller does.
func (f *fixture) passHours(hours int) {
	for range hours {
		time.Sleep(time.Hour)
		for _, scope := range []model.Scope{dev, staging} {
			steps, _ := due.List(f.env(scope), time.Now().UnixMilli())
			for _, s := range steps {
				if s.Schedule != nil {
					f.applyAsSystem(fsm.AdvanceSchedule{Scope: scope, Flag: s.Schedule.Flag, ID: s.Schedule.Schedule.ID})
				} else if s.Expiry != "" {
					require.True(f.t, f.applyAsSystem(fsm.ExpireKeys{Scope: scope, Node: s.Expiry}).Changed)
				}
			}
		}
	}
}

func dateIn(hours int) string {
	return enddate.Format(time.Now().Add(time.Duration(hours) * time.Hour).UnixMilli())
}

// datedFlag returns the flag "trial", which serves "on" only to the keys. A key with an empty date has none.
func datedFlag(t *testing.T, keys enddate.Dates) *evaluator.Flag {
	flag := trialFlag(t, `"`+strings.Join(keys.Keys(), `","`)+`"`)
	if flag.Until = keys.Filter(func(key string) bool { return keys[key] != "" }); len(keys) == 0 {
		flag.Rules = nil
	}
	return flag
}

// excludingFlag is datedFlag for a flag that serves "on" to all other users.
func excludingFlag(t *testing.T, keys enddate.Dates) *evaluator.Flag {
	flag := datedFlag(t, keys)
	flag.Rules[0].ID, flag.Rules[0].Then.Variant, flag.Default.Variant = "targets-off", "off", "on"
	return flag
}

func (f *fixture) servesOn(scope model.Scope, flag, key string) bool {
	return f.env(scope).Snapshot().Evaluate(flag, evaluator.NewContext(key)).Variant == "on"
}

func (f *fixture) willServeOn(scope model.Scope, flag, key string, hours int) bool {
	at := time.Now().Add(time.Duration(hours) * time.Hour)
	out, err := operations.EvaluateFuture(f.t.Context(), nil, f.state(), scope, flag, evaluator.NewContext(key), "at", at)
	require.NoError(f.t, err)
	return out.GetEvaluations()[0].GetVariant() == "on"
}

func (f *fixture) listedSchedules() []*hoistv1.Schedule {
	list, _, err := operations.ListSchedules(f.env(dev), "", "", operations.Page{})
	require.NoError(f.t, err)
	return list
}

// hourlyTrials returns keys of which one ends in each of the next hours.
func hourlyTrials(count int) enddate.Dates {
	keys := enddate.Dates{}
	for i := 1; i <= count; i++ {
		keys[fmt.Sprint("customer-", i)] = dateIn(i)
	}
	return keys
}

// endSchedule returns the command that sets the end date of a target as a schedule.
func endSchedule(scope model.Scope, key string, hours int) fsm.Command {
	return fsm.PutSchedule{Scope: scope, Schedule: &model.Schedule{
		Flag:         "trial",
		Action:       model.ActionRemoveTarget,
		TargetingKey: key,
		Start:        model.Instant(enddate.Parse(dateIn(hours))),
		Permanent:    true,
	}}
}

func (f *fixture) reloadSnapshot() {
	var snapshot bytes.Buffer
	require.NoError(f.t, f.state().Save(&snapshot))
	require.NoError(f.t, f.cfg.Store.Load(&snapshot))
}
