package rollout_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// planForFWithStepsAndMetric is a plan with one background metric, which has the given fields.
func planForFWithStepsAndMetric(steps, metric string) string {
	return fmt.Sprintf("name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [%s]\nanalysis: {background: {metrics: [{name: m, %s}]}}\n",
		steps, metric)
}

const webSource = `web: {url: "http://w/{{args.cohort}}"}`

func decodeJSON(t *testing.T, text string) (v any) {
	require.NoError(t, json.Unmarshal([]byte(text), &v))
	return v
}

func TestCondition_MissingValueIsNoData(t *testing.T) {
	nan, inf := math.NaN(), math.Inf(1)
	const noData, success, failed = model.VerdictNoData, model.VerdictSuccessful, model.VerdictFailed
	for _, c := range []struct {
		fields        string
		value, stable any
		want          model.Verdict
		detail        string
	}{
		{`failureCondition: 'asFloat(result) > 0.05'`, "NaN", nil, noData, "asFloat(result) is NaN"},
		{`successCondition: 'result != 1'`, "NaN", nil, noData, "result is a string where a number is expected"},
		{`failureCondition: '-1 == result'`, "-1", nil, noData, "result is a string where a number is expected"},
		{`failureCondition: 'result in [500, 503]'`, "503", nil, noData, "result is a string where a number is expected"},
		{`successCondition: 'result == stable'`, "NaN", "NaN", noData, "result is NaN"},
		{`failureCondition: 'result == "NaN"'`, "NaN", nil, failed, ""},
		{`successCondition: 'result == "ok"'`, "ok", nil, success, ""},
		{`successCondition: 'result == stable'`, "ok", "ok", success, ""},
		{`successCondition: 'float(result) < 0.05'`, "nan", nil, noData, "float(result) is NaN"},
		{`failureCondition: 'int(asFloat(result)) > 5'`, "NaN", nil, noData, "asFloat(result) is NaN"},
		{`failureCondition: 'result.bad / result.all > 0.05'`, decodeJSON(t, `{"bad":0,"all":0}`),
			nil, noData, "result.bad / result.all is NaN"},
		{`successCondition: 'result.ok / result.all > 0.95'`, decodeJSON(t, `{"ok":1,"all":0}`), nil, noData, "is infinite"},
		{`failureCondition: 'result > 0.05'`, -inf, nil, noData, "result is infinite"},
		{`failureCondition: 'result > 0.05'`, inf, nil, failed, ""},
		{`failureCondition: 'result > 2 * stable'`, 0.9, inf, noData, "2 * stable is infinite"},
		{`failureCondition: 'asFloat(result) > asFloat(stable)'`, "0.9", "NaN", noData, "asFloat(stable) is NaN"},
		{`failureCondition: 'result.status == "down"'`, decodeJSON(t, `{"state":"down"}`), nil, noData, "result.status is null"},
		{`failureCondition: 'result.status contains "down"'`, decodeJSON(t, `{"status":null}`), nil, noData, "is null"},
		{`failureCondition: '"down" in result.alerts'`, decodeJSON(t, `{}`), nil, noData, "result.alerts is null"},
		{`failureCondition: 'any(result, # > 0.05)'`, []float64{0.01, nan}, nil, noData, "# is NaN"},
		{`failureCondition: 'max(result) > 0.05'`, []float64{0.01, nan}, nil, noData, "result contains NaN"},
		{`failureCondition: 'last(result) > 0.05'`, []float64{0.01, nan}, nil, noData, "last(result) is NaN"},
		{`successCondition: '0 <= result[1] < 0.05'`, []float64{0.01, nan}, nil, noData, "result[1] is NaN"},
		{`failureCondition: '!isNaN(result[0]) && result[1] > 0.05'`, []float64{0.01, nan}, nil, noData, "result[1] is NaN"},
		{`successCondition: 'all(result, # < 0.05)'`, []float64{nan, 0.01}, nil, noData, "# is NaN"},
		{`failureCondition: 'asFloat(result.a) > 1 || asFloat(result.b) > 1'`, decodeJSON(t, `{"a":"NaN","b":"many"}`),
			nil, model.VerdictError, "many"},
		// Another series decides, whatever the missing one is.
		{`successCondition: 'all(result, # < 0.05)'`, []float64{nan, 0.9}, nil, failed, ""},
		{`failureCondition: 'any(result, # > 0.05)'`, []float64{nan, 0.9}, nil, failed, ""},
		// The plan handles the missing value.
		{`successCondition: 'all(result, # < 0.05 || isNaN(#))'`, []float64{nan, 0.01}, nil, success, ""},
		{`failureCondition: 'max(filter(result, !isNaN(#))) > 0.05'`, []float64{nan, 0.01}, nil, success, ""},
		{`failureCondition: 'result.error != nil'`, decodeJSON(t, `{}`), nil, success, ""},
		{`failureCondition: 'default(result.errors, 0) > 5'`, decodeJSON(t, `{}`), nil, success, ""},
		{`noData: pass, successCondition: 'asFloat(result) < 0.05'`, "NaN", nil, success, "without data"},
		{`noData: fail, failureCondition: 'asFloat(result) > 0.05'`, "NaN", nil, failed, "without data"},
		// Instrumentation leaves other results alone.
		{`successCondition: 'result.code in 200..299 && result.s matches "^o" && result.s not in ["x"] && !(len(result.s) > 2)'`,
			map[string]any{"code": 204, "s": "ok"}, nil, success, ""},
		{`successCondition: 'count(result, # > 1) == 1 && (result[0] > 1 ? false : true) && sort(result)[0] == min(result)'`,
			[]float64{0, 2}, nil, success, ""},
	} {
		t.Run(c.fields, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) {
					if strings.HasSuffix(q.Address, "/off") {
						return rollout.Response{Value: c.stable}, nil
					}
					return rollout.Response{Value: c.value}, nil
				})
				id := w.startRollout(planForFWithStepsAndMetric("{setWeight: 10}, {hold: 1m}", "interval: 5s, "+c.fields+", "+webSource))
				w.advanceTime(2 * time.Second)
				got := w.rollout(id).Runs[0].Metrics[0].Last[0]
				require.Equal(w.t, c.want, got.Verdict, got.Detail)
				require.Contains(w.t, got.Detail, c.detail)
			})
		})
	}
}

func TestVerifier_AcceptsVerdictsOfEarlierReleases(t *testing.T) {
	plan, err := rollout.ParsePlan(
		[]byte(
			planForFWithStepsAndMetric("{setWeight: 10}, {hold: 1m}",
				"interval: 5s, failureCondition: 'asFloat(result) > 0.05', "+webSource),
		),
	)
	require.NoError(t, err)
	verifier := &rollout.Verifier{
		Plan: plan, Read: func(_ *model.Metric, raw []byte) (any, error) { return decodeJSON(t, string(raw)), nil },
	}
	verdicts := map[model.Verdict]bool{
		model.VerdictNoData: true, model.VerdictSuccessful: true, model.VerdictFailed: false,
	}
	for recorded, valid := range verdicts {
		for _, raw := range []*model.RawResponse{nil, model.NewRawResponse([]byte(`"NaN"`))} {
			got := verifier.Measured(&model.MeasuredRecord{Run: 1, Kind: model.RunBackground, Metric: "m", Raw: raw,
				Measurement: model.Measurement{Verdict: recorded, Value: `"NaN"`}})
			require.Equal(t, valid, got.Doubt == "", "%s: %s", recorded, got.Doubt)
		}
	}
}

func TestBurnRate_EmptyWindowIsNoData(t *testing.T) {
	const source = `interval: 10s, burnRate: {address: "http://p", objective: 0.999, bad: 'e{v="{{args.cohort}}"}[{{window}}]', total: 't[{{window}}]'}`
	phaseByNoData := map[string]model.Phase{
		"wait": model.PhasePaused, "fail": model.PhaseRolledBack, "pass": model.PhaseCompleted,
	}
	for noData, want := range phaseByNoData {
		withController(t, func(w *world) {
			w.createFlagServingOff("f")
			w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) {
				if strings.Contains(q.Text, "[5m]") {
					return rollout.Response{Value: []float64{math.NaN()}}, nil
				}
				return rollout.Response{Value: []float64{0}}, nil
			})
			id := w.startRollout(planForFWithStepsAndMetric("{setWeight: 10}, {hold: 1m}", "noData: "+noData+", "+source))
			w.advanceTime(5 * time.Minute)
			require.Equal(w.t, want, w.rollout(id).Phase, noData)
		})
	}
}

// The candidate is healthy for the first half of the last hold. Nothing is known about the second half.
func TestDecide_HoldNeedsEvidenceUntilItsEnd(t *testing.T) {
	for name, outage := range map[string]func() error{
		"provider down":  func() error { return errors.New("connection refused") },
		"provider hangs": func() error { time.Sleep(time.Minute); return errors.New("timeout") },
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				id := w.startRollout(planForFWithStepsAndMetric("{setWeight: 100}, {hold: 1m}",
					"interval: 5s, failureCondition: 'result[0] > 0.05', "+webSource))
				w.advanceTime(32 * time.Second)
				w.setMetricProvider(func(rollout.Query) (rollout.Response, error) { return rollout.Response{}, outage() })
				w.advanceTime(30 * time.Second)
				require.Equal(w.t, model.PhaseHolding, w.rollout(id).Phase)
				w.setMetricProvider(constantProvider(0))
				w.advanceTime(2 * time.Minute)
				require.Equal(w.t, model.PhaseCompleted, w.rollout(id).Phase, "the provider is back")
			})
		})
	}
}

// A query that began at 10 % returns after the raise to 100 %, where the candidate fails.
func TestController_DropsSuccessFromBeforeRaise(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) {
			time.Sleep(5 * time.Second)
			if strings.HasSuffix(q.Address, "/100") {
				return rollout.Response{Value: 1.0}, nil
			}
			return rollout.Response{Value: 0.0}, nil
		})
		id := w.startRollout(strings.Replace(planForFWithStepsAndMetric("{setWeight: 10}, {hold: {}}, {setWeight: 100}, {hold: 1m}",
			`interval: 1h, failureCondition: 'result > 0.05', web: {url: "http://w/{{args.cohort}}/{{args.weight}}"}`),
			"{metrics", "{startingStep: 1, metrics", 1))
		w.advanceTime(time.Second)
		w.transitionRollout(id, model.RolloutActionPromote)
		w.advanceTime(5 * time.Minute)
		require.Equal(w.t, model.PhaseRolledBack, w.rollout(id).Phase)
	})
}

func TestAdvance_ReasonNamesEvidenceOnlyWithAnalysis(t *testing.T) {
	withoutAnalysis, _, _ := strings.Cut(canaryPlan, "analysis:")
	for plan, want := range map[string]string{
		canaryPlan:                         "step 1 is done: the hold has elapsed and the evidence is there",
		withoutAnalysis + "analysis: none": "step 1 is done: the hold has elapsed",
	} {
		withController(t, func(w *world) {
			w.createFlagServingOff("f")
			w.setMetricProvider(func(rollout.Query) (rollout.Response, error) { return rollout.Response{Value: []float64{0}}, nil })
			id := w.startRollout(plan)
			w.advanceTime(90 * time.Second)
			var reasons []string
			for _, e := range w.rollout(id).History() {
				reasons = append(reasons, e.Why)
			}
			require.Contains(t, reasons, want)
		})
	}
}
