package fsm_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func bytesReader(b []byte) io.Reader { return bytes.NewReader(b) }

func TestAnalysis_MetricPhases(t *testing.T) {
	five := 5
	off := -1
	for _, c := range []struct {
		name   string
		metric model.Metric
		state  model.MetricState
		want   model.RunPhase
	}{
		{"nothing measured", model.Metric{}, model.MetricState{}, model.RunPending},
		{"3 failures, 2 tolerated", model.Metric{Interval: 1000, FailureLimit: 2}, model.MetricState{Count: 3, Failed: 3}, model.RunFailed},
		{"3 failures, 3 tolerated", model.Metric{Interval: 1000, FailureLimit: 3},
			model.MetricState{Count: 3, Failed: 3}, model.RunRunning},
		{"the first failure is enough by default", model.Metric{Interval: 1000},
			model.MetricState{Count: 4, Failed: 1, Successful: 3}, model.RunFailed},
		{"both limits, neither reached", model.Metric{Interval: 1000, Count: 10, FailureLimit: 4, ConsecutiveSuccessLimit: 4},
			model.MetricState{Count: 10, Failed: 4, Successful: 6, ConsecutiveSuccess: 3}, model.RunInconclusive},
		{"both limits, failures first", model.Metric{Interval: 1000, Count: 10, FailureLimit: 4, ConsecutiveSuccessLimit: 4},
			model.MetricState{Count: 10, Failed: 5, Successful: 5, ConsecutiveSuccess: 4}, model.RunFailed},
		{"both limits, successes in a row", model.Metric{Interval: 1000, Count: 10, FailureLimit: 4, ConsecutiveSuccessLimit: 4},
			model.MetricState{Count: 10, Failed: 4, Successful: 6, ConsecutiveSuccess: 4}, model.RunSuccessful},
		{"only the success limit, not reached", model.Metric{Interval: 1000, Count: 5, FailureLimit: off, ConsecutiveSuccessLimit: 4},
			model.MetricState{Count: 5, Successful: 4, Failed: 1, ConsecutiveSuccess: 3}, model.RunFailed},
		{"four errors in a row are borne", model.Metric{Interval: 1000},
			model.MetricState{Errors: 4, ConsecutiveErrors: 4}, model.RunRunning},
		{"the fifth is not", model.Metric{Interval: 1000}, model.MetricState{Errors: 5, ConsecutiveErrors: 5}, model.RunError},
		{"a limit of five", model.Metric{Interval: 1000, ConsecutiveErrorLimit: &five},
			model.MetricState{Errors: 5, ConsecutiveErrors: 5}, model.RunRunning},
		{"no limit", model.Metric{Interval: 1000, ConsecutiveErrorLimit: &off},
			model.MetricState{Errors: 50, ConsecutiveErrors: 50}, model.RunRunning},
		{"one inconclusive answer", model.Metric{Interval: 1000}, model.MetricState{Count: 1, Inconclusive: 1}, model.RunInconclusive},
		{"count reached", model.Metric{}, model.MetricState{Count: 1, Successful: 1}, model.RunSuccessful},
		{
			"no data for an hour", model.Metric{Interval: 1000},
			model.MetricState{NoData: 9, NoDataSince: startMillis - 3_600_000}, model.RunNoData,
		},
		{
			"no data for less", model.Metric{Interval: 1000},
			model.MetricState{NoData: 9, NoDataSince: startMillis - 3_599_999}, model.RunRunning,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, reason := c.state.Evaluate(&c.metric, startMillis)
			require.Equal(t, c.want, got)
			require.NotEmpty(t, reason)
		})
	}
}

// A failed metric ends the run and cancels the unfinished ones. Dry-run metrics do not affect the result.
func TestAnalysis_RunEndsWithWorstMetric(t *testing.T) {
	two := `{"name":"other","interval":"10s","failureCondition":"result > 1","prometheus":{"address":"http://p","query":"{{args.cohort}}"}}`
	begin := func(dry string) (*node, string) {
		n := newNode(t)
		n.putFlags(flagServingOff("f"))
		return n, n.startRollout(decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"steps":[{"setWeight":10},{"hold":{}}],
			"analysis":{"dryRun":[`+dry+`],"background":{"metrics":[`+errorMetricJSON+`,`+two+`]}}}`))
	}
	n, id := begin("")
	n.recordVerdicts(id, model.VerdictSuccessful)
	require.Equal(t, model.RunPending, n.rollout(id).Runs[0].Phase)
	n.recordVerdicts(id, model.VerdictFailed)
	run := n.rollout(id).Runs[0]
	require.Equal(t, model.RunFailed, run.Phase)
	require.Equal(t, model.RunCancelled, run.Metrics[1].Phase, "not measured is not successful")
	late := fsm.Measured{Rollouts: []fsm.RolloutMeasured{{Scope: dev, ID: id, Metrics: []model.MetricMeasured{
		{Run: 1, Index: 1, Measurement: model.Measurement{Verdict: model.VerdictSuccessful}}}}}}
	out := n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: n.term, Command: n.encode(late)})
	require.NoError(t, out.Err)
	require.False(t, out.Receipt.Changed)
	require.Zero(t, n.rollout(id).Runs[0].Metrics[1].Count, "an answer that comes after the end counts for nothing")

	n, id = begin(`"errors"`)
	n.recordVerdicts(id, model.VerdictFailed)
	run = n.rollout(id).Runs[0]
	require.Equal(t, model.RunFailed, run.Metrics[0].Phase)
	require.Equal(t, model.RunPending, run.Phase, "a dry metric reports and decides nothing")
}

// Completing before any measurement cancels the run instead of marking it successful.
func TestAnalysis_CompletionWithoutMeasurementsCancelsRun(t *testing.T) {
	phaseByVerdict := map[model.Verdict]model.RunPhase{
		model.VerdictSuccessful: model.RunSuccessful, model.VerdictNoData: model.RunCancelled,
	}
	for verdict, want := range phaseByVerdict {
		n := newNode(t)
		n.putFlags(flagServingOff("f"))
		id := n.startRollout(planForFWithMetricFromStep(t, 0, `[{"setWeight":10},{"hold":{}}]`))
		n.transitionAsController(id, model.RolloutActionAdvance)
		n.recordVerdicts(id, verdict)
		n.transitionRollout(id, model.RolloutActionPromote)
		require.Equal(t, want, n.rollout(id).Runs[0].Phase)
	}
}

// Elapsed time never replaces evidence, and each weight increase needs new evidence.
func TestHold_NeedsEvidenceSinceLastIncrease(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFWithMetricFromStep(t, 0, `[{"setWeight":10},{"hold":"10s"},{"setWeight":20},{"hold":"10s"}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.now += 60 * secondMillis
	require.Contains(t, n.requireProposalRejected(model.KindIllegal, n.controllerProposal(id, model.RolloutActionAdvance, "")).Detail,
		"errors")
	n.recordVerdicts(id, model.VerdictSuccessful)
	n.transitionAsController(id, model.RolloutActionAdvance)
	require.Equal(t, model.Percent(20_000), n.rollout(id).Weight)
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.now += 60 * secondMillis
	require.Equal(t, []string{"errors"}, n.rollout(id).EvidenceMissing())
	n.recordVerdicts(id, model.VerdictSuccessful)
	n.transitionAsController(id, model.RolloutActionComplete)
	require.Equal(t, 1, n.rollout(id).RunCount, "one run for the whole rollout")
}

// Resuming after an inconclusive result resets the counters.
func TestResume_AfterInconclusiveRestartsMeasurement(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFWithMetricFromStep(t, 0, `[{"setWeight":10},{"hold":"10s"}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.recordVerdicts(id, model.VerdictInconclusive)
	require.NoError(t, n.apply(n.controllerProposal(id, model.RolloutActionHold, model.ReasonInconclusive)).Err)
	require.True(t, n.rollout(id).NeedsHuman())
	n.requireProposalRejected(model.KindIllegal, n.controllerProposal(id, model.RolloutActionHold, model.ReasonInconclusive))
	n.requireProposalRejected(model.KindIllegal, n.controllerProposal(id, model.RolloutActionContinue, ""))
	end := n.rollout(id).HoldEnd
	n.now += 30 * secondMillis
	n.transitionRollout(id, model.RolloutActionResume)
	r := n.rollout(id)
	require.Equal(t, model.PhaseHolding, r.Phase)
	require.Equal(t, 2, r.RunCount)
	require.Zero(t, r.OpenRuns()[0].Metrics[0].Count)
	require.Greater(t, r.HoldEnd, end+29*secondMillis)
}
