package fsm_test

import (
	"fmt"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const secondMillis = int64(1000)

// flagServingOff returns a flag that serves off to all users. Its rollouts release on.
func flagServingOff(key string) string {
	return fmt.Sprintf(`{"key":%q,"type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"off":"off","default":{"variant":"off"}}`, key)
}

func decodePlan(t testing.TB, body string) *model.Plan {
	t.Helper()
	p := &model.Plan{}
	require.NoError(t, json.Unmarshal([]byte(body), p, json.RejectUnknownMembers(true)))
	return p
}

// planForFlagF is a plan for the flag f without gates.
func planForFlagF(t testing.TB, list string) *model.Plan {
	t.Helper()
	return decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"analysis":"none","steps":`+list+`}`)
}

const errorMetricJSON = `{"name":"errors","interval":"10s","failureCondition":"result > 0.1","prometheus":{"address":"http://p:9090","query":"q{{args.cohort}}"}}`

// planForFWithMetricFromStep returns a plan for the flag f with one background metric that starts at the given step.
func planForFWithMetricFromStep(t testing.TB, from int, list string) *model.Plan {
	t.Helper()
	return decodePlan(t, fmt.Sprintf(`{"name":"p","flag":"f","target":{"variant":"on"},"steps":%s,
		"analysis":{"background":{"startingStep":%d,"metrics":[%s]}}}`, list, from, errorMetricJSON))
}

func (n *node) startRollout(p *model.Plan) string {
	n.t.Helper()
	out := n.mustApply(fsm.StartRollout{Scope: dev, Plan: p})
	require.True(n.t, out.Changed)
	return model.RolloutID(p.Name, out.Revision)
}

func (n *node) rollout(id string) *model.Rollout {
	n.t.Helper()
	r, ok := n.devEnv().Rollout(id)
	require.True(n.t, ok)
	return r
}

func (n *node) transitionRollout(id string, m model.RolloutAction) fsm.Receipt {
	n.t.Helper()
	return n.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: m, Reason: "because"})
}

// controllerProposal returns the controller's proposal for an action, fenced by the rollout's current state.
func (n *node) controllerProposal(id string, m model.RolloutAction, pause model.Reason) *fsm.Proposal {
	n.t.Helper()
	r := n.rollout(id)
	revision := r.Revision
	return &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem, ID: "pilot"}, ControllerTerm: n.term, ExpectedRevision: &revision,
		Command: n.encode(fsm.TransitionRollout{Scope: dev, ID: id, Action: m, Seq: r.Seq + 1, Pause: pause, Reason: "as told"})}
}

func (n *node) transitionAsController(id string, m model.RolloutAction) {
	n.t.Helper()
	out := n.apply(n.controllerProposal(id, m, ""))
	require.NoError(n.t, out.Err)
	require.True(n.t, out.Receipt.Changed)
}

func (n *node) recordVerdicts(id string, verdicts ...model.Verdict) {
	n.t.Helper()
	for _, v := range verdicts {
		r := n.rollout(id)
		require.NotEmpty(n.t, r.OpenRuns())
		c := fsm.Measured{Rollouts: []fsm.RolloutMeasured{{Scope: dev, ID: id, Metrics: []model.MetricMeasured{
			{Run: r.OpenRuns()[0].ID, Measurement: model.Measurement{Verdict: v, Value: "[0]"}}}}}}
		out := n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: n.term, Command: n.encode(c)})
		require.NoError(n.t, out.Err)
	}
}

func (n *node) percentServedOn(key string) float64 {
	on := 0
	live, _ := n.store.Live(dev.Tenant, dev.Environment)
	for i := range 10_000 {
		if live.Snapshot().Evaluate(key, &evaluator.Context{TargetingKey: fmt.Sprintf("user-%d", i)}).Variant == "on" {
			on++
		}
	}
	return float64(on) / 100
}

func eventKinds(r *model.Rollout) (out []string) {
	for _, e := range r.History() {
		out = append(out, e.Kind)
	}
	return out
}

func TestRollout_HoldAbortAndRetryFromFirstStep(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":"3s"}]`))
	require.InDelta(t, 50, n.percentServedOn("f"), 1.5)
	n.transitionAsController(id, model.RolloutActionAdvance)
	require.Equal(t, model.PhaseHolding, n.rollout(id).Phase)
	declared := n.devEnv().DeclaredHash()

	n.transitionRollout(id, model.RolloutActionAbort)
	require.Equal(t, model.PhaseAborted, n.rollout(id).Phase)
	require.Zero(t, n.percentServedOn("f"))
	require.Empty(t, n.devEnv().Overrides("f"))
	require.Equal(t, declared, n.devEnv().DeclaredHash(), "a rollout never edits what was declared")

	n.transitionRollout(id, model.RolloutActionRetry)
	require.Equal(t, 2, n.rollout(id).Attempt)
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.requireProposalRejected(model.KindIllegal, n.controllerProposal(id, model.RolloutActionComplete, ""))
	n.now += 3 * secondMillis
	n.transitionAsController(id, model.RolloutActionComplete)
	require.Equal(t, model.PhaseCompleted, n.rollout(id).Phase)
	require.Empty(t, n.devEnv().Overrides("f"))
	record, _ := n.devEnv().Flag("f")
	require.Equal(t, "on", record.Flag().Default.Variant)
	require.Equal(t, []string{"step", "holding", "aborted", "step", "holding", "step", "completed"}, eventKinds(n.rollout(id)))
}

// Promote ends an analysis early and records the override. A full promote completes an aborted rollout.
func TestRollout_PromoteOverridesAnalysis(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	long := `{"analysis":{"metrics":[` + errorMetricJSON + `]}}`
	id := n.startRollout(
		decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"steps":[{"hold":"24h"},`+long+`,{"hold":{}},`+long+`]}`))
	n.transitionRollout(id, model.RolloutActionPromote)
	require.Len(t, n.rollout(id).OpenRuns(), 1)
	n.transitionRollout(id, model.RolloutActionPromote)
	r := n.rollout(id)
	require.Equal(t, model.PhasePaused, r.Phase)
	require.Equal(t, model.ReasonHold, r.Reason)
	require.Equal(t, model.RunOverridden, r.Runs[0].Phase)
	require.Equal(t, "ann", r.Runs[0].By.ID)
	n.transitionRollout(id, model.RolloutActionAbort)
	n.requireRejected(model.KindIllegal, fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromote})
	n.transitionRollout(id, model.RolloutActionPromoteFull)
	require.Equal(t, model.PhaseCompleted, n.rollout(id).Phase)
	require.Equal(t, 1, n.rollout(id).RunCount)
	rows := n.store.State().Audit(0, 1000)
	require.Equal(t, "rollout.promote-full.override", rows[len(rows)-2].Verb, "then the row of the flag")
}

// An illegal action changes nothing, and a repeated one is a no-op.
func TestRollout_RepeatedAbortIsIdempotent(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	before := n.store.State().DomainHash()
	id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":{}}]`))
	require.NotEqual(t, before, n.store.State().DomainHash())
	n.apply(n.controllerProposal(id, model.RolloutActionRollback, ""))
	require.Equal(t, before, n.store.State().DomainHash(), "the declaration is the last known good")
	seq, _ := n.store.State().AuditHead()
	for range 5 {
		require.NoError(t, n.apply(n.controllerProposal(id, model.RolloutActionRollback, "")).Err)
		require.False(t, n.transitionRollout(id, model.RolloutActionAbort).Changed)
	}
	again, _ := n.store.State().AuditHead()
	require.Equal(t, seq, again)
	require.Equal(t, before, n.store.State().DomainHash())
	require.Equal(t, model.PhaseRolledBack, n.rollout(id).Phase)
	require.Len(t, n.rollout(id).History(), 2)
	actions := []model.RolloutAction{
		model.RolloutActionPause, model.RolloutActionResume, model.RolloutActionPromote,
		model.RolloutActionSkip, model.RolloutActionApprove,
	}
	for _, m := range actions {
		if m != model.RolloutActionPause {
			require.Contains(
				t,
				n.requireRejected(
					model.KindIllegal,
					fsm.TransitionRollout{Scope: dev, ID: id, Action: m, Reason: "x"},
				).Detail,
				"rolled_back",
			)
		}
	}
}

func TestRollout_RejectsStaleAndFencedActions(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":"1s"},{"setWeight":20},{"hold":"1s"}]`))
	old := n.controllerProposal(id, model.RolloutActionAdvance, "")
	n.term++
	n.requireProposalRejected(model.KindFenced, old)
	stale := n.controllerProposal(id, model.RolloutActionAdvance, "")
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.requireProposalRejected(model.KindConflict, stale)
	misnumbered := n.controllerProposal(id, model.RolloutActionAdvance, "")
	misnumbered.Command = n.encode(
		fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionRollback, Seq: n.rollout(id).Seq + 2},
	)
	require.Contains(t, n.requireProposalRejected(model.KindConflict, misnumbered).Detail, "this is action 4")
	unfenced := n.controllerProposal(id, model.RolloutActionAdvance, "")
	unfenced.ControllerTerm = 0
	n.requireProposalRejected(model.KindInvalid, unfenced)
	early := n.controllerProposal(id, model.RolloutActionAdvance, "")
	require.Contains(t, n.requireProposalRejected(model.KindIllegal, early).Detail, "not done")
	raced := n.controllerProposal(id, model.RolloutActionAdvance, "")
	n.transitionRollout(id, model.RolloutActionAbort)
	n.now += 10 * secondMillis
	n.requireProposalRejected(model.KindConflict, raced)
	require.Zero(t, n.percentServedOn("f"))
	signIn := n.proposalFromAnn(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionAdvance, Seq: 1})
	n.requireProposalRejected(model.KindDenied, signIn)
}

func TestRollout_ControlsItsRuleExclusively(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	p := planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)
	id := n.startRollout(p)
	require.False(t, n.mustApply(fsm.StartRollout{Scope: dev, Plan: p}).Changed, "the same plan is already running")
	other := planForFlagF(t, `[{"setWeight":40},{"hold":{}}]`)
	require.Contains(t, n.requireRejected(model.KindConflict, fsm.StartRollout{Scope: dev, Plan: other}).Detail, "rollout/"+id)
	n.requireRejected(model.KindConflict, fsm.DeleteFlag{Scope: dev, Key: "f"})
	n.requireRejected(model.KindConflict, putFlagCommand(t, flagServingOn("f", "")))
	n.mustApply(putFlagCommand(t, flagServingOff("f")[:len(flagServingOff("f"))-1]+`,"description":"everything else may change"}`))
	out := n.mustApply(fsm.StartRollout{Scope: dev, Plan: p, Supersede: true})
	require.Equal(t, model.PhaseSuperseded, n.rollout(id).Phase)
	require.Len(t, n.devEnv().Overrides("f"), 1)
	require.Equal(t, "rollout/"+model.RolloutID("p", out.Revision), n.devEnv().Overrides("f")[0].Owner)
}

func TestKill_AbortsRolloutPermanently(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`))
	n.mustApply(fsm.Kill{Scope: dev, Key: "f", Reason: "incident"})
	require.Equal(t, model.PhaseAborted, n.rollout(id).Phase)
	require.Equal(t, "kill", n.evaluateForUser1("f").Label)
	n.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
	require.Empty(t, n.devEnv().Overrides("f"))
	require.Zero(t, n.percentServedOn("f"))

	p := planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)
	first := n.startRollout(p)
	p2 := *p
	p2.Flag, p2.Name = "g", "q"
	second := n.startRollout(&p2)
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
	n.mustApply(fsm.KillRollouts{Scope: dev, Reason: "all of it"})
	require.Equal(t, model.PhaseAborted, n.rollout(first).Phase)
	require.Equal(t, model.PhaseAborted, n.rollout(second).Phase)
	require.Zero(t, n.percentServedOn("f")+n.percentServedOn("g"))
	require.False(t, n.mustApply(fsm.KillRollouts{Scope: dev}).Changed)
}

// A freeze blocks weight increases and stops the hold timers.
func TestFreeze_BlocksIncreasesAndExtendsHolds(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":"60s"}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	end := n.rollout(id).HoldEnd
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident 7", For: model.Duration(7 * 60 * secondMillis)})
	frozenAt := n.now
	n.now += 120 * secondMillis
	require.Contains(t, n.requireProposalRejected(model.KindFrozen, n.controllerProposal(id, model.RolloutActionAdvance, "")).Detail,
		"incident 7")
	n.requireRejected(model.KindFrozen, fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromote})
	n.requireRejected(model.KindFrozen, fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, `[{"setWeight":20},{"hold":"60s"}]`)})
	n.now = frozenAt + 8*60*secondMillis
	n.putFlags(flagServingOff("other")) // any entry advances the time
	require.Nil(t, n.devEnv().Frozen(), "it ends by itself")
	require.Equal(t, end+7*60*secondMillis, n.rollout(id).HoldEnd)
	require.Equal(t, []string{"step", "holding", "caught_up"}, eventKinds(n.rollout(id)))
}

// Users keep the candidate when the weight increases, and rings take precedence.
func TestRollout_IncreaseKeepsExposedUsers(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(putSegmentCommand(t, `{"key":"staff","include":["user-7"]}`))
	p := planForFlagF(t, `[{"setRing":"internal"},{"hold":"1s"},{"setWeight":10},{"hold":"1s"},{"setWeight":40},{"hold":"1s"}]`)
	p.Strategy, p.Rings = model.StrategyRings, []model.PlanRing{{Name: "internal", Segments: []string{"staff"}}}
	id := n.startRollout(p)
	in := func() map[int]bool {
		out := map[int]bool{}
		live, _ := n.store.Live(dev.Tenant, dev.Environment)
		for i := range 5000 {
			if live.Snapshot().Evaluate("f", &evaluator.Context{TargetingKey: fmt.Sprintf("user-%d", i)}).Variant == "on" {
				out[i] = true
			}
		}
		return out
	}
	require.Equal(t, map[int]bool{7: true}, in())
	n.requireRejected(model.KindConflict, fsm.DeleteSegment{Scope: dev, Key: "staff"})
	before := in()
	for range 4 {
		n.transitionAsController(id, model.RolloutActionAdvance)
		n.now += 2 * secondMillis
		now := in()
		for user := range before {
			require.True(t, now[user], "user-%d was in and is out", user)
		}
		before = now
	}
	require.InDelta(t, 2000, len(before), 150)
}

// Blue-green switches between 0 and 100 % without changing the definition.
func TestRollout_BlueGreenSwitchesAtomically(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(putSegmentCommand(t, `{"key":"staff","include":["user-7"]}`))
	id := n.startRollout(decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"strategy":"blueGreen","analysis":"none",
		"blueGreen":{"preview":{"segments":["staff"]},"wayBack":"1h","previewOnAbort":"keep"}}`))
	require.InDelta(t, 0.01, n.percentServedOn("f"), 0.001)
	n.transitionAsController(id, model.RolloutActionAdvance)
	require.Equal(t, model.ReasonApproval, n.rollout(id).Reason)
	n.requireRejected(model.KindDenied, fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionApprove})
	p := n.proposalFromAnn(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionApprove})
	p.Actor.ID = "bob"
	require.NoError(t, n.apply(p).Err)
	require.InDelta(t, 100, n.percentServedOn("f"), 0)
	record, _ := n.devEnv().Flag("f")
	require.Equal(t, "off", record.Flag().Default.Variant)
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.transitionRollout(id, model.RolloutActionAbort)
	require.InDelta(t, 0.01, n.percentServedOn("f"), 0.001, "the preview keeps the candidate")
	n.transitionRollout(id, model.RolloutActionDismiss)
	require.Zero(t, n.percentServedOn("f"))
	require.False(t, n.transitionRollout(id, model.RolloutActionDismiss).Changed)

	n.transitionRollout(id, model.RolloutActionRetry)
	n.transitionRollout(id, model.RolloutActionAbort)
	require.True(t, n.rollout(id).Previewed)
	require.Contains(t, n.requireRejected(model.KindConflict, fsm.DeleteFlag{Scope: dev, Key: "f"}).Detail, "dismiss that first")
	n.transitionRollout(id, model.RolloutActionPromoteFull) // its own preview does not block it
	require.Equal(t, model.PhaseCompleted, n.rollout(id).Phase)
	require.Empty(t, n.rollout(id).Cause)
	require.Empty(t, n.devEnv().Overrides("f"))
	require.Empty(t, n.devEnv().LiveRollouts())
	require.InDelta(t, 100, n.percentServedOn("f"), 0)
}

// A rollout to a recently completed variant completes immediately.
func TestRollout_RollbackWindowSkipsSteps(t *testing.T) {
	n := newNode(t)
	flag := `{"key":"f","type":"string","enabled":true,"variants":[{"key":"v1","value":"1"},{"key":"v2","value":"2"},{"key":"v3","value":"3"},
		{"key":"v4","value":"4"},{"key":"v5","value":"5"}],"off":"v1","default":{"variant":"v1"}}`
	n.putFlags(flag)
	to := func(v string) model.Phase {
		p := planForFlagF(t, `[{"setWeight":10},{"hold":{}}]`)
		p.Target.Variant, p.RollbackWindow = v, &model.RollbackWindow{Completions: 2}
		id := n.startRollout(p)
		phase := n.rollout(id).Phase
		if phase.Live() {
			n.transitionRollout(id, model.RolloutActionPromoteFull)
		}
		return phase
	}
	for _, v := range []string{"v2", "v3", "v4"} {
		require.Equal(t, model.PhaseProgressing, to(v))
	}
	require.Equal(t, model.PhaseCompleted, to("v2"), "v3 alone lies between")
	for _, v := range []string{"v5", "v1"} {
		require.Equal(t, model.PhaseProgressing, to(v))
	}
	require.Equal(t, model.PhaseProgressing, to("v3"), "v4, v2, v5 lie between")

	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"})
	n.putFlags(flag)
	require.Equal(t, model.PhaseProgressing, to("v5"), "it was completed on another flag of that name")
}

// Rollouts, overrides and freezes survive a snapshot byte for byte.
func TestRollout_SurvivesSnapshot(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	id := n.startRollout(planForFWithMetricFromStep(t, 0, `[{"setWeight":12.5},{"hold":"60s"}]`))
	n.recordVerdicts(id, model.VerdictSuccessful, model.VerdictFailed)
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "later", For: 60_000})
	p := planForFlagF(t, `[{"setWeight":50},{"hold":"3s"}]`)
	p.Flag = "g"
	n.requireRejected(model.KindFrozen, fsm.StartRollout{Scope: dev, Plan: p})
	saved := n.saveSnapshot()
	other := fsm.NewStore()
	require.NoError(t, other.Load(bytesReader(saved)))
	require.Equal(t, n.store.State().FullHash(), other.State().FullHash())
	env, _ := other.State().Environment(dev.Tenant, dev.Environment)
	r, ok := env.Rollout(id)
	require.True(t, ok)
	require.Equal(t, n.rollout(id).History(), r.History())
	require.Equal(t, n.rollout(id).PlanHash(), r.PlanHash())
	require.Equal(t, "later", env.Frozen().Reason)
	require.Len(t, env.LiveRollouts(), 1)
	replayed := fsm.NewStore()
	replayed.Apply(n.log)
	require.Equal(t, n.store.State().FullHash(), replayed.State().FullHash())
}

// After a kill has ended a rollout, an unkill must serve the definition from before the rollout.
func TestRollout_CannotCompleteOnKilledFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`))
	n.mustApply(fsm.Kill{Scope: dev, Key: "f", Reason: "errors"})
	full := fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromoteFull, Reason: "the wrong one"}
	require.Contains(t, n.requireRejected(model.KindInvalid, full).Problems.Error(), "unkill it first")
	n.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
	require.Zero(t, n.percentServedOn("f"))
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"})
	require.Contains(t, n.requireRejected(model.KindNotFound, full).Detail, "no flag")
}

func TestDeleteSegment_RejectsSegmentThatRolloutNeeds(t *testing.T) {
	deleteStaff := fsm.DeleteSegment{Scope: dev, Key: "staff"}
	started := func(t *testing.T, fields string) (*node, string) {
		n := newNode(t)
		n.putFlags(flagServingOff("f"))
		n.mustApply(putSegmentCommand(t, `{"key":"staff","include":["user-7"]}`))
		return n, n.startRollout(decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"analysis":"none",`+fields+`}`))
	}
	t.Run("ring of a later step", func(t *testing.T) {
		n, id := started(t, `"strategy":"rings","rings":[{"name":"staff","segments":["staff"]}],
			"steps":[{"hold":{}},{"setRing":"staff"},{"hold":{}}]`)
		require.Contains(t, n.requireRejected(model.KindConflict, deleteStaff).Detail, id+" needs it")
		n.transitionRollout(id, model.RolloutActionAbort)
		n.mustApply(deleteStaff)
	})
	t.Run("preview of an aborted rollout", func(t *testing.T) {
		n, id := started(t, `"strategy":"blueGreen","blueGreen":{"preview":{"segments":["staff"]},"wayBack":"1h","previewOnAbort":"keep"}`)
		n.transitionRollout(id, model.RolloutActionAbort)
		require.Contains(t, n.requireRejected(model.KindConflict, deleteStaff).Detail, "dismiss that first")
		n.transitionRollout(id, model.RolloutActionDismiss)
		n.mustApply(deleteStaff)
	})
}
