package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/rollout"
)

const planHeaderForFlagF = "name: p\nflag: f\ntarget: {variant: \"on\"}\n"

func planForFWithGates(gates string) string {
	return planHeaderForFlagF + "analysis: none\nsteps: [{gates: [" + gates + "]}, {setWeight: 50}, {hold: {}}]"
}

const prometheusUpGate = `{name: up, prometheus: {address: "http://p", query: up}, successCondition: "result[0] == 1"}`

func (w *world) gateVerdicts(id string) (out []string) {
	for _, v := range w.rollout(id).Gates {
		out = append(out, v.Name+" "+string(v.State)+": "+v.Why)
	}
	return out
}

// Virtual time starts on Saturday, 1 January 2000, at midnight UTC.
func TestGates_MustAllBeOpenTogether(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(
			planForFWithGates(`{name: hours, window: {from: "09:00", until: "10:00"}}, {name: rules, policy: {}}, ` + prometheusUpGate))
		w.advanceTime(time.Second)
		require.Equal(t, []string{"hours closed: opens Sat 1 Jan 09:00 UTC", "rules open: the environment asks for no approval",
			"up closed: the result is [0]; the gate opens when result[0] == 1"}, w.gateVerdicts(id))
		require.False(t, w.rollout(id).NeedsHuman())
		before := w.logLength()
		w.advanceTime(8 * time.Hour)
		require.Equal(t, before, w.logLength(), "the same answers write nothing")
		w.advanceTime(time.Hour)
		require.Equal(t, "gates not open: up", w.rollout(id).Waiting()[0].Why)
		w.advanceTime(time.Hour)
		w.setMetricProvider(constantProvider(1))
		w.advanceTime(23*time.Hour - 2*time.Second)
		require.Equal(t, "gates not open: hours", w.rollout(id).Waiting()[0].Why, "each was open once")
		w.advanceTime(2 * time.Second)
		require.EqualValues(t, 50_000, w.rollout(id).Weight)
		require.Equal(t, []string{"step", "paused", "resumed", "step", "paused"}, eventKinds(w.rollout(id)))
		requireTransitionsReplay(t, w.rollout(id))
	})
}

func TestGates_OpenOnlyOnCompleteSuccess(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(planForFWithGates(prometheusUpGate))
		for why, response := range map[string]func(rollout.Query) (rollout.Response, error){
			"has no value": constantProvider(),
			"refused?":     func(rollout.Query) (rollout.Response, error) { return rollout.Response{}, errors.New("refused\x1b") },
			"is partial": func(rollout.Query) (rollout.Response, error) {
				return rollout.Response{Value: []float64{1}, Partial: "a store is away"}, nil
			},
		} {
			w.setMetricProvider(response)
			w.advanceTime(time.Hour)
			require.Equal(t, model.ReasonGate, w.rollout(id).Reason)
			require.Contains(t, w.gateVerdicts(id)[0], why)
		}
	})
}

func TestGates_NewLeaderQueriesAgain(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(planForFWithGates(prometheusUpGate))
		w.transitionRollout(id, model.RolloutActionPause)
		w.setMetricProvider(constantProvider(1))
		w.advanceTime(time.Minute)
		require.True(t, w.rollout(id).Gates.Open())
		require.Equal(t, model.ReasonManual, w.rollout(id).Reason, "open gates do not end a person's pause")
		w.electNewLeader()
		w.setMetricProvider(constantProvider(0))
		w.transitionRollout(id, model.RolloutActionResume)
		w.advanceTime(time.Minute)
		require.Zero(t, w.rollout(id).Weight)
	})
}

func TestGates_GeneratedBeforeEveryRaiseWhileMetricsRun(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider()) // no user gets the candidate
		id := w.startRollout(planHeaderForFlagF +
			`generate: {list: [10, 50], hold: 2h, gates: [{name: hours, window: {from: "09:00", until: "10:00"}}]}
analysis: {background: {metrics: [{name: e, interval: 10m, failureCondition: "result[0] > 0", prometheus: {address: "http://p", query: "{{args.cohort}}"}}]}}`)
		w.advanceTime(9*time.Hour + time.Minute)
		require.EqualValues(t, 10_000, w.rollout(id).Weight)
		w.setMetricProvider(constantProvider(0))
		w.advanceTime(30 * time.Hour)
		require.EqualValues(t, 50_000, w.rollout(id).Weight)
		require.Equal(t, model.ReasonGate, w.rollout(id).Reason, "the completion is a raise too")
		w.setMetricProvider(constantProvider(1))
		w.advanceTime(time.Hour)
		require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
		require.Empty(t, w.rollout(id).Gates)
		requireTransitionsReplay(t, w.rollout(id))
	})
}

func TestGates_TimeWindows(t *testing.T) {
	for _, c := range []struct{ window, now, want string }{
		{`days: [mon], from: "9:00", zone: Europe/Berlin`, "2026-01-02T12:00:00Z", "closed: opens Mon 5 Jan 09:00 CET"},
		{`days: [fri], from: "22:00", until: "02:00"`, "2026-01-03T01:00:00Z", "open: closes Sat 3 Jan 02:00 UTC"},
		{`days: [fri], from: "22:00", until: "02:00"`, "2026-01-03T02:00:00Z", "closed: opens Fri 9 Jan 22:00 UTC"},
		{`days: [mon, tue, thu]`, "2026-01-05T00:00:00Z", "open: closes Wed 7 Jan 00:00 UTC"},
		{`days: [mon], zone: Pacific/Auckland`, "2026-01-04T12:00:00Z", "open: closes Tue 6 Jan 00:00 NZDT"},
		{`from: "02:30", until: "04:00", zone: Europe/Berlin`, "2026-03-29T00:00:00Z", "closed: opens Sun 29 Mar 03:00 CEST"},
		{`days: [sun], from: "02:10", until: "02:50", zone: Europe/Berlin`, "2026-03-22T12:00:00Z", "closed: opens Sun 5 Apr 02:10 CEST"},
	} {
		withController(t, func(w *world) {
			w.mu.Lock()
			w.wallClockOffset = time.Until(parseTime(t, c.now))
			w.startTermClock()
			w.mu.Unlock()
			w.createFlagServingOff("f")
			id := w.startRollout(planForFWithGates(`{name: w, window: {` + c.window + `}}, {name: stay, approval: {}}`))
			w.advanceTime(time.Second)
			require.Equal(t, "w "+c.want, w.gateVerdicts(id)[0], c.window)
		})
	}
}

func TestGates_ReportsInvalidGates(t *testing.T) {
	for gates, want := range map[string]string{
		``:                                  "1 to 20 gates",
		`{name: g}`:                         "exactly one of window",
		`{name: g, policy: {}, window: {}}`: "exactly one of window",
		`{policy: {}}`:                      "/steps/0/gates/0/name",
		`{name: g, policy: {}}, {name: g, policy: {}}`:                                          "two gates of one step",
		`{name: g, policy: {}, interval: 1m}`:                                                   "only web and prometheus",
		`{name: g, window: {}}`:                                                                 "always open",
		`{name: g, window: {days: [mon-fri]}}`:                                                  `invalid day "mon-fri"`,
		`{name: g, window: {from: 9am}}`:                                                        `invalid time of day "9am"`,
		`{name: g, window: {until: "25:00"}}`:                                                   "/steps/0/gates/0/window/until",
		`{name: g, window: {days: [mon], zone: Berlin}}`:                                        `invalid time zone "Berlin"`,
		`{name: g, approval: {of: [bob, Bob]}}`:                                                 "named twice",
		`{name: g, web: {url: payments}}`:                                                       "expected an http or https URL",
		`{name: g, web: {url: "http://p/{{args.x}}"}}`:                                          `the argument "x" is not defined`,
		`{name: g, web: {url: "http://p"}, interval: 1h}`:                                       "from 1s to 10m",
		`{name: g, web: {url: "http://p", jsonPath: $.ok}}`:                                     "which result opens the gate",
		`{name: g, prometheus: {address: "http://p", query: up}, successCondition: result > 0}`: "write result[0]",
	} {
		_, err := rollout.ParsePlan([]byte(planForFWithGates(gates)))
		require.ErrorContains(t, err, want, gates)
	}
	_, err := rollout.ParsePlan(
		[]byte(
			planHeaderForFlagF + "analysis: none\nsteps: [{setWeight: 5}, {gates: [" + prometheusUpGate + "]}, {setWeight: 50}, {hold: 1h}]",
		),
	)
	require.ErrorContains(t, err, "raises again without a wait", "gates may be open at once")
}

// AwaitFlag implements rollout.Clients. The provider's value is the number of lagging clients.
func (w *world) AwaitFlag(ctx context.Context, _ model.Scope, flag string, waited time.Duration) (bool, string) {
	response, err := w.Query(ctx, rollout.Query{})
	return err == nil && response.Value.([]float64)[0] == 0, fmt.Sprint(flag, " after ", waited.Truncate(4*time.Minute))
}

func TestGates_DeliveryDelaysTheHold(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(1))
		id := w.startRollout(planHeaderForFlagF + "analysis: none\ngenerate: {list: [10, 50], hold: 1m, delivery: true}")
		w.advanceTime(10 * time.Minute)
		require.Equal(t, []string{"delivery closed: f after 4m0s"}, w.gateVerdicts(id))
		require.EqualValues(t, 10_000, w.rollout(id).Weight)
		require.Zero(t, w.rollout(id).HoldEnd)

		w.setMetricProvider(constantProvider(0))
		w.advanceTime(time.Minute)
		require.EqualValues(t, 10_000, w.rollout(id).Weight, "the wait has its full duration after the delivery")
		w.advanceTime(3 * time.Second)
		require.EqualValues(t, 50_000, w.rollout(id).Weight)
		require.Equal(t, model.PhaseHolding, w.rollout(id).Phase)
		require.Equal(t, 1, strings.Count(strings.Join(eventKinds(w.rollout(id)), " "), "paused"),
			"a prompt delivery does not pause the rollout")
		requireTransitionsReplay(t, w.rollout(id))
	})
}

func TestGates_StateTheirResult(t *testing.T) {
	const query = `prometheus: {address: "http://p", query: "e{c='{{args.cohort}}'}"}, successCondition: `
	for gate, c := range map[string]struct {
		candidate, stable any
		want              string
	}{
		query + `"result[0] < stable[0]"`: {
			[]float64{1}, []float64{2}, "g open: the result is [1] (stable: [2]); the gate opens when result[0] < stable[0]",
		},
		query + `"result[0] < 1"`: {
			rollout.Response{Value: []float64{1}, Note: "a remark"}, nil,
			"g closed: the result is [1]; the gate opens when result[0] < 1; a remark",
		},
		`web: {url: "http://w"}`: {nil, nil, "g open: http://w responds"},
		"delivery: {}":           {nil, nil, "g closed: this server does not track clients"},
	} {
		withController(t, func(w *world) {
			w.whileStopped(func() { w.controller.Clients = nil })
			w.createFlagServingOff("f")
			w.setMetricProvider(cohortSource(c.candidate, c.stable))
			id := w.startRollout(planForFWithGates("{name: g, " + gate + "}, {name: sign-off, approval: {count: 1}}"))
			w.advanceTime(time.Second)
			assert.Equal(t, c.want, w.gateVerdicts(id)[0])
		})
	}
}

func TestGates_SlowQueriesDoNotOverlap(t *testing.T) {
	withController(t, func(w *world) {
		source := &countingSource{}
		w.whileStopped(func() { w.controller.Sources.Prometheus = source })
		w.createFlagServingOff("f")
		w.startRollout(planForFWithGates(prometheusUpGate))
		w.advanceTime(time.Second)
		w.createFlagServingOff("g")
		w.advanceTime(time.Second)
		require.EqualValues(t, 1, source.begun.Load())
	})
}

func TestGates_ResultDoesNotCountForNextStepOrAttempt(t *testing.T) {
	const step = "{gates: [" + prometheusUpGate + ", {name: sign-off, approval: {count: 1}}]}"
	for name, actions := range map[string][]model.RolloutAction{
		"step":    {model.RolloutActionPromote},
		"attempt": {model.RolloutActionAbort, model.RolloutActionRetry},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				w.setMetricProvider(constantProvider(1))
				id := w.startRollout(
					planHeaderForFlagF + "analysis: none\nsteps: [" + step + ", " + step + ", {setWeight: 50}, {hold: {}}]")
				w.advanceTime(time.Second)
				require.Contains(t, w.gateVerdicts(id)[0], "up open")
				w.setMetricProvider(constantProvider(0))
				w.createFlagServingOff("g")
				w.advanceTime(time.Millisecond) // the controller pauses before its next pass, which then finds all actions applied
				for _, action := range actions {
					w.transitionRollout(id, action)
				}
				w.advanceTime(time.Second)
				require.Contains(t, w.gateVerdicts(id)[0], "up closed")
			})
		})
	}
}

func TestGates_ClosedDeliveryGateIsCheckedEverySecond(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(1))
		id := w.startRollout(planForFWithGates("{name: clients, delivery: {}}"))
		w.advanceTime(3 * time.Second)
		w.setMetricProvider(constantProvider(0))
		w.advanceTime(2 * time.Second)
		r := w.rollout(id)
		require.EqualValues(t, 50_000, r.Weight)
		at := slices.IndexFunc(r.History(), func(e model.Event) bool { return e.Rule == rolloutrule.Advance })
		assert.Equal(t, "step 0 is done: every gate is open", r.History()[at].Why)
	})
}

// The server that accepted a plan can know a time zone that the leader does not.
func TestGates_WindowInUnknownZoneStaysClosed(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		p, err := rollout.ParsePlan([]byte(planForFWithGates(`{name: w, window: {days: [sat, sun], zone: UTC}}`)))
		require.NoError(t, err)
		(*p.Steps[0].Gates)[0].Window.Zone = "Europe/Unknown"
		id := model.RolloutID(p.Name, w.mustApply(fsm.StartRollout{Scope: dev, Plan: p}).Revision)
		w.advanceTime(time.Hour)
		require.Regexp(t, `^w closed: .*Europe/Unknown`, w.gateVerdicts(id)[0])
		require.Zero(t, w.rollout(id).Step)
	})
}
