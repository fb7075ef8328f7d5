package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// flagServingRed is a flag that serves red.
func flagServingRed(key string) string {
	return fmt.Sprintf(
		`{"key":%q,"type":"string","enabled":true,"variants":[{"key":"red","value":"r"},{"key":"blue","value":"b"},{"key":"green","value":"g"}],
		"default":{"variant":"red"}}`,
		key,
	)
}

func putRateMetricCommand(key string) fsm.PutMetric {
	return fsm.PutMetric{
		Scope: dev, Metric: &model.OutcomeMetric{Key: key, Kind: model.OutcomeRate, Event: key, Good: model.GoodUp, Window: 60_000},
	}
}

// colorExperimentPlan compares red with blue and green on the flag button.
func colorExperimentPlan() *model.ExperimentPlan {
	return &model.ExperimentPlan{Key: "colours", Flag: "button", Metric: "sales", Guardrails: []string{"errors"},
		Arms: []model.ExperimentArm{
			{Variant: "red", Weight: 50_000},
			{Variant: "blue", Weight: 30_000},
			{Variant: "green", Weight: 20_000},
		}}
}

func nodeWithDraftColorExperiment(t testing.TB) *node {
	n := newNode(t)
	n.putFlags(flagServingRed("button"))
	n.mustApply(putRateMetricCommand("sales"))
	n.mustApply(putRateMetricCommand("errors"))
	n.mustApply(fsm.PutExperiment{Scope: dev, Plan: colorExperimentPlan()})
	return n
}

func colorExperimentTransition(m model.ExperimentAction) fsm.TransitionExperiment {
	c := fsm.TransitionExperiment{Scope: dev, Key: "colours", Action: m}
	if m == model.ExperimentShip {
		c.Variant = "blue"
	}
	return c
}

func (n *node) colorExperiment() *model.Experiment {
	n.t.Helper()
	x, ok := n.devEnv().Experiment("colours")
	require.True(n.t, ok)
	return x
}

func (n *node) buttonVariantsByUser() map[string]string {
	live, _ := n.store.Live(dev.Tenant, dev.Environment)
	out := map[string]string{}
	for i := range 10_000 {
		key := fmt.Sprintf("user-%d", i)
		out[key] = live.Snapshot().Evaluate("button", &evaluator.Context{TargetingKey: key}).Variant
	}
	return out
}

// Tries every action in every state.
func TestTransitionExperiment_TransitionMatrix(t *testing.T) {
	to := map[model.ExperimentState][]model.ExperimentAction{
		model.ExperimentDraft:     {},
		model.ExperimentRunning:   {model.ExperimentStart},
		model.ExperimentPaused:    {model.ExperimentStart, model.ExperimentPause},
		model.ExperimentCompleted: {model.ExperimentStart, model.ExperimentShip},
		model.ExperimentArchived:  {model.ExperimentStart, model.ExperimentKeep, model.ExperimentArchive},
	}
	legal := map[model.ExperimentState]map[model.ExperimentAction]model.ExperimentState{
		model.ExperimentDraft: {model.ExperimentStart: model.ExperimentRunning},
		model.ExperimentRunning: {
			model.ExperimentPause: model.ExperimentPaused, model.ExperimentShip: model.ExperimentCompleted,
			model.ExperimentKeep: model.ExperimentCompleted,
		},
		model.ExperimentPaused: {
			model.ExperimentResume: model.ExperimentRunning, model.ExperimentShip: model.ExperimentCompleted,
			model.ExperimentKeep: model.ExperimentCompleted,
		},
		model.ExperimentCompleted: {model.ExperimentArchive: model.ExperimentArchived},
	}
	for state, way := range to {
		actions := []model.ExperimentAction{
			model.ExperimentStart, model.ExperimentPause, model.ExperimentResume, model.ExperimentShip,
			model.ExperimentKeep, model.ExperimentArchive,
		}
		for _, m := range actions {
			t.Run(fmt.Sprintf("%s %s", state, m), func(t *testing.T) {
				n := nodeWithDraftColorExperiment(t)
				for _, before := range way {
					n.mustApply(colorExperimentTransition(before))
				}
				require.Equal(t, state, n.colorExperiment().State)
				after, possible := legal[state][m]
				if !possible {
					e := n.requireRejected(model.KindState, colorExperimentTransition(m))
					require.Equal(t, string(state), e.State)
					return
				}
				n.mustApply(colorExperimentTransition(m))
				require.Equal(t, after, n.colorExperiment().State)
			})
		}
	}
}

// A user's variant is their arm. A pause serves the control to all users, and a resume restores the same assignment. Shipping takes effect
// for all users in one entry.
func TestExperiment_EvaluationMatchesAssignment(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	first, count := n.buttonVariantsByUser(), map[string]int{}
	for _, variant := range first {
		count[variant]++
	}
	require.InDelta(t, 5000, count["red"], 200)
	require.InDelta(t, 3000, count["blue"], 200)
	require.InDelta(t, 2000, count["green"], 200)
	n.mustApply(colorExperimentTransition(model.ExperimentPause))
	for _, variant := range n.buttonVariantsByUser() {
		require.Equal(t, "red", variant)
	}
	n.mustApply(colorExperimentTransition(model.ExperimentResume))
	require.Equal(t, first, n.buttonVariantsByUser())
	require.Len(t, n.colorExperiment().Rounds, 2)

	before := len(n.log)
	n.mustApply(colorExperimentTransition(model.ExperimentShip))
	require.Len(t, n.log, before+1)
	for _, variant := range n.buttonVariantsByUser() {
		require.Equal(t, "blue", variant)
	}
	require.Equal(t, "blue", n.colorExperiment().Winner)
	require.Empty(t, n.devEnv().Overrides("button"))
	f, _ := n.devEnv().Flag("button")
	require.Equal(t, "blue", f.Flag().Default.Variant)
}

func TestExperiment_KeepRestoresOriginalState(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	declared := n.devEnv().DeclaredHash()
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	n.mustApply(colorExperimentTransition(model.ExperimentKeep))
	require.Equal(t, "red", n.colorExperiment().Winner)
	require.Equal(t, declared, n.devEnv().DeclaredHash())
	require.Equal(t, "red", n.evaluateForUser1("button").Variant)
}

func TestExperiment_ControlsItsRuleExclusively(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	plan := planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)
	plan.Flag, plan.Target.Variant = "button", "blue"
	for name, c := range map[string]fsm.Command{
		"rollout":   fsm.StartRollout{Scope: dev, Plan: plan, Supersede: true},
		"deletion":  fsm.DeleteFlag{Scope: dev, Key: "button"},
		"archiving": fsm.SetArchived{Scope: dev, Key: "button", Archived: true},
		"another default": putFlagCommand(t,
			`{"key":"button","type":"string","enabled":true,"variants":[{"key":"red","value":"r"},{"key":"blue","value":"b"},{"key":"green","value":"g"}],"default":{"variant":"blue"}}`),
		"one variant less": putFlagCommand(t,
			`{"key":"button","type":"string","enabled":true,"variants":[{"key":"red","value":"r"},{"key":"blue","value":"b"}],"default":{"variant":"red"}}`),
		"another experiment": fsm.TransitionExperiment{Scope: dev, Key: "again", Action: model.ExperimentStart},
	} {
		t.Run(name, func(t *testing.T) {
			again := colorExperimentPlan()
			again.Key = "again"
			n.mustApply(fsm.PutExperiment{Scope: dev, Plan: again})
			e := n.requireRejected(model.KindConflict, c)
			require.Equal(t,
				`experiment "colours" controls the default of flag "button"; ship one of its variants or keep the control first, `+
					`which moves all its users to that variant`, e.Detail)
		})
	}
}

// No treatment resumes automatically after an unkill.
func TestKill_PausesExperiment(t *testing.T) {
	for name, c := range map[string]fsm.Command{"kill": fsm.Kill{Scope: dev, Key: "button"}, "kill all": fsm.KillRollouts{Scope: dev}} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithDraftColorExperiment(t)
			n.mustApply(colorExperimentTransition(model.ExperimentStart))
			n.mustApply(c)
			require.Equal(t, model.ExperimentPaused, n.colorExperiment().State)
			if name == "kill" {
				n.requireRejected(model.KindConflict, colorExperimentTransition(model.ExperimentResume))
				n.mustApply(fsm.Unkill{Scope: dev, Key: "button"})
			}
			require.Equal(t, "red", n.evaluateForUser1("button").Variant)
			n.mustApply(colorExperimentTransition(model.ExperimentResume))
		})
	}
}

func TestFreeze_BlocksExperimentActionsThatRaiseExposure(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
	n.requireRejected(model.KindFrozen, colorExperimentTransition(model.ExperimentStart))
	n.mustApply(fsm.Unfreeze{Scope: dev})
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
	n.requireRejected(model.KindFrozen, colorExperimentTransition(model.ExperimentShip))
	n.mustApply(colorExperimentTransition(model.ExperimentPause))
	n.requireRejected(model.KindFrozen, colorExperimentTransition(model.ExperimentResume))
	n.mustApply(colorExperimentTransition(model.ExperimentKeep))
}

func TestPutExperiment_Validation(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	for code, spoil := range map[string]func(*model.ExperimentPlan){
		"experiment.sum":           func(p *model.ExperimentPlan) { p.Arms[0].Weight = 40_000 },
		"experiment.arms":          func(p *model.ExperimentPlan) { p.Arms = p.Arms[:1] },
		"experiment.weight":        func(p *model.ExperimentPlan) { p.Arms[1].Weight = 0 },
		"experiment.twice":         func(p *model.ExperimentPlan) { p.Guardrails = []string{"sales"} },
		"experiment.flag":          func(p *model.ExperimentPlan) { p.Flag = "none" },
		"experiment.variant":       func(p *model.ExperimentPlan) { p.Arms[2].Variant = "pink" },
		"experiment.control":       func(p *model.ExperimentPlan) { p.Arms[0].Variant, p.Arms[1].Variant = "blue", "red" },
		"experiment.controls":      func(p *model.ExperimentPlan) { p.Controls = "rule:none" },
		"reference.metric.missing": func(p *model.ExperimentPlan) { p.Metric = "none" },
	} {
		t.Run(code, func(t *testing.T) {
			plan := colorExperimentPlan()
			plan.Key = "other"
			spoil(plan)
			e := n.requireRejected(model.KindInvalid, fsm.PutExperiment{Scope: dev, Plan: plan})
			require.Len(t, e.Problems, 1, e.Error())
			require.Equal(t, code, e.Problems[0].Code)
		})
	}
	n.requireRejected(model.KindConflict, fsm.DeleteMetric{Scope: dev, Key: "sales"})
	n.mustApply(fsm.DeleteExperiment{Scope: dev, Key: "colours"})
	n.mustApply(fsm.DeleteMetric{Scope: dev, Key: "sales"})
}

func threeArmsWithUsersAndEvents(people, events int64) []model.OutcomeCount {
	return []model.OutcomeCount{{Users: people, Events: events}, {Users: people, Events: events + 1}, {Users: people, Events: events}}
}

func (n *node) recordColorExperimentOutcomes(blocks ...model.OutcomeBlock) fsm.Outcome {
	return n.apply(&fsm.Proposal{
		Actor:   model.Actor{Kind: model.ActorSystem},
		Command: n.encode(fsm.RecordOutcomes{Scope: dev, Experiment: "colours", Round: 1, Blocks: blocks}),
	})
}

// Blocks may be repeated, arrive early or be grouped in any way. Each counts exactly once.
func TestRecordOutcomes_CountsEachBlockOnce(t *testing.T) {
	blocks := func() (list []model.OutcomeBlock) {
		for i := range 5 {
			list = append(list, model.OutcomeBlock{
				Metric: "sales", Seq: uint64(i + 1), Until: int64(i), Arms: threeArmsWithUsersAndEvents(int64(10*i+10), int64(i)),
				Evidence: []model.OutcomeEvidence{{Better: 3 - int64(i), Worse: int64(i)}, {Safe: 7}},
			})
		}
		return list
	}()
	want := nodeWithDraftColorExperiment(t)
	want.mustApply(colorExperimentTransition(model.ExperimentStart))
	require.NoError(t, want.recordColorExperimentOutcomes(blocks...).Err)
	sales := want.colorExperiment().Metrics[0]
	require.EqualValues(t, 150, sales.Arms[0].Users)
	require.EqualValues(t, 15, sales.Arms[1].Events)
	require.Equal(t, []int64{150, 150, 150}, want.colorExperiment().Rounds[0].Users)
	require.EqualValues(t, 5, sales.Evidence[0].Better.Now)
	require.EqualValues(t, 6, sales.Evidence[0].Better.Most, "what was once proven stays proven")

	proptest.Check(t, func(rt *rapid.T) {
		n := nodeWithDraftColorExperiment(t)
		n.mustApply(colorExperimentTransition(model.ExperimentStart))
		for n.colorExperiment().Metrics[0].Seq < 5 {
			from := rapid.IntRange(0, 4).Draw(rt, "from")
			sent := blocks[from:rapid.IntRange(from, 5).Draw(rt, "to")]
			before := n.colorExperiment()
			out := n.recordColorExperimentOutcomes(sent...)
			if early := len(sent) > 0 && sent[0].Seq > before.Metrics[0].Seq+1; early {
				require.ErrorContains(rt, out.Err, "is missing before block")
				require.Same(rt, before, n.colorExperiment())
			} else {
				require.NoError(rt, out.Err)
			}
		}
		got := n.colorExperiment().Metrics[0]
		got.At = sales.At
		require.Equal(rt, sales, got)
		require.Equal(rt, want.colorExperiment().Rounds[0].Users, n.colorExperiment().Rounds[0].Users)
	})
}

func TestRecordOutcomes_RejectsInvalidBlocks(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	revision := n.colorExperiment().Revision
	for name, b := range map[string]model.OutcomeBlock{
		"no number":       {Metric: "sales", Arms: threeArmsWithUsersAndEvents(1, 0)},
		"negative":        {Metric: "sales", Seq: 1, Arms: threeArmsWithUsersAndEvents(-1, 0)},
		"more than all":   {Metric: "sales", Seq: 1, Arms: threeArmsWithUsersAndEvents(1, 2)},
		"unknown metric":  {Metric: "none", Seq: 1, Arms: threeArmsWithUsersAndEvents(1, 0)},
		"one arm missing": {Metric: "sales", Seq: 1, Arms: threeArmsWithUsersAndEvents(1, 0)[:2]},
	} {
		require.Error(t, n.recordColorExperimentOutcomes(b).Err, name)
	}
	out := n.apply(n.proposalFromAnn(fsm.RecordOutcomes{Scope: dev, Experiment: "colours", Round: 1}))
	require.ErrorContains(t, out.Err, "only the cluster itself may do this")
	require.NoError(t,
		n.recordColorExperimentOutcomes(model.OutcomeBlock{Metric: "sales", Seq: 1, Arms: threeArmsWithUsersAndEvents(9, 1)}).Err)
	require.Equal(t, revision, n.colorExperiment().Revision, "recorded outcomes do not conflict with an operator's writes")
	n.mustApply(colorExperimentTransition(model.ExperimentKeep))
	require.NoError(t,
		n.recordColorExperimentOutcomes(model.OutcomeBlock{Metric: "sales", Seq: 2, Arms: threeArmsWithUsersAndEvents(9, 1)}).Err)
	require.EqualValues(t, 9, n.colorExperiment().Metrics[0].Arms[0].Users, "who is counted late is not")
}

// In a protected environment, shipping needs an approval, and pausing works directly.
func TestExperiment_ShipNeedsApprovalWhenProtected(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: ptr(true), RequiredApprovals: ptr(1)}})
	n.requireRejected(model.KindProtected, colorExperimentTransition(model.ExperimentShip))
	n.requireRejected(model.KindProtected, colorExperimentTransition(model.ExperimentKeep))
	n.mustApply(colorExperimentTransition(model.ExperimentPause))
	n.mustApply(colorExperimentTransition(model.ExperimentResume))
	id := n.openChangeAsUser("ann", dev, fsm.OpenChange{
		Scope: dev, Title: "blue sells more", Commands: []fsm.Command{colorExperimentTransition(model.ExperimentShip)},
	})
	require.Equal(t, model.ExperimentRunning, n.colorExperiment().State)
	n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
	n.mustApplyAsUser("ann", changeTransition(dev, id, fsm.ChangeActionApply))
	require.Equal(t, model.ExperimentCompleted, n.colorExperiment().State)
	require.Equal(t, "blue", n.evaluateForUser1("button").Variant)
}

func TestExperiment_MaxStepLimitsTreatment(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: ptr(25_000)}})
	e := n.requireRejected(model.KindInvalid, colorExperimentTransition(model.ExperimentStart))
	require.Contains(t, e.Detail, `"blue" would rise from 0% to 30% at once, and the limit is 25%`)
}

func TestExperiment_SurvivesSnapshot(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	require.NoError(t, n.recordColorExperimentOutcomes(model.OutcomeBlock{
		Metric: "errors", Seq: 1, Arms: []model.OutcomeCount{{Users: 3, Sum: .1, Squares: 1e300}, {}, {}},
	}).Err)
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())
	e, _ := restored.State().Environment(dev.Tenant, dev.Environment)
	x, _ := e.Experiment("colours")
	require.Equal(t, n.colorExperiment(), x)
}

// addSampleExperiments has every command of experiments.
func addSampleExperiments(n *node) {
	n.putFlags(flagServingRed("button"))
	n.mustApply(putRateMetricCommand("sales"))
	n.mustApply(putRateMetricCommand("errors"))
	n.mustApply(putRateMetricCommand("unused"))
	n.mustApply(fsm.DeleteMetric{Scope: dev, Key: "unused"})
	n.mustApply(fsm.PutExperiment{Scope: dev, Plan: colorExperimentPlan()})
	again := colorExperimentPlan()
	again.Key = "again"
	n.mustApply(fsm.PutExperiment{Scope: dev, Plan: again})
	n.mustApply(fsm.DeleteExperiment{Scope: dev, Key: "again"})
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	require.NoError(n.t, n.recordColorExperimentOutcomes(model.OutcomeBlock{
		Metric: "sales", Seq: 1, Until: n.now, Arms: threeArmsWithUsersAndEvents(100, 10), Evidence: make([]model.OutcomeEvidence, 2),
	}).Err)
}

// addSampleCounters has an experiment with a metric from Prometheus and a history.
func addSampleCounters(n *node) {
	m := &model.OutcomeMetric{Key: "scraped", Kind: model.OutcomeRate, Good: model.GoodDown}
	m.Prometheus.Address, m.Prometheus.Events, m.Prometheus.Total = "http://p:9090", "sum by (v) (bad)", "sum by (v) (all)"
	n.putFlags(flagServingOff("scraped"))
	n.mustApply(fsm.PutMetric{Scope: dev, Metric: m})
	n.mustApply(fsm.PutExperiment{Scope: dev, Plan: &model.ExperimentPlan{Key: "scraped", Flag: "scraped", Metric: "scraped",
		Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}}}})
	n.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "scraped", Action: model.ExperimentStart})
	c := fsm.RecordOutcomes{
		Scope: dev, Experiment: "scraped", Round: 1, History: true,
		Problems: []fsm.MetricProblem{{Metric: "scraped", Problem: "no series"}},
		Blocks: []model.OutcomeBlock{
			{Metric: "scraped", Seq: 1, Until: n.now, Arms: []model.OutcomeCount{{Users: 5, Events: 5}, {}}, Excess: 1},
		},
	}
	require.NoError(n.t, n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(c)}).Err)
}

func TestPutExperiment_ControlOfFlagThatIsOff(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	put := fsm.PutExperiment{Scope: dev, Plan: colorExperimentPlan()}
	put.Plan.Name = "edited"
	n.putFlags(buttonServing(greenAndRed(10), `"off":"red",`))
	require.True(t, n.mustApply(put).Changed)
	n.requireRejected(model.KindConflict, colorExperimentTransition(model.ExperimentStart))

	put.Plan.Name = "edited again"
	n.putFlags(buttonServing(servesGreen, `"off":"blue",`))
	n.requireInvalidField(put, "/arms/0/variant", `users currently get "blue"`)

	n.putFlags(buttonServing(servesGreen, enabledField+`"off":"red",`))
	n.mustApply(fsm.Kill{Scope: dev, Key: "button"})
	n.requireInvalidField(put, "/arms/0/variant", "the flag is killed")
}
