package rollout_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/prometheus"
	"github.com/hoistflags/hoist/rollout/provider/web"
)

// throttledSource is a Prometheus that rejects all requests until a time, and then reports no errors.
type throttledSource struct {
	status   int
	header   http.Header
	until    time.Time
	rejected atomic.Int32
}

func (s *throttledSource) RoundTrip(*http.Request) (*http.Response, error) {
	r, body := &http.Response{StatusCode: http.StatusOK},
		`{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1,"0"]}]}}`
	if time.Now().Before(s.until) {
		s.rejected.Add(1)
		r, body = &http.Response{StatusCode: s.status, Status: http.StatusText(s.status), Header: s.header}, "quota exceeded"
	}
	r.Body = io.NopCloser(strings.NewReader(body))
	return r, nil
}

// throttleProvider makes the provider reject all queries for a duration, with the given header and its value.
func (w *world) throttleProvider(d time.Duration, status int, header, value string) *throttledSource {
	limited := &throttledSource{status: status, header: http.Header{}, until: time.Now().Add(d)}
	limited.header.Set(header, value)
	source := prometheus.New(limited)
	w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) { return source.Query(w.t.Context(), q) })
	return limited
}

func throttledPlan(metric string) string {
	return planHeaderForFlagF +
		"steps: [{setWeight: 10}, {hold: 5m}]\nanalysis: {background: {metrics: [{name: errors, interval: 1m, scope: global, consecutiveErrorLimit: 1, " +
		metric + "}]}}"
}

const throttledQuery = `failureCondition: "result[0] > 0.05", prometheus: {address: "http://p", query: "errors{v='{{args.cohort}}'}"}`

func TestThrottling_RolloutHoldsAndCountsOneError(t *testing.T) {
	const burnRate = `burnRate: {address: "http://p", objective: 0.99, bad: "b[{{window}}]", total: "t[{{window}}]"}`
	for name, c := range map[string]struct {
		status                int
		header, value, metric string
		rejected              int32
	}{
		"Retry-After":            {429, "Retry-After", "600", throttledQuery, 1},
		"Retry-After as a date":  {503, "Retry-After", "Sat, 01 Jan 2000 00:10:00 GMT", throttledQuery, 1},
		"reset in seconds":       {429, "X-RateLimit-Reset", "600", throttledQuery, 1},
		"repeated short periods": {429, "Retry-After", "60", throttledQuery, 10},
		"no announced delay":     {429, "Retry-After", "soon", throttledQuery, 7},
		"noData: pass":           {429, "Retry-After", "600", throttledQuery + ", noData: pass", 1},
		"noData: fail":           {429, "Retry-After", "600", throttledQuery + ", noData: fail", 1},
		"burn rate":              {429, "Retry-After", "600", burnRate, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				source := w.throttleProvider(10*time.Minute, c.status, c.header, c.value)
				id := w.startRollout(throttledPlan(c.metric))
				w.advanceTime(4 * time.Minute)
				w.electNewLeader()
				w.advanceTime(6*time.Minute - time.Second)
				r := w.rollout(id)
				require.Equal(t, model.ReasonNoData, r.Reason)
				require.Contains(t, r.Runs[0].Metrics[0].Newest().Detail, "quota exceeded")
				require.Contains(t, r.Waiting()[0].Why, "no data for errors; throttled: ")
				w.advanceTime(15 * time.Minute)
				r = w.rollout(id)
				require.Equal(t, model.PhaseCompleted, r.Phase)
				require.Equal(t, 1, r.Runs[0].Metrics[0].Errors)
				require.InDelta(t, c.rejected, source.rejected.Load(), float64(c.rejected)/5)
				var history []*model.Event
				for _, e := range r.History() {
					history = append(history, &e)
				}
				for _, x := range rollout.Replay(r.Plan(), nil, history) {
					require.Empty(t, x.Discrepancies)
				}
			})
		})
	}
}

// Prometheus responds with 499 to a query that it cancels while it shuts down, and a proxy with 408 or 499 after its timeout.
func TestOutage_CancelledQueryRollsNothingBack(t *testing.T) {
	for status, want := range map[int]model.Phase{408: model.PhaseCompleted, 499: model.PhaseCompleted, 400: model.PhaseRolledBack} {
		withController(t, func(w *world) {
			w.createFlagServingOff("f")
			w.throttleProvider(10*time.Minute, status, "Server", "prometheus")
			id := w.startRollout(strings.Replace(throttledPlan(throttledQuery), "consecutiveErrorLimit: 1, ", "", 1))
			w.advanceTime(25 * time.Minute)
			require.Equal(t, want, w.rollout(id).Phase, "status %d", status)
		})
	}
}

func TestThrottling_WaitIsBounded(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		source := w.throttleProvider(1000*time.Hour, 429, "Retry-After", "3600000")
		id := w.startRollout(throttledPlan(throttledQuery + ", noDataTimeout: 90m"))
		w.advanceTime(100 * time.Minute)
		require.Equal(t, model.ReasonNoDataTimeout, w.rollout(id).Reason)
		require.EqualValues(t, 2, source.rejected.Load(), "the source is asked again after an hour")
	})
}

func TestThrottling_GuardNeitherRevertsNorPasses(t *testing.T) {
	withController(t, func(w *world) {
		plan := guardPlan()
		plan.Analysis.Background.Metrics[0].NoData = model.NoDataFail
		w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: plan}})
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(60_000))}})
		source := w.throttleProvider(5*time.Minute, 429, "Retry-After", "300")
		w.createFlagServingOff("f")
		w.advanceTime(5 * time.Second)
		first := source.rejected.Swap(0)
		require.Contains(t, []int32{1, 2}, first, "the baseline and the first measurement may be queried at the same instant")
		w.advanceTime(2 * time.Minute)
		require.Equal(t, model.GuardNoData, w.guards()[0].Status)
		require.Equal(t, 1, w.guards()[0].Metrics[0].State.Errors)
		require.Zero(t, source.rejected.Load())
	})
}

func TestThrottling_GatesAndBudgetsWait(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		source := w.throttleProvider(10*time.Minute, 429, "Retry-After", "600")
		id := w.startRollout(
			planForFWithGates(`{name: quiet, prometheus: {address: "http://p", query: errors}, successCondition: "result[0] == 0"}`))
		w.advanceTime(time.Second)
		w.mustApply(fsm.PutBudget{
			Scope: dev, Budget: &model.Budget{Objective: 0.99, Address: "http://p", Bad: "b[{{window}}]", Total: "t[{{window}}]"},
		})
		w.advanceTime(9 * time.Minute)
		require.Contains(t, fmt.Sprint(w.gateVerdicts(id)), "closed: throttled")
		env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
		_, burn, _ := env.Budget()
		require.Contains(t, burn.Failing, "quota exceeded")
		w.advanceTime(2 * time.Minute)
		require.Equal(t, "50%", w.rollout(id).Weight.String())
		require.EqualValues(t, 1, source.rejected.Load())
	})
}

// rejectWebQueries makes web metrics receive a status with Retry-After for ten minutes.
func (w *world) rejectWebQueries(status int, retryAfter string) *throttledSource {
	limited := &throttledSource{status: status, header: http.Header{"Retry-After": {retryAfter}}, until: time.Now().Add(10 * time.Minute)}
	source := web.New(limited)
	w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) { return source.Query(w.t.Context(), q) })
	return limited
}

func TestThrottling_WebMetricCountsRejectionsOfService(t *testing.T) {
	const (
		condition = `successCondition: 'result == "success"', `
		byURL     = condition + `web: {url: "http://shop/health", jsonPath: $.status}`
		byName    = condition + `web: {source: hosted, path: /query, jsonPath: $.status}`
	)
	for name, c := range map[string]struct {
		status             int
		retryAfter, metric string
		want               model.Phase
		errors             int
	}{
		"unavailable service":      {503, "600", byURL, model.PhaseRolledBack, 2},
		"service that sheds load":  {429, "30", byURL, model.PhaseRolledBack, 2},
		"one rate limit of a URL":  {429, "600", byURL, model.PhaseCompleted, 1},
		"unavailable named source": {503, "600", byName, model.PhaseCompleted, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				source := w.rejectWebQueries(c.status, c.retryAfter)
				id := w.startRollout(throttledPlan(c.metric))
				w.advanceTime(25 * time.Minute)
				r := w.rollout(id)
				require.Equal(t, c.want, r.Phase)
				require.Equal(t, c.errors, r.Runs[0].Metrics[0].Errors)
				require.EqualValues(t, c.errors, source.rejected.Load())
			})
		})
	}
}

func TestThrottling_GuardRevertsForUnavailableService(t *testing.T) {
	withController(t, func(w *world) {
		plan := guardPlan()
		metric := &plan.Analysis.Background.Metrics[0]
		metric.NoData, metric.Prometheus, metric.Web = model.NoDataFail, nil, &model.Web{URL: "http://shop/health"}
		w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: plan}})
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(120_000))}})
		w.rejectWebQueries(503, "300")
		w.createFlagServingOff("f")
		w.advanceTime(3 * time.Minute)
		require.Equal(t, model.GuardReverted, w.guards()[0].Status)
	})
}
