package prometheus

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	outcome "github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// Increase returns how much both counters grew between two times, by variant. Consecutive intervals count every request exactly once.
// PromQL's increase extrapolates instead, and a statistical test would treat the extrapolated counts as evidence.
func (s *Source) Increase(ctx context.Context, c outcome.Counters, from, until time.Time) (events, total map[string]int64, err error) {
	if total, err = s.byVariant(ctx, c, c.Total, from, until); err != nil {
		return nil, nil, err
	}
	events, err = s.byVariant(ctx, c, c.Events, from, until)
	return events, total, err
}

// FindMissingName returns which name in the selector of the events Prometheus lacks, or "".
func (s *Source) FindMissingName(ctx context.Context, c outcome.Counters) (string, error) {
	_, series, _ := c.Events.Parts()
	return rollout.Sources{Prometheus: s}.FindMissingName(ctx, c.Endpoint(), series)
}

// growthQuery returns a query for the latest sample of each series in a span, minus its latest sample in the preceding hour. A series that
// is new, or that decreased because its process restarted, counts from zero. If no series of the total existed before, Prometheus has just
// started scraping and the counters include requests of unknown age, so the result is empty.
func growthQuery(label, series, all string, span time.Duration) string {
	now := fmt.Sprintf("last_over_time(%s[%dms])", series, span.Milliseconds())
	before := func(series string) string {
		return fmt.Sprintf("last_over_time(%s[1h] offset %dms)", series, span.Milliseconds())
	}
	return fmt.Sprintf("sum by (%s) (%s - %s >= 0 or %s) and on () %s", label, now, before(series), now, before(all))
}

func (s *Source) byVariant(
	ctx context.Context, c outcome.Counters, counter outcome.Counter, from, until time.Time,
) (map[string]int64, error) {
	label, series, _ := counter.Parts() // the syntax was validated when the metric was stored
	_, all, _ := c.Total.Parts()
	query := rollout.Query{Address: c.Endpoint(), Text: growthQuery(label, series, all, until.Sub(from)), At: until}
	value, warnings, _, err := s.instantQuery(ctx, query)
	if err != nil {
		return nil, err
	}
	if len(warnings) > 0 {
		return nil, fmt.Errorf("prometheus %s: the response is partial: %s", c.Endpoint(), strings.Join(warnings, "; "))
	}
	vector, ok := value.(model.Vector)
	if !ok {
		return nil, fmt.Errorf("prometheus %s: the result for %s is not a vector", c.Endpoint(), series)
	}
	out := map[string]int64{}
	for _, sample := range vector {
		n := float64(sample.Value)
		if sample.Histogram != nil || !(n >= 0 && n < 1<<53) || n != math.Trunc(n) {
			return nil, fmt.Errorf("%s is not a request counter: it grew by %v, which is not a non-negative integer", series, n)
		}
		out[string(sample.Metric[model.LabelName(label)])] = int64(n)
	}
	return out, nil
}
