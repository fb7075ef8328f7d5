package rollout_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// readNumber is a Reader that parses one JSON number as a one-element vector.
func readNumber(_ *model.Metric, raw []byte) (any, error) {
	var f float64
	err := json.Unmarshal(raw, &f)
	return []float64{f}, err
}

// rolloutLog returns the rollout log that a node would store for the world's entries.
func (w *world) rolloutLog(t *testing.T) (out []*model.RolloutRecord) {
	store := fsm.NewStore()
	for _, e := range w.log {
		store.Apply([]fsm.Entry{e})
		for _, row := range store.State().RolloutLog().NewEvents() {
			x, err := model.DecodeRolloutRecord(row.Record)
			require.NoError(t, err)
			out = append(out, x)
		}
	}
	return out
}

// For any responses, each verdict can be derived from the raw response, and each counter from the measurements.
func TestVerifier_ReproducesEveryVerdict(t *testing.T) {
	for name, responses := range map[string][]float64{"healthy": {0}, "poisoned": {0.4}, "half": {0.01, 0.04, 0.01}} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				queries := 0
				w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
					queries++
					f := responses[queries%len(responses)]
					if queries%7 == 0 {
						return rollout.Response{}, fmt.Errorf("no server responds")
					}
					return rollout.Response{Value: []float64{f}, Raw: fmt.Append(nil, f)}, nil
				})
				w.startRollout(strings.ReplaceAll(canaryPlan, "interval: 10s", "interval: 10s\n        guardStable: true"))
				w.advanceTime(5 * time.Minute)
				j, raw, measured := &rollout.Verifier{Read: readNumber}, 0, 0
				for _, x := range w.rolloutLog(t) {
					if x.Plan != nil {
						j.Plan = x.Plan
					}
					if x.Event != nil {
						require.Empty(t, j.Event(x.Event))
					}
					for i := range x.Measured {
						again := j.Measured(&x.Measured[i])
						require.Empty(t, again.Doubt)
						if measured++; again.FromRaw {
							raw++
						}
					}
				}
				require.Positive(t, raw)
				require.LessOrEqual(t, raw, measured)
			})
		})
	}
}

func TestVerifier_DetectsAlteredLog(t *testing.T) {
	plan, err := rollout.ParsePlan([]byte(canaryPlan))
	require.NoError(t, err)
	record := func(change func(x *model.MeasuredRecord)) rollout.Verified {
		digest := sha256.Sum256([]byte("0.4"))
		x := &model.MeasuredRecord{Run: 1, Kind: model.RunBackground, Metric: "errors", Raw: model.NewRawResponse([]byte("0.4")),
			Measurement: model.Measurement{Verdict: model.VerdictFailed, Value: "[0.4]", Digest: hex.EncodeToString(digest[:])}}
		change(x)
		return (&rollout.Verifier{Plan: plan, Read: readNumber}).Measured(x)
	}
	require.Equal(t, rollout.Verified{Verdict: model.VerdictFailed, FromRaw: true}, record(func(*model.MeasuredRecord) {}))
	require.Contains(t, record(func(x *model.MeasuredRecord) { x.Raw = model.NewRawResponse([]byte("0.0")) }).Doubt, "digest")
	require.Contains(t, record(func(x *model.MeasuredRecord) { x.Measurement.Verdict = model.VerdictSuccessful }).Doubt,
		"this is Failed by its conditions")
	require.Contains(t, record(func(x *model.MeasuredRecord) { x.Metric = "other" }).Doubt, "no metric other")
	require.Equal(t, rollout.Verified{Verdict: model.VerdictFailed},
		record(func(x *model.MeasuredRecord) { x.Raw.Size = 9000 }), "cut off: from the value")
	require.Equal(t, rollout.Verified{}, record(func(x *model.MeasuredRecord) {
		x.Raw, x.Measurement = nil, model.Measurement{Verdict: model.VerdictError}
	}))

	unread := &rollout.Verifier{
		Plan: plan, Read: func(*model.Metric, []byte) (any, error) { return nil, errors.New("this is a histogram") },
	}
	x := &model.MeasuredRecord{Run: 1, Kind: model.RunBackground, Metric: "errors", Raw: model.NewRawResponse([]byte("[]")),
		Measurement: model.Measurement{Verdict: model.VerdictSuccessful, Value: "[0]"}}
	require.Equal(t, "this is Error by its conditions, but Successful was recorded: this is a histogram", unread.Measured(x).Doubt)

	j := &rollout.Verifier{Plan: plan, Read: readNumber}
	e := &model.Event{Evidence: []model.Evidence{{Run: 1, MetricState: model.MetricState{Name: "errors", Failed: 1, Count: 1}}}}
	require.Contains(t, j.Event(e)[0], "metric errors of run 1 counted 0 successful, 1 failed")
	j.Measured(&model.MeasuredRecord{
		Run: 1, Kind: model.RunBackground, Metric: "errors", Measurement: model.Measurement{Verdict: model.VerdictFailed},
	})
	require.Empty(t, j.Event(e))
}

// No log entry exceeds the size limit, regardless of the size and number of responses.
func TestController_SplitsLargeMeasurementBatches_Long(t *testing.T) {
	withController(t, func(w *world) {
		large := []byte(strings.Repeat("x", 1<<20))
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
			return rollout.Response{Value: []float64{0}, Raw: large}, nil
		})
		query := strings.Repeat("q", 6000)
		for i := range 120 {
			w.createFlagServingOff(fmt.Sprintf("f%d", i))
			w.startRollout(strings.NewReplacer("flag: f\n", fmt.Sprintf("flag: f%d\n", i), `e{c=`, `e{q="`+query+`",c=`,
				"startingStep: 1", "startingStep: 0").Replace(canaryPlan))
		}
		w.advanceTime(15 * time.Second)
		measured := 0
		for _, e := range w.log {
			require.Less(t, len(e.Data), 128<<10)
		}
		for _, x := range w.rolloutLog(t) {
			measured += len(x.Measured)
		}
		require.GreaterOrEqual(t, measured, 120)
	})
}

func TestVerifier_IgnoresTruncatedStableResponse(t *testing.T) {
	plan, err := rollout.ParsePlan([]byte(strings.ReplaceAll(canaryPlan, "interval: 10s", "interval: 10s\n        guardStable: true")))
	require.NoError(t, err)
	x := &model.MeasuredRecord{Run: 1, Kind: model.RunBackground, Metric: "errors", Raw: model.NewRawResponse([]byte("0.4")),
		StableRaw: model.NewRawResponse([]byte("0.")), Measurement: model.Measurement{Verdict: model.VerdictFailed, Value: "[0.4]"}}
	x.StableRaw.Size = 9000
	verified := (&rollout.Verifier{Plan: plan, Read: readNumber}).Measured(x)
	require.Empty(t, verified.Doubt)
	require.False(t, verified.FromRaw)
}

func TestVerifier_UsesOnlyCompleteRecords(t *testing.T) {
	const (
		prometheus = `prometheus: {address: "http://p", query: "e{c='{{args.cohort}}'}"}`
		limit      = `failureCondition: "result[0] > 1", `
		compares   = `failureCondition: "result[0] > stable[0]", ` + prometheus
	)
	const success, failure, noData = model.VerdictSuccessful, model.VerdictFailed, model.VerdictNoData
	type recorded = model.Measurement
	for name, c := range map[string]struct {
		metric        string
		recorded      model.Measurement
		raw, stable   string
		withoutReader bool
		want          model.Verdict // empty: the record is insufficient
		fromRaw       bool
	}{
		"a raw response":     {metric: limit + prometheus, recorded: recorded{Verdict: failure}, raw: "2", want: failure, fromRaw: true},
		"both raw responses": {metric: compares, recorded: recorded{Verdict: success}, raw: "2", stable: "3", want: success, fromRaw: true},
		"no stable response": {metric: compares, recorded: recorded{Verdict: success, Value: "[2]", Stable: "[3]"}, raw: "2", want: success},
		"no reader": {
			metric: limit + prometheus, recorded: recorded{Verdict: failure, Value: "[2]"}, raw: "2", withoutReader: true, want: failure,
		},
		"a scalar": {
			metric: `failureCondition: "result > 1", ` + prometheus, recorded: recorded{Verdict: failure, Value: "2"}, want: failure,
		},
		"an infinity from the web": {
			metric: `failureCondition: "result > 1", ` + webSource, recorded: recorded{Verdict: failure, Value: "+Inf"}, want: failure,
		},
		"no value":           {metric: limit + prometheus, recorded: recorded{Verdict: noData}, want: noData},
		"a previous attempt": {metric: limit + prometheus, recorded: recorded{Verdict: model.VerdictUndecided, Value: "[2]"}, raw: "2"},
		"a burn rate":        {metric: cohortBurnRate, recorded: recorded{Verdict: failure}, raw: "2"},
		"throttling":         {metric: limit + prometheus, recorded: recorded{Verdict: noData, Detail: "throttled: for 5s"}},
		"a partial web response": {
			metric: limit + webSource, recorded: recorded{Verdict: noData, Detail: "the answer is partial: a shard is down"}, raw: "0",
		},
		"a truncated value":        {metric: limit + prometheus, recorded: recorded{Verdict: failure, Value: "[2 3…"}},
		"a truncated stable value": {metric: compares, recorded: recorded{Verdict: success, Value: "[2]", Stable: "[3 4…"}},
		"a damaged value":          {metric: limit + prometheus, recorded: recorded{Verdict: failure, Value: "[two]"}},
		"an unhealthy stable cohort without its value": {
			metric:   "guardStable: true, " + limit + prometheus,
			recorded: recorded{Verdict: model.VerdictInconclusive, Value: "[2]", StableUnhealthy: true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			verifier := &rollout.Verifier{Plan: rolloutWithMetric(t, c.metric).Plan()}
			if !c.withoutReader {
				verifier.Read = readNumber
			}
			x := &model.MeasuredRecord{Run: 1, Kind: model.RunBackground, Metric: "m", Measurement: c.recorded}
			if c.raw != "" {
				x.Raw = model.NewRawResponse([]byte(c.raw))
			}
			if c.stable != "" {
				x.StableRaw = model.NewRawResponse([]byte(c.stable))
			}
			assert.Equal(t, rollout.Verified{Verdict: c.want, FromRaw: c.fromRaw}, verifier.Measured(x))
		})
	}
}

func TestVerifier_FindsMetricOfAnalysisStep(t *testing.T) {
	metric := model.Metric{Name: "m", FailureCondition: "result[0] > 1", Prometheus: &model.Prometheus{}}
	plan := &model.Plan{Steps: []model.Step{{SetWeight: new(model.All)}, {Analysis: &model.StepAnalysis{Metrics: []model.Metric{metric}}}}}
	const unknown = "the plan has no metric m"
	for step, want := range []rollout.Verified{{Doubt: unknown}, {Verdict: model.VerdictFailed}, {Doubt: unknown}} {
		x := &model.MeasuredRecord{Run: 1, Kind: model.RunInline, Step: step, Metric: "m",
			Measurement: model.Measurement{Verdict: model.VerdictFailed, Value: "[2]"}}
		assert.Equal(t, want, (&rollout.Verifier{Plan: plan}).Measured(x), "step %d", step)
	}
}

// Earlier releases recorded an error for each response that is not JSON.
func TestVerifier_AcceptsEarlierErrorForPlainText(t *testing.T) {
	verifier := &rollout.Verifier{Plan: rolloutWithMetric(t, `successCondition: 'result == "ok"', `+webSource).Plan(),
		Read: func(*model.Metric, []byte) (any, error) { return "ok", nil }}
	for raw, want := range map[string]model.Verdict{`ok`: model.VerdictError, `"ok"`: model.VerdictSuccessful} {
		x := &model.MeasuredRecord{Run: 1, Kind: model.RunBackground, Metric: "m", Raw: model.NewRawResponse([]byte(raw)),
			Measurement: model.Measurement{Verdict: model.VerdictError}}
		assert.Equal(t, want, verifier.Measured(x).Verdict, raw)
	}
}

// Earlier releases found NaN in each element that a condition indexes with a literal, even if its evaluation did not reach that element.
func TestVerifier_AcceptsEarlierRuleForNaN(t *testing.T) {
	for _, c := range []struct {
		condition, value, stable string
		recorded                 model.Verdict
		valid                    bool
	}{
		{"result[0] < 1 || result[1] < 1", "[0 NaN]", "", model.VerdictNoData, true},
		{"result[0] < 1 || result[1] < 1", "[0 0]", "", model.VerdictNoData, false},
		{"result[0] < 1 || stable[1] < 1", "[0 0]", "[0 NaN]", model.VerdictNoData, true},
		{"result[0] < 1 || stable[1] < 1", "[0 NaN]", "[0 0]", model.VerdictNoData, false},
		{"result[0] < 1 || isNaN(result[1])", "[0 NaN]", "", model.VerdictNoData, false},
		{"result[1] < 1", "[0 NaN]", "", model.VerdictFailed, true},
	} {
		r := rolloutWithMetric(t, `successCondition: "`+c.condition+`", prometheus: {address: "http://p", query: "{{args.cohort}}"}`)
		got := (&rollout.Verifier{Plan: r.Plan()}).Measured(&model.MeasuredRecord{
			Run:         1,
			Kind:        model.RunBackground,
			Metric:      "m",
			Measurement: model.Measurement{Verdict: c.recorded, Value: c.value, Stable: c.stable},
		})
		assert.Equal(t, c.valid, got.Doubt == "", "%+v: %s", c, got.Doubt)
	}
}
