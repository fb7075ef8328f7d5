package rollout_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/rollout"
)

type provider = func(rollout.Query) (rollout.Response, error)

// errorFreeProvider measures no errors, and leaves the lookups of names to another provider.
func errorFreeProvider(lookup provider) provider {
	return func(q rollout.Query) (rollout.Response, error) {
		if strings.HasPrefix(q.Text, "count(") {
			return lookup(q)
		}
		return constantProvider(0)(q)
	}
}

func unreachableProvider(rollout.Query) (rollout.Response, error) {
	return rollout.Response{}, errors.New("connection refused")
}

func TestGuard_MissingSeriesKeepsWriteUnverified(t *testing.T) {
	for name, test := range map[string]struct {
		lastLookup provider
		want       string
	}{
		"the name stays missing": {constantProvider(), "guard.inconclusive"},
		"the last lookups fail":  {unreachableProvider, "guard.inconclusive"},
		"the name appears":       {constantProvider(1), "guard.passed"},
	} {
		t.Run(name, func(t *testing.T) {
			withSubscriber(t, func(w *world, c *subscriber) {
				c.subscribeTo(func(e *notify.Event) bool { return model.MatchKey("guard.*", e.Type) })
				plan := guardPlan()
				metric := &plan.Analysis.Background.Metrics[0]
				metric.Prometheus.Query, metric.NoData = "(sum(rate(errors[1m])) or vector(0)) / sum(rate(total[1m]))", model.NoDataFail
				w.setMetricProvider(errorFreeProvider(constantProvider()))
				w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: plan}})
				w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(60_000))}})
				w.createFlagServingOff("f")
				w.advanceTime(30 * time.Second)
				w.setMetricProvider(errorFreeProvider(test.lastLookup))
				w.advanceTime(time.Minute)

				kinds, _ := c.receivedKindsAndDuplicates()
				require.Equal(t, []string{"guard.started", test.want}, kinds)
				if test.want == "guard.inconclusive" {
					require.Contains(t, string(c.received[1].Data),
						"The change stays unverified: metric errors could never count an error: Prometheus has no series named errors")
				}
				env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
				_, exists := env.Flag("f")
				require.True(t, exists)
			})
		})
	}
}

func TestBudget_NotifiesOfMissingSeriesOnce(t *testing.T) {
	const unmeasured = "environment.budget_unmeasured"
	require.True(t, notify.KnownEvent(unmeasured))
	withSubscriber(t, func(w *world, c *subscriber) {
		c.subscribeTo(func(e *notify.Event) bool { return e.Type == unmeasured })
		notificationsWith := func(p provider) int {
			w.setMetricProvider(p)
			w.advanceTime(3 * time.Minute)
			kinds, _ := c.receivedKindsAndDuplicates()
			return len(kinds)
		}
		missing, healthy := errorFreeProvider(constantProvider()), errorFreeProvider(constantProvider(1))
		w.setMetricProvider(healthy)
		w.putErrorBudget()
		require.Zero(t, notificationsWith(healthy))
		require.Zero(t, notificationsWith(unreachableProvider))
		require.Equal(t, 1, notificationsWith(missing))
		require.Regexp(t, `"severity":"warning".*the error budget cannot be measured: .*has no series named`, string(c.received[0].Data))

		require.Equal(t, 1, notificationsWith(errorFreeProvider(unreachableProvider)))
		w.electNewLeader()
		require.Equal(t, 1, notificationsWith(missing))

		require.Equal(t, 1, notificationsWith(healthy))
		require.Empty(t, w.budgetBurn().Failing)
		require.Equal(t, 2, notificationsWith(missing), "the name went missing again")
	})
}
