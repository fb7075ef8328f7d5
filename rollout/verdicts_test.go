package rollout_test

import (
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/prometheus"
	"github.com/hoistflags/hoist/rollout/provider/web"
)

// monitoredRelease is a rollout whose error ratios are visible to every metric provider.
type monitoredRelease struct {
	*simulatedShop
	id             string
	badFrom        model.Percent // the weight from which the candidate fails half of its requests
	isIdle, isDown atomic.Bool
}

const neverBad = model.All + 1

// metricsOfProviders has the fields of a metric for each provider.
var metricsOfProviders = map[string]string{
	"prometheus": `failureCondition: "result[0] > stable[0] + 0.04", guardStable: true,
		prometheus: {address: "http://p", query: "errors{variant='{{args.cohort}}'}"}`,
	"prometheus by route": `failureCondition: "result[0] > stable[0] + 0.04",
		prometheus: {address: "http://p", query: "route_errors{variant='{{args.cohort}}'}"}`,
	"web": `failureCondition: "result.errors / result.total > stable.errors / stable.total + 0.04",
		web: {url: "http://w/?query='{{args.cohort}}'"}`,
	"burnRate": `burnRate: {address: "http://p", objective: 0.98,
		bad: "bad{variant='{{args.cohort}}'}[{{window}}]", total: "all{variant='{{args.cohort}}'}[{{window}}]"}`,
	"traffic":  `failureCondition: "result > stable + 0.04", traffic: {route: shop}`,
	"outcomes": `outcomes: {metric: errors}`,
	"requests": `requests: {}`,
}

func releasePlan(metric string) string {
	return `{kind: RolloutPlan, name: release, flag: checkout, target: {variant: "on"},
  steps: [{setWeight: 50}, {hold: 4m}, {setWeight: 100}, {hold: 4m}],
  analysis: {background: {metrics: [{name: errors, interval: 10s, ` + strings.ReplaceAll(metric, "\t", " ") + `}]}}}`
}

func (m *monitoredRelease) start(metric string) {
	sources := map[string]rollout.Source{"prometheus": prometheus.New(m), "web": web.New(m)}
	started := make(chan struct{})
	defer close(started)
	m.setMetricProvider(func(q rollout.Query) (rollout.Response, error) {
		<-started
		return sources[q.Provider].Query(m.t.Context(), q)
	})
	if strings.Contains(metric, "traffic") {
		m.mustApply(putShopRouteCommand("checkout", "v2"))
	}
	m.id = m.startRollout(releasePlan(metric))
}

// counts returns the recent errors and requests of a variant.
func (m *monitoredRelease) counts(variant string) (errors, total uint64) {
	switch weight := m.rollout(m.id).Weight; {
	case m.isIdle.Load(), variant == "off" && weight == model.All:
		return 0, 0
	case variant == "on" && weight >= m.badFrom:
		return 500, 1000
	}
	return 10, 1000
}

func (m *monitoredRelease) ratio(variant string) float64 {
	errors, total := m.counts(variant)
	return float64(errors) / float64(total)
}

func (w *world) ReadRequestHealth(_ context.Context, _ model.Scope, r *model.Rollout, _ time.Duration) (e requesthealth.Evidence) {
	if counts, ok := w.requestCounts.Load(r.Label()); ok {
		e.Applications = map[string]*requesthealth.Periods{"shop": counts.(*requesthealth.Periods)}
	}
	return e
}

// RoundTrip serves the Prometheus API and a JSON endpoint.
func (m *monitoredRelease) RoundTrip(r *http.Request) (*http.Response, error) {
	if m.isDown.Load() {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	query := r.FormValue("query")
	if strings.HasPrefix(query, "count(") { // a lookup of names, all of which exist
		const found = `{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1,"1"]}]}}`
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(found))}, nil
	}
	variant := strings.Split(query, "'")[1]
	const series = `{"metric":{"variant":%q,"route":%q},"value":[1,"%g"]}`
	body := fmt.Sprintf(series, variant, "/pay", m.ratio(variant))
	if strings.HasPrefix(query, "route_") && !math.IsNaN(m.ratio(variant)) {
		body = fmt.Sprintf(series, variant, "/legacy", 0.6) + "," + body
	}
	body = `{"status":"success","data":{"resultType":"vector","result":[` + body + `]}}`
	if errors, total := m.counts(variant); r.URL.Host == "w" {
		body = fmt.Sprintf(`{"errors":%d,"total":%d}`, errors, total)
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// run serves traffic for a duration, or until the rollout ends or needs an operator. The leader changes with each weight.
func (m *monitoredRelease) run(d time.Duration) *model.Rollout {
	r := m.rollout(m.id)
	for end := time.Now().Add(d); time.Now().Before(end) && r.Phase.Live() && !r.NeedsHuman(); {
		users, weight := 0, r.Weight
		switch spec := r.Plan().Metrics()[0]; {
		case m.isDown.Load():
		case spec.Requests != nil:
			var counts requesthealth.Counts
			counts.Stable.Failed, counts.Stable.Durations[0] = m.counts("off")
			for group := range counts.Candidate {
				counts.Candidate[group].Failed, counts.Candidate[group].Durations[0] = m.counts("on")
			}
			m.requestCounts.Store(r.Label(), &requesthealth.Periods{AtWeight: counts, LastMinute: counts})
		case spec.Traffic != nil:
			counts := []model.RouteCount{{Target: "v1"}, {Target: "v2"}}
			counts[0].Errors, counts[0].Requests = m.counts("off")
			counts[1].Errors, counts[1].Requests = m.counts("on")
			m.mustApply(fsm.ReportRoutes{Scope: dev, Reports: []fsm.RouteReport{{Route: "shop", RouteOutput: model.RouteOutput{
				Name: "one", Kind: "haproxy", Revision: r.Revision, Traffic: &model.RouteTraffic{Counts: counts}}}}})
		case spec.Outcomes != nil && !m.isIdle.Load():
			users = 10
		}
		r = m.sendUsersPerSecondWithErrorRates(m.id, users, map[string]float64{"on": m.ratio("on"), "off": m.ratio("off")}, 5*time.Second)
		if r.Weight != weight {
			m.electNewLeader()
		}
	}
	return r
}

// lastNotification returns the kind of notification of the rollout's newest event.
func (m *monitoredRelease) lastNotification() string {
	env, _ := m.store.State().Environment(dev.Tenant, dev.Environment)
	r := m.rollout(m.id)
	return env.NotificationsOf(r, r.History()[len(r.History())-1].Revision)[0].Kind
}

func (m *monitoredRelease) requireLogReplays() {
	requireReplays(m.t, m.rollout(m.id))
	v := rollout.Verifier{Plan: m.rollout(m.id).Plan(), Read: func(spec *model.Metric, raw []byte) (any, error) {
		if spec.Web != nil {
			return web.Read(raw, "")
		}
		return prometheus.Read(raw)
	}}
	for _, record := range m.rolloutLog(m.t) {
		for _, x := range record.Measured {
			again := v.Measured(&x)
			require.Empty(m.t, again.Doubt, "%+v", x.Measurement)
			if x.Measurement.Stable != "" && x.Raw != nil {
				require.Equal(m.t, x.Measurement.Verdict, again.Verdict)
			}
		}
	}
}

// No bad candidate completes, and each healthy candidate does once it has data.
func TestVerdicts_EveryProvider_Long(t *testing.T) {
	for provider, metric := range metricsOfProviders {
		for name, c := range map[string]struct {
			badFrom        model.Percent
			isIdle, isDown bool
		}{
			"healthy":               {badFrom: neverBad},
			"bad":                   {},
			"bad only at 100":       {badFrom: model.All},
			"no traffic":            {badFrom: neverBad, isIdle: true},
			"no traffic, then bad":  {isIdle: true},
			"source down":           {badFrom: neverBad, isDown: true},
			"source down, then bad": {isDown: true},
		} {
			t.Run(provider+"/"+name, func(t *testing.T) {
				withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
					t, m := s.t, &monitoredRelease{simulatedShop: s, badFrom: c.badFrom}
					m.isIdle.Store(c.isIdle)
					m.isDown.Store(c.isDown)
					m.start(metric)
					defer m.requireLogReplays()
					if c.isIdle || c.isDown {
						r := m.run(10 * time.Minute)
						if provider == "web" && c.isDown { // the URL may belong to the service under release
							require.Equal(t, model.PhaseRolledBack, r.Phase)
							return
						}
						notification := fsm.NotificationNoData
						if provider == "requests" {
							notification = "rollout.warning"
						}
						require.Equal(t, []any{model.Percent(50_000), notification}, []any{r.Weight, m.lastNotification()})
						m.isIdle.Store(false)
						m.isDown.Store(false)
					}
					r := m.run(15 * time.Minute)
					status := sentence.Rollout(r, sentence.Hindrances{})
					reachedAll := slices.ContainsFunc(r.History(), func(e model.Event) bool { return e.Weight == model.All })
					require.Equal(t, c.badFrom > 0, reachedAll, status)
					switch {
					case c.badFrom == neverBad:
						require.Equal(t, model.PhaseCompleted, r.Phase, status)
						return
					case provider == "outcomes" && c.badFrom == model.All:
						require.True(t, r.NeedsHuman(), status)
						require.Contains(t, status, "errors is much worse at 100 %")
					default:
						require.Equal(t, model.PhaseRolledBack, r.Phase, status)
					}
					require.Equal(t, notify.Critical, notify.SeverityOf(m.lastNotification()))
				})
			})
		}
	}
}

func TestVerdicts_Version8FailsClosedAt100Percent(t *testing.T) {
	withLimit := strings.Replace(metricsOfProviders["prometheus"], "0.04", "0.04 || result[0] > 0.1", 1)
	for metric, want := range map[string]model.Phase{
		metricsOfProviders["prometheus"]: model.PhasePaused,
		metricsOfProviders["outcomes"]:   model.PhasePaused,
		withLimit:                        model.PhaseRolledBack,
	} {
		withCheckoutShopAtVersion(t, stateversion.StagedReverts, 0, func(s *simulatedShop) {
			m := &monitoredRelease{simulatedShop: s, badFrom: model.All}
			m.start(metric)
			require.Equal(s.t, want, m.run(15*time.Minute).Phase, metric)
			require.NotEqual(s.t, "rollout.alarm", m.lastNotification())
		})
	}
}

func TestVerdicts_OutcomesAt100Percent(t *testing.T) {
	for name, c := range map[string]struct {
		good, limit string
		rate        float64 // at 100 %, after 0.2
		users       int     // per second at 100 %
		want        string
	}{
		"less than twice":    {"down", "", 0.35, 10, "completed: checkout"},
		"less than half":     {"up", "", 0.02, 10, "paused: much worse"},
		"much better":        {"up", "", 0.9, 10, "completed: checkout"},
		"within a limit":     {"down", ", failureCondition: result > 0.9", 0.7, 10, "paused: much worse"},
		"no wait for a user": {"down", "", 0, 0, "completed: not checked"},
	} {
		t.Run(name, func(t *testing.T) {
			withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
				metric := model.OutcomeMetric{
					Key: "errors", Name: "checkout", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown, Window: 60_000,
				}
				if c.good == "up" {
					metric.Good = model.GoodUp
				}
				s.mustApply(fsm.PutMetric{Scope: dev, Metric: &metric})
				id := s.startRollout(releasePlan(metricsOfProviders["outcomes"] + c.limit))
				for s.rollout(id).Weight < model.All {
					r := s.sendUsersPerSecondWithErrorRates(id, 10, map[string]float64{"on": 0.2, "off": 0.2}, time.Second)
					require.True(s.t, r.Phase.Live() && !r.NeedsHuman())
				}
				r := s.sendUsersPerSecondWithErrorRates(id, c.users, map[string]float64{"on": c.rate}, 270*time.Second)
				require.Contains(s.t, fmt.Sprintf("%s: %s", r.Phase, r.Runs[0].Metrics[0].Newest().Detail), c.want)
			})
		})
	}
}

func TestOutage_DependsOnStatusAndSettings(t *testing.T) {
	for _, c := range []struct {
		status   int
		settings string
		want     model.Phase
	}{
		{502, "", model.PhasePaused}, {503, ", noData: pass", model.PhasePaused}, {504, ", noData: evaluate", model.PhasePaused},
		{503, ", noData: fail", model.PhaseRolledBack}, {503, ", consecutiveErrorLimit: 4", model.PhaseRolledBack},
		{500, "", model.PhasePaused}, {422, "", model.PhaseRolledBack}, {401, "", model.PhaseRolledBack},
	} {
		withController(t, func(w *world) {
			w.createFlagServingOff("checkout")
			w.throttleProvider(20*time.Minute, c.status, "Server", "proxy")
			id := w.startRollout(releasePlan(throttledQuery + c.settings))
			w.advanceTime(19 * time.Minute)
			require.Equal(w.t, c.want, w.rollout(id).Phase, c)
			requireReplays(w.t, w.rollout(id))
			if c.want == model.PhasePaused {
				require.Contains(w.t, sentence.Rollout(w.rollout(id), sentence.Hindrances{}), "errors (its source is unavailable)")
				w.advanceTime(6 * time.Minute)
				require.Equal(w.t, model.PhaseCompleted, w.rollout(id).Phase, c)
			}
		})
	}
}

func TestOutage_Includes422OfAQueryThatHasSucceeded(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("checkout")
		w.setMetricProvider(constantProvider(0))
		id := w.startRollout(releasePlan(throttledQuery))
		w.advanceTime(time.Minute)
		w.throttleProvider(5*time.Minute, http.StatusUnprocessableEntity, "Server", "thanos")
		w.advanceTime(4 * time.Minute)
		require.Equal(w.t, model.ReasonNoData, w.rollout(id).Reason)
		w.advanceTime(10 * time.Minute)
		require.Equal(w.t, model.PhaseCompleted, w.rollout(id).Phase)
	})
}

// The query shows the state of five minutes ago, and the candidate begins to fail three minutes into its hold at 100 %.
func TestVerdicts_OffsetDelaysEndOfHold(t *testing.T) {
	for rate, want := range map[float64]model.Phase{0: model.PhaseCompleted, 0.5: model.PhaseRolledBack} {
		withController(t, func(w *world) {
			w.createFlagServingOff("checkout")
			id := w.startRollout(releasePlan(strings.Replace(throttledQuery, `'}"`, `'} offset 5m"`, 1)))
			w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) {
				if r := w.rollout(id); r.Weight == model.All && time.Since(time.UnixMilli(r.RaisedAt)) > 8*time.Minute {
					return constantProvider(rate)(q)
				}
				return constantProvider(0)(q)
			})
			w.advanceTime(4 * time.Minute)
			require.Zero(w.t, w.rollout(id).Runs[0].Metrics[0].Successful, "the data precedes the rollout")
			w.advanceTime(15 * time.Minute)
			require.Equal(w.t, want, w.rollout(id).Phase)
			requireReplays(w.t, w.rollout(id))
		})
	}
}

func TestBurnRate_SlowTiersWaitForTheirShortWindow(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("checkout")
		w.setMetricProvider(constantProvider(0.08)) // a burn rate of 4
		id := w.startRollout(strings.NewReplacer("4m", "3h", "10s", "5m").Replace(releasePlan(metricsOfProviders["burnRate"])))
		w.advanceTime(119 * time.Minute)
		require.Equal(w.t, model.PhaseHolding, w.rollout(id).Phase)
		w.advanceTime(10 * time.Minute)
		require.Equal(w.t, model.ReasonInconclusive, w.rollout(id).Reason)
	})
}

func TestWarnings_NoStableResultBelow100Percent(t *testing.T) {
	for _, metric := range metricsOfProviders {
		for plan, warns := range map[string]bool{
			releasePlan(metric): false,
			strings.Replace(releasePlan(metric), "metrics:", "startingStep: 2, metrics:", 1): strings.Contains(metric, "stable"),
		} {
			p, err := rollout.ParsePlan([]byte(plan))
			require.NoError(t, err)
			require.Equal(t, warns, strings.Contains(strings.Join(rollout.Warnings(p), ""), "below 100%"), plan)
		}
	}
}
