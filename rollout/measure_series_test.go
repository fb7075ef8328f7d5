package rollout_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/prometheus"
)

// seriesByVariant is a source whose results are written as "a=0.1 b=NaN", where a and b are routes.
type seriesByVariant map[string]string

func (s seriesByVariant) Query(_ context.Context, q rollout.Query) (rollout.Response, error) {
	variant, samples := strings.Split(q.Text, "'")[1], []string{}
	for field := range strings.FieldsSeq(s[variant]) {
		route, value, _ := strings.Cut(field, "=")
		samples = append(samples, fmt.Sprintf(`{"metric":{"v":%q,"route":%q},"value":[1,%q]}`, variant, route, value))
	}
	raw := []byte("[" + strings.Join(samples, ",") + "]")
	value, err := prometheus.Read(raw)
	return rollout.Response{Value: value, Raw: raw}, err
}

func TestMeasure_SeriesAndMissingStable(t *testing.T) {
	const limit, relative, both = "result[0] > 5", "result[0] > 2 * stable[0]", "result[0] > 2 * stable[0] || result[0] > 5"
	for name, c := range map[string]struct {
		failure, success, query string
		guardStable             bool
		on, off                 string
		offBefore               string // if set, the rollout is at 100 %, and this was the stable result at 50 %
		want                    string
		released                model.Verdict // a different verdict that replay must accept
	}{
		"worst series first":   {failure: limit, on: "a=1 b=6 c=7", want: "Failed [7 1 6]", released: model.VerdictSuccessful},
		"NaN is skipped":       {failure: limit, on: "a=NaN b=1", want: "Successful [1 NaN]", released: model.VerdictNoData},
		"only NaN":             {failure: limit, on: "a=NaN b=NaN", want: "NoData"},
		"ordered":              {failure: limit, query: "sort(e{v='{{args.cohort}}'})", on: "a=1 b=6", want: "Successful"},
		"positions":            {failure: "result[0] > result[1]", on: "a=1 b=6", want: "Successful"},
		"length of all series": {success: "len(result) == 2 && result[0] < 5", on: "a=1 b=2", want: "Successful"},
		"length and bad":       {success: "len(result) == 0 || result[0] < 5", on: "a=1 b=6", want: "Failed"},
		"paired":               {failure: relative, on: "a=9 b=1", off: "b=1 a=9", want: "Successful", released: model.VerdictFailed},
		"paired and bad":       {failure: relative, on: "a=9 b=3", off: "a=9 b=1", want: "Failed [3 9] [1 9]"},
		"the only stable":      {failure: relative, on: "a=1 b=3", off: "all=1", want: "Failed"},
		"unpaired":             {failure: relative, on: "c=9 b=9 a=1", off: "a=1 b=NaN", want: "Successful"},
		"unpaired and bad":     {failure: both, on: "a=1 c=9", off: "a=1 b=1", want: "Failed"},
		"no pair":              {failure: relative, on: "c=1 d=1", off: "a=1 b=1", want: "NoData"},
		"guarded":              {failure: limit, guardStable: true, on: "a=1 b=9", off: "a=1 b=9", want: "Inconclusive"},
		"guarded elsewhere":    {failure: limit, guardStable: true, on: "a=9 b=9", off: "a=9 b=1", want: "Failed"},

		"fixed limit":      {failure: both, on: "a=6", want: "Failed", released: model.VerdictNoData},
		"infinite":         {failure: both, on: "a=+Inf", want: "Failed"},
		"stable error":     {failure: both, on: "a=6", off: "a=invalid", want: "Failed"},
		"within the limit": {failure: both, on: "a=4", want: "NoData"},
		"needs both":       {failure: limit + " && " + relative, on: "a=6", off: "a=NaN", want: "NoData"},
		"negated":          {success: "!(" + both + ")", on: "a=6", want: "Failed"},
		"band":             {success: "result[0] > stable[0] && !(" + relative + ")", on: "a=6", off: "a=NaN", want: "NoData"},
		"minimum":          {failure: "result[0] > min(5, stable[0])", on: "a=6", want: "Failed"},
		"maximum":          {failure: "result[0] > max(5, stable[0])", on: "a=6", want: "NoData"},
		"conditional":      {failure: limit + " ? true : " + relative, on: "a=6", want: "Failed"},

		"earlier stable":     {failure: relative, on: "a=1", offBefore: "a=1", want: "Successful [1] [1]"},
		"current stable":     {failure: relative, on: "a=3", off: "a=2", offBefore: "a=1", want: "Successful [3] [2]"},
		"draining series":    {failure: relative, on: "a=1 b=9", off: "a=1", offBefore: "a=1 b=9", want: "Successful"},
		"no earlier excuse":  {failure: both, guardStable: true, on: "a=9", offBefore: "a=9", want: "Failed"},
		"no earlier stable":  {failure: relative, on: "a=1", offBefore: "a=NaN", want: "NoData"},
		"no candidate there": {failure: relative, offBefore: "a=1", want: "NoData"},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := rollout.ParsePlan([]byte(releasePlan(fmt.Sprintf(
				`failureCondition: %q, successCondition: %q, guardStable: %t, prometheus: {address: "http://p", query: %q}`,
				c.failure, c.success, c.guardStable, cmp.Or(c.query, "e{v='{{args.cohort}}'}")))))
			require.NoError(t, err)
			r := model.NewRollout(p, model.TargetDefault, "off")
			r.Weight, r.Runs = 50_000, []model.Run{{
				Kind: model.RunBackground, Phase: model.RunPending, Metrics: []model.MetricState{{Name: "errors", Phase: model.RunPending}},
			}}
			measure := func(on, off string) (records []model.MeasuredRecord) {
				sources := rollout.Sources{Prometheus: seriesByVariant{"on": on, "off": off}}
				x := sources.Measure(t.Context(), "dev", r, &r.Runs[0], &r.Runs[0].Metrics[0])
				r, records = r.Measured([]model.MetricMeasured{x}, 1, fsm.StateVersion)
				return records
			}
			if c.offBefore != "" {
				measure("a=0", c.offBefore)
				r.Weight = model.All
			}
			record := measure(c.on, c.off)[0]
			m := record.Measurement
			require.Contains(t, fmt.Sprintf("%s %s %s", m.Verdict, m.Value, m.Stable), c.want, m.Detail)

			v := rollout.Verifier{Plan: p}
			require.Equal(t, m.Verdict, v.Measured(&record).Verdict, "from the stored values")
			v.Read = func(_ *model.Metric, raw []byte) (any, error) { return prometheus.Read(raw) }
			require.Equal(t, m.Verdict, v.Measured(&record).Verdict)
			record.Measurement.Verdict = cmp.Or(c.released, m.Verdict)
			require.Empty(t, v.Measured(&record).Doubt)
		})
	}
}

func TestController_WarnsOfAnUnpairedSeriesThatLooksBad(t *testing.T) {
	for candidate, wantWarnings := range map[string]int{"a=0.01 b=0.3 c=0.01": 2, "a=0.01 b=0.02 c=0.01": 0} {
		withController(t, func(w *world) {
			source := seriesByVariant{"on": candidate, "off": "a=0.01 c=0.01"}
			w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) { return source.Query(w.t.Context(), q) })
			w.createFlagServingOff("checkout")
			id := w.startRollout(releasePlan(`failureCondition: "result[0] > stable[0] + 0.04",
				prometheus: {address: "http://p", query: "e{v='{{args.cohort}}'}"}`))
			w.advanceTime(10 * time.Minute)
			require.Equal(w.t, model.PhaseCompleted, w.rollout(id).Phase)
			require.Equal(
				w.t,
				wantWarnings,
				strings.Count(fmt.Sprint(eventKinds(w.rollout(id))), model.EventWarning),
				"one for each weight",
			)
			requireReplays(w.t, w.rollout(id))
		})
	}
}
