package guardrule

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestFindDip_NeedsFallAndSteadyRise(t *testing.T) {
	const scrape = 15 * time.Second
	for name, c := range map[string]struct {
		ratios []float64 // by scrape; the write is between the second and the third
		want   string
	}{
		"a bad write after an outage":     {[]float64{0.3, 0.3, 0.12, 0.2, 0.21, 0.2}, "0.12"},
		"the same, one scrape later":      {[]float64{0.3, 0.04, 0.19, 0.2, 0.21, 0.2}, "0.04"},
		"a dip that needs more scrapes":   {[]float64{0.316, 0.144, 0.174, 0.217, 0.229, 0.195, 0.209, 0.204, 0.217, 0.205}, "0.144"},
		"a partial repair":                {[]float64{0.3, 0.3, 0.19, 0.2, 0.21, 0.2}, ""},
		"the same, with little traffic":   {[]float64{0.3, 0.3, 0.12, 0.16, 0.27, 0.2}, ""},
		"a complete repair":               {[]float64{0.3, 0.3, 0.005, 0.01, 0.01, 0.01}, ""},
		"an outage that is still growing": {[]float64{0.1, 0.1, 0.12, 0.2, 0.2, 0.2}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			m := &model.GuardMetric{
				Spec:   model.Metric{FailureCondition: "result > 0.05", Interval: 5000},
				Before: &model.Measurement{Verdict: model.VerdictFailed},
			}
			query := func(end time.Time, length time.Duration) model.Measurement {
				switch ratio := c.ratios[max(0, end.Add(scrape).Sub(time.Unix(0, 0))/scrape)]; {
				case length < 2*scrape:
					return model.Measurement{Verdict: model.VerdictNoData}
				case ratio > 0.05:
					return model.Measurement{Verdict: model.VerdictFailed, Value: fmt.Sprint(ratio)}
				default:
					return model.Measurement{Verdict: model.VerdictSuccessful, Value: fmt.Sprint(ratio)}
				}
			}
			now := time.Unix(5, 0).Add(time.Duration(len(c.ratios)-2) * scrape)
			assert.Equal(t, c.want, FindDip(&model.Guard{StartVersion: fsm.StateVersion}, m, now, query))
		})
	}
}
