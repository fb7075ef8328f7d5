package tokenexpiry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/fsm"
)

var (
	labels     = []string{"tenant", "kind", "id", "name"}
	expiryDesc = prometheus.NewDesc("hoist_token_expiry_timestamp_seconds",
		"Unix time at which a token other than a client token without a successor expires. Every server reports the same.",
		labels, nil)
	renewalDesc = prometheus.NewDesc("hoist_token_renewal_timestamp_seconds",
		"Unix time from which the token is due for renewal: 30 days before its expiry, or later if that is over a quarter of its lifetime.",
		labels, nil)
)

// Collector returns a collector of the times of the Watched tokens.
func Collector(store *fsm.Store) prometheus.Collector { return collector{store} }

type collector struct{ store *fsm.Store }

// Describe implements prometheus.Collector.
func (collector) Describe(out chan<- *prometheus.Desc) {
	out <- expiryDesc
	out <- renewalDesc
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	for _, t := range Watched(c.store.State(), time.Now()) {
		values := []string{t.Tenant, t.Kind.DisplayName(), t.ID, t.Name}
		out <- prometheus.MustNewConstMetric(expiryDesc, prometheus.GaugeValue, float64(t.Expires)/1000, values...)
		out <- prometheus.MustNewConstMetric(renewalDesc, prometheus.GaugeValue, float64(RenewalTime(t))/1000, values...)
	}
}
