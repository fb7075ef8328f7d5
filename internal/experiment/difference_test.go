package experiment_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/statistics"
)

func treatmentDifference(x *model.Experiment) *experiment.Difference {
	return experiment.Of(x, hourMillis).Metrics[0].Arms[1].Difference
}

func TestDifference_FewEventsAndNoVariance(t *testing.T) {
	spent := func(users int64, each ...float64) model.OutcomeCount { // pairs of a number of users and their value
		c := model.OutcomeCount{Users: users}
		for i := 0; i < len(each); i += 2 {
			c.Events, c.Sum, c.Squares = c.Events+int64(each[i]), c.Sum+each[i]*each[i+1], c.Squares+each[i]*each[i+1]*each[i+1]
		}
		return c
	}
	for name, c := range map[string]struct {
		kind               model.OutcomeKind
		control, treatment model.OutcomeCount
		verdict            experiment.Verdict
		text               string
	}{
		"no events": {model.OutcomeRate, armWithUsersAndEvents(50, 0), armWithUsersAndEvents(50, 0), experiment.Undecided, "too few events"},
		"one event": {model.OutcomeRate, armWithUsersAndEvents(80, 1), armWithUsersAndEvents(80, 0), experiment.Undecided, "too few events"},
		"none in the treatment": {model.OutcomeRate, armWithUsersAndEvents(600, 12), armWithUsersAndEvents(600, 0),
			experiment.Worse, "-100.0 % (-100.0 to -24.0)"},
		"none in the control": {model.OutcomeRate, armWithUsersAndEvents(600, 0), armWithUsersAndEvents(600, 30),
			experiment.Better, "+5.0 points (2.4 to 9.0)"},
		"a few events": {model.OutcomeRate, armWithUsersAndEvents(200, 8), armWithUsersAndEvents(200, 4),
			experiment.Undecided, "-50.0 % (-99.4 to 1026.5)"},
		"a large increase": {model.OutcomeRate, armWithUsersAndEvents(600, 14), armWithUsersAndEvents(600, 188),
			experiment.Better, "+1242.9 % (463.5 to 4312.9)"},
		"all users": {model.OutcomeRate, armWithUsersAndEvents(500, 500), armWithUsersAndEvents(500, 500), experiment.Undecided, "0 % (-1.5 to 1.5)"},
		"two constants": {model.OutcomeMean, spent(5000, 5000, 10), spent(5000, 5000, 12),
			experiment.Better, "+20.0 % (19.3 to 20.7)"},
		"an outlier in a control": {model.OutcomeMean, spent(4000, 800, 40, 1, 250_000),
			spent(4000, 1280, 40), experiment.Undecided, "-57.7 (-247.7 to 132.3)"},
		"a count that stops": {model.OutcomeTally, spent(4000, 800, 2), spent(4000), experiment.Worse, "-0.40 (-0.44 to -0.36)"},
	} {
		t.Run(name, func(t *testing.T) {
			x := runningExperimentWithRedControl([]model.OutcomeMetric{outcomeMetric("m", c.kind, model.GoodUp)}, "blue")
			addBlockToMetricIndex(t, x, 0, c.control, c.treatment)
			m := experiment.Of(x, hourMillis).Metrics[0]
			d := m.Arms[1].Difference
			require.Equal(t, c.verdict, d.Verdict)
			require.Less(t, d.Low, d.High)
			require.False(t, math.IsInf(d.High-d.Low, 0))
			require.Equal(t, c.verdict == experiment.Undecided, d.Low < 0 && d.High > 0)
			require.Equal(t, c.verdict == experiment.Undecided, d.P > 1-d.Confidence)
			require.True(t, !d.Relative || d.Low >= -1, "nothing falls by more than 100 %")
			require.Equal(t, c.text, m.Text(d))
		})
	}
}

func TestDifference_LatchesWithItsIntervalAndPValue(t *testing.T) {
	x := runningExperimentWithRedControl([]model.OutcomeMetric{outcomeMetric("sales", model.OutcomeRate, model.GoodUp)}, "blue")
	addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(1000, 100), armWithUsersAndEvents(1000, 100))
	require.Zero(t, treatmentDifference(x).DecidedAt)
	addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(9000, 900), armWithUsersAndEvents(9000, 1400))
	decided := *treatmentDifference(x)
	require.Equal(t, time.UnixMilli(2), decided.DecidedAt)
	require.Nil(t, decided.Latest)

	addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(10_000, 1500), armWithUsersAndEvents(10_000, 990))
	later := *treatmentDifference(x)
	require.Equal(t, experiment.Undecided, later.Latest.Verdict)
	require.True(t, later.Faded)
	later.Latest, later.Faded = nil, false
	require.Equal(t, decided, later)
	require.Regexp(t, `^blue is better: sales \+50.0 % \(33.5 to 68.8\) at 95 % confidence; latest: -0.4 % .*has faded`,
		experiment.Of(x, hourMillis).Summary)

	addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(10_000, 1500), armWithUsersAndEvents(10_000, 500))
	require.Equal(t, experiment.Worse, treatmentDifference(x).Verdict, "harm takes precedence")
	require.Negative(t, treatmentDifference(x).High)
}

func TestDifference_OfAnEarlierRelease(t *testing.T) {
	stored := func(evidence model.OutcomeProofs, arms ...model.OutcomeCount) *model.Experiment {
		x := runningExperimentWithRedControl([]model.OutcomeMetric{outcomeMetric("sales", model.OutcomeRate, model.GoodUp)}, "blue")
		x.Metrics[0].Arms, x.Metrics[0].Evidence[0] = arms, evidence
		x.Metrics[0].Remember()
		return x
	}
	t.Run("totals without evidence are tested", func(t *testing.T) {
		require.Equal(
			t,
			experiment.Better,
			treatmentDifference(
				stored(model.OutcomeProofs{}, armWithUsersAndEvents(10_000, 1000), armWithUsersAndEvents(10_000, 1500))).Verdict,
		)
	})
	t.Run("a verdict stays although the current test would not reach it", func(t *testing.T) {
		evidence := statistics.Store(math.Log(50))
		x := stored(
			model.OutcomeProofs{Better: model.OutcomeProof{Now: evidence, Most: evidence}},
			armWithUsersAndEvents(100, 10),
			armWithUsersAndEvents(100, 30),
		)
		for range 2 {
			r, d := experiment.Of(x, hourMillis), treatmentDifference(x)
			require.Equal(t, experiment.Better, r.Verdict)
			require.Zero(t, d.Low)
			require.InDelta(t, 0.04, d.P, 1e-6)
			require.Contains(t, r.Notes[0], "reached before cluster version 4")
			addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(10, 1), armWithUsersAndEvents(10, 1))
		}
		addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(1000, 100), armWithUsersAndEvents(1000, 300))
		require.Positive(t, treatmentDifference(x).Low, "the current test has confirmed it")
		require.Empty(t, experiment.Of(x, hourMillis).Notes)
	})
}

func TestDifference_NoDataIsNotSafe(t *testing.T) {
	errors := outcomeMetric("errors", model.OutcomeRate, model.GoodDown)
	errors.Margin = 1000
	x := runningExperimentWithRedControl([]model.OutcomeMetric{errors}, "blue")
	addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(5000, 0), armWithUsersAndEvents(5000, 0))
	require.False(t, treatmentDifference(x).Safe)
	x.Metrics[0].Accepted = true
	require.True(t, treatmentDifference(x).Safe)
}

func TestForecast_MatchesTheTest(t *testing.T) {
	x := runningExperimentWithRedControl([]model.OutcomeMetric{outcomeMetric("sales", model.OutcomeRate, model.GoodUp)}, "blue")
	addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(10_000, 1000),
		armWithUsersAndEvents(10_000, 1080)) // one burst, in the first ten hours
	forecast, hours := experiment.Of(x, 10*hourMillis).Left.Hours(), 0.0
	for ; treatmentDifference(x).Verdict == experiment.Undecided; hours++ {
		addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(1000, 100), armWithUsersAndEvents(1000, 108))
	}
	require.InEpsilon(t, hours, forecast, 0.25)
}
