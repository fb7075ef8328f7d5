package rollout_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
	"github.com/hoistflags/hoist/rollout"
)

// simulatedShop is a world with a collector that counts its users.
type simulatedShop struct {
	*world
	collector               *collector.Collector
	random                  *rand.Rand
	users                   int
	errorEventName          string // name under which the application reports errors
	variantLosingExposures  string // a variant of which half of the exposures never arrive
	variantWithOtherID      string // a variant that reports its errors under another ID
	returningUsers          int    // if set, the same users visit in turn
	outsiderErrorsPerSecond int    // errors per second of users who are not in the rollout
}

// withCheckoutShopAndErrorMargin runs a test with a shop that has a steady stream of new users.
func withCheckoutShopAndErrorMargin(t *testing.T, margin model.Percent, test func(s *simulatedShop)) {
	withCheckoutShopAtVersion(t, fsm.StateVersion, margin, test)
}

func withCheckoutShopAtVersion(t *testing.T, version int, margin model.Percent, test func(s *simulatedShop)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldAt(t, nil, version)
		defer w.close()
		s := &simulatedShop{
			world: w, errorEventName: "error", collector: collector.New(collector.Config{Store: w.store, Cluster: w}),
			random: rand.New(rand.NewPCG(1, 2)),
		}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan struct{})
		go func() { defer close(done); s.collector.Run(ctx) }()
		defer func() { cancel(); <-done }()
		w.createFlagServingOff("checkout")
		w.mustApply(fsm.PutMetric{
			Scope: dev, Metric: &model.OutcomeMetric{
				Key: "errors", Name: "checkout errors", Kind: model.OutcomeRate, Event: "error",
				Good: model.GoodDown, Window: 60_000, Margin: margin,
			},
		})
		test(s)
	})
}

// sendUsersPerSecondWithErrorRates sends new users every second until the time limit, or until the rollout ends or needs an operator.
// errors is the error rate by variant.
func (s *simulatedShop) sendUsersPerSecondWithErrorRates(
	id string,
	each int,
	errors map[string]float64,
	most time.Duration,
) *model.Rollout {
	for end := time.Now().Add(most); time.Now().Before(end); s.advanceTime(time.Second) {
		if r := s.rollout(id); !r.Phase.Live() || r.NeedsHuman() {
			return r
		}
		live, _ := s.store.Live(dev.Tenant, dev.Environment)
		for i := range s.outsiderErrorsPerSecond {
			_, err := s.collector.Ingest(dev, collector.Events{
				Outcomes: []collector.Outcome{
					{Event: s.errorEventName, Units: map[string]string{"targetingKey": fmt.Sprint("outsider-", i)}},
				},
			})
			require.NoError(s.t, err)
		}
		for range each {
			s.users++
			user := fmt.Sprint("user-", s.users)
			if s.returningUsers > 0 {
				user = fmt.Sprint("user-", s.users%s.returningUsers)
			}
			about := evaluator.NewContext(user)
			result := live.Snapshot().Evaluate("checkout", about)
			if result.Variant != s.variantLosingExposures || s.users%2 == 0 {
				s.collector.Exposed(dev, "checkout", &result, about)
			}
			if result.Variant == s.variantWithOtherID {
				user = "session-" + user
			}
			if s.random.Float64() < errors[result.Variant] {
				_, err := s.collector.Ingest(dev, collector.Events{
					Outcomes: []collector.Outcome{{Event: s.errorEventName, Value: 1, Units: map[string]string{"targetingKey": user}}},
				})
				require.NoError(s.t, err)
			}
		}
	}
	return s.rollout(id)
}

const outcomePlanFormat = `{kind: RolloutPlan, name: guarded, flag: checkout, target: {variant: "on"},
  steps: [{setWeight: 10}, {hold: 10m}, {setWeight: 50}, {hold: 10m}, {setWeight: 100}, {hold: 10m}],
  analysis: {background: {startingStep: 1, metrics: [{name: errors, interval: 10s, outcomes: {metric: errors}%s}]}}%s}`

func TestGuardedRollout_RollsBackOnHarm(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
		r := s.sendUsersPerSecondWithErrorRates(s.startRollout(fmt.Sprintf(outcomePlanFormat, "", "")), 20,
			map[string]float64{"off": 0.02, "on": 0.2}, time.Hour)
		require.Equal(t, model.PhaseRolledBack, r.Phase)
		require.Regexp(
			t,
			`^checkout errors: [\d.]+ % more, [\d.]+ to [\d.]+ at 99.5 % confidence, at a weight of 10%; \d+ outcomes matched, \d+ unmatched$`,
			r.Cause,
		)
		require.Less(t, r.EndedAt-r.CreatedAt, (10 * time.Minute).Milliseconds(), "at 10 %% already")
		requireReplays(t, r)
	})
}

func TestGuardedRollout_CompletesWithoutHarm(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
		r := s.sendUsersPerSecondWithErrorRates(s.startRollout(fmt.Sprintf(outcomePlanFormat, "", "")), 20,
			map[string]float64{"off": 0.02, "on": 0.02}, time.Hour)
		require.Equal(t, model.PhaseCompleted, r.Phase, r.Cause)
		require.GreaterOrEqual(t, r.EndedAt-r.CreatedAt, (30 * time.Minute).Milliseconds())
		require.Positive(t, r.Rounds[2].Users[1])
		require.Zero(t, r.Rounds[2].Users[0], "no control group is left")
	})
}

func TestGuardedRollout_EndsHoldEarlyWithinMargin(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, 5000, func(s *simulatedShop) {
		r := s.sendUsersPerSecondWithErrorRates(
			s.startRollout(fmt.Sprintf(outcomePlanFormat, ", consecutiveSuccessLimit: 1", ", earlyPromote: true")), 50,
			map[string]float64{"off": 0.02, "on": 0.02}, time.Hour)
		require.Equal(t, model.PhaseCompleted, r.Phase, r.Cause)
		require.Less(t, r.EndedAt-r.CreatedAt, (25 * time.Minute).Milliseconds())
	})
}

func TestGuardedRollout_ExtendsHoldUntilDecided(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, 1000, func(s *simulatedShop) {
		r := s.sendUsersPerSecondWithErrorRates(s.startRollout(fmt.Sprintf(outcomePlanFormat, "", "")), 1,
			map[string]float64{"off": 0.02, "on": 0.02}, 40*time.Minute)
		require.Equal(t, model.PhaseHolding, r.Phase)
		require.Equal(t, model.Percent(10_000), r.Weight)
		last := r.LastRun(model.RunBackground).Metrics[0].Newest()
		require.Equal(t, model.VerdictUndecided, last.Verdict)
		require.Contains(t, last.Detail, "not decided yet")
	})
}

// Users exposed just before a weight increase do not count, so a short hold is extended until some users' windows have ended.
func TestGuardedRollout_HoldCoversMetricWindow(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
		s.mustApply(fsm.PutMetric{
			Scope: dev, Metric: &model.OutcomeMetric{
				Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown,
				Window: model.Duration(time.Hour / time.Millisecond),
			},
		})
		id := s.startRollout(fmt.Sprintf(outcomePlanFormat, "", ""))
		errors := map[string]float64{"off": 0.02, "on": 0.02}
		require.Equal(t, model.Percent(10_000), s.sendUsersPerSecondWithErrorRates(id, 1, errors, time.Hour).Weight)
		r := s.sendUsersPerSecondWithErrorRates(id, 1, errors, 30*time.Minute)
		require.Equal(t, model.Percent(50_000), r.Weight, r.Cause)
		require.GreaterOrEqual(t, r.Rounds[0].Users[1], int64(20))
	})
}

func TestGuardedRollout_PausesOnSampleRatioMismatch(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
		s.variantLosingExposures = "on"
		r := s.sendUsersPerSecondWithErrorRates(s.startRollout(fmt.Sprintf(outcomePlanFormat, "", "")), 20,
			map[string]float64{"off": 0.02, "on": 0.2}, time.Hour)
		require.Equal(t, model.PhasePaused, r.Phase)
		require.Equal(t, model.ReasonInconclusive, r.Reason)
		require.Contains(t, r.Waiting()[0].Why, "users are split")
	})
}

// The candidate fails only under full load.
func TestGuardedRollout_FixedLimitAppliesWithoutControlGroup(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
		errors := map[string]float64{"off": 0.02, "on": 0.02}
		id := s.startRollout(fmt.Sprintf(outcomePlanFormat, ", failureCondition: result > 0.1", ""))
		for s.rollout(id).Weight < model.All {
			s.sendUsersPerSecondWithErrorRates(id, 20, errors, time.Minute)
		}
		errors["on"] = 0.3
		r := s.sendUsersPerSecondWithErrorRates(id, 20, errors, time.Hour)
		require.Equal(t, model.PhaseRolledBack, r.Phase)
		require.Contains(t, r.Cause, "result > 0.1")
	})
}

func TestGuardedRollout_MissingEvent(t *testing.T) {
	harmful, none := map[string]float64{"on": 0.5}, map[string]float64{}
	t.Run("a misspelt event holds the rollout until it is corrected", func(t *testing.T) {
		withCheckoutShopAndErrorMargin(t, 1000, func(s *simulatedShop) {
			s.errorEventName = "eror"
			id := s.startRollout(fmt.Sprintf(outcomePlanFormat, "", ""))
			r := s.sendUsersPerSecondWithErrorRates(id, 20, harmful, 15*time.Minute)
			require.Equal(t, model.ReasonNoData, r.Reason)
			require.Equal(t, model.Percent(10_000), r.Weight)
			require.Contains(t, r.LastRun(model.RunBackground).Metrics[0].Newest().Detail, `has never accepted the event "error"`)
			require.Zero(t, r.Compared[0].Evidence[0].Safe.Most, "missing data must not latch the margin")
			s.errorEventName = "error"
			r = s.sendUsersPerSecondWithErrorRates(id, 20, harmful, time.Hour)
			require.Equal(t, model.PhaseRolledBack, r.Phase)
			require.Len(t, r.Rounds, 1, "the users from before the correction do not pass the step")
		})
	})
	t.Run("zero errors are a measurement once an event has matched a user", func(t *testing.T) {
		withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
			id := s.startRollout(fmt.Sprintf(outcomePlanFormat, "", ""))
			require.Equal(t, model.ReasonNoData, s.sendUsersPerSecondWithErrorRates(id, 2, none, 15*time.Minute).Reason)
			probe := func(user string) {
				_, err := s.collector.Ingest(dev, collector.Events{
					Outcomes: []collector.Outcome{{Event: "error", Units: map[string]string{"targetingKey": user}}},
				})
				require.NoError(t, err)
			}
			probe("never-exposed")
			require.Equal(t, model.ReasonNoData, s.sendUsersPerSecondWithErrorRates(id, 2, none, 10*time.Minute).Reason)
			probe(fmt.Sprint("user-", s.users))
			require.Equal(t, model.PhaseCompleted, s.sendUsersPerSecondWithErrorRates(id, 2, none, time.Hour).Phase)
		})
	})
	t.Run("noData: pass needs exposures but no event", func(t *testing.T) {
		withCheckoutShopAndErrorMargin(t, 5000, func(s *simulatedShop) {
			id := s.startRollout(fmt.Sprintf(outcomePlanFormat, ", noData: pass", ""))
			require.Equal(t, model.Percent(10_000), s.sendUsersPerSecondWithErrorRates(id, 0, none, 15*time.Minute).Weight)
			require.Equal(t, model.PhaseCompleted, s.sendUsersPerSecondWithErrorRates(id, 5, none, time.Hour).Phase)
		})
	})
	t.Run("noData: fail rolls back", func(t *testing.T) {
		withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
			r := s.sendUsersPerSecondWithErrorRates(s.startRollout(fmt.Sprintf(outcomePlanFormat, ", noData: fail", "")), 2, none,
				time.Hour)
			require.Equal(t, model.PhaseRolledBack, r.Phase)
			require.Contains(t, r.Cause, "no data")
		})
	})
	t.Run("noDataTimeout asks an operator", func(t *testing.T) {
		withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
			require.Equal(
				t,
				model.ReasonNoDataTimeout,
				s.sendUsersPerSecondWithErrorRates(s.startRollout(fmt.Sprintf(outcomePlanFormat, ", noDataTimeout: 5m", "")), 2, none,
					20*time.Minute).Reason,
			)
		})
	})
}

func TestGuardedRollout_RejectsInvalidPlans(t *testing.T) {
	parse := func(plan string) error { _, err := rollout.ParsePlan([]byte(plan)); return err }
	for name, c := range map[string]struct{ metric, rest, want string }{
		"a condition on stable": {", failureCondition: result > 2 * stable", "", "already compares"},
		"a metric without data": {", noData: evaluate", "", "remove noData"},
		"two sources":           {", web: {url: 'http://a/{{args.cohort}}'}, failureCondition: result > 1", "", "exactly one"},
	} {
		require.ErrorContains(t, parse(fmt.Sprintf(outcomePlanFormat, c.metric, c.rest)), c.want, name)
	}
	require.ErrorContains(t, parse(`{name: a, flag: a, target: {variant: "on"}, steps: [{setWeight: 100}, {hold: 1m}],
		analysis: {background: {metrics: [{name: errors, interval: 10s, outcomes: {metric: errors}}]}}}`),
		"no control group to compare with")
	stepLists := []string{
		`[{hold: 1m}, {setWeight: 10}, {hold: 1m}]`, `[{setWeight: 10}, {hold: 1m}, {setWeight: 0}, {hold: 1m}]`,
	}
	for _, steps := range stepLists {
		require.ErrorContains(t, parse(`{name: a, flag: a, target: {variant: "on"}, steps: `+steps+`,
			analysis: {background: {metrics: [{name: errors, interval: 10s, outcomes: {metric: errors}}]}}}`),
			"no users have the new variant in step")
	}
	withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
		s.mustApply(fsm.PutMetric{
			Scope:  dev,
			Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeMean, Event: "purchase", Good: model.GoodUp, Window: 60_000},
		})
		for metric, want := range map[string]string{"missing": "not found", "sales": "is a mean", "errors": "give it a margin"} {
			p, err := rollout.ParsePlan(fmt.Appendf(nil,
				`{name: a, flag: checkout, target: {variant: "on"}, steps: [{setWeight: 10}, {hold: 1m}], earlyPromote: true,
				analysis: {background: {metrics: [{name: errors, interval: 10s, consecutiveSuccessLimit: 1, outcomes: {metric: %s}}]}}}`,
				metric))
			require.NoError(t, err)
			_, err = s.tryApply(fsm.StartRollout{Scope: dev, Plan: p})
			require.ErrorContains(t, err, want)
		}
	})
}
