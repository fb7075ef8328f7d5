package rollout

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// missingStableWarnings names the metrics that run at 100 % and can have no earlier stable result to compare with.
func missingStableWarnings(p *model.Plan) (out []string) {
	var weight model.Percent
	lastQuery := map[string]string{} // the digest of the query that was measured below 100 %, by metric name
	for i, s := range p.ExpandedSteps() {
		if s.SetWeight != nil {
			weight = *s.SetWeight
			continue
		}
		var metrics []model.Metric
		if b := p.Analysis.Background; b != nil && i >= b.StartingStep {
			metrics = b.Metrics
		}
		if s.Analysis != nil {
			metrics = slices.Concat(metrics, s.Analysis.Metrics)
		}
		for _, m := range metrics {
			warning := fmt.Sprintf("metric %s compares with the stable variant, which has no requests at 100%%, so it may wait for "+
				"data there; measure the same metric below 100%% too, or use a fixed limit", m.Name)
			switch {
			case !condition.ComparesStable(&m):
			case weight < model.All:
				lastQuery[m.Name] = queryDigest(&m)
			case lastQuery[m.Name] != queryDigest(&m) && !slices.Contains(out, warning):
				out = append(out, warning)
			}
		}
	}
	return out
}
