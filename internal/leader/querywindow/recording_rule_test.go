package querywindow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestOf_AddsWindowOfRecordingRule(t *testing.T) {
	for query, want := range map[string]struct {
		length     time.Duration
		canShorten bool
	}{
		`avg_over_time(job:errors:ratio5m[1m])`:            {6 * time.Minute, false},
		`avg_over_time(job:errors:ratio5m{env="a}"} [1m])`: {6 * time.Minute, false},
		`avg_over_time(job:errors:ratio5m[1m:15s])`:        {6 * time.Minute, false},
		`avg_over_time(rate(errors[1m])[5m:15s])`:          {6 * time.Minute, false},
		`avg_over_time(job:errors:ratio[1m])`:              {6 * time.Minute, false},
		`rate(job:errors:total[1m])`:                       {time.Minute, true},
		`rate(errors[1m]) / job:errors:rate1h`:             {time.Minute, true},
	} {
		w := Of(nil, &model.Metric{Prometheus: &model.Prometheus{Query: query}})
		assert.Equal(t, want.length, w.PresumedLength(), query)
		assert.Equal(t, want.canShorten, w.CanShorten(), query)
	}
}
