package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// grownEffect is why the approvals of a request no longer cover its effect.
const grownEffect = "it now affects more users"

// proposalWithComparison returns a user's action on a request in dev, with the result of the leader's comparison of its effect.
func (n *node) proposalWithComparison(user, id string, action fsm.ChangeAction, result verdict.Change) *fsm.Proposal {
	c := n.changeRequest(dev, id)
	result.Revision, result.Hash, result.StartTime = n.index(), c.Hash, c.StartTime()
	if action != fsm.ChangeActionValidate {
		result.Inputs = n.store.State().EffectInputs(n.devEnv(), c)
	}
	p := n.proposalFrom(userActor(user), changeTransition(dev, id, action))
	p.Verdict = &result
	return p
}

func (n *node) mustApplyWithComparison(user, id string, action fsm.ChangeAction, result verdict.Change) {
	n.t.Helper()
	require.NoError(n.t, n.apply(n.proposalWithComparison(user, id, action, result)).Err)
}

// recheckGrownEffect proposes what the controller does when the effect of a request has outgrown its approvals.
func (n *node) recheckGrownEffect(id string) {
	n.t.Helper()
	p := n.proposalWithComparison("", id, fsm.ChangeActionRecheck, verdict.Change{Uncovered: grownEffect})
	p.Actor = model.Actor{Kind: model.ActorSystem}
	require.NoError(n.t, n.apply(p).Err)
}

// approvedRows returns the rows of the effects that the approvers of a request in dev were shown.
func (n *node) approvedRows(id string) (rows []string) {
	for _, shown := range n.changeRequest(dev, id).Shown.Approved {
		rows = append(rows, shown.Rows)
	}
	return rows
}

// nodeWithShownRequest returns a node with a request that disables the flag a. bob has approved it with the rows "first".
func nodeWithShownRequest(t *testing.T, requiredApprovals int) (*node, string) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: &requiredApprovals}})
	open := changeRequestCommand(fsm.SetEnabled{Key: "a"})
	open.Shown = new("opened")
	id := n.openChangeAsUser("ann", dev, open)
	n.mustApplyWithComparison("bob", id, fsm.ChangeActionApprove, verdict.Change{Rows: "first"})
	return n, id
}

// openShownPromotion returns a promotion into dev that makes the flag a depend on b, validated with the rows "validated".
func (n *node) openShownPromotion(policy model.Policy) string {
	policy.AllowFrom = &[]string{"staging"}
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: policy})
	n.putFlagsIn(staging, flagServingOn("b", ""), flagWithPrerequisites("a", "b"))
	id := n.openChangeAsUser("ann", dev, promotionCommand(staging, dev, fsm.PromotionSelective, "a"))
	n.mustApplyWithComparison("ann", id, fsm.ChangeActionValidate, verdict.Change{Rows: "validated"})
	return id
}

func TestShownEffect_IsDroppedWithTheApprovalsAndTheRequest(t *testing.T) {
	n, id := nodeWithShownRequest(t, 1)
	require.Equal(t, []string{"first"}, n.approvedRows(id))
	n.recheckGrownEffect(id)
	require.Equal(t, fsm.ChangePending, n.changeRequest(dev, id).Status)
	require.Empty(t, n.approvedRows(id))
	require.Equal(t, "opened", n.changeRequest(dev, id).Shown.Opened.Rows)
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionCancel))
	require.Nil(t, n.changeRequest(dev, id).Shown)
}

func TestShownEffect_ApprovalOfAGrownEffectReplacesTheEarlierApprovals(t *testing.T) {
	n, id := nodeWithShownRequest(t, 1)
	n.mustApplyWithComparison("cid", id, fsm.ChangeActionApprove, verdict.Change{Rows: "second", Uncovered: grownEffect})
	c := n.changeRequest(dev, id)
	require.Equal(t, fsm.ChangeApproved, c.Status)
	require.Len(t, c.Approvals, 1)
	require.Equal(t, userActor("cid"), c.Approvals[0].By)
	require.Equal(t, []string{"second"}, n.approvedRows(id))
	require.Equal(t, fsm.ChangeActionApprove, c.Events[len(c.Events)-1].Action)
}

func TestShownEffect_ApproverMustHaveSeenIt(t *testing.T) {
	n, id := nodeWithShownRequest(t, 2)
	p := n.proposalWithComparison("cid", id, fsm.ChangeActionApprove, verdict.Change{IsUnseen: true})
	require.Equal(t, "its effect has changed since you reviewed it; review it again, then retry",
		n.requireProposalRejected(model.KindConflict, p).Detail)
}

func TestShownEffect_GrownEffectStopsOnlyARequestThatNeedsApproval(t *testing.T) {
	n, id := nodeWithShownRequest(t, 1)
	p := n.proposalWithComparison("ann", id, fsm.ChangeActionApply, verdict.Change{Uncovered: grownEffect})
	require.Equal(t, grownEffect+"; it needs approval again", n.requireProposalRejected(model.KindState, p).Detail)

	n, id = nodeWithShownRequest(t, 0)
	n.mustApplyWithComparison("ann", id, fsm.ChangeActionApply, verdict.Change{Uncovered: grownEffect})
	require.Equal(t, fsm.ChangeApplied, n.changeRequest(dev, id).Status)
	require.Empty(t, n.changeRequest(dev, id).Approvals)
}

func TestShownEffect_ApplyNeedsAComparison(t *testing.T) {
	n, id := nodeWithShownRequest(t, 1)
	p := n.proposalFromAnn(changeTransition(dev, id, fsm.ChangeActionApply))
	p.At = n.now + 1
	out := n.store.Apply([]fsm.Entry{{Index: n.index() + 1, Term: n.term, Data: p.Encode()}})[0] // node.apply would add a verdict
	require.ErrorContains(t, out.Err, "its effect was not compared with the approved effect")
	require.Equal(t, "on", n.evaluateForUser1("a").Variant)
}

func TestShownEffect_ComparisonIsIgnoredForARequestWithoutOne(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	id := n.openAndApprove(0, putFlagCommand(t, flagServingOn("a", "")))
	n.mustApplyWithComparison("ann", id, fsm.ChangeActionApply, verdict.Change{Uncovered: grownEffect})
	require.Equal(t, fsm.ChangeApplied, n.changeRequest(dev, id).Status)
}

func TestShownEffect_OfAPromotionNeedsStateVersion7(t *testing.T) {
	n := nodeOfVersion(t, 6)
	require.Nil(t, n.changeRequest(dev, n.openShownPromotion(model.Policy{})).Shown)
	n.raiseStateVersion(7)
	require.Equal(t, "validated", n.changeRequest(dev, n.openShownPromotion(model.Policy{})).Shown.Opened.Rows)
}

func TestShownEffect_RevalidationKeepsTheEffectOfItsApprovals(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openShownPromotion(model.Policy{RequiredApprovals: new(2)})
	n.mustApplyWithComparison("bob", id, fsm.ChangeActionApprove, verdict.Change{Rows: "first"})
	n.putFlags(flagServingOn("unrelated", ""))
	n.mustApplyWithComparison("ann", id, fsm.ChangeActionValidate, verdict.Change{Rows: "validated again"})
	require.Equal(t, n.index(), n.changeRequest(dev, id).Base)
	require.Len(t, n.changeRequest(dev, id).Approvals, 1)
	require.Equal(t, []string{"first"}, n.approvedRows(id))
}

func TestShownEffect_PromotionIsStaleAfterItLostItsApprovals(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openShownPromotion(model.Policy{RequiredApprovals: new(1)})
	n.mustApplyWithComparison("bob", id, fsm.ChangeActionApprove, verdict.Change{})
	n.recheckGrownEffect(id)
	require.True(t, n.store.State().Stale(n.devEnv(), n.changeRequest(dev, id)))
	execute := changeTransition(dev, id, fsm.ChangeActionApply)
	require.Equal(t, grownEffect+"; validate again", n.requireRejected(model.KindStale, execute).Detail)

	n.mustApplyWithComparison("ann", id, fsm.ChangeActionValidate, verdict.Change{})
	require.False(t, n.store.State().Stale(n.devEnv(), n.changeRequest(dev, id)))
	require.Contains(t, n.requireRejected(model.KindState, execute).Detail, "it has 0 of 1 approvals")
}

// The leader compares the effect of an approved promotion, so only a new team that must approve makes it stale.
func TestShownEffect_ReplacesTheDependenciesOfAnApprovedPromotion(t *testing.T) {
	editPrerequisite, addDependent := fsm.SetEnabled{Scope: dev, Key: "b"}, putFlagCommand(t, flagWithPrerequisites("user", "a"))
	for name, c := range map[string]struct {
		write                             fsm.Command
		isApproved, teamApproval, isStale bool
	}{
		"prerequisite is edited before the approval": {write: editPrerequisite, isStale: true},
		"prerequisite is edited":                     {write: editPrerequisite, isApproved: true},
		"new dependent":                              {write: addDependent, isApproved: true},
		"new dependent under team approval":          {write: addDependent, isApproved: true, teamApproval: true, isStale: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			id := n.openShownPromotion(model.Policy{RequiredApprovals: new(1), TeamApproval: &c.teamApproval})
			if c.isApproved {
				n.mustApplyWithComparison("bob", id, fsm.ChangeActionApprove, verdict.Change{})
			}
			n.mustApply(c.write)
			require.Equal(t, c.isStale, n.store.State().Stale(n.devEnv(), n.changeRequest(dev, id)))
		})
	}
}

// The request edits the flag a, which depends on f. The flag b is unrelated.
func TestEffectInputs_ChangeOnlyWithWhatDecidesTheEffect(t *testing.T) {
	window := model.Schedule{Flag: "f", Action: model.ActionDisable, Start: instantAfterMinutes(10), End: instantAfterMinutes(60)}
	// prepare runs before the inputs are read, and returns the write that follows.
	for name, c := range map[string]struct {
		prepare func(n *node) (write func())
		changes bool
	}{
		"kill":         {func(n *node) func() { return func() { n.mustApply(fsm.Kill{Scope: dev, Key: "f"}) } }, false},
		"new schedule": {func(n *node) func() { return func() { n.createSchedule(window) } }, true},
		"run of a schedule": {func(n *node) func() {
			id := n.createSchedule(window)
			return func() { n.advanceScheduleAtMinute(10, "f", id) }
		}, false},
		"pause of a schedule": {func(n *node) func() {
			id := n.createSchedule(window)
			return func() { n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "f", ID: id}) }
		}, true},
		"start of a rollout": {func(n *node) func() { return func() { n.startRollout(planForFlagF(t, stepsWithManualHold)) } }, true},
		"step of a rollout": {func(n *node) func() {
			id := n.startRollout(planForFlagF(t, stepsWithManualHold))
			n.transitionAsController(id, model.RolloutActionAdvance)
			return func() { n.transitionRollout(id, model.RolloutActionPromote) }
		}, false},
		"scheduled edit": {func(n *node) func() { return func() { n.openEdit(friday, fsm.SetEnabled{Key: "f"}) } }, true},
		"scheduled kill": {func(n *node) func() { return func() { n.openEdit(friday, fsm.Kill{Key: "f"}) } }, true},
		"scheduled edit of the unrelated flag": {
			func(n *node) func() { return func() { n.openEdit(friday, fsm.SetEnabled{Key: "b"}) } }, false,
		},
		"edit of a flag that is scheduled to become a dependent": {func(n *node) func() {
			n.openEdit(friday, putFlagCommand(t, flagWithPrerequisites("b", "a")))
			return func() { n.mustApply(editDescriptionCommand(t, "b", "new")) }
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			n.putFlags(flagServingOff("f"))
			id := n.openEdit(0, putFlagCommand(t, flagWithPrerequisites("a", "f")))
			write := c.prepare(n)
			before := n.store.State().EffectInputs(n.devEnv(), n.changeRequest(dev, id))
			write()
			require.Equal(t, c.changes, n.store.State().EffectInputs(n.devEnv(), n.changeRequest(dev, id)) != before)
		})
	}
}

func TestEffectInputs_CoverTheDependenciesOfAPromotion(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	promotion := n.changeRequest(dev, n.openShownPromotion(model.Policy{}))
	before := n.store.State().EffectInputs(n.devEnv(), promotion)
	n.putFlags(flagServingOn("unrelated", ""))
	require.Equal(t, before, n.store.State().EffectInputs(n.devEnv(), promotion))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "b"})
	require.NotEqual(t, before, n.store.State().EffectInputs(n.devEnv(), promotion))
}

// The references of archived flags are not validated, so they can form a cycle.
func TestEffectInputs_FollowCycleOfArchivedFlags(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	archived := func(flag string) string { return `{"archived":true,` + flag[1:] }
	n.putFlags(archived(flagWithPrerequisites("f", "a", "g")), archived(flagWithPrerequisites("g", "f")))
	id := n.openEdit(0, fsm.SetEnabled{Key: "a"})
	inputs := func() string { return n.store.State().EffectInputs(n.devEnv(), n.changeRequest(dev, id)) }
	before := inputs()
	n.putFlags(flagServingOff("b"))
	require.Equal(t, before, inputs(), "an unrelated flag")
	n.putFlags(flagWithPrerequisites("g", "a"))
	require.NotEqual(t, before, inputs(), "a flag of the cycle is in use again")
}
