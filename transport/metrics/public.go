package metrics

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// publicLabels lists the labels of hoist's metrics that name nothing of a tenant. A new label is confidential until it is added here.
var publicLabels = []string{"code", "door", "go", "member", "op", "phase", "procedure", "provider", "reason", "result", "stage", "verdict",
	"version"}

// WithoutNames returns those metrics of all that name no tenant, environment, flag, token, receiver or source. It adds
// hoist_metrics_withheld, so that a scrape that lacks the other metrics fires an alert.
func WithoutNames(all prometheus.Gatherer) prometheus.Gatherer {
	withheld := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "hoist_metrics_withheld",
		Help: "1: this scrape lacks the metrics with names. Scrape metrics_http, or send a token that may read them.",
	})
	withheld.Set(1)
	marker := prometheus.NewRegistry()
	marker.MustRegister(withheld)
	return prometheus.Gatherers{marker, prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := all.Gather()
		return slices.DeleteFunc(families, hasNames), err
	})}
}

// hasNames reports whether a metric has a confidential label. The libraries and the Go runtime know nothing of tenants.
func hasNames(family *dto.MetricFamily) bool {
	return strings.HasPrefix(family.GetName(), "hoist_") && slices.ContainsFunc(family.GetMetric(), func(m *dto.Metric) bool {
		return slices.ContainsFunc(m.GetLabel(), func(l *dto.LabelPair) bool { return !slices.Contains(publicLabels, l.GetName()) })
	})
}
