package rollout

import (
	"context"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// Probe measures each metric once, concurrently, and returns the results in order. r supplies the arguments of the queries, and need not be
// stored. Probe sends the requests that the controller would send for one measurement, so the caller must have checked that r may start.
// Every metric must have a provider with an address; see Metric.Provider.
//
// The candidate usually has no data before the start, so a query that selects a variant is also sent for the stable variant.
// Measurement.Stable is empty unless that variant has data.
//
// Missing data has the verdict VerdictNoData whatever the metric's noData setting, unless its conditions evaluate it. An error of either
// query has the verdict VerdictError, even if the source reports it with a successful status. The results omit the raw responses.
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
			hasCondition := spec.BurnRate != nil || spec.SuccessCondition+spec.FailureCondition != ""
			switch m := &out.Measurement; {
			case m.Verdict == model.VerdictNoData && reasons.Of(m).SourceError:
				m.Verdict = model.VerdictError
			case !hasCondition && m.Verdict == model.VerdictNoData: // a gate without a condition only needs a response
				m.Verdict, m.Detail = model.VerdictSuccessful, ""
			case hasCondition && (m.Verdict == model.VerdictNoData || m.Verdict != model.VerdictError && m.Stable == ""):
				s.probeStable(ctx, environment, r, spec, m)
			}
		})
	}
	all.Wait()
	return results
}

// probeStable measures the stable variant as if it were the candidate, and adds the result to the candidate's measurement.
func (s Sources) probeStable(ctx context.Context, environment string, r *model.Rollout, spec model.Metric, into *model.Measurement) {
	into.Stable = ""
	// A web request that names only the candidate may act on it, for example by starting a smoke test.
	provider := string(model.MustEncode([]any{spec.Prometheus, spec.Web, spec.BurnRate}))
	if !strings.Contains(provider, "args.cohort") && (spec.Web != nil || !strings.Contains(provider, "args.candidate")) {
		return
	}
	trial := *r
	trial.Candidate, spec.GuardStable = r.Stable, false
	var measured model.MetricMeasured
	s.measureMetric(ctx, environment, &trial, nil, &spec, &measured)
	switch stable := measured.Measurement; {
	case stable.Verdict == model.VerdictError || stable.Verdict == model.VerdictNoData && reasons.Of(&stable).SourceError:
		into.Verdict = model.VerdictError
		into.Detail = strings.TrimPrefix(into.Detail+"; the query of the stable variant failed: "+stable.Detail, "; ")
	case stable.Verdict != model.VerdictNoData:
		into.Stable, into.StableUnhealthy = stable.Value, stable.Verdict == model.VerdictFailed && !condition.ComparesStable(&spec)
	case into.Verdict == model.VerdictNoData && into.Detail == stable.Detail:
		into.Detail += ", also for the stable variant " + r.Stable
	}
}
