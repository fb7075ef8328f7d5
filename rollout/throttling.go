package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/rollout/internal/outage"
)

// errorDetail returns the detail of a measurement whose query failed. context precedes the error.
func errorDetail(context string, err error) string {
	if busy, ok := errors.AsType[*notify.RetryAfterError](err); ok {
		return safetext.Clip(fmt.Sprintf("%s%sno query is sent for %s, because %v", reasons.Throttled, context, busy.For, busy.Err))
	}
	if errors.As(err, new(outage.Error)) {
		context = reasons.SourceUnavailable + context
	}
	return safetext.Clip(context + err.Error())
}

// countThrottlingOnce turns a throttled measurement that follows another into missing data, whatever the metric's noData setting. The
// period then neither passes nor fails the metric, and noDataTimeout bounds the wait.
func countThrottlingOnce(state *model.MetricState, m *model.Measurement) {
	if reasons.Of(m).Throttled && reasons.Of(state.Newest()).Throttled {
		m.Verdict = model.VerdictNoData
	}
}

// ignoreUnsentQuery turns a throttled measurement of a web metric without a named source into missing data. Its provider
// reports every rejection as an ordinary error, so such a measurement sent no query.
func ignoreUnsentQuery(spec *model.Metric, m *model.Measurement) {
	if reasons.Of(m).Throttled && spec.Web != nil && spec.Web.Source == "" {
		m.Verdict = model.VerdictNoData
	}
}

// waitOutOutage turns an outage into missing data, which no noData setting can pass. It stays an error if the metric specifies a limit
// for errors, or fails without data.
func waitOutOutage(spec *model.Metric, m *model.Measurement) {
	if reasons.Of(m).Outage && spec.ConsecutiveErrorLimit == nil && spec.NoData != model.NoDataFail {
		m.Verdict = model.VerdictNoData
	}
}

// hasReturnedResult reports whether the query of a metric has succeeded in the current attempt.
func hasReturnedResult(r *model.Rollout, spec *model.Metric) bool {
	hasValue := func(p model.SeriesPoint) bool { return p.Value != "" }
	return slices.ContainsFunc(r.Series, func(s model.MetricSeries) bool {
		return s.Name == spec.Name && (slices.ContainsFunc(s.Others.Points, hasValue) || slices.ContainsFunc(s.Failures.Points, hasValue))
	})
}

// provenQuerySource sends a query that has succeeded before, so that an error in its execution is an outage.
type provenQuerySource struct{ source Source }

func (p provenQuerySource) Query(ctx context.Context, q Query) (Response, error) {
	response, err := p.source.Query(ctx, q)
	if errors.As(err, new(outage.ExecutionError)) {
		err = outage.Error{Err: err}
	}
	return response, err
}
