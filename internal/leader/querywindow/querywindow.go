// Package querywindow finds how far back the query of a metric looks, and rewrites the query for a shorter window.
package querywindow

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	prometheus "github.com/prometheus/common/model"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/duration"
)

const (
	longestBurnWindow  = 6 * time.Hour    // of the short windows of a burn rate
	presumedWindow     = 5 * time.Minute  // of a query that states none
	longestNamedWindow = 10 * time.Minute // a name is too little reason to delay a revert for longer
)

// Window is how far back a metric looks.
type Window struct {
	Length  time.Duration                       // 0 if the metric does not state it
	Shorten func(to time.Duration) model.Metric // returns the metric with a shorter window; nil if that is impossible

	// Delay is how long ago the window ends, as with a PromQL offset. Length includes it, and such a window cannot be shortened.
	Delay time.Duration

	// IsPrecomputed is set for a subquery, for a window with a Delay, and for a series with a colon in its name, which Prometheus reserves
	// for recording rules.
	IsPrecomputed bool
	// IsAverage is set for a Prometheus query whose value does not grow with its window, such as a ratio or a rate. Its results for
	// windows of different lengths can be compared. Any other metric may be a count.
	IsAverage bool

	named time.Duration // the window in the name of a recording rule, as in job:errors:ratio5m, or 0
}

// CanShorten reports whether the metric can be measured over a shorter window.
func (w Window) CanShorten() bool { return w.Length > 0 && w.Shorten != nil }

// PresumedLength returns the length of the window. Without a range, that is the length in the name of a recording rule, or a usual one.
func (w Window) PresumedLength() time.Duration {
	return cmp.Or(w.Length, min(w.named, longestNamedWindow), presumedWindow)
}

// textPattern matches the strings and comments of PromQL.
const textPattern = `"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\x60[^\x60]*\x60|#.*`

var (
	promQLRange     = regexp.MustCompile(textPattern + `|\[\s*([\w.]+)\s*\]`)
	promQLSubquery  = regexp.MustCompile(`\[\s*(\w+)\s*:\s*\w*\s*\]`)
	promQLText      = regexp.MustCompile(textPattern)
	promQLRuleName  = regexp.MustCompile(`:\w*?(\d+[smhd])(?:\b|_)`)
	promQLRuleRange = regexp.MustCompile(`:\w*\d[smhd](_\w*)?\s*(\{[^}]*\})?\s*\[`) // a range over a rule that names its window
	promQLRuleGauge = regexp.MustCompile(`_over_time\s*\(\s*\w*:`)                  // a range over a rule that is no counter
	promQLCount     = regexp.MustCompile(`\b(increase|delta|changes|resets|(sum|count|min|max)_over_time)\b`)
	promQLRatio     = regexp.MustCompile(`(?s)\].*/.*\[`)
	timeNow         = regexp.MustCompile(`\{\{\s*time\.\w+\s*(-\s*0[a-z]*\s*)?\}\}`)
	timeOffset      = regexp.MustCompile(`\{\{\s*time\.\w+\s*-\s*([^{}\s]+)\s*\}\}`)
)

// Of returns the window of a metric. Of several ranges it takes the shortest, because the longer ones are usually baselines.
func Of(planArgs map[string]string, spec *model.Metric) Window {
	args := NewArgumentReplacer(map[string]string{}, planArgs)
	switch {
	case spec.BurnRate != nil:
		return Window{Length: longestBurnWindow, Shorten: func(time.Duration) model.Metric { return *spec }} // its caller shortens it
	case spec.Prometheus != nil:
		query := args.Replace(spec.Prometheus.Query)
		ranges := durationPattern{promQLRange, ParsePromQLDuration}
		length := ranges.shortest(query)
		code := promQLText.ReplaceAllString(query, "")
		named := durationPattern{promQLRuleName, ParsePromQLDuration}.shortest(promQLSubquery.ReplaceAllString(code, ""))
		outer := durationPattern{promQLSubquery, ParsePromQLDuration}.shortest(query)
		isOverRule := promQLRuleRange.MatchString(code) || promQLRuleGauge.MatchString(code)
		if isOverRule {
			named = cmp.Or(named, presumedWindow)
		}
		if delay, _ := scanSelectors(code); outer > 0 || isOverRule || delay > 0 {
			if length += outer + min(named, longestNamedWindow); strings.Contains(code, ":") {
				length = cmp.Or(length, presumedWindow)
			}
			return Window{Length: length + delay, Delay: delay, IsPrecomputed: true}
		}
		w := Window{Length: length, IsPrecomputed: strings.Contains(code, ":"), named: named}
		w.IsAverage = !promQLCount.MatchString(code) || promQLRatio.MatchString(code)
		w.Shorten = func(to time.Duration) model.Metric {
			m, p := *spec, *spec.Prometheus
			p.Query, m.Prometheus = ranges.replace(query, length, to), &p
			return m
		}
		return w
	case spec.Web != nil:
		url, path, body := args.Replace(spec.Web.URL), args.Replace(spec.Web.Path), args.Replace(spec.Web.Body)
		offsets := durationPattern{timeOffset, duration.Parse}
		length := offsets.shortest(url + path + body)
		if start := offsets.shortestAbove(url+path+body, length); start > 0 && !timeNow.MatchString(url+path+body) {
			return Window{Length: start, Delay: length, IsPrecomputed: true}
		}
		return Window{Length: length, Shorten: func(to time.Duration) model.Metric {
			m, w := *spec, *spec.Web
			w.URL, w.Path, w.Body = offsets.replace(url, length, to), offsets.replace(path, length, to), offsets.replace(body, length, to)
			m.Web = &w
			return m
		}}
	}
	return Window{}
}

// durationPattern finds durations in a query. They are the first group of the pattern.
type durationPattern struct {
	pattern *regexp.Regexp
	parse   func(string) (time.Duration, error)
}

// shortest returns the shortest positive duration, or 0. It skips matches that are no duration, such as a class in a regular expression.
func (p durationPattern) shortest(query string) time.Duration { return p.shortestAbove(query, 0) }

func (p durationPattern) shortestAbove(query string, limit time.Duration) (shortest time.Duration) {
	for _, match := range p.pattern.FindAllStringSubmatch(query, -1) {
		if d, err := p.parse(match[1]); err == nil && d > limit {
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
		return strings.Replace(match, text, FormatSeconds(to), 1)
	})
}

// ParsePromQLDuration parses a duration of PromQL, such as 5m, 1d, or 300 for that many seconds.
func ParsePromQLDuration(text string) (time.Duration, error) {
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && seconds >= 0 && seconds < math.MaxInt32 {
		return time.Duration(seconds * float64(time.Second)), nil
	}
	d, err := prometheus.ParseDuration(text)
	return time.Duration(d), err
}

// FormatSeconds returns a duration in whole seconds, such as 90s.
func FormatSeconds(d time.Duration) string { return fmt.Sprintf("%ds", d/time.Second) }

// NewArgumentReplacer adds a plan's own arguments to the built-in values, and returns their replacer.
func NewArgumentReplacer(values, args map[string]string) *strings.Replacer {
	for name, value := range args {
		values[name] = value
	}
	var pairs []string
	for name, value := range values {
		pairs = append(pairs, "{{args."+name+"}}", value, "{{ args."+name+" }}", value)
	}
	return strings.NewReplacer(pairs...)
}
