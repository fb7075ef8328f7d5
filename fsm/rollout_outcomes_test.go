package fsm_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const outcomePlanJSON = `{"name":"p","flag":"f","target":{"variant":"on"},"steps":[{"setWeight":10},{"hold":"1h"},{"setWeight":100},{"hold":"1h"}],
	"analysis":{"background":{"metrics":[{"name":"errors","interval":"10s","outcomes":{"metric":"errors"}}]}}}`

// nodeWithOutcomeRolloutOfF returns a rollout with an outcome metric.
func nodeWithOutcomeRolloutOfF(t *testing.T) (*node, string) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(fsm.PutMetric{
		Scope:  dev,
		Metric: &model.OutcomeMetric{Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown, Window: 60_000},
	})
	return n, n.startRollout(decodePlan(t, outcomePlanJSON))
}

// errorsBlock is a block of outcomes of the metric "errors".
type errorsBlock struct {
	attempt int
	seq     uint64
	until   int64
	users   []int64 // by arm
	worse   int64   // evidence of harm
}

func (n *node) recordErrors(rollout string, b errorsBlock) error {
	block := model.OutcomeBlock{
		Metric: "errors", Seq: b.seq, Until: b.until, Arms: []model.OutcomeCount{{Users: b.users[0]}, {Users: b.users[1]}},
		Evidence: []model.OutcomeEvidence{{Worse: b.worse}},
	}
	command := fsm.RecordOutcomes{Scope: dev, Rollout: rollout, Attempt: b.attempt, Blocks: []model.OutcomeBlock{block}}
	return n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(command)}).Err
}

func TestRecordOutcomes_CountsRolloutUsersPerWeight(t *testing.T) {
	n, id := nodeWithOutcomeRolloutOfF(t)
	require.Equal(t, "experiment/rollout/"+id+"/1/1", n.evaluateForUser1("f").Label, "programs report whom they show a variant")
	first := n.now + 1
	n.now += 10
	require.NoError(t, n.recordErrors(id, errorsBlock{attempt: 1, seq: 1, until: first, users: []int64{9, 1}, worse: 5}))
	require.NoError(t, n.recordErrors(id, errorsBlock{attempt: 1, seq: 1, until: first, users: []int64{9, 1}, worse: 5}), "it came already")
	require.ErrorContains(t, n.recordErrors(id, errorsBlock{attempt: 1, seq: 3, until: first, users: []int64{9, 1}, worse: 5}),
		"is missing before block")
	n.transitionRollout(id, model.RolloutActionPromote)
	n.transitionRollout(id, model.RolloutActionPromote)
	require.NoError(t, n.recordErrors(id, errorsBlock{attempt: 1, seq: 2, until: first + 1, users: []int64{7, 1}, worse: 5}),
		"some are counted after the weight changed")
	r := n.rollout(id)
	require.Equal(t, []int64{16, 2}, r.Rounds[0].Users)
	require.NoError(t, n.recordErrors(id, errorsBlock{attempt: 1, seq: 3, until: n.now + 1000, users: []int64{0, 1}, worse: 5}))
	r = n.rollout(id)
	require.Equal(t, []int64{0, 1}, r.Rounds[1].Users)
	require.EqualValues(t, 0, r.Compared[0].Arms[0].Users, "another weight selects other users")
	require.EqualValues(t, 15, r.Compared[0].Evidence[0].Worse.Most, "what was proven stays proven")

	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())

	n.transitionRollout(id, model.RolloutActionAbort)
	n.transitionRollout(id, model.RolloutActionRetry)
	require.NoError(t, n.recordErrors(id, errorsBlock{attempt: 1, seq: 1, until: n.now + 1000, users: []int64{9, 1}, worse: 5}),
		"of the attempt before")
	require.Zero(t, n.rollout(id).Compared[0].Seq)
}

func TestRecordOutcomes_KeepsTheTotalsOfTheCurrentWeight(t *testing.T) {
	n, id := nodeWithOutcomeRolloutOfF(t)
	report := func(round int, seq uint64, verdicts ...model.OutcomeVerdict) fsm.RecordOutcomes {
		return fsm.RecordOutcomes{Scope: dev, Rollout: id, Attempt: 1, Weight: &model.WeightReport{Round: round, Exposed: []int64{90, 10},
			Blocks: []model.OutcomeBlock{
				{Metric: "errors", Seq: seq, Until: n.now + 1, Arms: []model.OutcomeCount{{Users: 9}, {Users: 1}}, Verdicts: verdicts},
			}}}
	}
	totals := func() *model.MetricOutcomes { return &n.rollout(id).AtWeight.Metrics[0] }
	harm := model.OutcomeVerdict{Arm: 1, Worse: true}
	require.NoError(t, n.applyAsSystem(report(1, 1, harm)))
	require.NoError(t, n.applyAsSystem(report(1, 1)), "a repetition")
	require.ErrorContains(t, n.applyAsSystem(report(1, 3)), "is missing before block")
	require.EqualValues(t, 9, totals().Arms[0].Users)

	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())

	n.transitionRollout(id, model.RolloutActionPromote)
	n.transitionRollout(id, model.RolloutActionPromote)
	require.NoError(t, n.applyAsSystem(report(1, 1)), "of the previous weight")
	require.Zero(t, totals().Arms[0].Users)
	require.Empty(t, n.rollout(id).AtWeight.Exposed)
	require.NotNil(t, totals().Decision(harm))

	n.transitionRollout(id, model.RolloutActionAbort)
	n.transitionRollout(id, model.RolloutActionRetry)
	require.Nil(t, totals().Decision(harm))
}

// addSampleOutcomeRollout adds a rollout with recorded outcomes to the sample log.
func addSampleOutcomeRollout(n *node) {
	n.putFlags(flagServingOff("compared"))
	p := decodePlan(n.t, outcomePlanJSON)
	p.Flag, p.Name = "compared", "compared"
	id := n.startRollout(p)
	n.now += 10
	require.NoError(n.t, n.recordErrors(id, errorsBlock{attempt: 1, seq: 1, until: n.now, users: []int64{9, 1}, worse: 5}))
}

func TestRecordOutcomes_RejectsImpossibleReportsOfRollout(t *testing.T) {
	n, id := nodeWithOutcomeRolloutOfF(t)
	blocks := func(seq uint64, until int64, arm model.OutcomeCount) []model.OutcomeBlock {
		return []model.OutcomeBlock{{Metric: "errors", Seq: seq, Until: until, Arms: []model.OutcomeCount{arm, {}}}}
	}
	record := func(c fsm.RecordOutcomes) error {
		c.Scope, c.Rollout, c.Attempt = dev, cmp.Or(c.Rollout, id), 1
		return n.applyAsSystem(c)
	}
	atWeight := func(list []model.OutcomeBlock) *model.WeightReport {
		return &model.WeightReport{Round: 1, Blocks: list}
	}
	huge, later := model.OutcomeCount{Users: 1, Sum: math.MaxFloat64}, n.now+1
	require.NoError(t, record(fsm.RecordOutcomes{Blocks: blocks(1, later, huge), Weight: atWeight(blocks(1, later, huge))}))
	before := n.rollout(id)
	for _, c := range []struct {
		command fsm.RecordOutcomes
		want    string
	}{
		{fsm.RecordOutcomes{Rollout: "unknown"}, `rollout "unknown" in default/dev: rollout not found`},
		{fsm.RecordOutcomes{Blocks: blocks(2, startMillis, model.OutcomeCount{})}, "no user had been exposed"},
		{fsm.RecordOutcomes{Blocks: blocks(2, later, huge)}, "overflow"},
		{fsm.RecordOutcomes{Weight: atWeight(blocks(2, later, huge))}, "overflow"},
		{fsm.RecordOutcomes{Weight: atWeight(blocks(2, later, model.OutcomeCount{Events: 1}))}, "/weight/blocks/0/arms/0"},
		{fsm.RecordOutcomes{Intake: &model.Intake{Halvings: 65}}, "/intake/halvings"},
		{fsm.RecordOutcomes{Accepted: []string{"error"}}, "no experiment or rollout"},
	} {
		require.ErrorContains(t, record(c.command), c.want)
	}
	require.NoError(t, record(fsm.RecordOutcomes{Weight: atWeight(blocks(1, later, huge))}), "a duplicate is ignored")

	n.transitionRollout(id, model.RolloutActionAbort)
	require.NoError(t, record(fsm.RecordOutcomes{Blocks: blocks(2, later, model.OutcomeCount{Users: 5})}))
	require.Equal(t, before.Comparison, n.rollout(id).Comparison, "an ended rollout counts no more users")
}

func TestStartRollout_RejectsUnsuitableOutcomeMetric(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	plan := decodePlan(t, outcomePlanJSON)
	reject := func(phrase string) {
		n.requireInvalidField(fsm.StartRollout{Scope: dev, Plan: plan}, "/analysis/background/metrics/0/outcomes/metric", phrase)
	}
	reject("not found")
	put := putRateMetricCommand("errors")
	put.Metric.Kind = model.OutcomeMean
	n.mustApply(put)
	reject("is a mean")
	const counter = "sum by (variant) (requests_total)"
	n.mustApply(fsm.PutMetric{Scope: dev, Metric: &model.OutcomeMetric{
		Key: "errors", Kind: model.OutcomeRate, Good: model.GoodDown,
		Prometheus: model.Counters{Address: "http://p:9090", Events: counter, Total: counter},
	}})
	reject("comes from Prometheus")
	n.mustApply(putRateMetricCommand("errors"))
	plan.EarlyPromote, plan.Analysis.Background.Metrics[0].ConsecutiveSuccessLimit = true, 1
	reject("give it a margin")
}

func TestRollout_RejectsEditOfValueOnlyIfItComparesOutcomes(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	recolor := func(value string) fsm.Command {
		return putFlagCommand(t, strings.Replace(flagServingRed("button"), `"b"`, value, 1))
	}
	compared, plain := decodePlan(t, outcomePlanJSON), planForFlagF(t, stepsWithManualHold)
	compared.Flag, compared.Target.Variant, plain.Flag, plain.Target.Variant = "button", "blue", "button", "blue"
	id := n.startRollout(compared)
	require.ErrorContains(t, n.requireRejected(model.KindConflict, recolor(`"navy"`)), `compares variant "blue"`)
	n.transitionRollout(id, model.RolloutActionAbort)
	n.startRollout(plain)
	require.True(t, n.mustApply(recolor(`"navy"`)).Changed)
}

func TestRecordOutcomes_StoresEachAcceptedEventOnce(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	accept := func(names ...string) bool {
		out := n.apply(&fsm.Proposal{
			Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(fsm.RecordOutcomes{Scope: dev, Accepted: names}),
		})
		require.NoError(t, out.Err)
		return out.Receipt.Changed
	}
	require.True(t, accept("sales", "retired"))
	require.False(t, accept("sales"))
	var names []string
	for i := range 1998 {
		names = append(names, fmt.Sprint("event-", i))
	}
	accept(names...)
	require.True(t, n.devEnv().AcceptedEvent("retired"))
	accept("newest")
	for name, want := range map[string]bool{"sales": true, "newest": true, "retired": false} {
		require.Equal(t, want, n.devEnv().AcceptedEvent(name), "%s: above 2000 names, those without a metric are dropped", name)
	}
	requireSameStateAfterReload(t, n)
}

func TestStartRollout_CopiesSharedOutcomeMetricOnce(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(putRateMetricCommand("errors"))
	n.mustApply(putRateMetricCommand("sales"))
	plan := decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"steps":[{"setWeight":10},{"hold":"1h"}],
		"analysis":{"background":{"metrics":[{"name":"a","interval":"10s","outcomes":{"metric":"errors"}},
		{"name":"b","interval":"10s","outcomes":{"metric":"sales"}},{"name":"c","interval":"20s","outcomes":{"metric":"errors"}}]}}}`)
	require.Len(t, n.rollout(n.startRollout(plan)).Compared, 2)
}
