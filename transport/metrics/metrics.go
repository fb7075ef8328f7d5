// Package metrics holds the metrics of a server: evaluations, calls, streams, and how fast changes arrive.
package metrics

import (
	"errors"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// API is a way in, as metrics name it.
type API int

const (
	OFREP API = iota
	Connect
	Watch
	Decision
	Flagd
	APIs // their number
)

func (d API) String() string { return [...]string{"ofrep", "connect", "watch", "decision", "flagd"}[d] }

// Set is all metrics of a server. The label of an API is called door, an earlier name for it: dashboards and alerts use that.
type Set struct {
	evaluations *prometheus.CounterVec
	duration    *prometheus.HistogramVec
	Requests    *prometheus.CounterVec
	Latency     *prometheus.HistogramVec
	Streams     *prometheus.GaugeVec
	LeftOut     *prometheus.GaugeVec     // flags that the protocol of another system cannot say
	lag         prometheus.Histogram     // revisions that followers are behind
	propagation *prometheus.HistogramVec // how long a change takes to be encoded, and until clients are told

	OFREPDuration   prometheus.Observer // these four are found once, so that the hot path looks up no labels
	EvaluateLatency prometheus.Observer
	published       prometheus.Observer
	Notified        prometheus.Observer
}

// SampleEvery is the share of evaluations that are timed: reading the clock twice would cost more than evaluating.
const SampleEvery = 64

// New registers all metrics of a server. Buckets begin where a good value lies: 50 ns for an evaluation, 0.1 ms for a call, 1 ms
// for a change to arrive.
func New(registry prometheus.Registerer, version string) (*Set, error) {
	m := &Set{
		evaluations: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hoist_evaluations_total",
			Help: "Evaluations answered by this server. Many with the reason ERROR: a program asks for a flag that is missing or of another type."}, []string{"tenant", "environment", "reason", "door"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "hoist_evaluation_duration_seconds", Help: "Time inside the evaluator; one in 64 single evaluations is timed. Above 0.1 ms look for flags with very many rules.",
			Buckets: prometheus.ExponentialBuckets(50e-9, 4, 12)}, []string{"door"}),
		Requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hoist_rpc_requests_total",
			Help: "Finished calls. The code says who has to act: unavailable and internal the operator, most others the caller."}, []string{"procedure", "code"}),
		Latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "hoist_rpc_duration_seconds", Help: "Duration of unary calls. Writes include the disks of a majority: compare with hoist_fsync_duration_seconds.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 3, 11)}, []string{"procedure"}),
		Streams: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "hoist_streams", Help: "Open streams. Each one takes some memory: spread them over servers or edges when memory is short."}, []string{"door"}),
		LeftOut: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "hoist_flags_left_out",
			Help: "Flags that clients of flagd or Unleash were last not sent, so that they use the default in their code. The log says why."}, []string{"tenant", "environment", "protocol"}),
		lag: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "hoist_stream_lag_revisions", Help: "How many revisions a follower was behind when it was given a difference. Many: it reads slowly, or was away.",
			Buckets: []float64{0, 1, 2, 5, 10, 50, 250, 1000, 10000}}),
		propagation: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "hoist_propagation_seconds", Help: "Time from the leader's write until the stage on this server, by the clocks of both. If it is long, compare the clocks first, then the load.",
			Buckets: prometheus.ExponentialBuckets(0.001, 2, 14)}, []string{"stage"}),
	}
	m.OFREPDuration = m.duration.WithLabelValues(OFREP.String())
	m.EvaluateLatency = m.Latency.WithLabelValues(hoistv1connect.EvaluationServiceEvaluateProcedure)
	m.published = m.propagation.WithLabelValues("encoded")
	m.Notified = m.propagation.WithLabelValues("notified")
	build := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "hoist_build_info", Help: "The build of this process; always 1. Several versions at once: an upgrade is not finished.",
		ConstLabels: prometheus.Labels{"version": version, "go": runtime.Version()}}, func() float64 { return 1 })
	var failed []error
	for _, c := range []prometheus.Collector{m.evaluations, m.duration, m.Requests, m.Latency, m.Streams, m.LeftOut, m.lag, m.propagation, build} {
		failed = append(failed, registry.Register(c))
	}
	return m, errors.Join(failed...)
}

// reasons are the labels of Counters.
var reasons = [countReasons]evaluator.Reason{
	countStatic: evaluator.ReasonStatic, countDefault: evaluator.ReasonDefault, countMatch: evaluator.ReasonTargetingMatch,
	countSplit: evaluator.ReasonSplit, countDisabled: evaluator.ReasonDisabled,
	countPrerequisite: evaluator.ReasonPrerequisiteFailed, countFailed: evaluator.ReasonError,
}

// Reasons are the counters of one API in one environment.
func (m *Set) Reasons(scope fsm.Scope, d API) (c Counters) {
	for i, r := range reasons {
		c[i] = m.evaluations.WithLabelValues(scope.Tenant, scope.Environment, string(r), d.String())
	}
	return c
}

// Forget removes the series of a deleted environment.
func (m *Set) Forget(scope fsm.Scope) {
	for api := range APIs {
		for _, r := range reasons { // one by one: a partial match reads the series of all environments
			m.evaluations.DeleteLabelValues(scope.Tenant, scope.Environment, string(r), api.String())
		}
	}
	m.LeftOut.DeletePartialMatch(prometheus.Labels{"tenant": scope.Tenant, "environment": scope.Environment})
}

// Published implements stream.Observer.
func (m *Set) Published(since time.Duration) { m.published.Observe(since.Seconds()) }

// Sent implements stream.Observer.
func (m *Set) Sent(lag uint64) { m.lag.Observe(float64(lag)) }

// The counters of one API, by reason.
const (
	countStatic = iota
	countDefault
	countMatch
	countSplit
	countDisabled
	countPrerequisite
	countFailed
	countReasons // their number
)

// Counters are the counters of one API by reason.
type Counters [countReasons]prometheus.Counter

// Tally counts evaluations by reason before they are added to counters that all requests share.
type Tally [countReasons]int

// Counted is the counter that a result belongs to.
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

// Count notes one evaluation.
func (c *Counters) Count(r evaluator.Reason, code evaluator.ErrorCode) {
	c[Counted(r, code)].Inc()
}

// Add notes many.
func (c *Counters) Add(t *Tally) {
	for i, n := range t {
		if n > 0 {
			c[i].Add(float64(n))
		}
	}
}
