package rollout

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// burnTier is one pair of windows of the multi-window burn-rate method (Google, The Site Reliability Workbook, chapter 5). Both windows
// must exceed the rate: the long one shows that the burn is significant, and the short one that it is ongoing.
type burnTier struct {
	rate        float64
	long, short string
	span        time.Duration // duration of the long window
	page        bool
}

// burnTiers returns the tiers for a budget period: a page when 2 % of the budget is spent in one hour or 5 % in six hours, and a ticket
// when 10 % is spent in one day or in three days. For 30 days, the burn rates are 14.4, 6, 3 and 1.
func burnTiers(period time.Duration) []burnTier {
	rate := func(thousandths int, span time.Duration) float64 {
		return float64(thousandths) * period.Hours() / (1000 * span.Hours())
	}
	const hour, day = time.Hour, 24 * time.Hour
	return []burnTier{{rate(20, hour), "1h", "5m", hour, true}, {rate(50, 6*hour), "6h", "30m", 6 * hour, true},
		{rate(100, day), "1d", "2h", day, false}, {rate(100, 3*day), "3d", "6h", 3 * day, false}}
}

const month = 30 * 24 * time.Hour

// burnQuerier queries and caches the burn rates of an error budget by window. A rate is NaN if its window had no requests.
type burnQuerier struct {
	sources   Sources
	args      *strings.Replacer
	gate      model.BurnRate
	maxWindow time.Duration // longer windows are shortened to it; 0: no limit
	cache     map[string]float64
	query     string // the first query that was sent
	raw       []byte // all responses, one per line
	partial   string // the first warning about a partial response
	empty     string // the first window without requests
	hasSeries bool   // a response contained a number, even NaN (0 errors of 0 requests)
}

// rateOver returns the burn rate over a window. It queries each window once, because tiers and the whole period may share one.
func (q *burnQuerier) rateOver(ctx context.Context, window string) (float64, error) {
	if length, err := querywindow.ParsePromQLDuration(window); err == nil && q.maxWindow > 0 && length > q.maxWindow {
		window = querywindow.FormatSeconds(q.maxWindow)
	}
	if rate, known := q.cache[window]; known {
		return rate, nil
	}
	ratio := strings.ReplaceAll(condition.ErrorRatio(q.args.Replace(q.gate.Bad), q.args.Replace(q.gate.Total)), "{{window}}", window)
	reply := q.runQuery(ctx, ratio)
	if q.query == "" {
		q.query = reply.text
	}
	if reply.err != nil {
		return 0, reply.err
	}
	q.partial = cmp.Or(q.partial, reply.Partial)
	_, found := firstNumber(reply.Value)
	q.hasSeries = q.hasSeries || found
	q.cache[window] = burnRate(reply.Value, q.gate.Objective)
	if q.empty == "" && math.IsNaN(q.cache[window]) {
		q.empty = window
	}
	q.raw = fmt.Appendf(q.raw, "%s %s\n", window, reply.Raw)
	return q.cache[window], nil
}

func (q *burnQuerier) runQuery(ctx context.Context, query string) queryResult {
	return q.sources.query(ctx, q.args, &model.Metric{
		Prometheus: &model.Prometheus{Address: q.gate.Address, Source: q.gate.Source, Query: query, Timeout: q.gate.Timeout},
	})
}

// firstBurningTier returns the first tier whose two windows both exceed its rate, or nil, and a summary of the rates that it checked.
func (q *burnQuerier) firstBurningTier(ctx context.Context, tiers []burnTier) (found *burnTier, summary string, err error) {
	var all []string
	for i := range tiers {
		tier := &tiers[i]
		long, err := q.rateOver(ctx, tier.long)
		if err != nil {
			return nil, "", err
		}
		short, err := q.rateOver(ctx, tier.short)
		if err != nil {
			return nil, "", err
		}
		all = append(all, fmt.Sprintf("%s/%s: %.2f %.2f of %g", tier.long, tier.short, long, short, tier.rate))
		if long > tier.rate && short > tier.rate {
			found = tier
			break
		}
	}
	return found, strings.Join(all, "; "), nil
}

// applicableTiers returns the tiers for a rollout, which is nil for a guard. A ticket tier applies once the attempt is as old as its short
// window. Before that, all windows hold the same few requests, and chance exceeds such a low rate.
func applicableTiers(r *model.Rollout) []burnTier {
	return slices.DeleteFunc(burnTiers(month), func(tier burnTier) bool {
		return r != nil && !tier.page && time.Since(time.UnixMilli(attemptStart(r))) < tier.span/shortWindowDivisor
	})
}

// shortWindowDivisor is the ratio of the long window of every tier to its short window.
const shortWindowDivisor = 12

// measureBurnRate measures a burnRate metric. A page tier fails the metric, and a ticket tier is inconclusive.
func (s Sources) measureBurnRate(
	ctx context.Context, in queryScope, m *model.Metric, maxWindow time.Duration, measured *model.MetricMeasured,
) {
	r := &burnQuerier{sources: s, args: in.args, gate: *m.BurnRate, maxWindow: maxWindow, cache: map[string]float64{}}
	tier, summary, err := r.firstBurningTier(ctx, applicableTiers(in.rollout))
	measured.Query, measured.Raw = r.query, model.NewRawResponse(r.raw)
	out := &measured.Measurement
	out.Verdict, out.Value = model.VerdictSuccessful, summary
	switch {
	case err != nil:
		*out = model.Measurement{Verdict: model.VerdictError, Detail: errorDetail("", err)}
	case tier != nil:
		out.Verdict = model.VerdictInconclusive
		if tier.page {
			out.Verdict = model.VerdictFailed
		}
		out.Detail = fmt.Sprintf("the error budget's burn rate exceeds %g over %s and %s", tier.rate, tier.long, tier.short)
	case r.empty != "": // NaN exceeds no rate, so requests from an hour ago would pass a candidate that serves none now
		out.Verdict, out.Detail = noDataVerdict(m, "no requests in the last "+r.empty)
	}
	*out = applyWarnings(m, *out, r.partial, "")
}

// burnRate converts an error ratio to a multiple of the ratio that the objective allows. It returns NaN if v has no number.
func burnRate(v any, objective float64) float64 {
	f, ok := firstNumber(v)
	if !ok {
		return math.NaN()
	}
	return f / (1 - objective)
}

// firstNumber returns a scalar result, or the first element of a vector.
func firstNumber(v any) (float64, bool) {
	if list, ok := v.([]float64); ok && len(list) > 0 {
		v = list[0]
	}
	f, ok := v.(float64)
	return f, ok
}
