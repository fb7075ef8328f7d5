package cluster

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics are the counters and histograms of a node. Gauges are read when they are scraped.
type metrics struct {
	fsync     *prometheus.HistogramVec // latency of durable writes, by operation
	apply     prometheus.Histogram     // latency of applying a batch of committed entries
	unknown   prometheus.Counter       // writes that ended in UNKNOWN_OUTCOME
	fenced    prometheus.Counter       // rejected commands from the rollout controller of an earlier term
	abandoned prometheus.Gauge         // see Node.await
	offset    prometheus.Gauge         // see peerMonitor.majorityTime
	restarts  prometheus.Counter       // see raftRunner.restartRaft
}

func newMetrics() *metrics {
	buckets := prometheus.ExponentialBuckets(0.00005, 2, 17) // 50 µs to 3.3 s
	return &metrics{
		fsync: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "hoist_fsync_duration_seconds",
			Help:    "Latency of one durable write to the log store. Above 0.25 s the disk slows all writes down: transfer leadership, or use a faster disk.",
			Buckets: buckets,
		}, []string{"op"}),
		apply: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "hoist_apply_duration_seconds",
			Help:    "Time to apply and publish one batch of committed entries. It depends on the flags that are written: if it grows, make smaller writes.",
			Buckets: buckets,
		}),
		unknown: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hoist_unknown_outcome_total",
			Help: "Writes that failed with UNKNOWN_OUTCOME. If it grows without leader changes, check the network between servers."}),
		fenced: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hoist_fenced_total",
			Help: "Outdated writes that were rejected: rollout transitions from a deposed leader, and late kills. No action is needed.",
		}),
		abandoned: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "hoist_raft_abandoned_futures",
			Help: "Raft operations whose caller stopped waiting. If it does not return to 0, the disk hangs: restart the server."}),
		offset: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "hoist_clock_offset_seconds",
			Help: "The time of a majority of the voters' wall clocks minus this server's. Beyond 1 s, repair the time synchronization.",
		}),
		restarts: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "hoist_raft_restarts_total",
			Help: "In-process Raft restarts after the log diverged from the leader's, or a leadership transfer hung. If there is more than one after a fault, check the disk.",
		}),
	}
}

// registerMetrics adds all metrics to r. If r is nil, they are still updated but not exported.
func (s startup) registerMetrics(r prometheus.Registerer) error {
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
	s.collectors = []prometheus.Collector{
		newMemberMetrics(s.Node),
		s.metrics.fsync,
		s.metrics.apply,
		s.metrics.unknown,
		s.metrics.fenced,
		s.metrics.abandoned,
		s.metrics.offset,
		s.metrics.restarts,
		gauge("hoist_cluster_time_offset_seconds",
			"The cluster's time minus that of a majority of the voters' wall clocks. Above 5 s, schedules run early: run hoist doctor.",
			func() float64 {
				offset, _ := s.TimeOffset()
				return offset.Seconds()
			}),
		gauge("hoist_raft_term",
			"Current Raft term, which grows with each election. If it keeps growing, check the network between servers and their load.",
			func() float64 { return float64(s.raft().CurrentTerm()) }),
		gauge("hoist_raft_commit_index",
			"Highest index known to be committed. Compare it with hoist_raft_applied_index: the difference is not served yet.",
			func() float64 { return float64(s.raft().CommitIndex()) }),
		gauge("hoist_raft_applied_index",
			"Revision of the local state. If it stalls while it grows on other servers, this server is partitioned or overloaded.",
			func() float64 { return float64(s.cfg.Store.State().Index()) }),
		gauge("hoist_raft_is_leader",
			"1 while this server leads. Exactly one server should.",
			func() float64 { return truth(s.leadership.Load() != nil && s.reachableLeader() != "") }),
		gauge("hoist_raft_has_leader",
			"1 while this server knows a leader. If it is 0 on every server, writes fail: start the missing servers.",
			func() float64 { return truth(s.reachableLeader() != "") }),
		gauge("hoist_raft_cannot_forward",
			"1 while this follower hears the leader but cannot connect to it, and so rejects writes. Check the leader's peer port.",
			func() float64 { return truth(s.ForwardError() != nil) }),
		gauge(
			"hoist_disk_free_bytes",
			"Free space on the disk of the data directory. Free more before it falls below disk_reserve or 5 %, where the server rejects writes.",
			func() float64 { return float64(s.diskMonitor.free.Load()) },
		),
		gauge("hoist_disk_size_bytes",
			"Size of the disk of the data directory, or 0 if unknown. Compare hoist_disk_free_bytes with it.",
			func() float64 { return float64(s.diskMonitor.size.Load()) }),
		gauge("hoist_disk_full",
			"1 while the disk is too full to take writes. Free some space; no restart is needed.",
			func() float64 { return truth(s.diskMonitor.full.Load()) }),
		gauge(
			"hoist_event_files_bytes",
			"Size of the events that experiments and rollouts still need. Near the limit of 4 GiB, end the oldest unneeded ones so that new events can be stored.",
			func() float64 {
				if j := s.events.Load(); j != nil {
					return float64(j.Size())
				}
				return 0
			},
		),
		gauge("hoist_state_size_bytes",
			"Size of the state, which approximates its memory. Give the servers more memory before it reaches hoist_state_quota_bytes.",
			func() float64 { return float64(s.cfg.Store.State().Size()) }),
		gauge(
			"hoist_state_quota_bytes",
			"Smallest state quota among the servers, or 0 if there is none. Ordinary writes that would grow the state beyond it are rejected.",
			func() float64 { return float64(s.StateQuota().Bytes) },
		),
		gauge("hoist_state_age_seconds",
			"Time since this server knew that its state was current. Above 30 s it serves stale flags: check its connection to the leader.",
			func() float64 { return s.Age().Seconds() }),
		gauge("hoist_snapshot_age_seconds",
			"Time since the newest snapshot. A high value is normal with few writes; with many writes it means a slow restart.",
			func() float64 { return s.machine.snapshotAge().Seconds() }),
		gauge("hoist_snapshot_problem",
			"1 while new snapshots fail their verification, or a snapshot that did not load is set aside. Run hoist doctor for the cause.",
			func() float64 {
				return truth(s.machine.verifier.lastFailure() != "" || s.stores.UnloadableSnapshot() != "")
			}),
	}
	for _, c := range s.collectors {
		if err := r.Register(c); err != nil {
			s.unregisterMetrics(r)
			return errors.Join(errors.New("the metrics of another server are already registered: use one registry per server"), err)
		}
	}
	return nil
}

func (n *Node) unregisterMetrics(r prometheus.Registerer) {
	if r == nil {
		return
	}
	for _, c := range n.collectors {
		r.Unregister(c)
	}
}
