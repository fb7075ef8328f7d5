package fsm_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

const stepsWithManualHold = `[{"setWeight":10},{"hold":{}},{"setWeight":50},{"hold":"1h"},{"approval":{}}]`

// protectDevWithTwoLaunchApprovals protects dev and requires two approvals, also for launches.
func (n *node) protectDevWithTwoLaunchApprovals() {
	n.mustApply(fsm.SetPolicy{
		Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(2), Rollouts: new(model.RolloutsApproval)},
	})
}

// openApprovedRequest opens a change request in dev as ann, has bob and cy approve it, and returns its ID.
func (n *node) openApprovedRequest(commands ...fsm.Command) string {
	n.t.Helper()
	id := n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "launch", Commands: commands})
	n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
	n.mustApplyAsUser("cy", changeTransition(dev, id, fsm.ChangeActionApprove))
	return id
}

// applyViaApprovedRequest runs the commands through an approved change request that bob applies, and returns the revision.
func (n *node) applyViaApprovedRequest(commands ...fsm.Command) uint64 {
	n.t.Helper()
	return n.mustApplyAsUser("bob", changeTransition(dev, n.openApprovedRequest(commands...), fsm.ChangeActionApply)).Revision
}

// nodeWithApprovedRolloutAtHold returns a node with a rollout that was started through a change request and waits at its manual hold.
func nodeWithApprovedRolloutAtHold(t *testing.T) (*node, string) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.protectDevWithTwoLaunchApprovals()
	id := model.RolloutID("p", n.applyViaApprovedRequest(fsm.StartRollout{Plan: planForFWithMetricFromStep(t, 0, stepsWithManualHold)}))
	n.transitionAsController(id, model.RolloutActionAdvance)
	return n, id
}

func rolloutTransition(id string, move model.RolloutAction) fsm.TransitionRollout {
	return fsm.TransitionRollout{Scope: dev, ID: id, Action: move, Reason: "reason"}
}

func TestLaunchApproval_StartNeedsEveryApproval(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.protectDevWithTwoLaunchApprovals()
	start := fsm.StartRollout{Scope: dev, Plan: planForFWithMetricFromStep(t, 0, stepsWithManualHold)}
	n.requireRejected(model.KindProtected, start)
	n.requireRejected(model.KindProtected, fsm.Batch{Scope: dev, Commands: []fsm.Command{start}})
	n.requireRejected(model.KindProtected, fsm.Stage{Scope: dev, Change: "large", Commands: []fsm.Command{start}})

	id := n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "launch", Commands: []fsm.Command{start}})
	n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
	n.requireRejected(model.KindState, changeTransition(dev, id, fsm.ChangeActionApply))
	require.Empty(t, n.devEnv().Rollouts())
	require.Zero(t, n.percentServedOn("f"))

	n.mustApplyAsUser("cy", changeTransition(dev, id, fsm.ChangeActionApprove))
	schedule := changeTransition(dev, id, fsm.ChangeActionSchedule)
	schedule.At = n.now + 1000
	n.mustApplyAsUser("ann", schedule)
	n.now += 1000
	require.NoError(t, n.runDueChange(dev, id).Err)
	require.InDelta(t, 10, n.percentServedOn("f"), 2)
	require.Equal(t, "ann", n.devEnv().Rollouts()[0].By.ID, "the author starts it, not the controller that applies the request")
}

func TestLaunchApproval_CoversThePlanAndNothingElse(t *testing.T) {
	n, id := nodeWithApprovedRolloutAtHold(t)
	n.transitionRollout(id, model.RolloutActionPause)
	n.transitionRollout(id, model.RolloutActionResume)
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionSkip))
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionPromoteFull))
	promote := rolloutTransition(id, model.RolloutActionPromote)
	n.requireRejected(model.KindProtected, fsm.Batch{Scope: dev, Commands: []fsm.Command{promote, promote, promote}})
	n.mustApply(promote) // ends the manual hold
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.requireRejected(model.KindProtected, promote) // would cut the timed hold short
	n.applyViaApprovedRequest(promote)
	n.requireRejected(model.KindProtected, promote) // would skip the approval step
	// ann is the author, although bob applied the request
	n.requireRejected(model.KindDenied, rolloutTransition(id, model.RolloutActionApprove))

	n.transitionRollout(id, model.RolloutActionAbort)
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionRetry))
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionPromoteFull))
	require.Zero(t, n.percentServedOn("f"))
	n.applyViaApprovedRequest(rolloutTransition(id, model.RolloutActionRetry))
	require.InDelta(t, 10, n.percentServedOn("f"), 2)
}

func TestLaunchApproval_PromoteDoesNotOverrideAFailedMetric(t *testing.T) {
	n, id := nodeWithApprovedRolloutAtHold(t)
	require.NoError(t, n.apply(n.controllerProposal(id, model.RolloutActionHold, model.ReasonFailed)).Err)
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionPromote))
}

func TestLaunchApproval_ResumeNeedsApprovalOnce(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	n.protectDevWithTwoLaunchApprovals()
	n.mustApply(colorExperimentTransition(model.ExperimentPause))
	n.requireRejected(model.KindProtected, colorExperimentTransition(model.ExperimentResume))
	n.applyViaApprovedRequest(colorExperimentTransition(model.ExperimentResume))
	n.mustApply(colorExperimentTransition(model.ExperimentPause))
	n.mustApply(colorExperimentTransition(model.ExperimentResume))

	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(3)}})
	n.mustApply(colorExperimentTransition(model.ExperimentPause))
	n.requireRejected(model.KindProtected, colorExperimentTransition(model.ExperimentResume))
}

func TestLaunchApproval_ChangeAfterApprovalConflicts(t *testing.T) {
	otherValue := putFlagCommand(
		t,
		`{"key":"f","type":"boolean","enabled":true,"variants":[{"key":"on","value":false},{"key":"off","value":true}],"off":"off","default":{"variant":"off"}}`,
	)
	// Each case returns an approved request, and a write that changes what its approvers saw.
	for name, prepare := range map[string]func(t *testing.T) (*node, string, func()){
		"candidate value before the start": func(t *testing.T) (*node, string, func()) {
			n := newNode(t)
			n.putFlags(flagServingOff("f"))
			n.protectDevWithTwoLaunchApprovals()
			return n, n.openApprovedRequest(fsm.StartRollout{Plan: planForFWithMetricFromStep(t, 0, stepsWithManualHold)}), func() {
				n.applyViaApprovedRequest(otherValue)
			}
		},
		"candidate value before a retry": func(t *testing.T) (*node, string, func()) {
			n, id := nodeWithApprovedRolloutAtHold(t)
			n.transitionRollout(id, model.RolloutActionAbort)
			return n, n.openApprovedRequest(rolloutTransition(id, model.RolloutActionRetry)), func() { n.applyViaApprovedRequest(otherValue) }
		},
		"rollback before promote-full": func(t *testing.T) (*node, string, func()) {
			n, id := nodeWithApprovedRolloutAtHold(t)
			request := n.openApprovedRequest(rolloutTransition(id, model.RolloutActionPromoteFull))
			return n, request, func() {
				n.transitionAsController(id, model.RolloutActionRollback)
				n.requireStopped(request, 0, "was stopped")
				n.applyViaApprovedRequest(fsm.ResumeChange{ID: request, Stop: n.store.State().Index()})
			}
		},
		"failed metric before promote-full": func(t *testing.T) (*node, string, func()) {
			n, id := nodeWithApprovedRolloutAtHold(t)
			return n, n.openApprovedRequest(rolloutTransition(id, model.RolloutActionPromoteFull)), func() {
				require.NoError(t, n.apply(n.controllerProposal(id, model.RolloutActionHold, model.ReasonFailed)).Err)
			}
		},
		"another step before skip": func(t *testing.T) (*node, string, func()) {
			n, id := nodeWithApprovedRolloutAtHold(t)
			return n, n.openApprovedRequest(rolloutTransition(id, model.RolloutActionSkip)), func() {
				n.transitionRollout(id, model.RolloutActionPromote)
			}
		},
		"draft edited and edited back": func(t *testing.T) (*node, string, func()) {
			n := nodeWithDraftColorExperiment(t)
			n.protectDevWithTwoLaunchApprovals()
			return n, n.openApprovedRequest(colorExperimentTransition(model.ExperimentStart)), func() {
				other := colorExperimentPlan()
				other.Arms[0].Weight, other.Arms[1].Weight = 1000, 79_000
				n.mustApply(fsm.PutExperiment{Scope: dev, Plan: other})
				n.mustApply(fsm.PutExperiment{Scope: dev, Plan: colorExperimentPlan()})
			}
		},
		"draft deleted and created again": func(t *testing.T) (*node, string, func()) {
			n := nodeWithDraftColorExperiment(t)
			n.protectDevWithTwoLaunchApprovals()
			return n, n.openApprovedRequest(colorExperimentTransition(model.ExperimentStart)), func() {
				n.mustApply(fsm.DeleteExperiment{Scope: dev, Key: "colours"})
				n.mustApply(fsm.PutExperiment{Scope: dev, Plan: colorExperimentPlan()})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			n, id, write := prepare(t)
			require.Empty(t, n.blockerKinds(dev, id))
			write()
			require.Equal(t, []model.Kind{model.KindConflict}, n.blockerKinds(dev, id))
			n.requireRejected(model.KindConflict, changeTransition(dev, id, fsm.ChangeActionApply))
		})
	}
}

func TestLaunchApproval_MetricIsLockedWhileTheRequestIsOpen(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.protectDevWithTwoLaunchApprovals()
	id := n.openApprovedRequest(colorExperimentTransition(model.ExperimentStart))
	weaker := putRateMetricCommand("errors")
	weaker.Metric.Event = "never-sent"
	require.Contains(t, n.requireRejected(model.KindConflict, weaker).Detail, id)
	n.mustApplyAsUser("ann", changeTransition(dev, id, fsm.ChangeActionApply))
	n.mustApply(weaker) // the experiment has its own copy now
}

func TestLaunchApproval_OnlyAdminsChangeTheSetting(t *testing.T) {
	n := newNode(t)
	n.protectDevWithTwoLaunchApprovals()
	off := fsm.SetPolicy{Scope: dev, Policy: model.Policy{Rollouts: new(model.RolloutsDirect)}}
	for _, role := range []model.Role{model.RoleEditor, model.RoleApprover, model.RoleOperator} {
		n.requireProposalRejected(model.KindDenied, n.proposalFrom(n.createToken(string(role), model.Grant{Role: role}), off))
	}
	n.requireRejected(model.KindInvalid, fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{off}})
	require.Equal(t, "/policy/rollouts",
		n.requireRejected(model.KindInvalid, fsm.SetPolicy{Scope: dev, Policy: model.Policy{Rollouts: new("Approval")}}).Problems[0].Field)
}

func TestLaunchApproval_RequestHoldsOnlyLaunches(t *testing.T) {
	n, id := nodeWithApprovedRolloutAtHold(t)
	for _, move := range []model.RolloutAction{model.RolloutActionApprove, model.RolloutActionPause, model.RolloutActionAbort} {
		n.requireRejected(model.KindInvalid, fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{rolloutTransition(id, move)}})
	}
	editor := n.createToken("editor", model.Grant{Role: model.RoleEditor})
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(editor, fsm.OpenChange{
		Scope: dev, Title: "t", Commands: []fsm.Command{rolloutTransition(id, model.RolloutActionPromoteFull)},
	}))
}

func TestLaunchApproval_LaunchesRunAfterEdits(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	start, remove := fsm.StartRollout{
		Scope: dev,
		Plan:  planForFWithMetricFromStep(t, 0, stepsWithManualHold),
	}, fsm.DeleteFlag{
		Scope: dev,
		Key:   "f",
	}
	n.requireRejected(model.KindInvalid, fsm.Batch{Scope: dev, Commands: []fsm.Command{start, remove}})
	n.requireRejected(model.KindInvalid, fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{start, remove}})

	id := n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{start}})
	joined, err := n.changeRequest(dev, id).With(n.devEnv(), putFlagCommand(t, flagServingOn("other", "")))
	require.NoError(t, err)
	n.mustApply(fsm.EditChange{Scope: dev, ID: id, Commands: joined.Commands})
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
	require.Len(t, n.devEnv().LiveRollouts(), 1)
}

func TestRetry_ChecksTheCurrentPolicy(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, stepsWithManualHold))
	n.transitionRollout(id, model.RolloutActionAbort)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	require.Contains(t, n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionRetry)).Detail, "without analysis")
}

// addSampleLaunches is the part of the sample log in which launches need approval.
func addSampleLaunches(n *node) {
	scope := model.Scope{Tenant: dev.Tenant, Environment: "launches"}
	n.mustApply(fsm.CreateEnvironment{Tenant: scope.Tenant, Environment: scope.Environment})
	n.mustApply(fsm.PutFlag{Scope: scope, Flag: decodeFlag(n.t, flagServingOff("f"))})
	n.mustApply(fsm.SetPolicy{Scope: scope, Policy: model.Policy{Rollouts: new(model.RolloutsApproval)}})
	start := fsm.StartRollout{Scope: scope, Plan: planForFlagF(n.t, stepsWithManualHold)}
	n.requireRejected(model.KindProtected, start)
	id := n.openChangeAsUser("ann", scope, fsm.OpenChange{Scope: scope, Title: "launch", Commands: []fsm.Command{start}})
	n.mustApplyAsUser("bob", changeTransition(scope, id, fsm.ChangeActionApprove))
	rollout := model.RolloutID("p", n.mustApplyAsUser("ann", changeTransition(scope, id, fsm.ChangeActionApply)).Revision)
	n.openChangeAsUser("ann", scope, fsm.OpenChange{
		Scope: scope, Title: "skip",
		Commands: []fsm.Command{fsm.TransitionRollout{ID: rollout, Action: model.RolloutActionSkip, Reason: "sample"}},
	})
}

// A plan that is larger than a log entry arrives in fragments. Released logs can contain its rejection.
func TestStage_RolloutInFragmentsNeedsStateVersion4(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(3)
	n.putFlags(flagServingOff("f"))
	stage := fsm.Stage{
		Scope: dev, Change: "plan", Fragment: n.encode(fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, stepsWithManualHold)}),
		Last: true,
	}
	require.Equal(t, model.Problems{{Field: "/commands/0", Code: "command.batch", Message: "rollout.start cannot be part of a batch"}},
		n.requireRejected(model.KindInvalid, stage).Problems)
	n.raiseStateVersion(4)
	n.mustApply(stage)
	require.NoError(t, fsm.NewStore().Load(bytes.NewReader(n.saveSnapshot())))
}

func TestLaunchApproval_ReportsUnknownRolloutAsNotFound(t *testing.T) {
	n := newNode(t)
	n.protectDevWithTwoLaunchApprovals()
	n.requireRejected(model.KindNotFound, rolloutTransition("unknown", model.RolloutActionResume))
}

func TestLaunchApproval_RequestForDeletedExperimentFails(t *testing.T) {
	n, start := nodeWithDraftColorExperiment(t), colorExperimentTransition(model.ExperimentStart)
	id := n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{start}})
	n.mustApply(fsm.DeleteExperiment{Scope: dev, Key: start.Key})
	n.requireRejected(model.KindNotFound, changeTransition(dev, id, fsm.ChangeActionApply))
}

func TestLaunchApproval_DirectPolicyLocksNoMetric(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{colorExperimentTransition(model.ExperimentStart)}})
	changed := putRateMetricCommand("errors")
	changed.Metric.Event = "failures"
	require.True(t, n.mustApply(changed).Changed)
}

func TestLaunchApproval_EndOfExperimentIsNoLaunch(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}})
	id := n.openApprovedRequest(colorExperimentTransition(model.ExperimentKeep))
	n.putFlags(ownedBy("design", flagServingRed("button")))
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
	require.Zero(t, n.colorExperiment().ApprovedBy)
}

func TestLaunchOrder_IsNotCheckedInLogsOfVersion3(t *testing.T) {
	write := devBatch(fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)},
		editDescriptionCommand(t, "a", "1"))
	for version, accepted := range map[int]bool{3: true, 4: false} {
		n := nodeOfVersion(t, version)
		n.putFlags(flagServingOff("f"))
		err := n.apply(n.proposalFromAnn(write)).Err
		require.Equal(t, accepted, err == nil, "version %d: %v", version, err)
	}
}

func TestLaunchApproval_OpenRolloutRequestLocksItsMetric(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	used, unused := putRateMetricCommand("errors"), putRateMetricCommand("sales")
	n.mustApply(used)
	n.mustApply(unused)
	n.protectDevWithTwoLaunchApprovals()
	id := n.openApprovedRequest(fsm.StartRollout{Plan: decodePlan(t, outcomePlanJSON)})
	used.Metric.Event, unused.Metric.Event = "other", "other"
	require.Contains(t, n.requireRejected(model.KindConflict, used).Detail, "change request "+id)
	n.mustApply(unused)
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionCancel))
	n.mustApply(used)
}

func TestTimedLaunch_NeedsItsOwnRequestUnderEveryPolicy(t *testing.T) {
	for _, rollouts := range []string{model.RolloutsDirect, model.RolloutsTemplates, model.RolloutsApproval} {
		n := newNode(t)
		n.putFlags(flagServingOff("f"))
		template := &model.PlanTemplate{Key: "timed", Plan: decodePlan(t, `{"analysis":"none","steps":`+twoHeldWeights+`}`)}
		n.mustApply(fsm.PutTemplate{Scope: dev, Template: template})
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(2), Rollouts: &rollouts}})
		start := fsm.StartRollout{Scope: dev, Template: "timed", Plan: template.PlanFor("f", "", model.PlanTarget{Variant: "on"})}
		later := fsm.OpenChange{Scope: dev, Title: "later", Direct: true, StartAt: n.now + 1000, Commands: []fsm.Command{start}}
		for _, direct := range []fsm.Command{start, fsm.Batch{Scope: dev, Commands: []fsm.Command{start}}, later} {
			n.requireRejected(model.KindProtected, direct)
		}
		id := model.RolloutID("f", n.applyViaApprovedRequest(start))
		require.InDelta(t, 10, n.percentServedOn("f"), 2)

		if rollouts == model.RolloutsDirect { // a repeated start changes nothing, but counts as a launch after the abort
			require.False(t, n.mustApply(start).Changed)
			scheduled := n.openChangeAsUser("ann", dev, later)
			n.transitionAsController(id, model.RolloutActionRollback)
			n.now += 1000
			n.runDueChange(dev, scheduled)
		}
		n.transitionRollout(id, model.RolloutActionAbort)
		n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionRetry))
		require.Zero(t, n.percentServedOn("f"))
		n.applyViaApprovedRequest(rolloutTransition(id, model.RolloutActionRetry))
		require.InDelta(t, 10, n.percentServedOn("f"), 2)
	}
}

func TestTimedLaunch_IncludesPlanWithOnlyDryRuns(t *testing.T) {
	for _, c := range []struct {
		dryRun       string
		version      int
		needsRequest bool
	}{
		{".*", stateversion.DryRunPlans, true},
		{"errors", stateversion.DryRunPlans, false},
		{".*", stateversion.DryRunPlans - 1, false},
	} {
		n := nodeOfVersion(t, c.version)
		n.putFlags(flagServingOff("f"))
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(2)}})
		metrics := errorMetricJSON + "," + strings.Replace(errorMetricJSON, "errors", "timeouts", 1)
		start := fsm.StartRollout{Scope: dev, Plan: decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"steps":`+
			twoHeldWeights+`,"analysis":{"dryRun":["`+c.dryRun+`"],"background":{"metrics":[`+metrics+`]}}}`)}
		if !c.needsRequest {
			n.mustApply(start)
			continue
		}
		require.Contains(t, n.requireRejected(model.KindProtected, start).Detail, "remove one from analysis.dryRun")
		n.requireRejected(model.KindProtected, devBatch(start))
		id := model.RolloutID("p", n.applyViaApprovedRequest(start))
		n.transitionRollout(id, model.RolloutActionAbort)
		n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionRetry))
	}
}

func TestLaunchApproval_IsTheDefaultOfProtectedEnvironments(t *testing.T) {
	for name, c := range map[string]struct {
		policy     model.Policy
		isRejected bool
	}{
		"unprotected":      {model.Policy{RequiredApprovals: new(1)}, false},
		"protected":        {model.Policy{Protected: new(true)}, true},
		"chosen otherwise": {model.Policy{Protected: new(true), Rollouts: new(model.RolloutsDirect)}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithDraftColorExperiment(t)
			n.putFlags(flagServingOff("f"))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: c.policy})
			start := fsm.StartRollout{Scope: dev, Plan: planForFWithMetricFromStep(t, 0, stepsWithManualHold)}
			for _, launch := range []fsm.Command{start, colorExperimentTransition(model.ExperimentStart)} {
				if c.isRejected {
					require.Equal(t, model.CodeLaunchNeedsApproval, n.requireRejected(model.KindProtected, launch).Code)
				} else {
					n.mustApply(launch)
				}
			}
		})
	}
}

func TestLaunchApproval_UpgradeKeepsRunningRollouts(t *testing.T) {
	n := nodeOfVersion(t, stateversion.ProtectedLaunches-1)
	n.putFlags(flagServingOff("f"))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	id := n.startRollout(planForFWithMetricFromStep(t, 0, stepsWithManualHold))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.transitionRollout(id, model.RolloutActionPause)

	n.raiseStateVersion(stateversion.ProtectedLaunches)
	n.transitionRollout(id, model.RolloutActionResume)
	n.transitionRollout(id, model.RolloutActionPromote)
	require.InDelta(t, 50, n.percentServedOn("f"), 3)
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionPromoteFull))
	n.transitionRollout(id, model.RolloutActionAbort)
	n.requireRejected(model.KindProtected, rolloutTransition(id, model.RolloutActionRetry))
}

func TestLaunchApproval_OnlyAnExplicitPolicyStopsTheResumeOfADirectStart(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	n.mustApply(colorExperimentTransition(model.ExperimentPause))
	n.mustApply(colorExperimentTransition(model.ExperimentResume))

	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Rollouts: new(model.RolloutsApproval)}})
	n.mustApply(colorExperimentTransition(model.ExperimentPause))
	n.requireRejected(model.KindProtected, colorExperimentTransition(model.ExperimentResume))
}
