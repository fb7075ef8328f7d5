package guardrule

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestAssess_DescribesTheTimeBeforeTheWrite(t *testing.T) {
	failed := func(at int64, value string) model.Measurement {
		return model.Measurement{At: at * 1000, Verdict: model.VerdictFailed, Value: value}
	}
	healthy, newest := model.Measurement{At: 10_000, Verdict: model.VerdictSuccessful, Value: "0"}, new(failed(30, "0.3"))
	earlier := func(list ...model.Measurement) []model.Measurement { return list }
	for name, c := range map[string]struct {
		history                    History
		mitigation                 bool
		excuses, rising, lingering bool
	}{
		"no baseline":                          {},
		"a disable without a baseline":         {mitigation: true, excuses: true},
		"a disable of a healthy feature":       {history: History{Baseline: &healthy}, mitigation: true},
		"one failing sample":                   {history: History{Baseline: newest}, excuses: true},
		"a steady failure":                     {history: History{Baseline: newest, Earlier: earlier(failed(10, "0.28"))}, excuses: true},
		"a growing failure":                    {history: History{Baseline: newest, Earlier: earlier(failed(10, "0.2"))}, excuses: true, rising: true},
		"a new failure":                        {history: History{Baseline: newest, Earlier: earlier(healthy)}, excuses: true, rising: true},
		"a failure from before a mitigation":   {history: History{Baseline: newest, Mitigation: 30_000, Shortenable: true}},
		"the same, with a fixed window":        {history: History{Baseline: newest, Mitigation: 30_000}, excuses: true, rising: true, lingering: true},
		"a failure that outlasts a mitigation": {history: History{Baseline: newest, Mitigation: 5000, Shortenable: true}, excuses: true, rising: true},
		"a plateau after a mitigation": {
			history: History{Baseline: newest, Mitigation: 15_000, Earlier: earlier(healthy, failed(20, "0.3"))}, excuses: true, lingering: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := &model.Guard{
				Mitigation: c.mitigation,
				Metrics:    []model.GuardMetric{{Spec: model.Metric{FailureCondition: "result > 0.05"}}},
			}
			b, _ := Assess(g, 0, c.history)
			assert.Equal(t, []bool{c.excuses, c.rising, c.lingering}, []bool{b.Excuses, b.Rising, b.Lingering})

			g.Metrics[0].Before, g.Metrics[0].FailingBefore = b.Sample, b.Excuses
			_, isNew := Assess(g, 0, c.history)
			assert.False(t, isNew, "it is stored once")
		})
	}
}
