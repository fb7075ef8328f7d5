package prometheus

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	outcome "github.com/hoistflags/hoist/fsm/model"
)

// Increase tells by how much both counters grew between two times, by variant. Stretches that follow each other count every request once.
// PromQL's increase does not: it extrapolates, and a test would take what it made up for evidence.
func (s *Source) Increase(ctx context.Context, c outcome.Counters, from, until time.Time) (events, total map[string]int64, err error) {
	if total, err = s.byVariant(ctx, c, c.Total, from, until); err != nil {
		return nil, nil, err
	}
	events, err = s.byVariant(ctx, c, c.Events, from, until)
	return events, total, err
}

// growth is the newest sample of each series in a span, less the newest of the hour before it. A series that is new, or has fallen because
// its process began anew, counts from zero. Where no series of all requests was there before, Prometheus has just begun to scrape: the
// counters hold requests of unknown age, so nothing counts.
func growth(label, series, all string, span time.Duration) string {
	now := fmt.Sprintf("last_over_time(%s[%dms])", series, span.Milliseconds())
	before := func(series string) string {
		return fmt.Sprintf("last_over_time(%s[1h] offset %dms)", series, span.Milliseconds())
	}
	return fmt.Sprintf("sum by (%s) (%s - %s >= 0 or %s) and on () %s", label, now, before(series), now, before(all))
}

func (s *Source) byVariant(ctx context.Context, c outcome.Counters, counter outcome.Counter, from, until time.Time) (map[string]int64, error) {
	label, series, _ := counter.Parts() // the form was checked when the metric was stored
	_, all, _ := c.Total.Parts()
	value, warnings, _, err := s.ask(ctx, c.Address, growth(label, series, all, until.Sub(from)), until)
	if err != nil {
		return nil, err
	}
	if len(warnings) > 0 {
		return nil, fmt.Errorf("prometheus %s: the answer is partial: %s", c.Address, strings.Join(warnings, "; "))
	}
	vector, ok := value.(model.Vector)
	if !ok {
		return nil, fmt.Errorf("prometheus %s: the answer about %s is no vector", c.Address, series)
	}
	out := map[string]int64{}
	for _, sample := range vector {
		n := float64(sample.Value)
		if sample.Histogram != nil || !(n >= 0 && n < 1<<53) || n != math.Trunc(n) {
			return nil, fmt.Errorf("%s is no counter of requests: it grew by %v, which is no whole number from 0 on", series, n)
		}
		out[string(sample.Metric[model.LabelName(label)])] = int64(n)
	}
	return out, nil
}
