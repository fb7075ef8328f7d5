package rollout_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/experiment/collector"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/rollout"
)

func requireReplays(t *testing.T, r *model.Rollout) {
	var history []*model.Event
	for i := range r.History() {
		history = append(history, &r.History()[i])
	}
	for _, again := range rollout.Replay(r.Plan(), nil, history) {
		require.Empty(t, again.Discrepancies)
	}
}

func TestGuardedRollout_HarmAtALaterWeight(t *testing.T) {
	for name, c := range map[string]struct {
		metric  model.OutcomeMetric
		harmful float64 // rate of the event, against 0.3
	}{
		"more errors":        {model.OutcomeMetric{Kind: model.OutcomeRate, Good: model.GoodDown, Margin: 10_000}, 0.5},
		"fewer conversions":  {model.OutcomeMetric{Kind: model.OutcomeRate, Good: model.GoodUp}, 0.13},
		"more slow requests": {model.OutcomeMetric{Kind: model.OutcomeQuantile, Good: model.GoodDown, Threshold: 0.5}, 0.5},
	} {
		t.Run(name, func(t *testing.T) {
			withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
				c.metric.Key, c.metric.Event, c.metric.Window = "errors", "error", 60_000
				s.mustApply(fsm.PutMetric{Scope: dev, Metric: &c.metric})
				id := s.startRollout(strings.Replace(fmt.Sprintf(outcomePlanFormat, "", ""), "setWeight: 10}", "setWeight: 40}", 1))
				for s.rollout(id).Weight < 50_000 {
					require.True(t,
						s.sendUsersPerSecondWithErrorRates(id, 50, map[string]float64{"off": 0.3, "on": 0.3}, time.Second).Phase.Live())
				}
				r := s.sendUsersPerSecondWithErrorRates(id, 2, map[string]float64{"off": 0.3, "on": c.harmful}, time.Hour)
				require.Equal(t, model.PhaseRolledBack, r.Phase)
				require.Contains(t, r.Cause, "at a weight of 50%")
				requireReplays(t, r)
			})
		})
	}
}

func TestGuardedRollout_ProvesItsMarginAtEachWeight(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, 3000, func(s *simulatedShop) {
		errors := map[string]float64{"off": 0.05, "on": 0.05}
		id := s.startRollout(fmt.Sprintf(outcomePlanFormat, ", consecutiveSuccessLimit: 1", ", earlyPromote: true"))
		for s.rollout(id).Weight < 50_000 {
			require.True(t, s.sendUsersPerSecondWithErrorRates(id, 50, errors, time.Second).Phase.Live())
		}
		errors["on"] = 0.29 // so few users arrive that the first 20 per variant cannot show it
		r := s.sendUsersPerSecondWithErrorRates(id, 1, errors, time.Hour)
		require.Equal(t, model.PhaseRolledBack, r.Phase)
		require.Len(t, r.Rounds, 2)
	})
}

func TestGuardedRollout_DecidesWithOnlyReturningUsers(t *testing.T) {
	for rate, want := range map[float64]model.Phase{0.002: model.PhaseCompleted, 0: model.PhaseCompleted, 0.03: model.PhaseRolledBack} {
		withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
			s.returningUsers = 400 // all are exposed before the first weight has settled
			r := s.sendUsersPerSecondWithErrorRates(s.startRollout(strings.ReplaceAll(fmt.Sprintf(outcomePlanFormat, "", ""), "10m", "2m")),
				50, map[string]float64{"off": 0.002, "on": rate}, time.Hour)
			require.Equal(t, want, r.Phase, "rate %g: %v", rate, r.Waiting())
		})
	}
}

// The same 300 users return every 3 s, and none has an error within the first window.
func TestGuardedRollout_OnlyOutcomesAfterTheWindow(t *testing.T) {
	for name, c := range map[string]struct {
		stable, candidate float64
		want              model.Phase
	}{
		"rare errors in both variants":  {0.003, 0.003, model.PhaseCompleted},
		"more errors of the candidate":  {0.001, 0.02, model.PhasePaused},
		"too many to miss every window": {0.1, 0.1, model.PhasePaused},
	} {
		t.Run(name, func(t *testing.T) {
			withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
				s.mustApply(fsm.PutMetric{Scope: dev, Metric: &model.OutcomeMetric{
					Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown, Window: 10_000, Margin: 15_000,
				}})
				_, err := s.collector.Ingest(dev, collector.Events{
					Outcomes: []collector.Outcome{{Event: "error", Units: map[string]string{"targetingKey": "earlier"}}},
				})
				require.NoError(t, err)
				s.advanceTime(time.Minute)
				s.returningUsers = 300
				id := s.startRollout(strings.NewReplacer("10m", "3m", "setWeight: 10}", "setWeight: 20}").
					Replace(fmt.Sprintf(outcomePlanFormat, ", noDataTimeout: 5m", "")))
				s.sendUsersPerSecondWithErrorRates(id, 100, nil, 30*time.Second)
				r := s.sendUsersPerSecondWithErrorRates(id, 100, map[string]float64{"off": c.stable, "on": c.candidate}, 15*time.Minute)
				status := sentence.Rollout(r, sentence.Hindrances{})
				require.Equal(t, c.want, r.Phase, status)
				if c.want == model.PhasePaused {
					require.Equal(t, model.Percent(20_000), r.Weight)
					require.Contains(t, status, "abort and retry")
				}
			})
		})
	}
}

func TestGuardedRollout_OutcomesMoveToAnotherIDAtALaterWeight(t *testing.T) {
	for _, weight := range []model.Percent{50_000, model.All} {
		withCheckoutShopAndErrorMargin(t, 5000, func(s *simulatedShop) {
			id := s.startRollout(strings.ReplaceAll(fmt.Sprintf(outcomePlanFormat, ", noDataTimeout: 3m", ""), "10m", "4m"))
			for s.rollout(id).Weight < weight {
				require.True(t,
					s.sendUsersPerSecondWithErrorRates(id, 20, map[string]float64{"off": 0.03, "on": 0.03}, time.Second).Phase.Live())
			}
			s.variantWithOtherID = "on"
			r := s.sendUsersPerSecondWithErrorRates(id, 10, map[string]float64{"off": 0.03, "on": 0.5}, time.Hour)
			require.Equal(t, model.ReasonNoDataTimeout, r.Reason)
			require.Equal(t, weight, r.Weight)
			require.Contains(t, r.Waiting()[0].Why, "at this weight, most outcomes")
			requireReplays(t, r)
		})
	}
}

func TestGuardedRollout_OutcomesOfOtherUsersDoNotHoldLaterWeights(t *testing.T) {
	withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
		s.outsiderErrorsPerSecond = 1
		id := s.startRollout(strings.ReplaceAll(fmt.Sprintf(outcomePlanFormat, "", ""), "10m", "4m"))
		for s.rollout(id).Weight < 50_000 {
			require.True(t,
				s.sendUsersPerSecondWithErrorRates(id, 10, map[string]float64{"off": 0.02, "on": 0.02}, time.Second).Phase.Live())
		}
		for s.sendUsersPerSecondWithErrorRates(id, 2, map[string]float64{"off": 0.002, "on": 0.002}, 5*time.Second).Phase.Live() {
			require.False(t, s.rollout(id).WaitsFor(model.ReasonNoData))
		}
		require.Equal(t, model.PhaseCompleted, s.rollout(id).Phase)
	})
}

// An SDK reports 500 returning users and a trickle of new ones. From 50 % on, the candidate may fail for the returning users only.
func TestGuardedRollout_CountsReturningUsers(t *testing.T) {
	const v5, v6 = stateversion.WeightTests, stateversion.ExposureLabels
	for name, c := range map[string]struct {
		version   int
		window    model.Duration
		quietFor  time.Duration // how long the returning users have no errors at 50 %
		errorRate float64
		want      model.Phase
		within    time.Duration
	}{
		"harm":                  {v6, 10_000, 0, 0.6, model.PhaseRolledBack, 8 * time.Minute},
		"harm after the window": {v6, 10_000, time.Minute, 0.6, model.PhasePaused, 8 * time.Minute},
		"no harm":               {v6, 10_000, 0, 0.02, model.PhaseCompleted, 13 * time.Minute},

		"version 5, harm":                          {v5, 10_000, 0, 0.6, model.PhaseRolledBack, time.Hour},
		"version 5, harm after the first success":  {v5, 10_000, 3 * time.Minute, 0.6, model.PhaseRolledBack, time.Hour},
		"version 5, harm within the users' window": {v5, 600_000, 0, 0.6, model.PhaseRolledBack, time.Hour},
		"version 5, no harm":                       {v5, 10_000, 0, 0.02, model.PhaseCompleted, 2 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			withCheckoutShopAtVersion(t, c.version, 0, func(s *simulatedShop) {
				s.mustApply(fsm.PutMetric{
					Scope: dev, Metric: &model.OutcomeMetric{
						Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown, Window: c.window,
					},
				})
				id := s.startRollout(strings.NewReplacer("10m", "4m", "setWeight: 10}", "setWeight: 20}").
					Replace(fmt.Sprintf(outcomePlanFormat, "", ", onDeadline: rollback")))
				reportedAt, waited := map[string]time.Time{}, false
				end := time.Now().Add(c.within)
				for ; s.rollout(id).Phase.Live() && time.Now().Before(end); s.advanceTime(5 * time.Second) {
					r, events := s.rollout(id), collector.Events{SentAt: time.Now()}
					live, _ := s.store.Live(dev.Tenant, dev.Environment)
					for range 80 {
						s.users++
						user, rate := fmt.Sprint("new-", s.users), 0.0
						if s.users%8 != 0 {
							user = fmt.Sprint("user-", s.users%500)
						}
						result, units :=
							live.Snapshot().Evaluate("checkout", evaluator.NewContext(user)), map[string]string{"targetingKey": user}
						if key := user + result.Variant + result.Label; time.Since(reportedAt[key]) > 15*time.Minute {
							reportedAt[key] = time.Now()
							events.Exposures = append(events.Exposures, collector.Exposure{
								Flag: "checkout", Variant: result.Variant, Label: result.Label, Units: units,
							})
						}
						if r.Weight < 50_000 {
							rate = 0.02
						} else if s.users%8 != 0 && time.Since(time.UnixMilli(r.Rounds[1].At)) >= c.quietFor {
							rate = map[string]float64{"off": 0.02, "on": c.errorRate}[result.Variant]
						}
						if s.random.Float64() < rate {
							events.Outcomes = append(events.Outcomes, collector.Outcome{Event: "error", Units: units})
						}
					}
					_, err := s.collector.Ingest(dev, events)
					require.NoError(t, err)
					status := sentence.Rollout(r, sentence.Hindrances{})
					waited = waited || strings.HasPrefix(status, "Waiting until") && strings.Contains(status, "returning users")
				}
				require.Equal(t, c.want, s.rollout(id).Phase, sentence.Rollout(s.rollout(id), sentence.Hindrances{}))
				require.NotContains(t, s.rollout(id).Cause, "no progress")
				require.Equal(t, c.version == v5, waited)
				requireReplays(t, s.rollout(id))
			})
		})
	}
}

func TestGuardedRollout_NotReady(t *testing.T) {
	plan := fmt.Sprintf(outcomePlanFormat, ", noDataTimeout: 15m%s", "")
	for name, c := range map[string]struct {
		setup          func(*simulatedShop)
		users          int
		noData, reason string
		heldAfter      time.Duration
	}{
		"the candidate reports errors under another ID": {func(s *simulatedShop) { s.variantWithOtherID = "on" },
			5, "", "do not match exposed users", 5 * time.Minute},
		"exposures are lost, and no window has ended": {func(s *simulatedShop) {
			s.variantLosingExposures = "on"
			s.mustApply(fsm.PutMetric{
				Scope: dev, Metric: &model.OutcomeMetric{
					Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown, Window: 86_400_000,
				},
			})
		}, 25, ", noData: pass", "exposed users are split", 2 * time.Minute},
		"no users are exposed": {func(*simulatedShop) {}, 0, ", noData: pass", "no users were counted", 11 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
				c.setup(s)
				id, errors := s.startRollout(fmt.Sprintf(plan, c.noData)), map[string]float64{"off": 0.02, "on": 0.3}
				r := s.sendUsersPerSecondWithErrorRates(id, c.users, errors, c.heldAfter)
				require.Equal(t, model.ReasonNoData, r.Reason)
				require.Contains(t, r.Waiting()[0].Why, c.reason)
				r = s.sendUsersPerSecondWithErrorRates(id, min(c.users, 1), errors, 20*time.Minute)
				require.Equal(t, model.ReasonNoDataTimeout, r.Reason)
				require.Contains(t, r.Waiting()[0].Why, c.reason)
				require.Equal(t, model.Percent(10_000), r.Weight)
				requireReplays(t, r)
			})
		})
	}
}

func TestRollout_NoDataPausesOnlyAfterTheFirstInterval(t *testing.T) {
	for _, hold := range []string{"10m", "{}"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, nil)
			defer w.close()
			w.createFlagServingOff("f")
			w.setMetricProvider(constantProvider())
			id := w.startRollout(planForFWithStepsAndMetric("{setWeight: 10}, {hold: "+hold+"}",
				"interval: 1m, failureCondition: 'result[0] > 1', "+webSource))
			w.advanceTime(55 * time.Second)
			require.Len(t, w.rollout(id).MetricsWithoutData(), 1)
			require.False(t, w.rollout(id).WaitsFor(model.ReasonNoData))
			w.advanceTime(10 * time.Second)
			require.True(t, w.rollout(id).WaitsFor(model.ReasonNoData))
			requireReplays(t, w.rollout(id))
		})
	}
}

func TestGuardedRollout_DeadlineStartsAtTheFirstResult(t *testing.T) {
	for users, want := range map[int]model.Phase{2: model.PhaseHolding, 0: model.PhaseRolledBack} {
		withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
			s.mustApply(fsm.PutMetric{Scope: dev, Metric: &model.OutcomeMetric{
				Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown, Window: 600_000,
			}})
			plan := fmt.Sprintf(outcomePlanFormat, "", ", onDeadline: rollback, progressDeadline: 3m")
			id, errors := s.startRollout(strings.ReplaceAll(plan, "10m", "1m")), map[string]float64{"off": 0.1, "on": 0.1}
			r := s.sendUsersPerSecondWithErrorRates(id, users, errors, 12*time.Minute)
			require.Equal(t, "Waiting until 2000-01-01T00:12:30Z at the latest for the first result of errors at this weight. "+
				"Next: 50 % after a wait of 1 min, when the metric errors passes.", sentence.Rollout(r, sentence.Hindrances{}))
			r = s.sendUsersPerSecondWithErrorRates(id, users, errors, 4*time.Minute)
			require.Equal(t, want, r.Phase)
			requireReplays(t, r)
		})
	}
}
