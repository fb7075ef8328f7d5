package operations_test

import (
	"strings"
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

func TestApproverWarnings_CountKnownApprovers(t *testing.T) {
	t.Parallel()
	const warning = "too few approvers"
	f := newFixture(t)
	setRequired := func(approvals int, options ...*writeOptions) *hoistv1.Receipt {
		policy := model.Policy{RequiredApprovals: &approvals}
		return f.accepted(f.Environments.SetPolicy(t.Context(), f.request(f.admin, options...), staging, policy, false, nil))
	}
	first, retry := f.racedRetry(func() *hoistv1.Receipt { return setRequired(2, &writeOptions{RequestId: "policy"}) })
	requireLines(t, 1, first.GetWarnings(), "staging requires 2 approvals, and 1 known user may approve")
	require.Empty(t, retry.GetWarnings())
	requireLines(t, 0, setRequired(1).GetWarnings(), warning)

	opened := f.mustPut(staging, booleanFlag(t, "pay"), &writeOptions{ChangeTitle: "launch"})
	requireLines(t, 1, opened.GetWarnings(), "requires 1 approval, and 0 known users other than the author may approve")
	edit := &writeOptions{ChangeId: opened.GetChangeId()}
	requireLines(t, 1, f.mustPut(staging, booleanFlag(t, "cart"), edit).GetWarnings(), warning)
	requireLines(t, 0, f.mustPut(staging, booleanFlag(t, "search")).GetWarnings(), warning)

	f.cfg.Auth.NoAuth = true
	requireLines(t, 0, setRequired(3).GetWarnings(), warning)
}

func TestChangeWarnings_NameReplacedWrite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1")})
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "pay", "a")},
		fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1", "user-2")})
	putSegment := func(key string, options *writeOptions) []string {
		return f.accepted(f.Items.PutSegment(t.Context(), f.request(f.admin, options), dev, segmentOfKeys("beta", key))).GetWarnings()
	}
	requireLines(t, 0, f.mustPut(dev, booleanFlag(t, "pay", "b"), &writeOptions{ChangeId: id}).GetWarnings(), "replaced:")
	warnings := putSegment("user-3", &writeOptions{ChangeId: id})
	requireLines(t, 1, linesWith(warnings, "included +1"), "replaced: this write replaces the request's earlier write to segment beta (")
	requireLines(t, 0, putSegment("user-4", &writeOptions{ChangeId: id, ReplaceChange: true}), "replaced:")
}

func TestChangeWarnings_ReportClearedApprovals(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	approver := f.caller("approver", model.RoleApprover)
	id := f.mustPut(staging, booleanFlag(t, "pay"), startingIn("launch", 1)).GetChangeId()
	f.moveChange(approver, id, fsm.ChangeActionApprove)
	requireLines(t, 1, f.mustPut(staging, booleanFlag(t, "cart"), &writeOptions{ChangeId: id}).GetWarnings(),
		"approvals cleared: the request must be approved again, and is not scheduled until then")
}

func TestChangeWarnings_ReportChangedOrder(t *testing.T) {
	t.Parallel()
	const warning = "order changed"
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-0")})
	f.putFlags(dev, booleanFlag(t, "pay"))
	add := func(key string, options *writeOptions) string {
		return f.accepted(f.editMembers(f.request(f.admin, options), dev, "beta", []string{key}, nil)).GetChangeId()
	}
	add("user-1", startingIn("fixed", 4))
	f.mustSetEnabled(dev, "pay", false, startingIn("unrelated", 5))
	kill := f.openChangeOf(dev, fsm.Kill{Scope: dev, Key: "pay", Reason: "end of life"})
	f.scheduleChangeAt(kill, hoursAhead(3))
	id := add("user-2", &writeOptions{ChangeTitle: "moved"})

	requireLines(t, 0, f.scheduleChangeAt(id, hoursAhead(6)).GetWarnings(), warning)
	requireLines(t, 0, f.scheduleChangeAt(id, hoursAhead(7)).GetWarnings(), warning)
	earlier := linesWith(f.scheduleChangeAt(id, hoursAhead(1)).GetWarnings(), warning)
	require.Len(t, earlier, 1)
	require.Regexp(t, `"fixed".* now after this request`, earlier[0])
	requireLines(t, 1, f.scheduleChangeAt(id, hoursAhead(6)).GetWarnings(), "which is now before this request")
	requireLines(t, 0, f.scheduleChangeAt(kill, hoursAhead(8)).GetWarnings(), warning)

	removeTime := f.request(f.admin, &writeOptions{ChangeId: id, StartAt: "none"})
	requireLines(t, 0, f.accepted(f.editMembers(removeTime, dev, "beta", []string{"user-3"}, nil)).GetWarnings(), warning)
}

func TestChangeWarnings_ReportCertainConflictOnce(t *testing.T) {
	t.Parallel()
	for _, scope := range []model.Scope{dev, staging} { // only dev schedules a request without an approval
		f := newFixture(t)
		f.putFlags(scope, booleanFlag(t, "pay"))
		first := f.mustPut(scope, booleanFlag(t, "pay", "web"), startingIn("first", 1)).GetChangeId()
		f.moveChange(f.caller("approver", model.RoleApprover), first, fsm.ChangeActionApprove)
		dryRun := startingIn("second", 2)
		dryRun.DryRun = true
		requireLines(t, 1, f.mustPut(scope, booleanFlag(t, "pay", "shop"), dryRun).GetWarnings(), "will fail at its")
		options := startingIn("second", 2)
		options.RequestId = "second"
		opened, retry := f.racedRetry(func() *hoistv1.Receipt { return f.mustPut(scope, booleanFlag(t, "pay", "shop"), options) })
		requireLines(t, 1, opened.GetWarnings(), "will fail at its")
		require.Empty(t, retry.GetWarnings())
		require.Nil(t, retry.GetEffect())
		require.Empty(t, f.moveChange(f.admin, opened.GetChangeId(), fsm.ChangeActionCancel).GetWarnings())
	}
}

func TestDuplicateWarning_NamesRequestWithSameDiff(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first := f.mustPut(staging, booleanFlag(t, "pay"), &writeOptions{ChangeTitle: "first"}).GetChangeId()
	second := f.mustPut(staging, booleanFlag(t, "pay"), &writeOptions{ChangeTitle: "second"})
	requireLines(t, 1, second.GetWarnings(), "duplicate: the open change request "+first)
	approved := f.moveChange(f.caller("approver", model.RoleApprover), second.GetChangeId(), fsm.ChangeActionApprove)
	requireLines(t, 0, approved.GetWarnings(), "duplicate:")
	for range 2 {
		receipt, _, err := f.Changes.OpenPromotion(t.Context(), f.request(f.admin, &writeOptions{DryRun: true}),
			&hoistv1.CreatePromotionRequest{SourceEnvironment: "dev", TargetEnvironment: "staging", PromotionType: "FULL"})
		requireLines(t, 0, f.accepted(receipt, err).GetWarnings(), "duplicate:")
		f.promoteAll(dev, staging)
	}
}

func TestOutdatedWarning_NamesRequestThatLosesApprovals(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: staging, Segment: segmentOfKeys("beta", "user-1")})
	id := f.openChangeOf(staging, fsm.PutFlag{Scope: staging, Flag: flagForSegment(t, "pay", "beta")})
	f.moveChange(f.admin, id, fsm.ChangeActionApprove)
	first, retry := f.racedRetry(func() *hoistv1.Receipt {
		req := f.request(f.admin, &writeOptions{RequestId: "edit"})
		return f.accepted(f.editMembers(req, staging, "beta", []string{"user-2"}, []string{"absent"}))
	})
	requireLines(t, 1, first.GetWarnings(), "open request:")
	require.Empty(t, retry.GetWarnings())
}

func TestOutdatedWarning_FollowsPlansThatRevealARequest(t *testing.T) {
	t.Parallel()
	for name, enableLater := range map[string]func(f *fixture, key string) *hoistv1.Receipt{
		"schedule": func(f *fixture, key string) *hoistv1.Receipt {
			out, err := f.Schedules.Create(t.Context(), f.request(f.admin), dev,
				&operations.ScheduleRequest{Flag: key, Action: "ENABLE", Start: hoursAhead(1).Format(time.RFC3339)})
			return f.accepted(out.GetReceipt(), err)
		},
		"request": func(f *fixture, key string) *hoistv1.Receipt {
			id := f.mustSetEnabled(dev, key, true, startingIn("launch", 1)).GetChangeId()
			return f.moveChange(f.caller("lead", model.RoleApprover), id, fsm.ChangeActionApprove)
		},
	} {
		f := newFixture(t)
		f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		pay, other := flagServing(t, "pay", "off"), flagServing(t, "other", "on")
		pay.Enabled, other.Enabled = false, false
		f.putFlags(dev, pay, other)
		pay.Default = &evaluator.Serve{Variant: "on"}
		id := f.mustPut(dev, pay, &writeOptions{ChangeTitle: "no user is affected"}).GetChangeId()
		f.moveChange(f.caller("bob", model.RoleApprover), id, fsm.ChangeActionApprove)
		require.Empty(t, linesWith(enableLater(f, "other").GetWarnings(), "open request:"), name)
		requireLines(t, 1, linesWith(enableLater(f, "pay").GetWarnings(), "open request:"), id)
	}
}

func TestChangeWarnings_AreOmittedIfActionChangesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(2)}})
	id := f.mustPut(staging, booleanFlag(t, "pay"), startingIn("launch", 1)).GetChangeId()
	f.putFlags(staging, flagServing(t, "pay", "off"))
	approver := f.caller("approver", model.RoleApprover)
	requireLines(t, 1, f.moveChange(approver, id, fsm.ChangeActionApprove).GetWarnings(), "will fail at its start time")
	require.Empty(t, f.moveChange(approver, id, fsm.ChangeActionApprove).GetWarnings())
}

func TestBlockedWarning_NamesScheduledPromotionToItsReaders(t *testing.T) {
	t.Parallel()
	for _, mayRead := range []bool{true, false} {
		f := newFixture(t)
		f.putFlags(dev, booleanFlag(t, "pay"))
		id := f.promoteAll(dev, staging)
		approved := f.moveChange(f.caller("approver", model.RoleApprover), id, fsm.ChangeActionApprove)
		scheduled := f.scheduleChangeAt(id, hoursAhead(1))
		editor := f.admin
		if !mayRead {
			editor = f.editorOf("dev")
		}
		warnings := f.accepted(f.Items.PutFlag(t.Context(), f.request(editor), dev, flagServing(t, "pay", "off"))).GetWarnings()
		require.Equal(t, mayRead, len(linesWith(linesWith(warnings, "promotion "+id), "will fail at its scheduled time")) == 1, "%q",
			warnings)
		require.Empty(t, f.mustPut(dev, booleanFlag(t, "pay", "shop")).GetWarnings(), "it was already blocked")

		requireLines(t, 1, changeBlockerLines(f.viewChange(id, nil)), "PROM_STALE")
		requireLines(t, 1, changeBlockerLines(f.viewChange(id, scheduled)), "PROM_STALE")
		require.Empty(t, f.viewChange(id, approved).Blockers())
	}
}

func TestBlockedWarning_ReportsRequestThatApprovalSchedules(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.mustPut(staging, booleanFlag(t, "pay"), startingIn("launch", 1)).GetChangeId()
	f.putFlags(staging, flagServing(t, "pay", "off"))
	approved := f.moveChange(f.caller("approver", model.RoleApprover), id, fsm.ChangeActionApprove)
	requireLines(t, 1, approved.GetWarnings(), "will fail at its scheduled time")
}

func TestBlockedWarning_ReportsFreezeAndItsEnd(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.mustPut(dev, booleanFlag(t, "pay"), startingIn("launch", 1)).GetChangeId()
	for hours, released := range []int{0, 1} {
		frozen, err := f.Rollouts.Freeze(t.Context(), f.request(f.admin), &hoistv1.FreezeRequest{Reason: "incident"})
		require.NoError(t, err)
		requireLines(t, 1, frozen.GetReceipt().GetWarnings(), "will wait for the end of the freeze")
		f.node.now = hoursAhead(hours)
		thawed, err := f.Rollouts.Unfreeze(t.Context(), f.request(f.admin), &hoistv1.UnfreezeRequest{})
		require.NoError(t, err)
		requireLines(t, released, linesWith(thawed.GetReceipt().GetWarnings(), id), "and is applied now")
	}
}

func TestBlockedWarning_NamesScheduleThatRolloutBlocks(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "pay", "off"))
	f.apply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "pay", Action: model.ActionValue, Variant: "on", Permanent: true,
		Start: model.Instant(hoursAhead(1).UnixMilli())}})
	out, err := f.Rollouts.Start(t.Context(), f.request(f.admin), &hoistv1.StartRolloutRequest{Plan: canaryDocument("pay")})
	require.NoError(t, err)
	requireLines(t, 1, out.GetReceipt().GetWarnings(), "schedule "+f.env(dev).Scheduled()[0].Schedule.ID+": ")
}

// unsafeVariantAnalyzer finds every variant unsafe to ship.
type unsafeVariantAnalyzer struct{ operations.Analyzer }

func (unsafeVariantAnalyzer) Results(*model.Experiment, int64, bool) *hoistv1.ExperimentResults {
	return &hoistv1.ExperimentResults{Blockers: []*hoistv1.ShipBlocker{{Variant: "on", Text: "sales fell"}, {Text: "no users"}}}
}

func TestShipWarning_AppearsUntilRequestIsApplied(t *testing.T) {
	t.Parallel()
	const warning = "experiment button: on is not safe to ship: sales fell"
	for count, analyzer := range []operations.Analyzer{nil, unsafeVariantAnalyzer{}} {
		f := newFixture(t, func(cfg *operations.Config) { cfg.Analyzer = analyzer })
		f.putButtonExperiment(dev)
		review := func(id string) []string {
			_, warnings := f.Changes.Review(t.Context(), f.viewChange(id, nil))
			return warnings.Strings()
		}
		start := f.openChangeOf(dev, fsm.TransitionExperiment{Scope: dev, Key: "button", Action: model.ExperimentStart})
		requireLines(t, 0, review(start), "not safe to ship")
		f.moveChange(f.admin, start, fsm.ChangeActionApply)

		ship := fsm.TransitionExperiment{Scope: dev, Key: "button", Action: model.ExperimentShip, Variant: "on", Reason: "deadline"}
		id, cancelled := f.openChangeOf(dev, ship), f.openChangeOf(dev, ship)
		requireLines(t, count, review(id), warning)
		requireLines(t, 0, f.moveChange(f.admin, cancelled, fsm.ChangeActionCancel).GetWarnings(), warning)
		requireLines(t, count, f.moveChange(f.admin, id, fsm.ChangeActionApply).GetWarnings(), warning)
		require.Empty(t, review(id))
	}
}

func TestTeamWarning_AppearsOnceForUrgentWrite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	base, pay := booleanFlag(t, "base"), flagWithPrerequisite(t, "pay", "base")
	base.Owner, pay.Owner = "platform", "payments"
	f.putFlags(dev, base, pay)
	requireLines(t, 1, f.mustSetEnabled(dev, "base", false).GetWarnings(), "other teams:")
	require.Empty(t, f.mustSetEnabled(dev, "base", false).GetWarnings())
	first, retry := f.racedRetry(func() *hoistv1.Receipt {
		return f.mustSetEnabled(dev, "base", true, &writeOptions{RequestId: "enable"})
	})
	requireLines(t, 1, first.GetWarnings(), "other teams:")
	require.Empty(t, retry.GetWarnings())
}

func TestOutdatedWarning_OmitsRequestThatTheApprovalCovers(t *testing.T) {
	t.Parallel()
	for _, hours := range []int{1, 3} {
		f := newFixture(t)
		f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("pilot", "acme")})
		f.putFlags(dev, flagServing(t, "pay", "off"))
		id := f.mustPut(dev, flagForSegment(t, "pay", "pilot"), startingIn("pilot", 2)).GetChangeId()
		f.moveChange(f.caller("bob", model.RoleApprover), id, fsm.ChangeActionApprove)
		req := f.request(f.admin, startingIn("globex", hours))
		receipt := f.accepted(f.editMembers(req, dev, "pilot", []string{"globex"}, nil))
		requireLines(t, 0, receipt.GetWarnings(), "open request:")
		receipt = f.moveChange(f.caller("lead", model.RoleApprover), receipt.GetChangeId(), fsm.ChangeActionApprove)
		require.Empty(t, receipt.GetWarnings())
	}
}

func TestChangeWarnings_OmitWritesThatEditKeeps(t *testing.T) {
	t.Parallel()
	putBeta := func(keys ...string) fsm.Command {
		return fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", keys...)}
	}
	addToBeta := fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{"user-2"}}
	for name, c := range map[string]struct {
		held     fsm.Command
		added    *evaluator.Segment
		replaced int
	}{
		"edit of another segment":       {addToBeta, segmentOfKeys("staff", "user-9"), 0},
		"segment that is merged":        {putBeta("user-1", "user-2"), segmentOfKeys("staff", "user-9"), 0},
		"segment with the added key":    {addToBeta, segmentOfKeys("beta", "user-1", "user-2", "user-3"), 0},
		"segment without the added key": {addToBeta, segmentOfKeys("beta", "user-1", "user-3"), 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.apply(putBeta("user-1"))
			id := f.openChangeOf(dev, c.held)
			f.apply(putBeta("user-1", "user-3"))
			receipt := f.accepted(f.Items.PutSegment(t.Context(), f.request(f.admin, &writeOptions{ChangeId: id}), dev, c.added))
			require.Len(t, warningsWithCode(receipt, problem.Replaced), c.replaced)
		})
	}
}

func TestBlockedWarning_NamesLaterRequestThatEditBlocks(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	first := f.mustPut(dev, booleanFlag(t, "cart"), startingIn("first", 1)).GetChangeId()
	second := f.mustPut(dev, booleanFlag(t, "pay", "web"), startingIn("second", 2)).GetChangeId()
	edited := f.mustPut(dev, booleanFlag(t, "pay", "shop"), &writeOptions{ChangeId: first})
	require.Equal(t, fsm.ChangeScheduled, f.storedChange(first).Status)
	requireLines(t, 1, warningsWithCode(edited, problem.Blocked), second+` ("second") in dev will fail at its scheduled time`)
}

func TestOutdatedWarning_DependsOnGrowthOfEffect(t *testing.T) {
	t.Parallel()
	const grows = `this write changes the effect of change request ID ("pilot") by admin`
	for name, c := range map[string]struct {
		approved    bool
		add, remove []string
		want        string
	}{
		"more users after the approval":  {approved: true, add: []string{"user-3"}, want: grows + ", which must then be approved again"},
		"more users before the approval": {add: []string{"user-3"}},
		"fewer users":                    {approved: true, remove: []string{"user-2"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.apply(fsm.PutSegment{Scope: staging, Segment: segmentOfKeys("beta", "user-1", "user-2")})
			f.putFlags(staging, flagServing(t, "pay", "off"))
			id := f.mustPut(staging, flagForSegment(t, "pay", "beta"), &writeOptions{ChangeTitle: "pilot"}).GetChangeId()
			if c.approved {
				f.moveChange(f.caller("bob", model.RoleApprover), id, fsm.ChangeActionApprove)
			}
			receipt := f.accepted(f.editMembers(f.request(f.admin), staging, "beta", c.add, c.remove))
			requireWarning(t, strings.Replace(c.want, "ID", id, 1), receipt, problem.OpenRequest)
		})
	}
}

func TestOutdatedWarning_OmitsRequestWithoutApprovals(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(staging, booleanFlag(t, "base"), flagServing(t, "pay", "off"))
	f.mustPut(staging, flagWithPrerequisite(t, "pay", "base"), &writeOptions{ChangeTitle: "pilot"})
	require.Empty(t, f.mustSetEnabled(staging, "base", false).GetWarnings())
}

func TestOutdatedWarning_NamesRequestsThatAreReturnedInTurn(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: staging, Segment: segmentOfKeys("beta", "user-1")})
	f.putFlags(staging, flagServing(t, "pay", "off"))
	approver := f.caller("bob", model.RoleApprover)
	for hours, flag := range []*evaluator.Flag{flagForSegment(t, "pay", "beta"), flagForSegment(t, "pay", "beta")} {
		f.moveChange(approver, f.mustPut(staging, flag, startingIn("step", hours+1)).GetChangeId(), fsm.ChangeActionApprove)
	}
	for _, options := range []*writeOptions{{DryRun: true}, {}} {
		receipt := f.accepted(f.editMembers(f.request(f.admin, options), staging, "beta", []string{"user-2"}, nil))
		requireLines(t, 2, receipt.GetWarnings(), "must then be approved again")
	}
}

func TestOutdatedWarning_NamesWeakenedRemoval(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: staging, Segment: segmentOfKeys("beta", "user-1")})
	f.putFlags(staging, flagForSegment(t, "pay", "beta"))
	end := f.accepted(f.editMembers(f.request(f.admin, startingIn("end", 1)), staging, "beta", nil, []string{"user-1"}))
	f.moveChange(f.caller("bob", model.RoleApprover), end.GetChangeId(), fsm.ChangeActionApprove)
	require.Empty(t, warningsWithCode(f.mustPut(staging, withName(flagForSegment(t, "pay", "beta"))), problem.Weakened))
	requireLines(t, 1, warningsWithCode(f.mustPut(staging, flagServing(t, "pay", "on")), problem.Weakened), end.GetChangeId())
}
