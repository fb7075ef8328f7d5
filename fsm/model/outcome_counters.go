package model

import (
	"regexp"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Counters are two Prometheus counters whose ratio is the rate of a metric. They count requests, not users.
type Counters struct {
	Address string `json:"address,omitempty"` // URL of the Prometheus server.
	// Name of a metric source, which is a URL with credentials in the servers' metrics_file. Set it instead of `address`.
	Source string `json:"source,omitempty"`
	// Counter of the requests in which the measured event occurred, such as sum by (variant) (errors_total).
	Events Counter `json:"events"`
	// Counter of all requests, such as sum by (variant) (requests_total).
	Total Counter `json:"total"`
}

// Counter is a query of the form sum by (variant) (requests_total{job="shop"}), where the label holds a variant key. No other form is
// accepted, because a counter's increase must be computed per series, before summing.
type Counter string

// labelMatchers matches a PromQL label selector in braces. Quoted values may contain any character.
const labelMatchers = `\{(?:[^{}"']|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')*\}`

// counterPattern accepts the by clause before or after the selector, as PromQL does.
var counterPattern = regexp.MustCompile(`^\s*sum\s*(?:by\s*\(\s*(\w+)\s*\)\s*)?\(\s*([\w:]*\s*(?:` +
	labelMatchers + `)?)\s*\)\s*(?:by\s*\(\s*(\w+)\s*\)\s*)?$`)

// Parts returns the variant label and the series selector, or false if the query has an unsupported form.
func (c Counter) Parts() (label, series string, ok bool) {
	found := counterPattern.FindStringSubmatch(string(c))
	if found == nil {
		return "", "", false
	}
	return found[1] + found[3], found[2], found[2] != "" && (found[1] == "") != (found[3] == "")
}

// For substitutes the {{args.NAME}} placeholders, which let several experiments share one metric.
func (c Counter) For(environment, experiment, flag string) Counter {
	return Counter(strings.NewReplacer("{{args.environment}}", environment, "{{args.experiment}}", experiment, "{{args.flag}}", flag).
		Replace(string(c)))
}

// PerUser reports whether hoist computes the metric per user from events. Otherwise it comes from Prometheus.
func (m *OutcomeMetric) PerUser() bool { return m.Prometheus == Counters{} }

// checkCounters validates a metric that comes from Prometheus.
func (m *OutcomeMetric) checkCounters() evaluator.Problems {
	c := &planChecker{}
	c.checkEndpoint("/prometheus", "address", m.Prometheus.Address, m.Prometheus.Source)
	c.problems = append(c.problems, CheckText("/prometheus/address", m.Prometheus.Address, MaxReason)...)
	counter := func(at string, query Counter) {
		c.problems = append(c.problems, CheckText(at, string(query), MaxReason)...)
		if _, _, ok := query.Parts(); !ok {
			c.add(at, "metric.counter",
				`write a counter by variant, without rate or increase: sum by (variant) (requests_total{job="shop"})`)
		} else if strings.Contains(string(query.For("", "", "")), "{{") {
			c.add(at, "metric.counter", "the only arguments are {{args.flag}}, {{args.experiment}} and {{args.environment}}")
		}
	}
	counter("/prometheus/events", m.Prometheus.Events)
	counter("/prometheus/total", m.Prometheus.Total)
	if m.Kind != OutcomeRate {
		c.add("/kind", "metric.kind", "counters give a rate only; for latency, count the requests in one bucket of a histogram")
	}
	if m.Event != "" {
		c.add("/event", "metric.source", "a metric has either an event or prometheus; remove one of them")
	}
	if m.Window != 0 {
		c.add("/window", "metric.window", "Prometheus counters do not identify users, so a window does not apply; remove it")
	}
	return c.problems
}
