package rollout

import (
	"context"
	"sync"

	"github.com/hoistflags/hoist/fsm/model"
)

// Probe measures each metric once, concurrently, and returns the results in order. r supplies the arguments of the queries, and need not be
// stored. Probe sends exactly the requests that the controller would send for one measurement, so the caller must have checked that r may
// start. Every metric must have a provider with an address; see Metric.Provider.
//
// Missing data has the verdict VerdictNoData whatever the metric's noData setting, unless its conditions evaluate it. The results omit the
// raw responses.
func (s Sources) Probe(ctx context.Context, environment string, r *model.Rollout, metrics []*model.Metric) []model.MetricMeasured {
	results := make([]model.MetricMeasured, len(metrics))
	var all sync.WaitGroup
	for i, m := range metrics {
		all.Go(func() {
			spec, out := *m, &results[i]
			if spec.NoData != model.NoDataEvaluate {
				spec.NoData = ""
			}
			s.measureMetric(ctx, environment, r, nil, &spec, out)
			out.Index, out.Raw, out.StableRaw = i, nil, nil
			// A gate without a condition only needs a response.
			if spec.BurnRate == nil && spec.SuccessCondition+spec.FailureCondition == "" && out.Measurement.Verdict == model.VerdictNoData {
				out.Measurement.Verdict, out.Measurement.Detail = model.VerdictSuccessful, ""
			}
		})
	}
	all.Wait()
	return results
}
