package rollout_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// A step is done only when every proxy is in sync with the flag. A failing proxy blocks the rollout, but never its rollback.
func TestController_WaitsForProxies(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.mustApply(fsm.PutRoute{
			Scope: dev, Plan: &model.RoutePlan{
				Key: "shop", Flag: "f", User: "cookie:uid",
				Targets: []model.RouteTarget{{Variant: "off", Target: "v1"}, {Variant: "on", Target: "v2"}},
			},
		})
		report := func(revision uint64, problem string) {
			w.mustApply(fsm.ReportRoutes{
				Scope: dev, Reports: []fsm.RouteReport{
					{Route: "shop", RouteOutput: model.RouteOutput{Name: "web-1", Kind: "haproxy", Revision: revision, Problem: problem}},
				},
			})
		}
		report(1, "")
		id := w.startRollout(planWithoutMetrics)
		w.advanceTime(time.Hour)
		require.EqualValues(t, 10_000, w.rollout(id).Weight, "nothing was heard of the proxy since")
		report(1, "the socket is not there")
		w.advanceTime(time.Hour)
		require.EqualValues(t, 10_000, w.rollout(id).Weight)
		env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
		require.Equal(t, "web-1 of route shop: the socket is not there", env.RoutesLack("f"))
		report(w.rollout(id).Revision, "")
		w.advanceTime(time.Minute)
		require.EqualValues(t, model.All, w.rollout(id).Weight, "the rollout resumes automatically")
		report(1, "the socket is not there")
		w.transitionRollout(id, model.RolloutActionAbort)
		require.Equal(t, model.PhaseAborted, w.rollout(id).Phase)
	})
}

// Otherwise the first proxy to report would jump to the last step, and no earlier weight would have been tested.
func TestController_WaitsForFirstProxyOfRoute(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.mustApply(putShopRouteCommand("f", "v2"))
		id := w.startRollout(planWithoutMetrics)
		w.advanceTime(time.Hour)
		require.EqualValues(w.t, 10_000, w.rollout(id).Weight)
		env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
		require.Contains(w.t, env.RoutesLack("f"), "route shop has no proxy")
		w.mustApply(fsm.DeleteRoute{Scope: dev, Key: "shop"})
		w.advanceTime(time.Hour)
		require.EqualValues(w.t, model.All, w.rollout(id).Weight)
	})
}

const trafficMetricPlan = `kind: RolloutPlan
name: p
flag: f
target: {variant: "on"}
steps: [{setWeight: 10}, {hold: 1h}, {setWeight: 100}, {hold: 1h}]
analysis:
  background:
    metrics: [{name: errors, interval: 5s, failureCondition: result > 0.05 + stable, traffic: {route: shop}}]
`

func putShopRouteCommand(flag, canary string) fsm.PutRoute {
	return fsm.PutRoute{Scope: dev, Plan: &model.RoutePlan{Key: "shop", Flag: flag, User: "cookie:uid",
		Targets: []model.RouteTarget{{Variant: "off", Target: "v1"}, {Variant: "on", Target: canary}}}}
}

func TestTrafficMetric_UsesProxyCounts(t *testing.T) {
	counted := func(requests, errors uint64) *model.RouteTraffic {
		return &model.RouteTraffic{
			Counts: []model.RouteCount{{Target: "v1", Requests: 1000}, {Target: "v2", Requests: requests, Errors: errors}},
		}
	}
	broken := &model.RouteTraffic{Problem: "no socket"}
	silent := &model.RouteTraffic{Counts: counted(100, 0).Counts, Problem: "no calls reach v2"}
	for name, c := range map[string]struct {
		one, two *model.RouteTraffic
		behind   bool // the counts belong to an earlier step
		later    time.Duration
		edit     fsm.PutRoute // applied while the rollout runs
		verdict  model.Verdict
		detail   string
	}{
		"healthy": {
			one: counted(100, 1), two: counted(100, 2), verdict: model.VerdictSuccessful, detail: "3 of 200 requests to v2 failed",
		},
		"poisoned": {one: counted(15, 0), two: counted(15, 9), verdict: model.VerdictFailed, detail: "9 of 30"},
		"too few": {
			one: counted(5, 5), verdict: model.VerdictNoData, detail: "1 of 2 proxies counted; a verdict needs 20 requests",
		},
		"a part is no success": {one: counted(100, 0), two: broken, verdict: model.VerdictNoData, detail: "two: no socket"},
		"a part can fail":      {one: counted(100, 50), two: broken, verdict: model.VerdictFailed, detail: "two: no socket"},
		"of an earlier step":   {one: counted(100, 0), behind: true, verdict: model.VerdictNoData, detail: "one has no recent counts"},
		"of an edge that ended": {
			one: counted(100, 0), later: time.Minute, verdict: model.VerdictNoData, detail: "one has no recent counts",
		},
		"a target went silent": {one: silent, verdict: model.VerdictNoData, detail: "one: no calls reach v2"},
		"the targets are one": {
			one: counted(100, 0), edit: putShopRouteCommand("f", "v1"), verdict: model.VerdictError, detail: "sends both variants to v1",
		},
		"of another flag": {
			one: counted(100, 0), edit: putShopRouteCommand("g", "v2"), verdict: model.VerdictError, detail: `follows flag "g"`,
		},
		"silent after errors": {
			one:     &model.RouteTraffic{Counts: counted(100, 50).Counts, Problem: silent.Problem},
			verdict: model.VerdictFailed, detail: "50 of 100",
		},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				w.createFlagServingOff("g")
				w.mustApply(putShopRouteCommand("f", "v2"))
				id := w.startRollout(trafficMetricPlan)
				w.advanceTime(3 * time.Second)
				require.Nil(w.t, w.rollout(id).Runs[0].Metrics[0].Newest(), "it waits for the first counts")
				revision := w.rollout(id).Revision
				if c.behind {
					revision = 1
				}
				if c.edit.Plan != nil {
					w.mustApply(c.edit)
					revision = math.MaxInt32
				}
				w.mustApply(fsm.ReportRoutes{Scope: dev, Reports: []fsm.RouteReport{
					{Route: "shop", RouteOutput: model.RouteOutput{Name: "one", Kind: "haproxy", Revision: revision, Traffic: c.one}},
					{Route: "shop", RouteOutput: model.RouteOutput{Name: "two", Kind: "haproxy", Revision: revision, Traffic: c.two}}}})
				w.advanceTime(20*time.Second + c.later)
				last := w.rollout(id).Runs[0].Metrics[0].Newest()
				require.Equal(w.t, c.verdict, last.Verdict, last.Detail)
				require.Contains(w.t, last.Detail, c.detail)
			})
		})
	}
}

func TestTrafficMetric_RequiresDistinctTargets(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.createFlagServingOff("g")
		plan, err := rollout.ParsePlan([]byte(trafficMetricPlan))
		require.NoError(w.t, err)
		rejected := func(why string) {
			_, err := w.tryApply(fsm.StartRollout{Scope: dev, Plan: plan})
			require.ErrorContains(w.t, err, why)
		}
		rejected(`route "shop" not found`)
		w.mustApply(putShopRouteCommand("g", "v2"))
		rejected(`follows flag "g"`)
		w.mustApply(putShopRouteCommand("f", "v1"))
		rejected("sends both variants to v1")
	})
}

// reportCounts reports 100 requests for each target of the route shop, with the given numbers of errors.
func (w *world) reportCounts(id string, stableErrors, candidateErrors uint64) {
	traffic := &model.RouteTraffic{Counts: []model.RouteCount{
		{Target: "v1", Requests: 100, Errors: stableErrors}, {Target: "v2", Requests: 100, Errors: candidateErrors},
	}}
	w.mustApply(fsm.ReportRoutes{Scope: dev, Reports: []fsm.RouteReport{
		{Route: "shop", RouteOutput: model.RouteOutput{Name: "one", Kind: "haproxy", Revision: w.rollout(id).Revision, Traffic: traffic}},
	}})
}

func TestTrafficMetric_GuardsStableCohort(t *testing.T) {
	for stableErrors, want := range map[uint64]model.Phase{0: model.PhaseRolledBack, 50: model.PhasePaused} {
		withController(t, func(w *world) {
			w.createFlagServingOff("f")
			w.mustApply(putShopRouteCommand("f", "v2"))
			id := w.startRollout(strings.Replace(trafficMetricPlan, " + stable", ", guardStable: true", 1))
			w.advanceTime(time.Second)
			w.reportCounts(id, stableErrors, 50)
			w.advanceTime(3 * time.Second)
			require.Equal(t, want, w.rollout(id).Phase)
		})
	}
}

func TestTrafficMetric_DeletedRouteIsError(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.mustApply(putShopRouteCommand("f", "v2"))
		id := w.startRollout(trafficMetricPlan)
		w.advanceTime(time.Second)
		w.mustApply(fsm.DeleteRoute{Scope: dev, Key: "shop"})
		w.advanceTime(3 * time.Second)
		last := w.rollout(id).Runs[0].Metrics[0].Newest()
		require.Equal(t, []any{model.VerdictError, "route shop was deleted"}, []any{last.Verdict, last.Detail})
	})
}

func TestTrafficMetric_DeletedEnvironmentEndsWaitForCounts(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		route := putShopRouteCommand("f", "v2")
		route.Scope = w.createQAEnvironment()
		w.mustApply(route)
		id := w.startRolloutIn(route.Scope, trafficMetricPlan)
		w.advanceTime(1100 * time.Millisecond)
		w.takeMeters()
		w.mustApply(fsm.TransitionRollout{Scope: route.Scope, ID: id, Action: model.RolloutActionAbort})
		w.mustApply(fsm.DeleteRoute{Scope: route.Scope, Key: "shop"})
		w.deleteQAEnvironment()
		w.advanceTime(time.Second)
		require.Equal(t, []string{"queried traffic true"}, w.takeMeters())
	})
}
