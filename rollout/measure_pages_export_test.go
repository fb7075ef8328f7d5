package rollout

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// MeasurePages measures the only metric of a rollout, which must be that of page errors.
func MeasurePages(r *model.Rollout, now time.Time) model.Measurement {
	var out model.MetricMeasured
	newPageCheck("dev", r, r.Plan().Metrics()[0], now).measure(&out)
	return out.Measurement
}
