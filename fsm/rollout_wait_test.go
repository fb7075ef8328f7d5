package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// transitionRolloutAs performs an action as a user other than the one who started the rollout.
func (n *node) transitionRolloutAs(signIn, id string, m model.RolloutAction, reason string) {
	n.t.Helper()
	p := n.proposalFromAnn(fsm.TransitionRollout{Scope: dev, ID: id, Action: m, Reason: reason})
	p.Actor.ID = signIn
	out := n.apply(p)
	require.NoError(n.t, out.Err)
	require.True(n.t, out.Receipt.Changed)
}

func (n *node) holdRollout(id string, reason model.Reason) {
	n.t.Helper()
	require.NoError(n.t, n.apply(n.controllerProposal(id, model.RolloutActionHold, reason)).Err)
}

func waitReasons(r *model.Rollout) (out []model.Reason) {
	for _, w := range r.Waiting() {
		out = append(out, w.Reason)
	}
	return out
}

// Only an operator ends a manual pause, regardless of other reasons to wait that start before or after it.
func TestPause_IsIndependentOfOtherWaitReasons(t *testing.T) {
	for name, c := range map[string]struct {
		step string
		also model.Reason
		ends func(n *node, id string)
	}{
		"no data": {`{"hold":"1h"}`, model.ReasonNoData, func(n *node, id string) {
			n.transitionAsController(id, model.RolloutActionContinue)
		}},
		"an approval": {`{"approval":{}}`, model.ReasonApproval, func(n *node, id string) {
			n.transitionRolloutAs("carl", id, model.RolloutActionApprove, "")
		}},
		"an approval, and no data": {`{"approval":{}}`, model.ReasonNoData, func(n *node, id string) {
			n.transitionRolloutAs("carl", id, model.RolloutActionApprove, "")
			n.transitionAsController(id, model.RolloutActionContinue)
		}},
		"a hidden candidate": {`{"hold":"1h"}`, model.ReasonUnseen, func(n *node, _ string) {
			n.mustApply(fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true})
		}},
	} {
		for _, first := range []bool{true, false} {
			t.Run(name, func(t *testing.T) {
				n := newNode(t)
				n.holdsNothing = true
				n.putFlags(flagServingOff("f"))
				id := n.startRollout(planForFWithMetricFromStep(t, 1, `[{"setWeight":10},`+c.step+`,{"setWeight":100},{"hold":"1h"}]`))
				n.transitionAsController(id, model.RolloutActionAdvance)
				n.recordVerdicts(id, model.VerdictSuccessful)
				if first {
					n.transitionRolloutAs("bob", id, model.RolloutActionPause, "the database is being moved")
				}
				switch c.also {
				case model.ReasonNoData:
					n.holdRollout(id, c.also)
				case model.ReasonUnseen:
					n.mustApply(fsm.SetEnabled{Scope: dev, Key: "f"})
				}
				if !first {
					n.transitionRolloutAs("bob", id, model.RolloutActionPause, "the database is being moved")
				}
				require.Contains(t, waitReasons(n.rollout(id)), c.also)
				require.Contains(t, waitReasons(n.rollout(id)), model.ReasonManual)

				c.ends(n, id)
				r := n.rollout(id)
				require.Equal(t, []model.Reason{model.ReasonManual}, waitReasons(r))
				require.Equal(t, "bob", r.Waiting()[0].By.ID)
				require.Equal(t, "the database is being moved", r.Waiting()[0].Why)
				require.True(t, r.NeedsHuman())
				n.now += 2 * 3600 * secondMillis
				n.requireProposalRejected(model.KindIllegal, n.controllerProposal(id, model.RolloutActionAdvance, ""))
				require.Equal(t, model.Percent(10_000), n.rollout(id).Weight)

				n.transitionRollout(id, model.RolloutActionResume)
				require.Empty(t, n.rollout(id).Waiting())
			})
		}
	}
}

// A second pause keeps the first one's actor and reason. An identical pause is a no-op.
func TestPause_IsTrackedPerUser(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":{}}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.transitionRolloutAs("bob", id, model.RolloutActionPause, "one")
	n.transitionRolloutAs("carl", id, model.RolloutActionPause, "two")
	n.transitionRolloutAs("bob", id, model.RolloutActionPause, "three")
	again := n.proposalFromAnn(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPause, Reason: "three"})
	again.Actor.ID = "bob"
	require.False(t, n.apply(again).Receipt.Changed)
	var all []string
	for _, w := range n.rollout(id).Waiting() {
		all = append(all, w.By.ID+" "+w.Why)
	}
	require.Equal(t, []string{"carl two", "bob three", " the step lasts until an operator promotes"}, all)
	n.transitionRollout(id, model.RolloutActionResume)
	require.Equal(t, []model.Reason{model.ReasonHold}, waitReasons(n.rollout(id)))
	n.requireRejected(model.KindIllegal, fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionResume})
}

// A hold's timer stops for every wait reason except missing data, and overlapping waits count once.
func TestHold_RunsFullDurationDespiteWaits(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFWithMetricFromStep(t, 1, `[{"setWeight":10},{"hold":"1h"}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.recordVerdicts(id, model.VerdictSuccessful)
	end, began := n.rollout(id).HoldEnd, n.now
	for _, step := range []func(){
		func() { n.holdRollout(id, model.ReasonNoData) },
		func() { n.transitionRolloutAs("bob", id, model.RolloutActionPause, ""); began = n.now },
		func() { n.mustApply(fsm.SetEnabled{Scope: dev, Key: "f"}) },
		func() { n.mustApply(fsm.Freeze{Scope: dev, Reason: "x"}) },
		func() { n.transitionAsController(id, model.RolloutActionContinue) },
		func() { n.transitionRollout(id, model.RolloutActionResume) },
		func() { n.mustApply(fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}) },
		func() { n.mustApply(fsm.Unfreeze{Scope: dev}) },
	} {
		n.now += 60 * secondMillis
		step()
	}
	r := n.rollout(id)
	require.Equal(t, model.PhaseHolding, r.Phase)
	require.Equal(t, end+n.now-began, r.HoldEnd)
}

func TestCandidateReachability_UnreachableCandidateIsNotMeasuredOrCompleted(t *testing.T) {
	segment := putSegmentCommand(t, `{"key":"all","rules":[{"if":[{"attribute":"targetingKey","operator":"exists"}]}]}`)
	front := flagServingOff("f")[:len(flagServingOff("f"))-1] +
		`,"rules":[{"id":"front","if":[{"operator":"segment","values":["all"]}],"then":{"variant":"off"}}]}`
	for name, c := range map[string]struct {
		hide, show fsm.Command
		reason     string
	}{
		"disabled": {
			fsm.SetEnabled{Scope: dev, Key: "f"},
			fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true},
			"the flag is disabled",
		},
		"replaced by a file": {
			putFlagCommand(t,
				`{"key":"f","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`),
			putFlagCommand(t, flagServingOff("f")), "the flag is disabled",
		},
		"behind a rule": {putFlagCommand(t, front), putFlagCommand(t, flagServingOff("f")), `rule "front"`},
		"its prerequisite disabled": {
			fsm.SetEnabled{Scope: dev, Key: "p"},
			fsm.SetEnabled{Scope: dev, Key: "p", Enabled: true},
			"prerequisite p",
		},
		"its prerequisite killed": {fsm.Kill{Scope: dev, Key: "p"}, fsm.Unkill{Scope: dev, Key: "p"}, "prerequisite p"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.holdsNothing = true
			n.mustApply(segment)
			n.putFlags(flagServingOn("p", ""), flagServingOff("f"))
			if name[:3] == "its" {
				n.putFlags(flagServingOff("f")[:len(flagServingOff("f"))-1] + `,"prerequisites":[{"flag":"p","variants":["on"]}]}`)
			}
			id := n.startRollout(planForFWithMetricFromStep(t, 1, `[{"setWeight":10},{"hold":"1h"}]`))
			n.transitionAsController(id, model.RolloutActionAdvance)
			n.recordVerdicts(id, model.VerdictSuccessful)
			n.mustApply(c.hide)
			r := n.rollout(id)
			require.Equal(t, model.ReasonUnseen, r.Reason)
			require.False(t, r.NeedsHuman())
			require.Contains(t, r.Waiting()[0].Why, c.reason)
			n.recordVerdicts(id, model.VerdictFailed)
			require.Zero(t, n.rollout(id).Runs[0].Metrics[0].Failed, "no user was served the candidate")
			n.now += 7200 * secondMillis
			n.requireProposalRejected(model.KindIllegal, n.controllerProposal(id, model.RolloutActionComplete, ""))
			require.Contains(t, n.requireRejected(model.KindIllegal,
				fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionResume}).Detail, c.reason)
			n.mustApply(c.show)
			require.Equal(t, model.PhaseHolding, n.rollout(id).Phase)
			n.requireProposalRejected(model.KindIllegal, n.controllerProposal(id, model.RolloutActionComplete, ""))
			replayed := fsm.NewStore()
			replayed.Apply(n.log)
			require.Equal(t, n.store.State().FullHash(), replayed.State().FullHash())
		})
	}
}

// One success among query errors is not enough evidence to advance.
func TestAnalysis_MostlyErrorsIsNotEvidence(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFWithMetricFromStep(t, 1, `[{"setWeight":10},{"hold":"60s"},{"setWeight":20},{"hold":"60s"}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.recordVerdicts(id, model.VerdictError, model.VerdictError, model.VerdictSuccessful)
	n.now += 60 * secondMillis
	require.Contains(t, n.requireProposalRejected(model.KindIllegal, n.controllerProposal(id, model.RolloutActionAdvance, "")).Detail,
		"errors")
	n.holdRollout(id, model.ReasonInconclusive)
	n.transitionRollout(id, model.RolloutActionResume)
	require.Equal(t, []string{"errors"}, n.rollout(id).EvidenceMissing(), "it is measured anew")
	n.recordVerdicts(id, model.VerdictSuccessful)
	n.now += 60 * secondMillis
	n.transitionAsController(id, model.RolloutActionAdvance)
}

// A log of state version 1 must replay to the hash that its release computed.
func TestReplay_Version1WaitsKeepTheirHash(t *testing.T) {
	n := bootstrapNode(t, []fsm.Command{
		fsm.LeaderEstablished{Term: 1, ServerID: "a", ClusterID: clusterID, Epoch: epoch, OldestVersion: 1, NewestVersion: 1},
	})
	buildVersion1WaitLog(t, n)
	require.Equal(t, "0024a76d458eb5d303f4781ad55d81746ce68aad8c7b95a1dc71594c7ae16dfe", n.store.State().FullHash())
}

// buildVersion1WaitLog builds a version 1 log, in which each wait reason replaces the previous one and hidden candidates are ignored.
func buildVersion1WaitLog(t *testing.T, n *node) {
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	id := n.startRollout(
		planForFWithMetricFromStep(t, 1, `[{"setWeight":10},{"hold":"60s"},{"approval":{}},{"setWeight":20},{"hold":"60s"}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.recordVerdicts(id, model.VerdictError, model.VerdictError, model.VerdictSuccessful, model.VerdictNoData)
	n.transitionRolloutAs("bob", id, model.RolloutActionPause, "the database is being moved")
	n.holdRollout(id, model.ReasonNoData)
	n.now += 90 * secondMillis
	require.False(t, n.transitionRollout(id, model.RolloutActionPause).Changed)
	n.recordVerdicts(id, model.VerdictSuccessful)
	n.transitionAsController(id, model.RolloutActionContinue)
	n.transitionAsController(id, model.RolloutActionAdvance)
	require.Equal(t, model.ReasonApproval, n.rollout(id).Reason)
	n.holdRollout(id, model.ReasonNoData)
	n.transitionAsController(id, model.RolloutActionContinue)
	n.transitionRolloutAs("carl", id, model.RolloutActionApprove, "")
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "f"})
	n.recordVerdicts(id, model.VerdictSuccessful)
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "x"})
	n.now += 90 * secondMillis
	n.mustApply(fsm.Unfreeze{Scope: dev})
	n.now += 90 * secondMillis
	n.transitionAsController(id, model.RolloutActionComplete)
	require.Equal(t, model.PhaseCompleted, n.rollout(id).Phase)
	other := planForFlagF(t, `[{"setWeight":10},{"hold":"60s"},{"setWeight":20},{"hold":"60s"}]`)
	other.Flag = "g"
	left := n.startRollout(other)
	n.transitionAsController(left, model.RolloutActionAdvance)
	n.transitionRolloutAs("bob", left, model.RolloutActionPause, "until tomorrow")
}

// On upgrade, existing manual pauses remain and hidden candidates are detected.
func TestRaiseVersion_MigratesWaitingRollouts(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	paused := n.startRollout(planForFWithMetricFromStep(t, 0, `[{"setWeight":10},{"hold":"60s"}]`))
	n.transitionAsController(paused, model.RolloutActionAdvance)
	n.transitionRolloutAs("bob", paused, model.RolloutActionPause, "until tomorrow")
	p := planForFlagF(t, `[{"setWeight":10},{"hold":"60s"}]`)
	p.Flag = "g"
	hidden := n.startRollout(p)
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "g"})
	require.Empty(t, n.rollout(hidden).Waiting())

	n.raiseStateVersion(2)
	require.Equal(t, []model.Reason{model.ReasonUnseen}, waitReasons(n.rollout(hidden)))
	n.holdRollout(paused, model.ReasonNoData)
	n.transitionAsController(paused, model.RolloutActionContinue)
	r := n.rollout(paused)
	require.Equal(t, []model.Reason{model.ReasonManual}, waitReasons(r))
	require.Equal(t, "bob: until tomorrow", r.Waiting()[0].By.ID+": "+r.Waiting()[0].Why)
	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytesReader(n.saveSnapshot())))
	require.Equal(t, n.store.State().FullHash(), loaded.State().FullHash())
}

// A notification names the event's own reason, and whether any wait reason needs an operator.
func TestNotification_NamesNewestWaitReason(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	p := planForFWithMetricFromStep(t, 0, `[{"setWeight":10},{"hold":"60s"}]`)
	p.Notify = []string{"webhook:releases"}
	id := n.startRollout(p)
	n.transitionRolloutAs("bob", id, model.RolloutActionPause, "until tomorrow")
	n.holdRollout(id, model.ReasonNoData)
	r, ok := n.store.State().Receiver("releases")
	require.True(t, ok)
	last := r.Waiting()[len(r.Waiting())-1]
	require.Equal(t, fsm.NotificationNoData, last.Kind)
	require.Contains(t, string(last.Data), `"reason":"no-data","needsHuman":true`)
}
