package rollout_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// Each case runs a rollout to obtain the verdict of one measurement.
func TestMeasure_Verdicts(t *testing.T) {
	value := func(v any) func(rollout.Query) (rollout.Response, error) {
		return func(rollout.Query) (rollout.Response, error) {
			return rollout.Response{Value: v, Raw: []byte("x")}, nil
		}
	}
	const both = "successCondition: 'result >= 0.95', failureCondition: 'result < 0.5'"
	for name, c := range map[string]struct {
		conditions string
		response   func(rollout.Query) (rollout.Response, error)
		want       model.Verdict
	}{
		"success holds":         {"successCondition: 'result >= 0.95'", value(0.99), model.VerdictSuccessful},
		"success does not hold": {"successCondition: 'result >= 0.95'", value(0.9), model.VerdictFailed},
		"failure holds":         {"failureCondition: 'result < 0.5'", value(0.1), model.VerdictFailed},
		"failure does not hold": {"failureCondition: 'result < 0.5'", value(0.6), model.VerdictSuccessful},
		"both hold": {"successCondition: 'result > 0', failureCondition: 'result > 0'",
			value(1.0), model.VerdictFailed},
		"neither holds":       {both, value(0.7), model.VerdictInconclusive},
		"NaN is no success":   {"failureCondition: 'result > 0.5'", value(math.NaN()), model.VerdictNoData},
		"NaN beside a number": {"failureCondition: 'result[0] > 0.5'", value([]float64{math.NaN(), 0.9}), model.VerdictNoData},
		"NaN that no condition reads": {"failureCondition: 'result[1] > 0.5'",
			value([]float64{math.NaN(), 0.1}), model.VerdictSuccessful},
		"NaN beside a failure": {"failureCondition: 'result[0] > 0.5 || result[1] > 0.5'",
			value([]float64{math.NaN(), 0.9}), model.VerdictFailed},
		"NaN that is allowed": {"failureCondition: '!isNaN(result[0]) && result[0] > 0.5'",
			value([]float64{math.NaN(), 0.9}), model.VerdictSuccessful},
		"NaN of the stable cohort": {"failureCondition: 'result[1] > 2 * stable[0]'",
			value([]float64{math.NaN(), 0.9}), model.VerdictNoData},
		"nothing":         {both, value(nil), model.VerdictNoData},
		"an empty vector": {"failureCondition: 'result[0] > 1'", value([]float64{}), model.VerdictNoData},
		"NaN, evaluated, success": {"noData: evaluate, successCondition: 'isNaN(result) || result >= 0.95'",
			value(math.NaN()), model.VerdictSuccessful},
		"NaN, evaluated, neither": {"noData: evaluate, " + strings.Replace(both, "0.5'", "0.95'", 1),
			value(math.NaN()), model.VerdictInconclusive},
		"NaN, evaluated, failed":         {"noData: evaluate, successCondition: 'result >= 0.95'", value(math.NaN()), model.VerdictFailed},
		"no data counts as failure":      {"noData: fail, successCondition: 'result > 0'", value(nil), model.VerdictFailed},
		"no data counts as pass":         {"noData: pass, successCondition: 'result > 0'", value(nil), model.VerdictSuccessful},
		"no data counts as inconclusive": {"noData: inconclusive, successCondition: 'result > 0'", value(nil), model.VerdictInconclusive},
		"down": {both, func(rollout.Query) (rollout.Response, error) {
			return rollout.Response{}, errors.New("down")
		}, model.VerdictError},
		"not a boolean": {"successCondition: 'result + 1'", value(1.0), model.VerdictError},
		"another type":  {"successCondition: 'result > 1'", value("text"), model.VerdictError},
		"text":          {`successCondition: 'result == "It worked!"'`, value("It worked!"), model.VerdictSuccessful},
		"default": {"noData: evaluate, successCondition: 'default(result, 0) == 0'",
			value(nil), model.VerdictSuccessful},
		"asFloat":                         {"successCondition: 'asFloat(result) > 1'", value("1.5"), model.VerdictSuccessful},
		"compared with the stable cohort": {"failureCondition: 'result > 2 * stable'", value(1.0), model.VerdictSuccessful},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				w.setMetricProvider(c.response)
				id := w.startRollout(
					"name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, {hold: 1m}]\nanalysis: {background: {metrics: [{name: m, interval: 5s, " +
						c.conditions + `, web: {url: "http://w/{{args.cohort}}"}}]}}` + "\n",
				)
				w.advanceTime(2 * time.Second)
				require.Equal(t, c.want, w.rollout(id).Runs[0].Metrics[0].Last[0].Verdict, "%+v", w.rollout(id).Runs[0].Metrics[0].Last[0])
			})
		})
	}
}

// The status and the rollback reason explain why a condition cannot be evaluated, and how to fix it.
func TestCondition_ExplainsEvaluationError(t *testing.T) {
	for name, c := range map[string]struct {
		condition string
		value     any
		want      string
	}{
		"a list": {
			"result > 0.05", []float64{0.01},
			"result > 0.05 does not evaluate to a boolean: result is a list of 1 number, [0.01]; write result[0]",
		},
		"a longer one":        {"result > 0.05", []float64{1, 2}, "a list of 2 numbers"},
		"beside the stable":   {"result > 2 * stable", []float64{1}, "write result[0]; stable is a list of 1 number, [1]; write stable[0]"},
		"text":                {"result > 0.05", "0.01", `result is a string, "0.01"; write asFloat(result)`},
		"text, no number":     {"result > 0.05", "many", `result is "many"`},
		"a member not there":  {"result.errors > 5", map[string]any{"error": 1.0}, `result is {"error":1}`},
		"null in a list":      {"result[0] > 5", []any{nil}, "result is [null]"},
		"an index beyond":     {"result[1] > 5", []float64{1}, "out of range"},
		"a number, no answer": {"result + 1", 1.0, "result + 1 does not evaluate to a boolean: it returns 2"},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				w.setMetricProvider(func(rollout.Query) (rollout.Response, error) { return rollout.Response{Value: c.value}, nil })
				id := w.startRollout(
					"name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, {hold: 1h}]\nanalysis: {background: {metrics: [{name: m, interval: 5s, " +
						"failureCondition: '" + c.condition + `', web: {url: "http://w/{{args.cohort}}"}}]}}` + "\n",
				)
				w.advanceTime(2 * time.Second)
				require.Contains(t, w.rollout(id).Runs[0].Metrics[0].Last[0].Detail, c.want)
				w.advanceTime(2 * time.Minute)
				require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
				require.Contains(t, w.rollout(id).Cause, c.want)
			})
		})
	}
}

// The missing part of a response may contain the errors, so a partial response can fail a metric but not pass it. The log records the
// warning and replays to the same verdicts.
func TestMeasure_PartialResponseIsNotSuccess(t *testing.T) {
	for name, c := range map[string]struct {
		more  string
		rate  float64
		want  model.Verdict
		phase model.Phase
	}{
		"good":                     {"", 0.001, model.VerdictNoData, model.PhasePaused},
		"bad":                      {"", 0.5, model.VerdictFailed, model.PhaseRolledBack},
		"good, empty answers too":  {"noData: evaluate, ", 0.001, model.VerdictNoData, model.PhasePaused},
		"good, whatever is there":  {"noData: pass, ", 0.001, model.VerdictSuccessful, model.PhaseHolding},
		"good, compared to stable": {"guardStable: true, ", 0.001, model.VerdictNoData, model.PhasePaused},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
					return rollout.Response{Value: []float64{c.rate}, Raw: fmt.Append(nil, c.rate), Partial: "eu-west is unavailable"}, nil
				})
				id := w.startRollout(
					"name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 10}, {hold: 1h}]\nanalysis: {background: {metrics: [{name: m, interval: 5s, " +
						c.more + `successCondition: 'result[0] < 0.05', prometheus: {address: "http://p", query: "{{args.cohort}}"}}]}}` +
						"\n",
				)
				w.advanceTime(10 * time.Second)
				first := w.rollout(id).Runs[0].Metrics[0].Last[0]
				require.Equal(t, c.want, first.Verdict)
				require.Contains(t, first.Detail, "eu-west is unavailable")
				require.Equal(t, c.phase, w.rollout(id).Phase)
				j := &rollout.Verifier{Read: func(spec *model.Metric, raw []byte) (any, error) {
					value, err := readNumber(spec, raw)
					return rollout.Response{Value: value, Partial: "eu-west is unavailable"}, err
				}}
				for _, x := range w.rolloutLog(t) {
					if x.Plan != nil {
						j.Plan = x.Plan
					}
					for i := range x.Measured {
						require.Empty(t, j.Measured(&x.Measured[i]).Doubt)
						cut := x.Measured[i]
						cut.Raw = nil
						require.Empty(t, j.Measured(&cut).Doubt, "from the value alone")
					}
				}
			})
		})
	}
}

func TestBurnRate_Verdicts(t *testing.T) {
	gate := `
name: p
flag: f
target: {variant: "on"}
steps: [{setWeight: 10}, {hold: 1m}]
analysis:
  background:
    metrics:
      - name: budget
        interval: 10s
        burnRate: {address: "http://p", objective: 0.999, bad: 'sum(rate(e{v="{{args.cohort}}"}[{{window}}]))', total: 'sum(rate(t{v="{{args.cohort}}"}[{{window}}]))'}
`
	for name, c := range map[string]struct {
		ratio map[string]float64
		want  model.Phase
		pause model.Reason
	}{
		"within budget":       {map[string]float64{}, model.PhaseHolding, ""},
		"14.4 over 1h and 5m": {map[string]float64{"1h": 0.02, "5m": 0.02}, model.PhaseRolledBack, ""},
		"over 1h but not 5m":  {map[string]float64{"1h": 0.02}, model.PhaseHolding, ""},
		"6 over 6h and 30m":   {map[string]float64{"6h": 0.007, "30m": 0.007}, model.PhaseRolledBack, ""},
		"3 in the first 2h":   {map[string]float64{"1d": 0.004, "2h": 0.004}, model.PhaseHolding, ""},
		"no requests":         {map[string]float64{"1h": math.NaN()}, model.PhasePaused, model.ReasonNoData},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) {
					for window, ratio := range c.ratio {
						if strings.Contains(q.Text, "["+window+"]") {
							return rollout.Response{Value: []float64{ratio}}, nil
						}
					}
					return rollout.Response{Value: []float64{0}}, nil
				})
				id := w.startRollout(gate)
				if w.advanceTime(5 * time.Second); c.pause == model.ReasonNoData {
					w.advanceTime(3 * time.Minute) // the series has had time for two scrapes
				}
				require.Equal(t, c.want, w.rollout(id).Phase, "%+v", w.rollout(id).Runs[0].Metrics[0].Last)
				require.Equal(t, c.pause, w.rollout(id).Reason)
			})
		})
	}
}

// Every error in a plan has the path of its field.
func TestParsePlan_ReportsInvalidFields(t *testing.T) {
	base := "kind: RolloutPlan\nname: p\nflag: f\ntarget: {variant: \"on\"}\n"
	metric := base + "steps: [{setWeight: 10}, {hold: 1m}]\nanalysis: {background: {metrics: [{name: m, interval: 5s, %s}]}}\n"
	with := func(m string) string { return strings.Replace(metric, "%s", m, 1) }
	for name, c := range map[string]struct{ plan, field, words string }{
		"an unknown field": {base + "stepz: []\n", "/stepz", "no such field"},
		"a deep unknown field": {with(`failureCondition: "result > 1", prometheus: {address: "http://p", query: "{{args.cohort}}", q: 1}`),
			"/analysis/background/metrics/0/prometheus/q", "no such field"},
		"a share": {base + "steps: [{setWeight: 120}, {hold: 1m}]\nanalysis: none\n", "/steps/0/setWeight", "from 0 to 100"},
		"a span": {base + "steps: [{setWeight: 10}, {hold: tomorrow}]\nanalysis: none\n",
			"/steps/1/hold", "invalid duration"},
		// An outcomes provider refers to a metric, not to an event.
		"outcomes": {with("outcomes: {event: failed}"), "/analysis/background/metrics/0/outcomes/event", "no such field"},
		"early promotion": {base + "steps: [{setWeight: 10}, {hold: 1m}]\nanalysis: none\nearlyPromote: true\n",
			"/earlyPromote", "no analysis.background"},
		"early, without end": {
			strings.Replace(with(`failureCondition: "result > 1", prometheus: {address: "http://p", query: "{{args.cohort}}"}`),
				"analysis:", "earlyPromote: true\nanalysis:", 1), "/analysis/background/metrics/0", "consecutiveSuccessLimit or count",
		},
		"a receiver": {base + "steps: [{setWeight: 10}, {hold: 1m}]\nanalysis: none\nnotify: [releases]\n",
			"/notify/0", "webhook:NAME"},
		"a condition": {with(`failureCondition: "result >", prometheus: {address: "http://p", query: "{{args.cohort}}"}`),
			"/analysis/background/metrics/0/failureCondition", "does not compile"},
		"an unknown name in it": {with(`failureCondition: "rezult > 1", prometheus: {address: "http://p", query: "{{args.cohort}}"}`),
			"/analysis/background/metrics/0/failureCondition", "does not compile"},
		"an argument": {
			with(`failureCondition: "result > 1", prometheus: {address: "http://p", query: "{{args.cohort}}{{args.shop}}"}`),
			"/analysis/background/metrics/0", `the argument "shop" is not defined`,
		},
		"a number in quotes": {with(`failureLimit: "1"`), "/analysis/background/metrics/0/failureLimit",
			"must be a whole number without quotes"},
		"a fraction":            {with(`failureLimit: 1.5`), "/analysis/background/metrics/0/failureLimit", "must be a whole number"},
		"a span without a unit": {with(`initialDelay: 30`), "/analysis/background/metrics/0/initialDelay", "with its unit, such as 30s"},
		"a number for a text":   {strings.Replace(base, "name: p", "name: 2026", 1), "/name", "must be a string; put it in quotes"},
		"a single one":          {base + "notify: webhook:a", "/notify", "must be a list"},
		"no YAML":               {"{", "/", ""},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := rollout.ParsePlan([]byte(c.plan))
			var problems evaluator.Problems
			require.ErrorAs(t, err, &problems)
			require.Equal(t, c.field, problems[0].Field, "%v", problems)
			require.Contains(t, problems[0].Message, c.words)
		})
	}
}
