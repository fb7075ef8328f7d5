package rollout

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// throttledPrefix starts the detail of a measurement that the source rejected because of a rate limit. A new leader and replay recognize
// stored measurements by this prefix, so it must not change.
const throttledPrefix = "throttled: "

// errorDetail returns the detail of a measurement whose query failed. context precedes the error.
func errorDetail(context string, err error) string {
	if busy, ok := errors.AsType[*RetryAfterError](err); ok {
		return clip(fmt.Sprintf("%s%sno query is sent for %s, because %v", throttledPrefix, context, busy.For, busy.Err))
	}
	return clip(context + err.Error())
}

// isThrottled reports whether a measurement, which may be nil, was rejected because of a rate limit.
func isThrottled(m *model.Measurement) bool {
	return m != nil && (m.Verdict == model.VerdictError || m.Verdict == model.VerdictNoData) && strings.HasPrefix(m.Detail, throttledPrefix)
}

// countThrottlingOnce turns a throttled measurement that follows another into missing data, whatever the metric's noData setting. The
// period then neither passes nor fails the metric, and noDataTimeout bounds the wait.
func countThrottlingOnce(state *model.MetricState, m *model.Measurement) {
	if isThrottled(m) && isThrottled(state.Newest()) {
		m.Verdict = model.VerdictNoData
	}
}

// ignoreUnsentQuery turns a throttled measurement of a web metric without a named source into missing data. Its provider
// reports every rejection as an ordinary error, so such a measurement sent no query.
func ignoreUnsentQuery(spec *model.Metric, m *model.Measurement) {
	if isThrottled(m) && spec.Web != nil && spec.Web.Source == "" {
		m.Verdict = model.VerdictNoData
	}
}
