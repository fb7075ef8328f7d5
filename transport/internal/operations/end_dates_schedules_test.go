package operations_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/admission/restore"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func TestEndDates_KillsAndSchedules(t *testing.T) {
	t.Parallel()
	for _, kill := range []fsm.Command{fsm.Kill{Scope: dev, Key: "trial"}, fsm.KillRollouts{Scope: dev}} {
		runWithFakeClock(t, kill.Verb()+" holds the end of an exclusion", func(t *testing.T, f *fixture) {
			f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": dateIn(1)}))
			f.apply(kill)
			f.apply(fsm.Unkill{Scope: dev, Key: "trial"})
			f.passHours(2)
			f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": "", "globex": dateIn(1)}))
			f.passHours(1)
			require.False(t, f.servesOn(dev, "trial", "acme"))
			require.True(t, f.servesOn(dev, "trial", "globex"))
			require.Equal(t, "held", f.listedSchedules()[0].GetStatus())
			_, err := f.Schedules.Resume(t.Context(), f.request(f.admin), dev, f.listedSchedules()[0].GetId())
			require.NoError(t, err)
			require.True(t, f.servesOn(dev, "trial", "acme"))
			require.Empty(t, f.listedSchedules())
		})
	}
	runWithFakeClock(t, "a restore that keeps mitigations pauses a removed end of an exclusion", func(t *testing.T, f *fixture) {
		f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": dateIn(1), "globex": dateIn(1)}))
		backup, now := f.state(), time.Now()
		f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": evaluator.NoEndDate, "globex": ""}))
		restored, err := restore.Amend(backup, f.state(), restore.FromSurvivor(now), restore.Options{KeepMitigations: true},
			now.UnixMilli())
		require.NoError(t, err)
		env, _ := restored.Environment(dev.Tenant, dev.Environment)
		require.Equal(t, []string{"globex"}, env.PendingEndDates("flag/trial").Keys())
	})
	runWithFakeClock(t, "a suspension ends when the target gets the feature", func(t *testing.T, f *fixture) {
		f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": dateIn(1)}))
		f.apply(fsm.KillRollouts{Scope: dev})
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": ""}))
		f.passHours(1)
		require.False(t, f.servesOn(dev, "trial", "acme"))
	})
	runWithFakeClock(t, "a trial ends during a kill", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": dateIn(1)}))
		f.apply(fsm.Kill{Scope: dev, Key: "trial"})
		f.passHours(1)
		f.apply(fsm.Unkill{Scope: dev, Key: "trial"})
		require.False(t, f.servesOn(dev, "trial", "acme"))
	})
	runWithFakeClock(t, "pause, resume and delete", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": dateIn(1)}))
		id := f.listedSchedules()[0].GetId()
		for i, action := range []operations.ScheduleAction{f.Schedules.Pause, f.Schedules.Resume, f.Schedules.Delete} {
			out, err := action(t.Context(), f.request(f.admin), dev, id)
			require.NoError(t, err)
			require.Equal(t, []string{"paused", "waiting", ""}[i], out.GetSchedule().GetStatus())
			require.Equal(t, i != 1, f.willServeOn(dev, "trial", "acme", 2))
		}
		require.Empty(t, f.storedFlag(dev, "trial").Until)
	})
}

func TestEndDates_CreatedAsSchedules(t *testing.T) {
	t.Parallel()
	runWithFakeClock(t, "the date blocks no scheduled promotion", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"globex": ""}))
		f.mustPut(staging, datedFlag(t, enddate.Dates{"acme": ""}))
		f.apply(endSchedule(staging, "acme", 1))
		id := f.promoteAll(dev, staging)
		f.moveChange(f.caller("bob", model.RoleApprover), id, fsm.ChangeActionApprove)
		schedule := fsm.TransitionChange{ID: id, Action: fsm.ChangeActionSchedule, At: enddate.Parse(dateIn(2))}
		f.accepted(f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange, schedule))
	})
	runWithFakeClock(t, "a request is applied after its date", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": ""}))
		f.apply(fsm.OpenChange{Scope: dev, Title: "end", Commands: []fsm.Command{endSchedule(dev, "acme", 1)}})
		f.passHours(2)
		applied := f.moveChange(f.admin, f.env(dev).Changes()[0].ID, fsm.ChangeActionApply)
		require.Len(t, linesWith(applied.GetWarnings(), `leaves out "acme"`), 1)
		require.False(t, f.servesOn(dev, "trial", "acme"))
	})
	for _, key := range []string{"acme", "globex"} {
		runWithFakeClock(t, "a request for acme after a new date of "+key, func(t *testing.T, f *fixture) {
			keys := enddate.Dates{"acme": "", "globex": ""}
			f.mustPut(dev, datedFlag(t, keys))
			f.apply(fsm.OpenChange{Scope: dev, Title: "end", Commands: []fsm.Command{endSchedule(dev, "acme", 3)}})
			request := f.env(dev).Changes()[0]
			f.mustPut(dev, datedFlag(t, keys.With(enddate.Dates{key: dateIn(1)})))
			apply := fsm.TransitionChange{ID: request.ID, Action: fsm.ChangeActionApply}
			_, err := f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange, apply)
			require.Equal(t, key == "acme", err != nil, "%v", err)
			require.False(t, f.willServeOn(dev, "trial", key, 1))
			require.False(t, f.willServeOn(dev, "trial", "acme", 3))
		})
	}
}
