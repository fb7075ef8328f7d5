// Package metrics defines a server's Prometheus metrics for evaluations, calls, streams and propagation latency.
package metrics

import (
	"errors"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// API identifies an evaluation protocol in metric labels.
type API int

const (
	OFREP API = iota
	Connect
	Watch
	Decision
	Flagd
	APIs // number of APIs
)

func (a API) String() string { return [...]string{"ofrep", "connect", "watch", "decision", "flagd"}[a] }

// Set holds all metrics of a server. The label for the API is named "door", which is kept for compatibility with dashboards and alerts.
type Set struct {
	evaluations *prometheus.CounterVec
	duration    *prometheus.HistogramVec
	Requests    *prometheus.CounterVec
	Latency     *prometheus.HistogramVec
	Streams     *prometheus.GaugeVec
	LeftOut     *prometheus.GaugeVec     // flags that a flagd or Unleash translation omits
	lag         prometheus.Histogram     // subscriber lag in revisions
	propagation *prometheus.HistogramVec // time until a change is encoded, and until clients are notified

	OFREPDuration   prometheus.Observer // these four are resolved once, to avoid label lookups on the hot path
	EvaluateLatency prometheus.Observer
	published       prometheus.Observer
	Notified        prometheus.Observer
}

// SampleEvery is the sampling interval for timing evaluations. Reading the clock twice costs more than an evaluation.
const SampleEvery = 64

// New registers all metrics of a server. Histogram buckets start at typical fast values: 50 ns for an evaluation, 0.1 ms for a call and 1
// ms for propagation.
func New(registry prometheus.Registerer, version string) (*Set, error) {
	m := &Set{
		evaluations: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hoist_evaluations_total",
			Help: "Evaluations served by this server. A high count with the reason ERROR means that an application evaluates a flag that is missing or has another type.",
		}, []string{"tenant", "environment", "reason", "door"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hoist_evaluation_duration_seconds",
			Help:    "Time inside the evaluator; one in 64 single evaluations is timed. Above 0.1 ms look for flags with very many rules.",
			Buckets: prometheus.ExponentialBuckets(50e-9, 4, 12),
		}, []string{"door"}),
		Requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hoist_rpc_requests_total",
			Help: "Finished calls by result code. unavailable and internal indicate server problems; most other codes indicate caller errors.",
		}, []string{"procedure", "code"}),
		Latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hoist_rpc_duration_seconds",
			Help:    "Duration of unary calls. Writes include the disk sync of a quorum: compare with hoist_fsync_duration_seconds.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 3, 11),
		}, []string{"procedure"}),
		Streams: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "hoist_streams",
			Help: "Open streams. Each one takes some memory: spread them over servers or edges when memory is short.",
		}, []string{"door"}),
		LeftOut: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "hoist_flags_left_out",
			Help: "Flags omitted from the last document for flagd or Unleash clients, which use their code default instead. The log has the reason.",
		}, []string{"tenant", "environment", "protocol"}),
		lag: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "hoist_stream_lag_revisions",
			Help:    "Revisions by which a subscriber was behind when it received a difference. High values mean that it reads slowly or was disconnected.",
			Buckets: []float64{0, 1, 2, 5, 10, 50, 250, 1000, 10000},
		}),
		propagation: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hoist_propagation_seconds",
			Help:    "Time from the leader's write until the given stage on this server. It spans two clocks, so if it is high, check clock skew first and then load.",
			Buckets: prometheus.ExponentialBuckets(0.001, 2, 14),
		}, []string{"stage"}),
	}
	m.OFREPDuration = m.duration.WithLabelValues(OFREP.String())
	m.EvaluateLatency = m.Latency.WithLabelValues(hoistv1connect.EvaluationServiceEvaluateProcedure)
	m.published = m.propagation.WithLabelValues("encoded")
	m.Notified = m.propagation.WithLabelValues("notified")
	build := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "hoist_build_info",
		Help:        "The build of this process; always 1. Several versions at once mean that an upgrade is in progress.",
		ConstLabels: prometheus.Labels{"version": version, "go": runtime.Version()},
	}, func() float64 { return 1 })
	var failed []error
	collectors := []prometheus.Collector{
		m.evaluations, m.duration, m.Requests, m.Latency, m.Streams, m.LeftOut, m.lag, m.propagation, build,
	}
	for _, c := range collectors {
		failed = append(failed, registry.Register(c))
	}
	return m, errors.Join(failed...)
}

// reasons holds the reason label for each index of Counters.
var reasons = [countReasons]evaluator.Reason{
	countStatic: evaluator.ReasonStatic, countDefault: evaluator.ReasonDefault, countMatch: evaluator.ReasonTargetingMatch,
	countSplit: evaluator.ReasonSplit, countDisabled: evaluator.ReasonDisabled,
	countPrerequisite: evaluator.ReasonPrerequisiteFailed, countFailed: evaluator.ReasonError,
}

// Reasons returns the evaluation counters of one API in one environment.
func (s *Set) Reasons(scope model.Scope, d API) (c Counters) {
	for i, r := range reasons {
		c[i] = s.evaluations.WithLabelValues(scope.Tenant, scope.Environment, string(r), d.String())
	}
	return c
}

// Forget removes the series of a deleted environment.
func (s *Set) Forget(scope model.Scope) {
	for api := range APIs {
		for _, r := range reasons { // delete individually, because a partial match scans the series of all environments
			s.evaluations.DeleteLabelValues(scope.Tenant, scope.Environment, string(r), api.String())
		}
	}
	s.LeftOut.DeletePartialMatch(prometheus.Labels{"tenant": scope.Tenant, "environment": scope.Environment})
}

// Published implements stream.Observer.
func (s *Set) Published(since time.Duration) { s.published.Observe(since.Seconds()) }

// Sent implements stream.Observer.
func (s *Set) Sent(lag uint64) { s.lag.Observe(float64(lag)) }

// Indexes into Counters and Tally.
const (
	countStatic = iota
	countDefault
	countMatch
	countSplit
	countDisabled
	countPrerequisite
	countFailed
	countReasons // number of reasons
)

// Counters are the counters of one API by reason.
type Counters [countReasons]prometheus.Counter

// Tally counts evaluations by reason before they are added to counters that all requests share.
type Tally [countReasons]int

// Counted returns the counter index for a result.
func Counted(r evaluator.Reason, code evaluator.ErrorCode) int {
	if code != "" {
		return countFailed
	}
	switch r {
	case evaluator.ReasonStatic:
		return countStatic
	case evaluator.ReasonDefault:
		return countDefault
	case evaluator.ReasonTargetingMatch:
		return countMatch
	case evaluator.ReasonSplit:
		return countSplit
	case evaluator.ReasonDisabled:
		return countDisabled
	case evaluator.ReasonPrerequisiteFailed:
		return countPrerequisite
	}
	return countFailed
}

// Count records one evaluation.
func (c *Counters) Count(r evaluator.Reason, code evaluator.ErrorCode) {
	c[Counted(r, code)].Inc()
}

// Add adds a tally to the counters.
func (c *Counters) Add(t *Tally) {
	for i, n := range t {
		if n > 0 {
			c[i].Add(float64(n))
		}
	}
}
