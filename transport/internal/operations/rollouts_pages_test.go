package operations

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

func TestEstimateDuration_UsesTheWindowOfPageErrors(t *testing.T) {
	steps := []model.Step{{SetWeight: new(model.All / 2)}, {Hold: &model.Hold{For: 1000}}}
	r, traffic := model.NewRollout(&model.Plan{Steps: steps}, model.TargetDefault, "off"), pageTraffic{perSecond: 1}
	var pageErrors, sales model.MetricOutcomes
	pageErrors.Metric = model.OutcomeMetric{Key: rolloutrule.PageErrorsKey, Window: 120_000}
	sales.Metric = model.OutcomeMetric{Key: "sales", Window: 86_400_000}
	r.Compared = []model.MetricOutcomes{pageErrors}
	alone, _ := traffic.estimateDuration(r)
	r.Compared = []model.MetricOutcomes{sales, pageErrors}
	afterAnother, _ := traffic.estimateDuration(r)
	require.Equal(t, alone, afterAnother)
}
