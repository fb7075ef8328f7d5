package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func configCWithTypeAndValue(kind, value, more string) string {
	return fmt.Sprintf(`{"key":"c","kind":"config","type":%q,"value":%s%s}`, kind, value, more)
}

func valueTarget(t testing.TB, value string) model.PlanTarget {
	return decodePlan(t, `{"target":{"value":`+value+`}}`).Target
}

// planForConfigCWithValue returns a plan that rolls a value of the config c out to 10% and to 100%, with a manual hold after each.
func planForConfigCWithValue(t testing.TB, value string) *model.Plan {
	p := planForFlagF(t, `[{"setWeight":10},{"hold":{}},{"setWeight":100},{"hold":{}}]`)
	p.Flag, p.Target = "c", valueTarget(t, value)
	return p
}

// servedConfigValues returns how many of 1,000 users get each value of the config c, and the value for a caller without a context.
func servedConfigValues(s *evaluator.Snapshot) (users map[string]int, keyless string) {
	users = map[string]int{}
	for i := range 1000 {
		users[string(s.Evaluate("c", &evaluator.Context{TargetingKey: fmt.Sprint("user-", i)}).Value.AppendJSON(nil))]++
	}
	return users, string(s.Evaluate("c", &evaluator.Context{}).Value.AppendJSON(nil))
}

func requireConfigValue(t *testing.T, s *evaluator.Snapshot, value string) {
	t.Helper()
	users, keyless := servedConfigValues(s)
	require.Equal(t, map[string]int{value: 1000}, users)
	require.Equal(t, value, keyless)
}

// nodeRollingOutConfigCFrom30To45 returns a node whose config c has the value 30, and a rollout of 45 at its first hold.
func nodeRollingOutConfigCFrom30To45(t *testing.T) (*node, string) {
	n := newNode(t)
	n.putFlags(configCWithTypeAndValue("number", "30", ""))
	id := n.startRollout(planForConfigCWithValue(t, "45"))
	n.transitionAsController(id, model.RolloutActionAdvance)
	return n, id
}

func TestConfigRollout_ReachesAllUsersForEveryType(t *testing.T) {
	cases := [][3]string{
		{"number", "30", "45.5"}, {"boolean", "true", "false"}, {"string", `"30s"`, `""`}, {"object", `{"a":1}`, `{"a":[null,2]}`},
	}
	for _, c := range cases {
		t.Run(c[0], func(t *testing.T) {
			n, old, next := newNode(t), c[1], c[2]
			n.putFlags(configCWithTypeAndValue(c[0], old, ""))
			require.False(t, n.mustApply(fsm.StartRollout{Scope: dev, Plan: planForConfigCWithValue(t, old)}).Changed)
			before := n.index()
			id := n.startRollout(planForConfigCWithValue(t, next))
			started := n.index()
			users, keyless := servedConfigValues(n.devEnv().Snapshot())
			require.InDelta(t, 100, users[next], 35)
			require.Equal(t, 1000, users[old]+users[next])
			require.Equal(t, old, keyless)
			served, _, _ := n.devEnv().Snapshot().Flag("c")
			require.Equal(t, evaluator.FirstSchemaVersion, served.SchemaVersion(), "every released SDK can read it")

			loaded := fsm.NewStore()
			require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
			env, _ := loaded.State().Environment(dev.Tenant, dev.Environment)
			restarted, _ := servedConfigValues(env.Snapshot())
			require.Equal(t, users, restarted)

			n.transitionAsController(id, model.RolloutActionAdvance)
			n.transitionRollout(id, model.RolloutActionPromote)
			requireConfigValue(t, n.devEnv().Snapshot(), next) // at 100%, still under analysis
			n.transitionAsController(id, model.RolloutActionAdvance)
			n.transitionRollout(id, model.RolloutActionPromote)
			require.Equal(t, model.PhaseCompleted, n.rollout(id).Phase)
			record, _ := n.devEnv().Flag("c")
			require.Equal(t, decodeFlag(t, configCWithTypeAndValue(c[0], next, "")).Canonical(), record.Record)
			require.Empty(t, n.devEnv().Overrides("c"))

			past, err := n.devEnv().Past("c", started)
			require.NoError(t, err)
			then, _ := servedConfigValues(past)
			require.Equal(t, users, then)
			past, err = n.devEnv().Past("c", before)
			require.NoError(t, err)
			requireConfigValue(t, past, old)
		})
	}
}

func TestConfigRollout_RejectsAPlanThatDoesNotFit(t *testing.T) {
	n := newNode(t)
	n.putFlags(configCWithTypeAndValue("number", "30", ""), flagServingOff("f"))
	for field, change := range map[string]func(*model.Plan){
		"/target/value flag.value.type":  func(p *model.Plan) { p.Target = valueTarget(t, `"45"`) },
		"/target/value rollout.value":    func(p *model.Plan) { p.Flag = "f" },
		"/target/variant rollout.config": func(p *model.Plan) { p.Target = model.PlanTarget{Variant: model.ConfigCandidate} },
		"/seat rollout.seat":             func(p *model.Plan) { p.Controls = "rule:beta" },
	} {
		p := planForConfigCWithValue(t, "45")
		change(p)
		problem := n.requireRejected(model.KindInvalid, fsm.StartRollout{Scope: dev, Plan: p}).Problems[0]
		require.Equal(t, field, problem.Field+" "+problem.Code)
	}
}

func TestConfigRollout_ProtectsTheValue(t *testing.T) {
	n, _ := nodeRollingOutConfigCFrom30To45(t)
	for _, c := range []fsm.Command{
		putFlagCommand(t, configCWithTypeAndValue("number", "60", "")), putFlagCommand(t, configCWithTypeAndValue("number", "45", "")),
		fsm.SetArchived{Scope: dev, Key: "c", Archived: true}, fsm.DeleteFlag{Scope: dev, Key: "c"},
		fsm.StartRollout{Scope: dev, Plan: planForConfigCWithValue(t, "60")},
		fsm.PutSchedule{
			Scope: dev, Schedule: &model.Schedule{
				Flag: "c", Action: model.ActionValue, Value: valueTarget(t, "60").Value, Start: model.Instant(n.now + 3_600_000),
			},
		},
	} {
		n.requireRejected(model.KindConflict, fsm.Batch{Scope: dev, Commands: []fsm.Command{c}})
	}
	before, _ := servedConfigValues(n.devEnv().Snapshot())
	n.putFlags(configCWithTypeAndValue("number", "30", `,"owner":"search"`))
	after, _ := servedConfigValues(n.devEnv().Snapshot())
	require.Equal(t, before, after)
}

func TestConfigRollout_EveryStopReturnsToTheStoredValue(t *testing.T) {
	for name, stop := range map[string]func(*node, string){
		"rollback": func(n *node, id string) { n.transitionAsController(id, model.RolloutActionRollback) },
		"abort":    func(n *node, id string) { n.transitionRollout(id, model.RolloutActionAbort) },
		"kill":     func(n *node, _ string) { n.mustApply(fsm.Kill{Scope: dev, Key: "c", Reason: "incident"}) },
		"kill all": func(n *node, _ string) { n.mustApply(fsm.KillRollouts{Scope: dev}) },
	} {
		t.Run(name, func(t *testing.T) {
			n, id := nodeRollingOutConfigCFrom30To45(t)
			stop(n, id)
			require.True(t, n.rollout(id).Phase.Retriable())
			requireConfigValue(t, n.devEnv().Snapshot(), "30")
			require.Empty(t, n.devEnv().Overrides("c"))
			n.requireRejected(model.KindInvalid, fsm.Kill{Scope: dev, Key: "c"})
		})
	}
}

func TestConfigRollout_RetryStartsFromTheCurrentValue(t *testing.T) {
	n, id := nodeRollingOutConfigCFrom30To45(t)
	n.transitionRollout(id, model.RolloutActionAbort)
	n.putFlags(configCWithTypeAndValue("number", "45", ""))
	require.Contains(t, n.requireRejected(model.KindConflict, rolloutTransition(id, model.RolloutActionRetry)).Detail,
		"has this value already")
	n.putFlags(configCWithTypeAndValue("number", "35", ""))
	n.transitionRollout(id, model.RolloutActionRetry)
	users, _ := servedConfigValues(n.devEnv().Snapshot())
	require.InDelta(t, 900, users["35"], 35)
}

func TestConfigRollout_RollbackWindowComparesValues(t *testing.T) {
	n := newNode(t)
	n.putFlags(configCWithTypeAndValue("number", "1", ""))
	start := func(value string) string {
		p := planForConfigCWithValue(t, value)
		p.RollbackWindow = &model.RollbackWindow{Completions: 5}
		return n.startRollout(p)
	}
	for _, value := range []string{"2", "3", "4"} {
		id := start(value)
		require.True(t, n.rollout(id).Phase.Live(), value)
		n.transitionRollout(id, model.RolloutActionPromoteFull)
	}
	require.Equal(t, model.PhaseCompleted, n.rollout(start("3")).Phase)
}

func TestConfigRollout_ApplyKeepsTheCompletedValue(t *testing.T) {
	n := newNode(t)
	files := fsm.Content{Flags: []*evaluator.Flag{decodeFlag(t, configCWithTypeAndValue("number", "30", ""))}}
	n.applyFilesAndReportDrift(files, false)
	id := n.startRollout(planForConfigCWithValue(t, "45"))
	n.applyFilesAndReportDrift(files, false)
	n.transitionRollout(id, model.RolloutActionPromoteFull)
	n.applyFilesAndReportDrift(files, false)
	requireConfigValue(t, n.devEnv().Snapshot(), "45")
	n.applyFilesAndReportDrift(files, true)
	requireConfigValue(t, n.devEnv().Snapshot(), "30")
}

func TestConfigRollout_PromotionCopiesOnlyTheStoredValue(t *testing.T) {
	n, id := nodeRollingOutConfigCFrom30To45(t)
	staging := model.Scope{Tenant: dev.Tenant, Environment: "staging"}
	promote := fsm.OpenPromotion{Scope: staging, Source: dev.Environment, Type: fsm.PromotionSelective, ConfigIDs: []string{"c"}}
	n.openApproveAndApplyPromotion(promote)
	requireConfigValue(t, n.envAt(staging).Snapshot(), "30")
	n.transitionRollout(id, model.RolloutActionPromoteFull)

	n.mustApply(fsm.StartRollout{Scope: staging, Plan: planForConfigCWithValue(t, "60")})
	blocked := n.openChangeAsUser("ann", staging, promote)
	n.mustApplyAsUser("ann", changeTransition(staging, blocked, fsm.ChangeActionValidate))
	require.Equal(t, fsm.ChangeInvalid, n.changeRequest(staging, blocked).Status)

	n.mustApply(fsm.Kill{Scope: staging, Key: "c"})
	n.openApproveAndApplyPromotion(promote)
	requireConfigValue(t, n.envAt(staging).Snapshot(), "45")
}

func TestConfigRollout_OpensTheGateOfAnotherRollout(t *testing.T) {
	n, config := nodeRollingOutConfigCFrom30To45(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"gates":[{"name":"config","rollout":{"flag":"c"}}]},{"setWeight":10},{"hold":{}}]`))
	require.False(t, n.evaluateGates(id).Open())
	n.transitionRollout(config, model.RolloutActionPromoteFull)
	require.True(t, n.evaluateGates(id).Open())
	n.putFlags(configCWithTypeAndValue("number", "30", ""))
	require.False(t, n.evaluateGates(id).Open())
}
