package metrics

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// A change is exported for long enough to be scraped. The limits bound the number of series.
const (
	changeExportedFor  = 5 * time.Minute
	maxExportedChanges = 100
	maxScannedEvents   = 2000
)

var flagChangeDesc = prometheus.NewDesc(
	"hoist_flag_change_timestamp_seconds",
	"Time of a change to a flag, for annotations in Grafana. The newest 100 changes are exported for five minutes. Every server reports the same, so aggregate with max.",
	[]string{"tenant", "environment", "flag", "action", "revision"},
	nil,
)

// FlagChanges returns a collector with one series for each recent audit event of a flag or of its rollout.
func FlagChanges(store *fsm.Store) prometheus.Collector { return flagChanges{store} }

type flagChanges struct{ store *fsm.Store }

// Describe implements prometheus.Collector.
func (flagChanges) Describe(out chan<- *prometheus.Desc) { out <- flagChangeDesc }

// Collect implements prometheus.Collector.
func (c flagChanges) Collect(out chan<- prometheus.Metric) {
	state := c.store.State()
	newest, _ := state.AuditHead()
	since := time.Now().Add(-changeExportedFor).UnixMilli()
	exported := map[[5]string]bool{}
	for _, event := range slices.Backward(state.Audit(newest-min(newest, maxScannedEvents), maxScannedEvents)) {
		if event.At < since || len(exported) == maxExportedChanges {
			return
		}
		flag := changedFlag(state, &event)
		labels := [5]string{event.Tenant, event.Environment, flag, event.Verb, strconv.FormatUint(event.Index, 10)}
		if flag != "" && !exported[labels] {
			exported[labels] = true
			out <- prometheus.MustNewConstMetric(flagChangeDesc, prometheus.GaugeValue, float64(event.At)/1000, labels[:]...)
		}
	}
}

// changedFlag returns the key of the flag that an audit event is about, or "".
func changedFlag(state *fsm.State, event *model.Audit) string {
	switch kind, key, _ := strings.Cut(event.Target, "/"); model.ObjectKind(kind) {
	case model.ObjectFlag:
		return key
	case model.ObjectRollout:
		if env, ok := state.Environment(event.Tenant, event.Environment); ok {
			if r, ok := env.Rollout(key); ok {
				return r.Flag
			}
		}
	}
	return ""
}
