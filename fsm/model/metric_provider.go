package model

import (
	"cmp"
	"strings"
)

// MetricProvider describes the provider of one metric, with the metric's settings for it. Arguments are not yet substituted.
type MetricProvider struct {
	Name string // of the provider's field in a plan, and its label in the servers' metrics

	Address   string   // URL that the leader queries, possibly with SourceScheme; empty if the servers collect the data themselves
	Query     string   // empty if the address is the whole request
	JSONPath  string   // selects the result in the response
	Timeout   Duration // of one request, with the default applied
	Templates []string // all settings that may contain {{args.NAME}}

	Post        bool   // the plan asks for a POST request, which metrics_file must allow
	Body        string // of that request
	ContentType string // of Body

	Unscoped   bool // the request covers all users instead of one cohort
	OwnVerdict bool // the metric needs no condition
}

// providerDescriptor is one row of metricProviders.
type providerDescriptor struct {
	name  string
	isSet func(*Metric) bool
	// except for Name; only called if isSet, like validate
	describe func(*Metric) MetricProvider
	validate func(c *planChecker, at string, m *Metric)
}

// metricProviders lists all providers; ARCHITECTURE.md explains how to add one. Problems are part of the state hash, so
// the order of the rows and the messages of released rows must not change.
var metricProviders = []providerDescriptor{
	{
		name:  "prometheus",
		isSet: func(m *Metric) bool { return m.Prometheus != nil },
		describe: func(m *Metric) MetricProvider {
			p := m.Prometheus
			return MetricProvider{
				Address:   endpointAddress(p.Address, p.Source),
				Query:     p.Query,
				Timeout:   cmp.Or(p.Timeout, 30_000),
				Templates: []string{endpointAddress(p.Address, p.Source), p.Query},
				Unscoped:  !selectsCohort(p.Query),
			}
		},
		validate: func(c *planChecker, at string, m *Metric) {
			c.checkEndpoint(at+"/prometheus", "address", m.Prometheus.Address, m.Prometheus.Source)
			c.checkQuery(at+"/prometheus/query", m.Prometheus.Query)
		},
	},
	{
		name:     "traffic",
		isSet:    func(m *Metric) bool { return m.Traffic != nil },
		describe: func(*Metric) MetricProvider { return MetricProvider{} },
		validate: (*planChecker).checkTraffic,
	},
	{
		name:     "web",
		isSet:    func(m *Metric) bool { return m.Web != nil },
		describe: func(m *Metric) MetricProvider { return m.Web.describe() },
		validate: func(c *planChecker, at string, m *Metric) { c.checkWeb(at+"/web", m.Web) },
	},
	{
		name:  "burnRate",
		isSet: func(m *Metric) bool { return m.BurnRate != nil },
		describe: func(m *Metric) MetricProvider {
			b := m.BurnRate
			return MetricProvider{
				Address:    endpointAddress(b.Address, b.Source),
				Timeout:    cmp.Or(b.Timeout, 30_000),
				Templates:  []string{b.Address, b.Bad, b.Total},
				Unscoped:   !selectsCohort(b.Bad),
				OwnVerdict: true,
			}
		},
		validate: (*planChecker).checkBurnRate,
	},
	{
		name:     "outcomes",
		isSet:    func(m *Metric) bool { return m.Outcomes != nil },
		describe: func(*Metric) MetricProvider { return MetricProvider{OwnVerdict: true} },
		validate: (*planChecker).checkOutcomes,
	},
	{
		name:     "requests",
		isSet:    func(m *Metric) bool { return m.Requests != nil },
		describe: func(*Metric) MetricProvider { return MetricProvider{OwnVerdict: true} },
		validate: (*planChecker).checkRequests,
	},
}

func selectsCohort(template string) bool {
	return strings.Contains(template, "{{args.cohort}}") || strings.Contains(template, "{{args.candidate}}")
}

// MetricProviderNames returns the names of all providers.
func MetricProviderNames() []string {
	var names []string
	for _, d := range metricProviders {
		names = append(names, d.name)
	}
	return names
}

// Provider returns the provider of a valid metric, and the zero value for a metric without one.
func (m *Metric) Provider() MetricProvider {
	if all := m.providers(); len(all) > 0 {
		return all[0]
	}
	return MetricProvider{}
}

// providers returns every provider that is set. A valid metric has exactly one.
func (m *Metric) providers() (set []MetricProvider) {
	for _, d := range metricProviders {
		if d.isSet(m) {
			p := d.describe(m)
			p.Name = d.name
			set = append(set, p)
		}
	}
	return set
}
