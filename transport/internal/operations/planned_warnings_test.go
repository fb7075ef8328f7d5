package operations_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

func withName(f *evaluator.Flag) *evaluator.Flag {
	f.Name = "New name"
	return f
}

func TestOverridingWarning_NamesThePlannedChange(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		enabled bool
		plan    func(f *fixture) string
		want    string
	}{
		"request that enables": {false, func(f *fixture) string {
			return f.scheduleApproved(1, fsm.SetEnabled{Key: "sale", Enabled: true})
		}, "kill the flag or cancel the request: hoist change cancel "},
		"request that enables and rolls out": {false, func(f *fixture) string {
			return f.scheduleApproved(1, fsm.SetEnabled{Key: "sale", Enabled: true}, canaryStart(t, dev, "sale"))
		}, "kill the flag or cancel the request: hoist change cancel "},
		"request that disables": {true, func(f *fixture) string {
			return f.scheduleApproved(1, fsm.SetEnabled{Key: "sale"})
		}, "to prevent that: hoist change cancel "},
		"promotion": {false, func(f *fixture) string {
			f.putFlags(staging, flagServing(t, "sale", "on"))
			f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
			f.apply(fsm.OpenPromotion{Scope: dev, Source: "staging", Type: fsm.PromotionFull, Force: true,
				StartAt: hoursAhead(1).UnixMilli()})
			id := f.env(dev).Changes()[0].ID
			f.moveChange(f.admin, id, fsm.ChangeActionValidate)
			return id
		}, "hoist promotion cancel "},
		"request for another part": {false, func(f *fixture) string {
			renamed := withName(f.storedFlag(dev, "sale"))
			return f.scheduleApproved(1, fsm.PutFlag{Flag: renamed})
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.putFlags(dev, flagServing(t, "sale", "off"))
			f.apply(fsm.SetEnabled{Scope: dev, Key: "sale", Enabled: c.enabled})
			id := c.plan(f)
			warnings := f.mustSetEnabled(dev, "sale", c.enabled).GetWarnings()
			if c.want == "" {
				require.Empty(t, warnings)
			} else {
				requireLines(t, 1, warnings, c.want+id)
				subject := "(promotion " + id + "|change request " + id + ` \("setup"\))`
				require.Regexp(t, `^scheduled: `+subject+` (en|dis)ables flag sale at `, warnings[0])
			}
		})
	}
}

func TestOverridingWarning_NamesThePartThatIsReplaced(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "sale", "off"))
	f.apply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "sale", Action: model.ActionValue, Variant: "off",
		Start: model.Instant(hoursAhead(1).UnixMilli())}})
	requireLines(t, 1, f.mustPut(dev, flagServing(t, "sale", "on")).GetWarnings(), "changes the default of flag sale at ")
	require.Empty(t, f.mustPut(dev, withName(flagServing(t, "sale", "on"))).GetWarnings())
}

// A schedule from the flag files starts from the flag's default, so its levels do not undo a write of both.
func TestOverridingWarning_IsOmittedForScheduleFromFlagFiles(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	files := func(base, variant string) *hoistv1.Manifest {
		schedule := &model.Schedule{Flag: "sale", Base: base, Variant: variant,
			Levels: []model.Level{{At: model.Instant(hoursAhead(1).UnixMilli()), Weight: 10_000}}}
		manifest := manifestOfFlags(flagServing(t, "sale", base))
		manifest.Schedules, manifest.StatesSchedules = [][]byte{model.MustEncode(schedule)}, true
		return manifest
	}
	f.mustApplyFiles(dev, files("on", "off"))
	opened := f.mustApplyFiles(dev, files("off", "on"), &writeOptions{ChangeTitle: "reverse"}).GetReceipt()
	requireWarning(t, "", opened, problem.Scheduled)
	applied := f.moveChange(f.admin, opened.GetChangeId(), fsm.ChangeActionApply)
	requireWarning(t, "", applied, problem.Scheduled)
	require.Equal(t, "off", f.storedFlag(dev, "sale").Default.Variant)
}

func TestKillAll_NamesTheLaunchesThatItStops(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "sale", "off"))
	id := f.scheduleApproved(1, canaryStart(t, dev, "sale"))
	for _, dryRun := range []bool{true, false} {
		out, err := f.Rollouts.KillAll(t.Context(), f.request(f.admin, &hoistv1.WriteOptions{DryRun: dryRun}),
			&hoistv1.KillRolloutsRequest{Environment: "dev"})
		require.NoError(t, err)
		require.Len(t, out.GetReceipt().GetWarnings(), 1)
		require.Regexp(t, `^request "setup" is held, .*: hoist flag schedule resume `+id, out.GetReceipt().GetWarnings()[0])
		f.holdPlans()
		require.Equal(t, dryRun, f.storedChange(id).Status == fsm.ChangeScheduled)
	}
}

func TestEnvironments_OrderListsThePoliciesThatItChanges(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, dryRun := range []bool{true, false} {
		warnings := f.accepted(f.Environments.Order(t.Context(), f.request(f.admin, &hoistv1.WriteOptions{DryRun: dryRun}),
			[]string{"production", "staging", "dev"})).GetWarnings()
		require.Len(t, warnings, 4)
		requireLines(t, 1, warnings, "policy changed: the promotion source of production: staging → none")
		requireLines(t, 1, warnings, "the required approvals of dev: 0 → 1")
	}
}

func TestHeldWarning_NamesOnlyTheRequestsThatRaise(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "sale", "on"))
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	rename := f.mustPut(dev, withName(flagServing(t, "sale", "on")), startingIn("Rename", 1)).GetChangeId()
	f.moveChange(f.caller("lead", model.RoleApprover), rename, fsm.ChangeActionApprove)
	require.Empty(t, linesWith(f.mustSetEnabled(dev, "sale", false, &hoistv1.WriteOptions{Comment: "errors"}).GetWarnings(), rename))
	f.holdPlans()
	require.Equal(t, fsm.ChangeScheduled, f.storedChange(rename).Status)
}

func TestOverridingWarning_IsOmittedForNewFlagAndScheduledRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.scheduleRequest(3, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "new")})
	requireWarning(t, "", f.mustPut(dev, booleanFlag(t, "new")), problem.Scheduled)

	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	createCheckoutSchedule(f,
		operations.ScheduleRequest{Action: "SET_VALUE", Value: new(evaluator.String("off")), Start: hoursAhead(2).Format(time.RFC3339)})
	launch := checkoutFlagWith(t, checkoutServingOn)
	requireLines(t, 1, f.mustPut(dev, launch, &writeOptions{ChangeTitle: "any time"}).GetWarnings(), "changes the default")
	requireLines(t, 0, f.mustPut(dev, launch, startingIn("launch", 1)).GetWarnings(), "changes the default")
}
