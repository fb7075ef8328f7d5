package operations_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func changeBlockerLines(view *operations.ChangeView) (lines []string) {
	for _, blocker := range view.Blockers() {
		lines = append(lines, blocker.GetCode()+": "+blocker.GetMessage())
	}
	return lines
}

func TestChangesMove_BindsApprovalToDiffThatServerHas(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.openChangeOf(staging, fsm.PutFlag{Scope: staging, Flag: booleanFlag(t, "pay")})
	f.node.beforePropose = func(*fsm.Proposal) error {
		f.apply(fsm.EditChange{Scope: staging, ID: id, Commands: []fsm.Command{fsm.PutFlag{Scope: staging, Flag: booleanFlag(t, "cart")}}})
		return nil
	}
	_, err := f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange,
		fsm.TransitionChange{ID: id, Action: fsm.ChangeActionApprove})
	require.Error(t, err)
	require.Empty(t, f.storedChange(id).Approvals)
	f.node.beforePropose = nil
	approve := fsm.TransitionChange{ID: id, Action: fsm.ChangeActionApprove}
	_, err = f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange, approve)
	require.ErrorContains(t, err, "was edited since it was opened")
	approve.Hash = f.storedChange(id).Hash
	f.accepted(f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange, approve))
	require.Equal(t, fsm.ChangeApproved, f.storedChange(id).Status)
}

func TestChangesMove_WarnsOfUnknownTimeZone(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "pay")})
	for zone, warnings := range map[string]int{"UTC": 0, "Europe/Nowhere": 1} {
		move := fsm.TransitionChange{ID: id, Action: fsm.ChangeActionSchedule, At: hoursAhead(1).UnixMilli(), Zone: zone}
		receipt := f.accepted(f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange, move))
		requireLines(t, warnings, receipt.GetWarnings(), "does not depend on the time zone")
	}
}

func TestChangesPropose_OpensRequestForToggleOrValue(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(staging, booleanFlag(t, "pay"), stringConfig(t, "timeout", "5s"))
	id := f.accepted(f.Changes.ProposeToggle(t.Context(), f.request(f.admin), staging, "pay", "")).GetChangeId()
	require.Equal(t, "disable pay", f.storedChange(id).Title)
	requireLines(t, 0, f.accepted(f.Changes.ProposeToggle(t.Context(), f.request(f.admin), staging, "pay", "")).GetWarnings(), "replaced")
	require.Len(t, f.env(staging).Changes(), 2, "only a write with a title is recognized as repeated")

	value := *stringConfig(t, "timeout", "9s").Value
	id = f.accepted(f.Changes.ProposeValue(t.Context(), f.request(f.admin), staging, "timeout", value, "slow provider")).GetChangeId()
	require.Equal(t, "slow provider", f.storedChange(id).Notes)
	_, err := f.Changes.ProposeValue(t.Context(), f.request(f.admin), staging, "pay", value, "")
	requireRejected(t, err, model.KindNotFound, "pay")
	_, err = f.Changes.RequestReview(t.Context(), f.request(f.admin), "unknown", []string{"approver"}, "")
	requireRejected(t, err, model.KindNotFound, "no such promotion or change request")
	_, err = f.Changes.Impact(t.Context(), f.state(), f.editorOf("dev"), operations.FindChange, id)
	requireRejected(t, err, model.KindDenied, "")
}

func TestChangesView_ShowsRequestAsOfWrite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	opened := f.mustPut(staging, booleanFlag(t, "pay"), &writeOptions{ChangeTitle: "launch"})
	id := opened.GetChangeId()
	f.moveChange(f.caller("approver", model.RoleApprover), id, fsm.ChangeActionApprove)
	require.Equal(t, fsm.ChangePending, f.viewChange(id, opened).Change.Status)
	require.Equal(t, fsm.ChangeApproved, f.viewChange(id, nil).Change.Status)
	f.mustPut(staging, booleanFlag(t, "cart"), &writeOptions{ChangeId: id})
	require.Nil(t, f.viewChange(id, opened), "the earlier content is not kept")
	require.Nil(t, f.viewChange("dropped", opened))
	_, err := f.Changes.View(f.admin, "dropped", operations.FindChange, nil)
	requireRejected(t, err, model.KindNotFound, "dropped")
	_, err = f.Changes.View(f.admin, id, operations.FindPromotion, nil)
	requireRejected(t, err, model.KindNotFound, "it is a change request, not a promotion")
}

func TestChangeView_ReplayOmitsCurrentBlockersAndTeams(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putSharedSegment(dev)
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true)}})
	edit := func() *hoistv1.Receipt {
		req := f.request(f.admin, &writeOptions{ChangeTitle: "more users", RequestId: "open"})
		return f.accepted(f.editMembers(req, dev, "beta", []string{"user-2"}, nil))
	}
	opened := edit()
	requireLines(t, 1, opened.GetWarnings(), "too few approvers: dev requires 1 approval for ")
	require.Equal(t, []string{"payments"}, f.viewChange(opened.GetChangeId(), opened).MissingTeams())
	require.Empty(t, f.viewChange(opened.GetChangeId(), edit()).MissingTeams())

	put := func() *hoistv1.Receipt {
		return f.mustPut(dev, booleanFlag(t, "cart"), &writeOptions{ChangeTitle: "launch", RequestId: "put"})
	}
	opened = put()
	f.putFlags(dev, flagServing(t, "cart", "off"))
	requireLines(t, 1, changeBlockerLines(f.viewChange(opened.GetChangeId(), opened)), "CONFLICT: ")
	require.Empty(t, f.viewChange(opened.GetChangeId(), put()).Blockers())
}

// putSharedSegment stores the segment "beta" of the team growth, and the flag "pay" of the team payments that uses it.
func (f *fixture) putSharedSegment(scope model.Scope) {
	beta, pay := segmentOfKeys("beta", "user-1"), flagForSegment(f.t, "pay", "beta")
	beta.Owner, pay.Owner = "growth", "payments"
	f.apply(fsm.PutSegment{Scope: scope, Segment: beta})
	f.putFlags(scope, pay)
}

func TestChangeView_ExplainsInvalidWorkloadAuthor(t *testing.T) {
	t.Parallel()
	binding := fsm.WorkloadBinding{ID: "deploy000000", Tenant: fsm.DefaultTenant, Name: "deploy", Issuer: "https://ci.example.com",
		Role: model.RoleEditor}
	for phrase, invalidate := range map[string]func(*fixture){
		"so restore the binding, or cancel the request": func(f *fixture) { f.applyAsSystem(fsm.SetWorkloads{}) },
		"workload binding deploy was revoked; an approval does not unblock it, so cancel the request": func(f *fixture) {
			f.apply(fsm.RevokeToken{Tenant: fsm.DefaultTenant, ID: binding.ID, Reason: "leaked"})
		},
	} {
		f := newFixture(t)
		f.applyAsSystem(fsm.SetWorkloads{Bindings: []fsm.WorkloadBinding{binding}})
		f.applyAsSystem(fsm.SignInWorkload{Tenant: binding.Tenant, ID: binding.ID, For: 600_000,
			Session: fsm.Session{ID: "run000000001", Digest: strings.Repeat("ab", 32), Name: "deploy (run 1)"}})
		f.applyAs(
			model.Actor{Kind: model.ActorWorkload, ID: "deploy (run 1)", Token: binding.ID, Owner: "workload:deploy"},
			fsm.OpenChange{
				Scope:    staging,
				Title:    "launch",
				Commands: []fsm.Command{fsm.PutFlag{Scope: staging, Flag: booleanFlag(t, "pay")}},
			},
		)
		invalidate(f)
		requireLines(t, 1, changeBlockerLines(f.viewChange(f.env(staging).Changes()[0].ID, nil)), phrase)
	}
}

func TestChangeView_ReportsSchemaThatScheduledValueViolates(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	strict := decodeFlag(t, `{"key":"timeout","kind":"config","type":"string","value":"5s","schema":{"maxLength":2}}`)
	f.putFlags(dev, strict)
	f.putFlags(staging, stringConfig(t, "timeout", "5s"))
	id := f.openChangeOf(staging, fsm.PutFlag{Scope: staging, Flag: strict})
	_, draft, err := f.Changes.OpenPromotion(t.Context(), f.request(f.admin),
		&hoistv1.CreatePromotionRequest{SourceEnvironment: "dev", TargetEnvironment: "staging", PromotionType: "FULL"})
	require.NoError(t, err)
	require.Empty(t, f.viewChange(id, nil).Blockers())

	f.apply(fsm.PutSchedule{Scope: staging, Schedule: &model.Schedule{Flag: "timeout", Action: model.ActionValue,
		Value: stringConfig(t, "timeout", "100s").Value, Start: model.Instant(hoursAhead(1).UnixMilli())}})
	requireLines(t, 1, changeBlockerLines(f.viewChange(id, nil)), "INVALID: ")
	require.Empty(t, f.viewChange(draft.Change.ID, nil).Blockers(), "a draft has no diff yet")
	f.putFlags(dev, flagServing(t, "pay", "off"))
	f.putFlags(staging, stringConfig(t, "pay", "another type"))
	f.moveChange(f.admin, draft.Change.ID, fsm.ChangeActionValidate)
	require.Equal(t, fsm.ChangeInvalid, f.storedChange(draft.Change.ID).Status)
	require.Empty(t, f.viewChange(draft.Change.ID, nil).Blockers(), "its findings report the problems")
	f.putFlags(staging, stringConfig(t, "timeout", "6s"))
	requireLines(t, 1, changeBlockerLines(f.viewChange(id, nil)), "CONFLICT: ")
}

func TestChangedItems_DescribeEachCommand(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putButtonExperiment(dev)
	f.putFlags(dev, flagServing(t, "pay", "off"), booleanFlag(t, "old"), flagServing(t, "cart", "off"))
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1")})
	running := model.RolloutID("cart", f.apply(canaryStart(t, dev, "cart")).Revision)
	items := f.changedItems
	for name, tc := range map[string]struct {
		command      fsm.Command
		change, line string
	}{
		"new flag":       {fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "new")}, "ADDED", "variant"},
		"deleted flag":   {fsm.DeleteFlag{Scope: dev, Key: "old"}, "REMOVED", ""},
		"edited segment": {fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1", "user-2")}, "MODIFIED", "included +1"},
		"new template": {fsm.PutTemplate{Scope: dev, Template: decodeTemplateJSON(t, globalMetricTemplate("slow", false))},
			"ADDED", "metric "},
		"new schedule": {fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "old", Action: model.ActionDisable,
			Start: model.Instant(hoursAhead(1).UnixMilli())}}, "ADDED", "disable"},
		"added keys": {fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{"user-2"}}, "MODIFIED", "adds user-2"},
		"kill":       {fsm.Kill{Scope: dev, Key: "old", Reason: "incident"}, "MODIFIED", "kill"},
		"experiment": {fsm.TransitionExperiment{Scope: dev, Key: "button", Action: model.ExperimentStart}, "MODIFIED",
			"flag button (default) split by targetingKey"},
	} {
		item := items(f.openChangeOf(dev, tc.command))[0]
		require.Equal(t, tc.change, strings.ToUpper(item.GetChange()), name)
		if tc.line == "" {
			require.Empty(t, item.GetLines(), name)
		} else {
			require.Contains(t, strings.Join(item.GetLines(), "\n"), tc.line, name)
		}
	}

	start := f.openChangeOf(dev, canaryStart(t, dev, "pay"))
	requireLines(t, 1, items(start)[0].GetLines(), "flag pay (default) to variant on")
	require.Equal(t, model.RolloutID("pay", f.moveChange(f.admin, start, fsm.ChangeActionApply).GetRevision()), items(start)[0].GetKey())

	promote := f.openChangeOf(dev, fsm.TransitionRollout{Scope: dev, ID: running, Action: model.RolloutActionPromoteFull, Reason: "urgent"})
	requireLines(t, 1, items(promote)[0].GetLines(), "last status of the rollout: ")
	f.moveChange(f.admin, promote, fsm.ChangeActionCancel)
	requireLines(t, 0, items(promote)[0].GetLines(), "last status of the rollout: ")
	requireLines(t, 1, items(promote)[0].GetLines(), "flag cart (default) to variant on")
}

func TestChangedItem_DescribesPromotedRecords(t *testing.T) {
	t.Parallel()
	before, after := segmentOfKeys("beta", "user-1").Canonical(), segmentOfKeys("beta", "user-1", "user-2").Canonical()
	edited := operations.ChangedItem(
		fsm.ChangeItem{Kind: fsm.ItemSegment, Key: "beta", Change: fsm.ChangeModified, Before: before, After: after})
	require.Len(t, edited.GetLines(), 1)
	require.Contains(t, edited.GetLines()[0], "included +1")
	require.NotContains(t, edited.GetLines()[0], "segment beta")
	require.Empty(t,
		operations.ChangedItem(fsm.ChangeItem{Kind: fsm.ItemSegment, Key: "beta", Change: fsm.ChangeRemoved, Before: before}).GetLines())
}

func TestChangedItems_CompareWithThePlan(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	open := func(options *writeOptions, tags ...string) string {
		return f.mustPut(dev, booleanFlag(t, "pay", tags...), options).GetChangeId()
	}
	lines := func(id string) []string {
		return operations.ChangedItems(f.state(), f.env(dev), f.storedChange(id))[0].GetLines()
	}
	open(startingIn("first", 1), "a")
	back := open(startingIn("back", 2))
	require.Equal(t, []string{"tags a → (none)"}, lines(back))
	require.Equal(t, []string{"tags (none) → d"}, lines(open(&writeOptions{ChangeTitle: "any time"}, "d")))
}

func TestChangesReview_StatesEffectBeforeAndAfterApplying(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"})
	id := f.openChangeOf(dev, fsm.DeleteFlag{Scope: dev, Key: "pay"})
	effect, warnings := f.Changes.Review(t.Context(), f.viewChange(id, nil))
	require.EqualValues(t, 1, effect.GetFlagCount())
	requireLines(t, 1, warnings.Strings(), "killed: flag pay is killed")

	f.moveChange(f.admin, id, fsm.ChangeActionApply)
	effect, warnings = f.Changes.Review(t.Context(), f.viewChange(id, nil))
	require.EqualValues(t, 1, effect.GetFlagCount())
	require.Empty(t, warnings)
}

func TestChangesReview_StatesEffectOfEmergencyWrite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(staging, booleanFlag(t, "pay"))
	f.apply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{Protected: new(true)}})
	receipt := f.mustSetEnabled(staging, "pay", false, &writeOptions{Comment: "incident"})
	require.Empty(t, receipt.GetChangeId())
	requireLines(t, 0, receipt.GetWarnings(), "too few approvers")
	effect, _ := f.Changes.Review(t.Context(), f.viewChange(f.env(staging).Changes()[0].ID, nil))
	require.EqualValues(t, 1, effect.GetFlagCount())
	require.Equal(t, receipt.GetEffect().GetSummary(), effect.GetSummary())
}

func TestChangesReview_DoesNotExamineOversizedRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	keys := make([]string, 34_000)
	for i := range keys {
		keys[i] = strconv.Itoa(100_000+i) + strings.Repeat("k", 244)
	}
	id := f.openChangeOf(dev, fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("large", keys...)})
	effect, warnings := f.Changes.Review(t.Context(), f.viewChange(id, nil))
	require.True(t, effect.GetPartial())
	requireLines(t, 1, warnings.Strings(), "partial data: the change request is too large")
	small := f.accepted(f.Items.PutSegment(t.Context(), f.request(f.admin, &writeOptions{ChangeId: id}), dev, segmentOfKeys("large", "a")))
	requireLines(t, 0, small.GetWarnings(), "replaced:")
}

func TestChangedItems_DistinguishNewFromReplacedSchedule(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "pay", "off"))
	open := func(weight int) string {
		levels := []model.Level{{At: model.Instant(hoursAhead(1).UnixMilli()), Weight: weight}}
		return f.openChangeOf(dev,
			fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "pay", Variant: "on", Base: "off", Levels: levels}})
	}
	change := func(id string) string {
		return operations.ChangedItems(f.state(), f.env(dev), f.storedChange(id))[0].GetChange()
	}
	first := open(10_000)
	require.Equal(t, "added", change(first))
	f.moveChange(f.admin, first, fsm.ChangeActionApply)
	require.Equal(t, "added", change(first))
	require.Equal(t, "modified", change(open(50_000)))
}

func TestChangesProposeValue_ChecksPermissionBeforeLookup(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(staging, stringConfig(t, "timeout", "5s"))
	value := *stringConfig(t, "timeout", "9s").Value
	for _, key := range []string{"timeout", "missing"} {
		_, err := f.Changes.ProposeValue(t.Context(), f.request(f.editorOf("dev")), staging, key, value, "")
		requireRejected(t, err, model.KindDenied, "staging")
	}
	require.Empty(t, f.node.proposals)
	f.accepted(f.Changes.ProposeValue(t.Context(), f.request(f.editorOf("staging")), staging, "timeout", value, ""))
}

func TestChangedItems_KeepRolloutIfOtherWriteCannotBeApplied(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "pay", "off"), booleanFlag(t, "cart"))
	id := f.openChangeOf(dev, fsm.SetEnabled{Scope: dev, Key: "cart"}, canaryStart(t, dev, "pay"))
	f.apply(fsm.DeleteFlag{Scope: dev, Key: "cart"})
	items := operations.ChangedItems(f.state(), f.env(dev), f.storedChange(id))
	require.Len(t, items, 2)
	require.NotEmpty(t, items[1].GetSteps())
	require.NotEmpty(t, f.viewChange(id, nil).Blockers())
}

func TestChangeBlockers_AreEmptyForEndedRequestWhileValueIsScheduled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, stringConfig(t, "timeout", "5s"))
	f.apply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "timeout", Action: model.ActionValue,
		Value: stringConfig(t, "timeout", "9s").Value, Start: model.Instant(hoursAhead(1).UnixMilli())}})
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "pay")})
	f.moveChange(f.admin, id, fsm.ChangeActionCancel)
	require.Empty(t, f.viewChange(id, nil).Blockers())
}

func TestChangeView_ListsApprovalsOfRevokedTokens(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(3)}})
	id := f.openChangeOf(staging, fsm.PutFlag{Scope: staging, Flag: booleanFlag(t, "pay")})
	leaver := f.caller("leaver", model.RoleApprover)
	f.moveChange(f.admin, id, fsm.ChangeActionApprove)
	f.moveChange(leaver, id, fsm.ChangeActionApprove)
	require.Empty(t, f.viewChange(id, nil).LapsedApprovals())
	f.apply(fsm.RevokeToken{Tenant: staging.Tenant, ID: leaver.Actor.Token})
	require.Equal(t, []int{1}, f.viewChange(id, nil).LapsedApprovals())
	require.Nil(t, f.viewChange(id, nil).CauseDetail(), "the request has not failed")
}

func TestChangeView_RewordsOnlyBlockerOfInvalidAuthorToken(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	author := f.caller("author", model.RoleEditor)
	req := f.request(author, &writeOptions{ChangeTitle: "launch"})
	id := f.accepted(f.Items.PutFlag(t.Context(), req, staging, booleanFlag(t, "pay"))).GetChangeId()
	f.putFlags(staging, flagServing(t, "pay", "off"))
	conflict := changeBlockerLines(f.viewChange(id, nil))
	require.Len(t, conflict, 1)
	f.apply(fsm.RevokeToken{Tenant: staging.Tenant, ID: author.Actor.Token})
	require.Contains(t, changeBlockerLines(f.viewChange(id, nil)), conflict[0])
}

func TestChangeView_ReportsAuthorWhosePermissionsWereReduced(t *testing.T) {
	t.Parallel()
	for cause, reduce := range map[string]func(*fsm.WorkloadBinding){
		"the token has the role viewer": func(b *fsm.WorkloadBinding) { b.Role = model.RoleViewer },
		"would be outside your scope":   func(b *fsm.WorkloadBinding) { b.Scope = model.Selector{"key:shop-*"} },
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			binding := fsm.WorkloadBinding{ID: "deploy000000", Tenant: fsm.DefaultTenant, Name: "deploy", Issuer: "https://ci.example.com",
				Role: model.RoleEditor}
			f.applyAsSystem(fsm.SetWorkloads{Bindings: []fsm.WorkloadBinding{binding}})
			f.applyAsSystem(fsm.SignInWorkload{Tenant: binding.Tenant, ID: binding.ID, For: 600_000,
				Session: fsm.Session{ID: "run000000001", Digest: strings.Repeat("ab", 32), Name: "deploy (run 1)"}})
			f.applyAs(model.Actor{Kind: model.ActorWorkload, ID: "deploy (run 1)", Token: binding.ID, Owner: "workload:deploy"},
				fsm.OpenChange{Scope: staging, Title: "launch", Commands: []fsm.Command{fsm.PutFlag{Flag: booleanFlag(t, "pay")}}})
			reduce(&binding)
			f.applyAsSystem(fsm.SetWorkloads{Bindings: []fsm.WorkloadBinding{binding}})
			blockers := changeBlockerLines(f.viewChange(f.env(staging).Changes()[0].ID, nil))
			requireLines(t, 1, linesWith(blockers, cause), "PERM_DENIED: its author no longer has the permission: ")
			requireLines(t, 0, blockers, "restore the binding")
		})
	}
}

func TestChangeView_ReportsSchemaThatValueOfRolloutViolates(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, stringConfig(t, "timeout", "5s"))
	strict := decodeFlag(t, `{"key":"timeout","kind":"config","type":"string","value":"5s","schema":{"maxLength":2}}`)
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: strict})
	startRolloutFromPlan(f, f.admin, editedCheckoutPlan("checkout", "timeout", `"variant":"on"`, `"value":"100s"`))
	requireLines(t, 1, changeBlockerLines(f.viewChange(id, nil)), "INVALID: ")
}

func TestChangeView_AllowsReviewOfScheduledRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.openChangeOf(staging, fsm.PutFlag{Scope: staging, Flag: booleanFlag(t, "pay")})
	f.moveChange(f.admin, id, fsm.ChangeActionApprove)
	f.scheduleChangeAt(id, hoursAhead(1))
	require.Subset(t, f.viewChange(id, nil).AllowedActions(), []string{"reject", "request-changes", "cancel"})
}

func TestPageOfChanges_ContinuesAtCursor(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var ids []string
	for _, key := range []string{"a", "b", "c"} {
		ids = append(ids, f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, key)}))
	}
	page := func(cursor string) (found []string, next string) {
		views, next := operations.PageOfChanges(f.state(), f.admin, cursor, 2, func(*fsm.Environment, *fsm.Change) bool { return true })
		for _, v := range views {
			found = append(found, v.Change.ID)
		}
		return found, next
	}
	found, next := page("")
	require.Equal(t, []string{ids[2], ids[1]}, found)
	found, next = page(next)
	require.Equal(t, ids[:1], found)
	require.Empty(t, next)
}

func TestChangedItems_CombineWritesToOneItem(t *testing.T) {
	t.Parallel()
	addKey := func(key string) fsm.Command { return fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{key}} }
	disable, addsBoth := fsm.SetEnabled{Scope: dev, Key: "pay"}, []string{"included +2 −0: adds user-2, user-3"}
	for name, c := range map[string]struct {
		first, second fsm.Command
		want          []string
	}{
		"definition and switch": {fsm.PutFlag{Scope: dev, Flag: flagServing(t, "pay", "off")}, disable,
			[]string{"enabled true → false", "default: serves on → off"}},
		"two switches": {disable, fsm.SetArchived{Scope: dev, Key: "pay", Archived: true},
			[]string{"enabled true → false", "archived false → true"}},
		"definition that undoes a switch": {disable, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "pay")},
			[]string{"no difference from the version that the author saw"}},
		"segment and keys":  {fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1", "user-2")}, addKey("user-3"), addsBoth},
		"two edits of keys": {addKey("user-2"), addKey("user-3"), addsBoth},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.putFlags(dev, booleanFlag(t, "pay"))
			f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1")})
			items := f.changedItems(f.openChangeOf(dev, c.first, c.second))
			require.Len(t, items, 1)
			require.Equal(t, c.want, items[0].GetLines())
		})
	}
}

// The state keeps 20 versions of an item. Without the version that the author saw, the writes have no net result to show.
func TestChangedItems_ListEachWriteIfBaseVersionWasDropped(t *testing.T) {
	t.Parallel()
	addKey := func(key string) fsm.Command { return fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{key}} }
	for name, c := range map[string]struct {
		put       func(text string) fsm.Command
		requested []fsm.Command
		want      [][]string
	}{
		"two switches": {
			func(tag string) fsm.Command { return fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "pay", tag)} },
			[]fsm.Command{fsm.SetEnabled{Scope: dev, Key: "pay"}, fsm.SetArchived{Scope: dev, Key: "pay", Archived: true}},
			[][]string{{"enabled true → false"}, {"archived false → true"}},
		},
		"two edits of keys": {
			func(key string) fsm.Command { return fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", key)} },
			[]fsm.Command{addKey("user-2"), addKey("user-3")},
			[][]string{{"adds user-2"}, {"adds user-3"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.apply(c.put("base"))
			id := f.openChangeOf(dev, c.requested...)
			for i := range 220 { // a flag keeps 200 further versions for a request
				f.apply(c.put("edit-" + strconv.Itoa(i)))
			}
			var lines [][]string
			for _, item := range f.changedItems(id) {
				lines = append(lines, item.GetLines())
			}
			require.Equal(t, c.want, lines)
		})
	}
}

func TestChangedItems_OmitPlanOnlyWhileOpenRequestWouldSkipRollout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "pay", "off"))
	id := f.openChangeOf(dev, canaryStart(t, dev, "pay"))
	f.putFlags(dev, flagServing(t, "pay", "on"))
	item := f.changedItems(id)[0]
	require.Equal(t, []string{"no rollout starts, because the flag already serves its target"}, item.GetLines())
	require.Empty(t, item.GetSteps())
	f.moveChange(f.admin, id, fsm.ChangeActionCancel)
	require.NotEmpty(t, f.changedItems(id)[0].GetSteps())
}

func TestChangedItems_ShowOnlyOwnEditAfterEarlierRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	first := f.mustPut(dev, withName(booleanFlag(t, "pay")), startingIn("rename", 1)).GetChangeId()
	second := f.mustPut(dev, flagServing(t, "pay", "off"), startingIn("end", 2)).GetChangeId()
	require.Empty(t, f.changedItems(first)[0].GetBeforeStart())
	item := f.changedItems(second)[0]
	require.Equal(t, []string{"default: serves on → off"}, item.GetLines())
	require.Contains(t, string(item.GetAfterStart()), `"name"`)
	require.NotContains(t, string(item.GetAfter()), `"name"`, "clients continue an edit from it")
}

func TestChangedItems_NameKindAndTimes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	config := f.changedItems(f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: stringConfig(t, "deadline", "2099-01-05T09:00:00Z")}))[0]
	require.Equal(t, "config", config.GetKind())
	require.Empty(t, config.GetTimes(), "a time in a definition is a value")
	schedule := f.changedItems(f.openChangeOf(dev, fsm.PutSchedule{Scope: dev,
		Schedule: &model.Schedule{Flag: "pay", Action: model.ActionDisable, Start: "2099-01-05T09:00:00.000Z"}}))[0]
	require.Len(t, schedule.GetTimes(), 1)
}

func TestChangeComment_KeepsLineBreaksWithoutWarning(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.mustPut(dev, booleanFlag(t, "trial"), &writeOptions{ChangeTitle: "create"}).GetChangeId()
	move := fsm.TransitionChange{ID: id, Action: fsm.ChangeActionComment, Comment: "first\nsecond"}
	req := f.request(f.admin, &writeOptions{Comment: move.Comment})
	receipt := f.accepted(f.Changes.Transition(t.Context(), req, operations.FindChange, move))
	require.Empty(t, linesWith(receipt.GetWarnings(), "line breaks"))
	require.Equal(t, move.Comment, f.storedChange(id).Events[1].Comment)
}
