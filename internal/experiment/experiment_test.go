package experiment_test

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

const hourMillis = 3600 * 1000

func outcomeMetric(key string, kind model.OutcomeKind, good model.Direction) model.OutcomeMetric {
	return model.OutcomeMetric{Key: key, Kind: kind, Event: key, Good: good, Window: 60_000}
}

// runningExperimentWithRedControl returns an experiment that compares red with other colours, at equal weights.
func runningExperimentWithRedControl(metrics []model.OutcomeMetric, variants ...string) *model.Experiment {
	x := &model.Experiment{State: model.ExperimentRunning}
	for _, v := range append([]string{"red"}, variants...) {
		x.Arms = append(x.Arms, model.ExperimentArm{Variant: v, Weight: model.All / model.Percent(len(variants)+1)})
	}
	for _, m := range metrics {
		x.Metrics = append(x.Metrics, model.MetricOutcomes{
			Metric: m, Arms: make([]model.OutcomeCount, len(x.Arms)), Evidence: make([]model.OutcomeProofs, len(variants)),
		})
	}
	x.BeginRound(0)
	return x
}

// addBlockToMetricIndex adds a block to a metric, as the cluster does.
func addBlockToMetricIndex(t testing.TB, x *model.Experiment, metric int, arms ...model.OutcomeCount) {
	b := model.OutcomeBlock{Seq: x.Metrics[metric].Seq + 1, Until: x.Metrics[metric].Until + 1, Arms: arms}
	test := sequential.ForPrimary(&x.Metrics[metric].Metric, len(x.Metrics[metric].Arms)-1, 0)
	sequential.Score(x.Metrics[metric], &b, func(int) sequential.Test { return test })
	next, ok := x.Metrics[metric].With(b, 0)
	require.True(t, ok)
	x.Metrics[metric] = next
	if metric == 0 {
		x.Rounds[0] = x.Rounds[0].With(arms)
	}
}

func armWithUsersAndEvents(users, events int64) model.OutcomeCount {
	return model.OutcomeCount{Users: users, Events: events}
}

func TestOf_SummaryMatchesVerdict(t *testing.T) {
	sales, errors := outcomeMetric("sales", model.OutcomeRate, model.GoodUp), outcomeMetric("errors", model.OutcomeRate, model.GoodDown)
	for name, c := range map[string]struct {
		metrics []model.OutcomeMetric
		blocks  int
		arms    [][]model.OutcomeCount // per metric, of each block
		verdict experiment.Verdict
		words   string
	}{
		"nobody": {
			[]model.OutcomeMetric{sales},
			0,
			nil,
			experiment.NoUsers,
			"no users counted yet: users enter the results 3 minutes after their first exposure",
		},
		"better": {
			[]model.OutcomeMetric{sales},
			50,
			[][]model.OutcomeCount{{armWithUsersAndEvents(1000, 100), armWithUsersAndEvents(1000, 130)}},
			experiment.Better,
			"blue is better: sales +30.0 % (4.3 to 62.5) at 95 % confidence; latest: +30.0 % (22.8 to 37.7)",
		},
		"worse": {
			[]model.OutcomeMetric{sales},
			50,
			[][]model.OutcomeCount{{armWithUsersAndEvents(1000, 130), armWithUsersAndEvents(1000, 100)}},
			experiment.Worse,
			"blue is worse: sales -23.1 % (-38.5 to -4.1) at 95 % confidence; latest: -23.1 % (-27.4 to -18.5)",
		},
		"fewer": {
			[]model.OutcomeMetric{errors},
			50,
			[][]model.OutcomeCount{{armWithUsersAndEvents(1000, 130), armWithUsersAndEvents(1000, 100)}},
			experiment.Better,
			"blue is better: errors -23.1 % (-38.5 to -4.1) at 95 % confidence; latest: -23.1 % (-27.4 to -18.5)",
		},
		"undecided": {
			[]model.OutcomeMetric{sales},
			10,
			[][]model.OutcomeCount{{armWithUsersAndEvents(1000, 100), armWithUsersAndEvents(1000, 108)}},
			experiment.Undecided,
			"not decided yet; about 4 days at this rate",
		},
		"equal": {
			[]model.OutcomeMetric{sales},
			10,
			[][]model.OutcomeCount{{armWithUsersAndEvents(1000, 100), armWithUsersAndEvents(1000, 100)}},
			experiment.Undecided,
			"not decided yet; at this rate it takes more than 90 days, because the variants hardly differ",
		},
		"few": {
			[]model.OutcomeMetric{sales},
			1,
			[][]model.OutcomeCount{{armWithUsersAndEvents(9, 9), armWithUsersAndEvents(9, 0)}},
			experiment.Undecided,
			"not decided yet; too few users to estimate how long it takes",
		},
		"wrong split": {
			[]model.OutcomeMetric{sales},
			50,
			[][]model.OutcomeCount{{armWithUsersAndEvents(1040, 100), armWithUsersAndEvents(960, 130)}},
			experiment.Untrusted,
			"do not trust this: users are split 52:48 instead of 50:50",
		},
		"guardrail": {
			[]model.OutcomeMetric{sales, errors},
			50,
			[][]model.OutcomeCount{{armWithUsersAndEvents(1000, 100), armWithUsersAndEvents(1000, 130)}, {armWithUsersAndEvents(1000, 10), armWithUsersAndEvents(1000, 20)}},
			experiment.Worse,
			"blue is worse: errors +100.0 % (9.4 to 282.3) at 90 % confidence; latest: +100.0 % (70.3 to 135.6)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := runningExperimentWithRedControl(c.metrics, "blue")
			for range c.blocks {
				for i, arms := range c.arms {
					addBlockToMetricIndex(t, x, i, arms...)
				}
			}
			got := experiment.Of(x, 48*hourMillis)
			require.Equal(t, c.verdict, got.Verdict)
			require.Equal(t, c.words, got.Summary)
		})
	}
}

func TestOf_MeansNeedAHundredUsersPerVariant(t *testing.T) {
	x := runningExperimentWithRedControl([]model.OutcomeMetric{outcomeMetric("revenue", model.OutcomeMean, model.GoodUp)}, "blue")
	spent := func(users int64, mean float64) model.OutcomeCount { // with a standard deviation of 5
		return model.OutcomeCount{Users: users, Events: users, Sum: float64(users) * mean, Squares: float64(users) * (mean*mean + 25)}
	}
	addBlockToMetricIndex(t, x, 0, spent(99, 10), spent(99, 20))
	require.Equal(t, experiment.Undecided, experiment.Of(x, hourMillis).Verdict)
	require.Nil(t, treatmentDifference(x), "an interval would contradict the missing verdict")
	addBlockToMetricIndex(t, x, 0, spent(1, 10), spent(1, 20))
	require.Contains(t, experiment.Of(x, hourMillis).Summary, "blue is better: revenue +100.0 %")
}

// Without an effect and with a look after every block, at most 5 % of experiments may raise a false alarm, for any metric and any number of
// treatments.
func TestOf_FalseAlarmRateWithoutEffect_Long(t *testing.T) {
	const runs = 500
	for name, c := range map[string]struct {
		metrics  []model.OutcomeMetric
		variants []string
		users    int64
	}{
		"a rate": {[]model.OutcomeMetric{outcomeMetric("m", model.OutcomeRate, model.GoodUp)}, []string{"blue"}, 200},
		"a mean": {[]model.OutcomeMetric{outcomeMetric("m", model.OutcomeMean, model.GoodUp)}, []string{"blue"}, 200},
		"three treatments": {
			[]model.OutcomeMetric{outcomeMetric("m", model.OutcomeRate, model.GoodUp)},
			[]string{"a", "b", "c"},
			100,
		},
		"with a guardrail besides": {
			[]model.OutcomeMetric{
				outcomeMetric("m", model.OutcomeRate, model.GoodUp), outcomeMetric("g", model.OutcomeRate, model.GoodDown),
			},
			[]string{"blue"},
			200,
		},
	} {
		t.Run(name, func(t *testing.T) {
			random := rand.New(rand.NewPCG(7, 7))
			alarms := 0
			for range runs {
				x := runningExperimentWithRedControl(c.metrics, c.variants...)
				for range 50 {
					for i, m := range c.metrics {
						arms := make([]model.OutcomeCount, len(x.Arms))
						for j := range arms {
							arms[j] = randomCount(random, m.Kind, c.users)
						}
						addBlockToMetricIndex(t, x, i, arms...)
					}
					if v := experiment.Of(x, 0).Verdict; v == experiment.Better || v == experiment.Worse {
						alarms++
						break
					}
				}
			}
			share := float64(alarms) / runs
			t.Logf("%-26s called decided in %.1f %% of %d experiments", name, 100*share, runs)
			limit := experiment.Alpha * float64(len(c.metrics)) // guardrails have their own error rate
			require.LessOrEqual(t, share, limit+3*math.Sqrt(limit*(1-limit)/runs))
		})
	}
}

// randomCount returns a random block of users of whom one in ten buys, for a random amount if the metric uses values.
func randomCount(random *rand.Rand, kind model.OutcomeKind, users int64) model.OutcomeCount {
	c := model.OutcomeCount{Users: users}
	for range users {
		if random.Float64() < .1 {
			c.Events++
			if kind == model.OutcomeMean {
				amount := random.ExpFloat64()
				c.Sum += amount
				c.Squares += amount * amount
			}
		}
	}
	return c
}

func TestOf_ForecastsDecisionInMinutes(t *testing.T) {
	x := runningExperimentWithRedControl([]model.OutcomeMetric{outcomeMetric("sales", model.OutcomeRate, model.GoodUp)}, "blue")
	for range 10 {
		addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(1000, 100), armWithUsersAndEvents(1000, 108))
	}
	require.Regexp(t, `about 1\d minutes at this rate`, experiment.Of(x, hourMillis/6).Summary)
}

func TestOf_PrefersATreatmentWhoseEffectLasts(t *testing.T) {
	x := runningExperimentWithRedControl([]model.OutcomeMetric{outcomeMetric("sales", model.OutcomeRate, model.GoodUp)}, "blue", "green")
	addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(500, 50), armWithUsersAndEvents(500, 200), armWithUsersAndEvents(500, 50))
	addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(20_000, 2000), armWithUsersAndEvents(20_000, 1900),
		armWithUsersAndEvents(20_000, 2400))
	got := experiment.Of(x, hourMillis)
	require.Equal(t, "green", got.Variant)
	require.True(t, got.SafeToShip)
	require.Equal(t, "not safe to ship: the effect on sales has faded", got.ShipWarning("blue"))
}

func TestOf_EndedWithoutAVerdict(t *testing.T) {
	x := runningExperimentWithRedControl([]model.OutcomeMetric{outcomeMetric("sales", model.OutcomeRate, model.GoodUp)}, "blue")
	addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(500, 50), armWithUsersAndEvents(500, 50))
	x.State = model.ExperimentArchived
	require.Equal(t, "ended without a verdict", experiment.Of(x, hourMillis).Summary)
}

func TestSpan_UsesSecondsBelowAMinute(t *testing.T) {
	require.Equal(t, "5 seconds", experiment.Span(5*time.Second))
	require.Equal(t, "1 minute", experiment.Span(59500*time.Millisecond))
}

func TestOf_ForecastsPlannedEndWithFewEvents(t *testing.T) {
	x := runningExperimentWithRedControl([]model.OutcomeMetric{outcomeMetric("sales", model.OutcomeRate, model.GoodUp)}, "blue")
	x.PlannedEnd, x.PlannedUsers = true, 10_000
	addBlockToMetricIndex(t, x, 0, armWithUsersAndEvents(1000, 0), armWithUsersAndEvents(1000, 1))
	require.Contains(t, experiment.Of(x, hourMillis).Summary, "the planned end is in about")
}

func TestOf_SaysThatAVariantWithoutUsersDelaysCounting(t *testing.T) {
	x := runningExperimentWithRedControl([]model.OutcomeMetric{{Key: "sales", Event: "sale", Window: 60_000}}, "blue")
	x.Intake = &model.Intake{Exposed: []int64{2, 0}}
	require.Contains(t, experiment.Of(x, 0).Summary, "or up to 10 minutes later while a variant has no users")
}
