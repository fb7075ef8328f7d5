package collector_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// shippingRun is an experiment on purchases, with a leader that counts its users.
type shippingRun struct {
	*server
	currentExperiment func() *model.Experiment
}

func startPurchasesExperiment(t *testing.T, plan model.ExperimentPlan, guardrails ...model.OutcomeMetric) shippingRun {
	c := newClusterWithCheckoutExperiment(t)
	plan.Metric = "purchases"
	for _, m := range guardrails {
		c.mustApply(fsm.PutMetric{Scope: dev, Metric: &m})
		plan.Guardrails = append(plan.Guardrails, m.Key)
	}
	current := c.replaceExperimentWithPlan(plan)
	return shippingRun{c.startLeader(), current}
}

// recordUsersAndBuyersPerArm counts users for each variant, of whom some buy. It takes 11 minutes.
func (r shippingRun) recordUsersAndBuyersPerArm(users, control, treatment int) experiment.Results {
	r.recordUsersAndEventsPerArm("checkout", analysedLabel, "purchase", [2]int{users, users}, [2]int{control, treatment})
	return r.results()
}

func (r shippingRun) results() experiment.Results {
	return experiment.Of(r.currentExperiment(), r.cluster.now.UnixMilli())
}

func (r shippingRun) transitionExperiment(m model.ExperimentAction) {
	r.cluster.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "analysed", Action: m})
}

func requireBlockers(t *testing.T, r experiment.Results, want ...string) {
	t.Helper()
	var codes []string
	for _, b := range r.Blockers {
		codes = append(codes, b.Code)
	}
	require.Equal(t, want, codes, r.Summary)
	require.Equal(t, len(want) == 0, r.SafeToShip)
}

const oneHour = model.Duration(3600 * 1000)

func TestBlockers_CallAWorseTreatmentWorse(t *testing.T) {
	results := startPurchasesExperiment(t, model.ExperimentPlan{}).recordUsersAndBuyersPerArm(2000, 600, 180)
	requireBlockers(t, results, "not_better")
	require.Contains(t, results.Blockers[0].Text, "is significantly worse")
}

func TestMinDuration_WithholdsPositiveVerdicts(t *testing.T) {
	t.Run("a novelty effect never latches", func(t *testing.T) {
		r := startPurchasesExperiment(t, model.ExperimentPlan{MinDuration: oneHour})
		early := r.recordUsersAndBuyersPerArm(500, 50, 150)
		require.Regexp(t, `^not decided yet; the results do not cover the minimum duration of 1h0m0s \(about 5\d minutes left\)$`,
			early.Summary)
		requireBlockers(t, early, "min_duration")
		require.Equal(t, experiment.Undecided, experiment.History(r.currentExperiment(), 0)[0].Arms[1].Difference.Verdict)
		r.recordUsersAndBuyersPerArm(500, 150, 50)
		r.cluster.now = r.cluster.now.Add(time.Hour)
		requireBlockers(t, r.recordUsersAndBuyersPerArm(50, 5, 5), "not_better")
	})
	t.Run("pauses do not count", func(t *testing.T) {
		r := startPurchasesExperiment(t, model.ExperimentPlan{MinDuration: oneHour})
		r.recordUsersAndBuyersPerArm(500, 50, 150)
		r.transitionExperiment(model.ExperimentPause)
		r.cluster.now = r.cluster.now.Add(5 * time.Hour)
		requireBlockers(t, r.results(), "min_duration")
		r.transitionExperiment(model.ExperimentResume)
		requireBlockers(t, r.recordUsersAndBuyersPerArm(50, 5, 15), "min_duration")
		r.cluster.now = r.cluster.now.Add(40 * time.Minute)
		requireBlockers(t, r.recordUsersAndBuyersPerArm(50, 5, 15))
		require.Len(t, r.currentExperiment().Metrics[0].Decisions, 1)
	})
	t.Run("without later users it ends by the clock", func(t *testing.T) {
		r := startPurchasesExperiment(t, model.ExperimentPlan{MinDuration: oneHour})
		r.recordUsersAndBuyersPerArm(500, 50, 150)
		r.cluster.now = r.cluster.now.Add(2 * time.Hour)
		requireBlockers(t, r.results())
	})
	t.Run("an early end stays without a verdict", func(t *testing.T) {
		r := startPurchasesExperiment(t, model.ExperimentPlan{MinDuration: oneHour})
		r.recordUsersAndBuyersPerArm(500, 50, 150)
		r.transitionExperiment(model.ExperimentKeep)
		r.cluster.now = r.cluster.now.Add(2 * time.Hour)
		require.Equal(t, "ended without a verdict; the results do not cover the minimum duration of 1h0m0s", r.results().Summary)
	})
	t.Run("harm is reported at once", func(t *testing.T) {
		require.Equal(t, experiment.Worse,
			startPurchasesExperiment(t, model.ExperimentPlan{MinDuration: oneHour}).recordUsersAndBuyersPerArm(500, 150, 50).Verdict)
	})
	t.Run("the planned end waits", func(t *testing.T) {
		r := startPurchasesExperiment(t, model.ExperimentPlan{MinDuration: oneHour, PlannedUsers: 200, PlannedEnd: true})
		require.Zero(t, r.recordUsersAndBuyersPerArm(500, 50, 150).PlannedEndAt)
		r.cluster.now = r.cluster.now.Add(time.Hour)
		require.Regexp(t, `^on is better: .*, at the planned end$`, r.recordUsersAndBuyersPerArm(50, 5, 15).Summary)
	})
}

func TestResults_FadedVerdicts(t *testing.T) {
	t.Run("better", func(t *testing.T) {
		r := startPurchasesExperiment(t, model.ExperimentPlan{})
		requireBlockers(t, r.recordUsersAndBuyersPerArm(300, 30, 100))
		requireBlockers(t, r.recordUsersAndBuyersPerArm(1000, 100, 130)) // smaller, but still significant
		faded := r.recordUsersAndBuyersPerArm(2000, 280, 200)
		require.Equal(t, experiment.Better, faded.Verdict)
		requireBlockers(t, faded, "faded")
		require.Regexp(t, `latest: \+4.9 % \(-.*; not safe to ship: the effect on purchases has faded$`, faded.Summary)
	})
	t.Run("worse", func(t *testing.T) {
		r := startPurchasesExperiment(t, model.ExperimentPlan{})
		r.recordUsersAndBuyersPerArm(300, 100, 30)
		require.Regexp(t, `^on is worse: .*; the effect has faded$`, r.recordUsersAndBuyersPerArm(2000, 200, 260).Summary)
	})
	t.Run("margin", func(t *testing.T) {
		r := startPurchasesExperiment(t, model.ExperimentPlan{}, model.OutcomeMetric{
			Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown, Window: 300_000, Margin: 500,
		})
		r.recordUsersAndEventsPerArm("checkout", analysedLabel, "error", [2]int{500, 500}, [2]int{60, 5})
		requireBlockers(t, r.recordUsersAndBuyersPerArm(500, 20, 100))
		r.recordUsersAndEventsPerArm("checkout", analysedLabel, "error", [2]int{500, 500}, [2]int{5, 75})
		require.Contains(t, r.results().Summary, "guardrail errors was within its margin earlier, but its estimate is now beyond it")
		requireBlockers(t, r.results(), "faded")
	})
}

func TestResults_PlannedEndFollowsAnEarlierVerdict(t *testing.T) {
	begin := func() shippingRun {
		r := startPurchasesExperiment(t, model.ExperimentPlan{PlannedUsers: 2000, PlannedEnd: true})
		requireBlockers(t, r.recordUsersAndBuyersPerArm(300, 30, 75))
		return r
	}
	confirmed := begin().recordUsersAndBuyersPerArm(700, 70, 140)
	require.Regexp(t, `; better at the planned end: purchases \+115.0 % \(`, confirmed.Summary)
	requireBlockers(t, confirmed)

	r := begin()
	r.recordUsersAndBuyersPerArm(700, 100, 60)
	require.Regexp(t, `; no significant difference at the planned end: purchases \+3.8 % .*; not safe to ship`,
		r.recordUsersAndBuyersPerArm(100, 10, 10).Summary)
}

func TestResults_GuardrailsBlockShipping(t *testing.T) {
	refunds := model.OutcomeMetric{Key: "refunds", Kind: model.OutcomeRate, Event: "refund", Good: model.GoodDown, Window: 300_000}
	refund := func(r shippingRun, control, treatment int) {
		r.recordUsersAndEventsPerArm("checkout", analysedLabel, "refund", [2]int{100, 100}, [2]int{control, treatment})
	}
	t.Run("its window is open", func(t *testing.T) {
		slow := refunds
		slow.Window = 168 * oneHour
		got := startPurchasesExperiment(t, model.ExperimentPlan{}, slow).recordUsersAndBuyersPerArm(500, 50, 150)
		require.Equal(t, experiment.Better, got.Verdict)
		require.Contains(t, got.Summary, "; not safe to ship: guardrail refunds has no result")
		requireBlockers(t, got, "no_result")
	})
	t.Run("its event never arrived", func(t *testing.T) {
		requireBlockers(t, startPurchasesExperiment(t, model.ExperimentPlan{}, refunds).recordUsersAndBuyersPerArm(500, 50, 150),
			"no_events")
	})
	t.Run("its margin is open", func(t *testing.T) {
		strict := refunds
		strict.Margin = 100
		r := startPurchasesExperiment(t, model.ExperimentPlan{}, strict)
		refund(r, 5, 5)
		requireBlockers(t, r.recordUsersAndBuyersPerArm(500, 50, 150), "margin_not_proven")
	})
	for _, kind := range []model.OutcomeKind{model.OutcomeRate, model.OutcomeTally} {
		t.Run("the treatment reports with another ID: "+string(kind), func(t *testing.T) {
			m := refunds
			m.Kind = kind
			r := startPurchasesExperiment(t, model.ExperimentPlan{}, m)
			refund(r, 2, 0)
			requireBlockers(t, r.recordUsersAndBuyersPerArm(500, 50, 150)) // a treatment may simply have no refunds
			for i := range 30 {
				r.sendEvents(collector.Events{Outcomes: []collector.Outcome{{Event: "refund", Units: userUnits(1_000_000 + i)}}})
			}
			requireBlockers(t, r.recordUsersAndBuyersPerArm(50, 5, 15), "unusable_outcomes")
		})
	}
}

func TestResults_NothingPositiveLatchesUntilTheEvidenceIsReady(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	c.mustApply(fsm.PutMetric{
		Scope: dev, Metric: &model.OutcomeMetric{
			Key: "refunds", Kind: model.OutcomeRate, Event: "refund", Good: model.GoodDown, Window: 300_000, Margin: 5000,
		},
	})
	current := c.replaceExperimentWithPlan(model.ExperimentPlan{Metric: "refunds"})
	r := shippingRun{c.startLeader(), current}
	refund := func(users, control, treatment int) experiment.Results {
		r.recordUsersAndEventsPerArm("checkout", analysedLabel, "refund", [2]int{users, users}, [2]int{control, treatment})
		return r.results()
	}
	for i := range 200 {
		r.sendEvents(collector.Events{Outcomes: []collector.Outcome{{Event: "refund", Units: userUnits(1_000_000 + i)}}})
	}
	for _, got := range []experiment.Results{refund(500, 100, 0), refund(10, 2, 1)} {
		require.Equal(t, experiment.Undecided, got.Verdict)
		require.Contains(t, got.Summary, "not decided yet; on is not safe to ship: refunds: most outcomes")
		requireBlockers(t, got, "unusable_outcomes")
	}
	got := refund(500, 100, 200) // with the corrected ID
	requireBlockers(t, got, "not_better")
	require.Empty(t, current().Metrics[0].Decisions)
}

func TestResults_SampleRatioOfExposuresDoesNotWaitForTheWindow(t *testing.T) {
	r := startPurchasesExperiment(t, model.ExperimentPlan{})
	var events collector.Events
	for i := range 2000 {
		if i%4 != 1 {
			events.Exposures = append(events.Exposures, exposureWithAttributes(i, nil))
		}
	}
	r.sendEvents(events)
	r.cluster.now = r.cluster.now.Add(10 * time.Second)
	r.Record(t.Context())
	got := r.results()
	require.Equal(t, "do not trust this: users are split 67:33 instead of 50:50", got.Summary)
	require.Equal(t, []int64{0, 0}, got.Split.Users)
	requireBlockers(t, got, "sample_ratio")
}

func TestResults_SampleRatioOfEachBreakdownGroup(t *testing.T) {
	r := startPurchasesExperiment(t, model.ExperimentPlan{Breakdown: []string{"browser"}})
	var events collector.Events
	for i := range 4000 {
		browser := "common"
		if i < 400 && i%2 == 0 || i < 100 {
			browser = "rare"
		}
		events.Exposures = append(events.Exposures, exposureWithAttributes(i, map[string]string{"browser": browser}))
	}
	r.sendEvents(events)
	r.cluster.now = r.cluster.now.Add(10 * time.Minute)
	r.Record(t.Context())
	got := r.results()
	require.Equal(t, experiment.Undecided, got.Verdict)
	require.Len(t, got.Notes, 2, "the missing event, and one group")
	require.Contains(t, got.Notes[1], `sample ratio mismatch for browser "rare": its 250 users are split 80:20 instead of 50:50`)
	requireBlockers(t, got, "sample_ratio", "no_events")
	require.Equal(t, `sample ratio mismatch for browser "rare"`, got.Blockers[0].Text)
}

func TestIntake_SuggestsOnlySimilarEventNames(t *testing.T) {
	for event, want := range map[string]string{"typo_error": "", "Purchas": "purchase", "purchase_completed": "purchase"} {
		r := startPurchasesExperiment(t, model.ExperimentPlan{})
		r.sendEvents(collector.Events{Outcomes: []collector.Outcome{{Event: event, Units: userUnits(1)}}})
		r.Record(t.Context())
		require.Equal(t, want, r.currentExperiment().Intake.Rejected[0].Nearest, event)
	}
}
