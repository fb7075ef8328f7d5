package experiment_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// rolloutWithOutcomes returns a rollout of state version 4 at a weight in percent, with identical blocks that each have the given users and
// events per variant.
func rolloutWithOutcomes(weight int, margin float64, users, events [2]int64, blocks int) *model.Rollout {
	r := &model.Rollout{Weight: model.Percent(weight) * 1000}
	r.Rounds = []model.ExperimentRound{
		{At: 1, Shares: []model.Percent{model.All - model.Percent(weight)*1000, model.Percent(weight) * 1000}, Users: make([]int64, 2)},
	}
	m := model.MetricOutcomes{
		Metric: model.OutcomeMetric{
			Key: "errors", Name: "checkout errors", Kind: model.OutcomeRate, Good: model.GoodDown,
			Window: 300_000, Margin: model.Percent(margin * 1000),
		},
		Arms: make([]model.OutcomeCount, 2), Evidence: make([]model.OutcomeProofs, 1),
	}
	r.Compared, r.StartVersion = []model.MetricOutcomes{m}, stateversion.Totals
	for i := range blocks {
		b := model.OutcomeBlock{
			Metric: "errors", Seq: uint64(i + 1), Until: int64(i + 2),
			Arms: []model.OutcomeCount{{Users: users[0], Events: events[0]}, {Users: users[1], Events: events[1]}},
		}
		sequential.Score(m, &b, func(int) sequential.Test { return sequential.ForRollout(r, 0) })
		m, _ = m.With(b, 1)
		r.Rounds[0] = r.Rounds[0].With(b.Arms)
	}
	r.Compared = []model.MetricOutcomes{m}
	return r
}

func TestRolloutResultOf_VerdictsAndSummaries(t *testing.T) {
	raised := rolloutWithOutcomes(50, 0, [2]int64{100, 100}, [2]int64{5, 5}, 20)
	raised.Rounds = append(raised.Rounds, model.ExperimentRound{
		At: 1000, Shares: []model.Percent{20_000, 80_000}, Users: make([]int64, 2),
	})
	for name, c := range map[string]struct {
		rollout *model.Rollout
		verdict experiment.Verdict
		enough  bool
		words   string
	}{
		"harm": {rolloutWithOutcomes(50, 0, [2]int64{100, 100}, [2]int64{5, 15}, 20), experiment.Worse,
			true, "checkout errors: 200.0 % more, 1.4 to 1072.1 at 98 % confidence"},
		"harm without stable events": {rolloutWithOutcomes(50, 0, [2]int64{100, 100}, [2]int64{0, 30}, 1),
			experiment.Worse, true, "checkout errors: at least 4.86 times the stable rate at 98 % confidence"},
		"one event": {rolloutWithOutcomes(50, 0, [2]int64{100, 100}, [2]int64{0, 1}, 1),
			experiment.Harmless, true, "checkout errors: too few events"},
		"no harm, and no margin": {rolloutWithOutcomes(50, 0, [2]int64{100, 100}, [2]int64{5, 5}, 20), experiment.Harmless,
			true, "checkout errors: 5.0 % against 5.0 %, no significant difference at 98 % confidence"},
		"a margin, not proven yet": {rolloutWithOutcomes(50, 1, [2]int64{100, 100}, [2]int64{5, 5}, 5), experiment.Undecided,
			true, "checkout errors: 5.0 % against 5.0 %, no significant difference at 98 % confidence; not decided yet; " +
				"the test of the margin has 1,000 users, and needs about 19,000 more"},
		"a margin that is proven": {rolloutWithOutcomes(50, 5, [2]int64{100, 100}, [2]int64{5, 5}, 20), experiment.Harmless,
			true, "checkout errors: 5.0 % against 5.0 %, no significant difference at 98 % confidence"},
		"nobody": {
			rolloutWithOutcomes(50, 0, [2]int64{}, [2]int64{}, 0), experiment.Harmless, false,
			"checkout errors: no users were counted since the weight changed; users are counted 7 minutes after their first exposure",
		},
		"too few": {
			rolloutWithOutcomes(10, 0, [2]int64{90, 10}, [2]int64{5, 1}, 1), experiment.Harmless, false,
			"checkout errors: 10 users of the candidate and 90 of the stable variant were counted since the weight changed; a verdict needs 20 each",
		},
		"a split that is wrong": {rolloutWithOutcomes(50, 0, [2]int64{100, 50}, [2]int64{1, 40}, 20), experiment.Untrusted, false,
			"sample ratio mismatch: users are split 67:33 instead of 50:50, so the results cannot be trusted"},
		"all users have the variant": {rolloutWithOutcomes(100, 0, [2]int64{0, 100}, [2]int64{0, 5}, 20), experiment.Harmless,
			true, "checkout errors: 5.0 % of 2000 users; no control group is left"},
		"users of another weight": {
			raised, experiment.Harmless, false,
			"checkout errors: no users were counted since the weight changed; users are counted 7 minutes after their first exposure",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := experiment.RolloutResultOf(c.rollout, "errors")
			require.Equal(t, c.words, w.Summary)
			require.Equal(t, c.verdict, w.Verdict)
			require.Equal(t, c.enough, w.Enough)
		})
	}
}
