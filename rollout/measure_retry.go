package rollout

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	prometheus "github.com/prometheus/common/model"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/duration"
	"github.com/hoistflags/hoist/internal/guardrule"
)

// A query still sees the errors of the previous attempt for as long as its window reaches back to them. That attempt belongs to the same
// rollout after a retry, and to an earlier rollout of the flag after a new start. Guards exclude earlier errors in the same way.

const (
	rollbackDelay     = guardrule.RescueDelay // for the end of an attempt to reach all clients
	longestBurnWindow = 6 * time.Hour         // of the short windows of burnTiers
	presumedWindow    = 5 * time.Minute       // of a query that states none
)

// previousAttempt is an attempt that was stopped before the current one began.
type previousAttempt struct {
	name string    // such as "attempt 1" or "rollout checkout-42"
	end  time.Time // when its candidate was last served
}

// predecessorOf returns the other rollout of r's flag that was stopped last before r's current attempt began, or nil.
func predecessorOf(r *model.Rollout, all []*model.Rollout) (latest *model.Rollout) {
	began := r.CreatedAt
	for _, e := range r.History() {
		if e.Move == model.RolloutActionRetry {
			began = e.At
		}
	}
	for _, other := range all {
		if other.Flag == r.Flag && !other.Phase.Live() && other.Phase != model.PhaseCompleted && other.EndedAt <= began &&
			(latest == nil || other.EndedAt > latest.EndedAt) {
			latest = other
		}
	}
	return latest
}

// previousAttemptOf returns the latest attempt whose errors a metric can include. predecessor may be nil. ok is false if there is none.
func previousAttemptOf(r, predecessor *model.Rollout, spec *model.Metric) (previous previousAttempt, ok bool) {
	consider := func(name string, stoppedAt int64) {
		if end := time.UnixMilli(stoppedAt).Add(rollbackDelay); end.After(previous.end) {
			previous, ok = previousAttempt{name, end}, true
		}
	}
	if predecessor != nil && !usesArgument(spec, "rollout") {
		consider("rollout "+predecessor.ID, predecessor.EndedAt)
	}
	for _, e := range r.History() {
		if e.Attempt < r.Attempt && (e.Kind == model.EventAborted || e.Kind == model.EventRolledBack) && !usesArgument(spec, "attempt") {
			consider(fmt.Sprint("attempt ", e.Attempt), e.At)
		}
	}
	return previous, ok
}

// usesArgument reports whether a metric selects its data by a built-in argument.
func usesArgument(spec *model.Metric, name string) bool {
	p := spec.Provider()
	return strings.Contains(p.Address+p.Query+p.Body+strings.Join(p.Templates, " "), "args."+name)
}

// metricQuery measures a metric. maxBurnWindow limits the windows of a burn rate, unless it is 0.
type metricQuery func(m *model.Metric, maxBurnWindow time.Duration, into *model.MetricMeasured)

// excludePreviousAttempt corrects a bad measurement whose window reaches into the previous attempt.
func excludePreviousAttempt(
	r, predecessor *model.Rollout,
	spec *model.Metric,
	now time.Time,
	query metricQuery,
	out *model.MetricMeasured,
) {
	m := &out.Measurement
	previous, ok := previousAttemptOf(r, predecessor, spec)
	if !ok || !isBad(m) {
		return
	}
	window, age := queryWindowOf(r.Plan().Analysis.Args, spec), now.Sub(previous.end)
	if window.length == 0 && age < presumedWindow {
		m.Detail = clip(strings.TrimPrefix(fmt.Sprintf("%s; this may include errors of %s, because the query states no window; "+
			"if the source aggregates over time, retry later or set initialDelay", m.Detail, previous.name), "; "))
	}
	window.exclude(previous.name, age, spec, query, out)
}

func isBad(m *model.Measurement) bool {
	return m.Verdict == model.VerdictFailed || m.Verdict == model.VerdictInconclusive
}

// exclude corrects a bad measurement whose window reaches back to something that ended age ago. It repeats the query with a window that
// covers only the time since, so that a change that is bad itself fails without a wait. A success there is no evidence, because a limit may
// be meant for the whole window; a burn rate is a ratio, and is exempt from that.
func (w queryWindow) exclude(earlier string, age time.Duration, spec *model.Metric, query metricQuery, out *model.MetricMeasured) {
	if w.length == 0 || age >= w.length {
		return
	}
	m := &out.Measurement
	if age >= time.Second && w.canShorten() {
		shortened, own := w.shorten(age.Truncate(time.Second)), model.MetricMeasured{Run: out.Run, Index: out.Index}
		shortened.NoData = "" // a short window may lack samples, which shows nothing
		query(&shortened, age, &own)
		switch v := own.Measurement.Verdict; {
		case v == m.Verdict, v == model.VerdictInconclusive, v == model.VerdictSuccessful && spec.BurnRate != nil:
			*out = own
			return
		case v == model.VerdictFailed: // the milder verdict of the whole window applies
			return
		}
	}
	m.Verdict, m.StableUnhealthy, m.Detail = model.VerdictUndecided, false, "the result includes "+earlier
}

func (w queryWindow) canShorten() bool { return w.length > 0 && w.shorten != nil }

// queryWindow is how far back a metric looks.
type queryWindow struct {
	length  time.Duration                       // 0 if the metric does not state it
	shorten func(to time.Duration) model.Metric // returns the metric with a shorter window; nil if that is impossible
}

var (
	promQLRange    = regexp.MustCompile(`\[\s*(\w+)\s*\]`)
	promQLSubquery = regexp.MustCompile(`\[\s*(\w+)\s*:\s*\w*\s*\]`)
	timeOffset     = regexp.MustCompile(`\{\{\s*time\.\w+\s*-\s*([^{}\s]+)\s*\}\}`)
)

// queryWindowOf returns the window of a metric. Of several ranges it takes the shortest, because the longer ones are usually baselines.
func queryWindowOf(planArgs map[string]string, spec *model.Metric) queryWindow {
	args := newArgumentReplacer(map[string]string{}, planArgs)
	switch {
	case spec.BurnRate != nil:
		return queryWindow{longestBurnWindow, func(time.Duration) model.Metric { return *spec }} // measureBurnRate limits each window
	case spec.Prometheus != nil:
		query := args.Replace(spec.Prometheus.Query)
		ranges := durationPattern{promQLRange, parsePromQLDuration}
		length := ranges.shortest(query)
		if outer := (durationPattern{promQLSubquery, parsePromQLDuration}).shortest(query); outer > 0 {
			return queryWindow{length: length + outer}
		}
		return queryWindow{length, func(to time.Duration) model.Metric {
			m, p := *spec, *spec.Prometheus
			p.Query, m.Prometheus = ranges.replace(query, length, to), &p
			return m
		}}
	case spec.Web != nil:
		url, path, body := args.Replace(spec.Web.URL), args.Replace(spec.Web.Path), args.Replace(spec.Web.Body)
		offsets := durationPattern{timeOffset, duration.Parse}
		length := offsets.shortest(url + path + body)
		return queryWindow{length, func(to time.Duration) model.Metric {
			m, w := *spec, *spec.Web
			w.URL, w.Path, w.Body = offsets.replace(url, length, to), offsets.replace(path, length, to), offsets.replace(body, length, to)
			m.Web = &w
			return m
		}}
	}
	return queryWindow{}
}

// durationPattern finds durations in a query. They are the first group of the pattern.
type durationPattern struct {
	pattern *regexp.Regexp
	parse   func(string) (time.Duration, error)
}

// shortest returns the shortest positive duration, or 0. It skips matches that are no duration, such as a class in a regular expression.
func (p durationPattern) shortest(query string) (shortest time.Duration) {
	for _, match := range p.pattern.FindAllStringSubmatch(query, -1) {
		if d, err := p.parse(match[1]); err == nil && d > 0 {
			shortest = min(d, cmp.Or(shortest, d))
		}
	}
	return shortest
}

// replace replaces every occurrence of one duration.
func (p durationPattern) replace(query string, from, to time.Duration) string {
	return p.pattern.ReplaceAllStringFunc(query, func(match string) string {
		text := p.pattern.FindStringSubmatch(match)[1]
		if d, err := p.parse(text); err != nil || d != from {
			return match
		}
		return strings.Replace(match, text, formatSeconds(to), 1)
	})
}

func parsePromQLDuration(text string) (time.Duration, error) {
	d, err := prometheus.ParseDuration(text)
	return time.Duration(d), err
}

func formatSeconds(d time.Duration) string { return fmt.Sprintf("%ds", d/time.Second) }
