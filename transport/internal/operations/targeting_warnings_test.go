package operations_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

const (
	checkoutServingOn       = `"enabled":true,"off":"off","default":{"variant":"on"}`
	checkoutDisabledWithOff = `"enabled":false,"off":"off","default":{"variant":"off"}`

	checkoutPilotRule = `,"rules":[{"id":"pilot","if":[{"attribute":"team","operator":"in","values":["qa"]}],"then":{"variant":"on"}}]`
)

func TestTargetingWarning_ReportsFlagThatServesOneVariant(t *testing.T) {
	t.Parallel()
	const (
		sameAsOn  = "the targets and rules of flag checkout make no difference, because its default also serves on"
		sameAsOff = "the targets and rules of flag checkout make no difference, because its default also serves off"
		remedy    = "; to serve on only to their users: hoist flag set checkout"
		noOff     = `"enabled":true,"default":{"variant":"on"}`
	)
	for name, c := range map[string]struct{ before, after, want string }{
		"enabled for no users": {checkoutDisabledWithOff, checkoutServingOff, "flag checkout is enabled, but all users still get its " +
			"off variant off; add a target or a rule, start a rollout, or change the default"},
		"enabled for all users":  {checkoutDisabled, checkoutServingOn, ""},
		"enabled for some users": {checkoutDisabledWithOff, checkoutServingOff + checkoutPilotRule, ""},
		"enabled with a redundant rule": {checkoutDisabled + checkoutPilotRule, checkoutServingOn + checkoutPilotRule,
			sameAsOn + remedy + " --default off"},
		"redundant rule": {checkoutServingOn, checkoutServingOn + checkoutPilotRule, sameAsOn + remedy + " --default off"},
		"redundant rule of a disabled flag": {checkoutDisabled, checkoutDisabled + checkoutPilotRule,
			sameAsOn + remedy + " --enabled --default off"},
		"rule that serves the off variant": {checkoutServingOff, checkoutServingOff + checkoutStaffRule, sameAsOff},
		"no off variant":                   {noOff, noOff + checkoutPilotRule, sameAsOn},
		"pilot ends with a new default":    {checkoutServingOff + checkoutPilotRule, checkoutServingOn + checkoutPilotRule, ""},
		"archived":                         {checkoutServingOn, checkoutServingOn + checkoutPilotRule + `,"archived":true`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.putFlags(dev, checkoutFlagWith(t, c.before))
			requireWarning(t, c.want, f.mustPut(dev, checkoutFlagWith(t, c.after)), problem.ServesNobody, problem.NoDifference)
		})
	}
}

func TestTargetingWarning_OmitsFlagWithOneVariantOrRollout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	single := decodeFlag(t, `{"key":"single","type":"string","enabled":true,"variants":[{"key":"on","value":"blue"}],
		"default":{"variant":"on"}`+checkoutPilotRule+`}`)
	requireWarning(t, "", f.mustPut(dev, single), problem.NoDifference)

	startCheckoutRollout(f)
	// The rule keeps its users out of the rollout.
	requireWarning(t, "", f.mustPut(dev, checkoutFlagWith(t, checkoutServingOff+checkoutStaffRule)), problem.NoDifference)
}

func TestTargetingWarning_ReportsRedundantRuleWhenEnablingIsScheduled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutDisabled+checkoutPilotRule))
	out, err := f.Schedules.Create(t.Context(), f.request(f.admin), dev,
		&operations.ScheduleRequest{Flag: "checkout", Action: "ENABLE", Start: hoursAhead(1).Format(time.RFC3339)})
	require.NoError(t, err)
	requireWarning(t, "the targets and rules of flag checkout make no difference, because its default also serves on; "+
		"to serve on only to their users: hoist flag set checkout --default off", out.GetReceipt(), problem.NoDifference)
}

func TestLostLaunchWarning_NamesScheduleThatOnlyEnablesFlag(t *testing.T) {
	t.Parallel()
	const (
		lost  = "schedule ID will no longer release flag checkout: it only enables the flag, whose default is now off"
		early = "schedule ID releases flag checkout before this request starts, so the request will fail or return users to off; " +
			"delete the schedule, or start earlier"
	)
	once := operations.ScheduleRequest{Action: "ENABLE", Start: hoursAhead(2).Format(time.RFC3339)}
	window := once
	window.End = hoursAhead(3).Format(time.RFC3339)
	recurring := window
	recurring.Cron = "* * * * *"
	for name, c := range map[string]struct {
		before, after string
		schedule      operations.ScheduleRequest
		options       *writeOptions
		want          string
	}{
		"direct write":                       {checkoutDisabled, checkoutServingOff, once, nil, lost},
		"request before the launch":          {checkoutDisabled, checkoutServingOff, once, startingIn("pilot", 1), lost},
		"request after the launch":           {checkoutDisabled, checkoutServingOff, once, startingIn("pilot", 4), early},
		"request after the window":           {checkoutDisabled, checkoutServingOff, window, startingIn("pilot", 4), ""},
		"request after a recurring schedule": {checkoutDisabled, checkoutServingOff, recurring, startingIn("pilot", 4), early},
		"already enabled":                    {checkoutServingOn, checkoutServingOff, once, nil, ""},
		"still disabled":                     {checkoutDisabled, checkoutDisabledWithOff, once, nil, lost},
		"default was off":                    {checkoutDisabledWithOff, checkoutServingOff, once, nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.putFlags(dev, checkoutFlagWith(t, c.before))
			id := createCheckoutSchedule(f, c.schedule)
			if c.schedule.Cron != "" { // the controller computes the first run
				f.applyAsSystem(fsm.AdvanceSchedule{Scope: dev, Flag: "checkout", ID: id, Next: model.Instant(hoursAhead(2).UnixMilli())})
			}
			warnings := warningsWithCode(f.mustPut(dev, checkoutFlagWith(t, c.after), c.options), problem.Scheduled)
			require.Equal(t, strings.Replace(c.want, "ID", id, 1), strings.Join(linesWith(warnings, " release"), "\n"))
		})
	}
}

func TestLostLaunchWarning_IgnoresOverridesThatDoNotWaitToEnable(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutDisabled))
	createCheckoutSchedule(f, operations.ScheduleRequest{Action: "ENABLE", Start: hoursAhead(1).Format(time.RFC3339)})
	f.apply(fsm.Kill{Scope: dev, Key: "checkout"}) // it stops that schedule
	createCheckoutSchedule(f, operations.ScheduleRequest{Action: "DISABLE", Start: hoursAhead(2).Format(time.RFC3339)})
	requireLines(t, 0, f.mustPut(dev, checkoutFlagWith(t, checkoutServingOff)).GetWarnings(), " release")
}

func TestLostLaunchWarning_OmitsNewFlag(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: checkoutFlagWith(t, checkoutDisabled)}, fsm.PutSchedule{Scope: dev,
		Schedule: &model.Schedule{Flag: "checkout", Action: model.ActionEnable, Start: model.Instant(hoursAhead(1).UnixMilli())}})
	require.Empty(t, f.moveChange(f.admin, id, fsm.ChangeActionApply).GetWarnings())
}
