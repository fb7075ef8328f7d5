package cluster

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics are the counters and histograms of a node. Gauges are read when they are scraped.
type metrics struct {
	fsync     *prometheus.HistogramVec // durable writes, by operation
	apply     prometheus.Histogram     // batches of committed entries
	unknown   prometheus.Counter       // writes that ended in UNKNOWN_OUTCOME
	fenced    prometheus.Counter       // moves that a rollout controller decided in an earlier term
	abandoned prometheus.Gauge         // see Node.await
	offset    prometheus.Gauge         // see peers.clockCorrection
	restarts  prometheus.Counter       // see raftRunner.restartRaft
}

func newMetrics() *metrics {
	buckets := prometheus.ExponentialBuckets(0.00005, 2, 17) // 50 µs to 3.3 s
	return &metrics{
		fsync: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "hoist_fsync_duration_seconds",
			Help: "Time of one durable write of the log store. Above 0.25 s the disk slows all writes down: let another server lead, or use a faster disk.", Buckets: buckets}, []string{"op"}),
		apply: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "hoist_apply_duration_seconds",
			Help: "Time to apply and publish one batch of committed entries. It is the part of a write that flags cost: if it grows, write less at once.", Buckets: buckets}),
		unknown: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hoist_unknown_outcome_total",
			Help: "Writes whose caller was told that the outcome is unknown. If it grows without changes of the leader, look at the network between servers."}),
		fenced: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hoist_fenced_total", Help: "Moves of a former leader that were refused. Nothing to do: this keeps a server that was cut off from deciding."}),
		abandoned: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "hoist_raft_abandoned_futures", Help: "Operations inside raft whose caller stopped waiting. If it does not return to 0, the disk hangs: restart the server."}),
		offset: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "hoist_clock_offset_seconds",
			Help: "Median of the peers' wall clocks minus this server's. Beyond 1 s repair the time synchronisation: schedules follow the leader's clock."}),
		restarts: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hoist_raft_restarts_total",
			Help: "Times raft was started anew inside this process, because its log differed from the leader's. More than one after a fault: check the disk."}),
	}
}

// register adds all metrics to r. Without r they are kept, but nobody reads them.
func (n startup) register(r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	gauge := func(name, help string, read func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read)
	}
	truth := func(b bool) float64 {
		if b {
			return 1
		}
		return 0
	}
	n.collectors = []prometheus.Collector{
		newMemberMetrics(n.Node),
		n.metrics.fsync, n.metrics.apply, n.metrics.unknown, n.metrics.fenced, n.metrics.abandoned, n.metrics.offset, n.metrics.restarts,
		gauge("hoist_raft_term",
			"Term of raft, which grows with each election. If it keeps growing, look at the network between servers and at their load.",
			func() float64 { return float64(n.raft().CurrentTerm()) }),
		gauge("hoist_raft_commit_index",
			"Highest index known to be committed. Compare it with hoist_raft_applied_index: the difference is not served yet.",
			func() float64 { return float64(n.raft().CommitIndex()) }),
		gauge("hoist_raft_applied_index",
			"Revision of the local state. A server whose figure stands still while others' grow is cut off or overloaded.",
			func() float64 { return float64(n.cfg.Store.State().Index()) }),
		gauge("hoist_raft_is_leader",
			"1 while this server leads. Exactly one server should.",
			func() float64 { return truth(n.lead.Load() != nil) }),
		gauge("hoist_raft_has_leader",
			"1 while this server knows a leader. 0 on every server: nobody can write, so start the servers that are missing.",
			func() float64 { _, id := n.raft().LeaderWithID(); return truth(id != "") }),
		gauge("hoist_disk_free_bytes",
			"Space free on the disk of the data directory. Make room before it is below disk_reserve or 5 %: then the server takes no writes.",
			func() float64 { return float64(n.space.free.Load()) }),
		gauge("hoist_disk_size_bytes",
			"Size of the disk of the data directory; 0: not known. It is there to compare hoist_disk_free_bytes with.",
			func() float64 { return float64(n.space.size.Load()) }),
		gauge("hoist_disk_full",
			"1 while the disk is too full to take writes. Free some space; no restart is needed.",
			func() float64 { return truth(n.space.full.Load()) }),
		gauge("hoist_event_files_bytes",
			"Size of the events that experiments and rollouts still need. Near 4 GiB end the oldest that nobody needs: then there is no room for new ones.",
			func() float64 {
				if j := n.events.Load(); j != nil {
					return float64(j.Size())
				}
				return 0
			}),
		gauge("hoist_state_age_seconds",
			"Time since this server knew that its state was current. Above 30 s it serves old flags: look at its connection to the leader.",
			func() float64 { return n.Age().Seconds() }),
		gauge("hoist_snapshot_age_seconds",
			"Time since the newest snapshot of the log. It may be old where little is written; with many writes an old one means a long start.",
			func() float64 { return n.machine.snapshotAge().Seconds() }),
	}
	for _, c := range n.collectors {
		if err := r.Register(c); err != nil {
			n.unregister(r)
			return errors.Join(errors.New("the metrics of another server are registered already: use one registry for each"), err)
		}
	}
	return nil
}

func (n *Node) unregister(r prometheus.Registerer) {
	if r == nil {
		return
	}
	for _, c := range n.collectors {
		r.Unregister(c)
	}
}
