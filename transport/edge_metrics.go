package transport

import "github.com/prometheus/client_golang/prometheus"

// edgeCollector exports the status of an edge's replicas. It reads the values at scrape time.
type edgeCollector struct {
	edge                     *edge
	age, revision, connected *prometheus.Desc
}

func newEdgeCollector(e *edge) *edgeCollector {
	describe := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"tenant", "environment"}, nil)
	}
	return &edgeCollector{
		edge: e,
		age: describe(
			"hoist_edge_age_seconds",
			"Time since the served data was last confirmed as current. Above 30 s the edge serves stale flags: check its upstreams and its token.",
		),
		revision: describe("hoist_edge_revision",
			"Revision that the edge has applied. Compare it with hoist_raft_applied_index of the upstream."),
		connected: describe("hoist_edge_connected",
			"1 while the stream from the upstream is connected. If it stays 0, the edge's log has the reason."),
	}
}

// Describe implements prometheus.Collector.
func (c *edgeCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.age, c.revision, c.connected} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c *edgeCollector) Collect(out chan<- prometheus.Metric) {
	for _, scope := range c.edge.order {
		s := c.edge.replicas[scope].Status()
		connected := 0.0
		if s.Connected {
			connected = 1
		}
		gauge := func(d *prometheus.Desc, value float64) {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, scope.Tenant, scope.Environment)
		}
		gauge(c.age, s.Age().Seconds())
		gauge(c.revision, float64(s.Revision))
		gauge(c.connected, connected)
	}
}
