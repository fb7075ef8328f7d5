package cluster

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"
)

// memberMetrics exports the member data of `hoist cluster status`. It is read at scrape time, so a removed member leaves no series behind.
type memberMetrics struct {
	node *Node

	voters, healthy, canLose *prometheus.Desc
	lag, contact, disk       *prometheus.Desc
}

func newMemberMetrics(n *Node) *memberMetrics {
	one := func(name, help string) *prometheus.Desc { return prometheus.NewDesc(name, help, nil, nil) }
	each := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"member"}, nil)
	}
	return &memberMetrics{node: n,
		voters: one("hoist_cluster_voters",
			"Number of voters. Run 3 or 5: an even number tolerates no more failures than the odd number below it."),
		healthy: one("hoist_cluster_healthy_voters",
			"Voters that this server considers alive. If some are missing, hoist cluster members lists them."),
		canLose: one(
			"hoist_cluster_can_lose",
			"Healthy voters that may still fail before the quorum is lost. At 0 the next failure stops writes: bring back the servers that are missing.",
		),
		lag: each(
			"hoist_member_lag_entries",
			"Committed entries that the member lacks; reported by the leader. If it keeps growing, the member's disk or network is too slow.",
		),
		contact: each("hoist_member_last_contact_seconds",
			"Time since the member last responded; reported by the leader. Above a few seconds the member is down or partitioned."),
		disk: each("hoist_member_disk_free_bytes", "Free space on the member's disk, if known. Free more before it falls to 5 %."),
	}
}

// Describe implements prometheus.Collector.
func (m *memberMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.voters, m.healthy, m.canLose, m.lag, m.contact, m.disk} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (m *memberMetrics) Collect(to chan<- prometheus.Metric) {
	s := m.node.Status()
	send := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	voters, healthy := s.countVoters()
	send(m.voters, float64(voters))
	send(m.healthy, float64(healthy))
	send(m.canLose, float64(s.CanLose))
	named := map[string]bool{}
	for _, member := range s.Members {
		name := cmp.Or(member.Name, member.ID)
		if named[name] { // duplicate name: label the series with the ID instead
			name = member.ID
		}
		named[name] = true
		if member.DiskSize > 0 {
			send(m.disk, float64(member.DiskFree), name)
		}
		if s.Leader == s.NodeID && member.ID != s.NodeID {
			send(m.lag, float64(member.Lag), name)
			send(m.contact, member.LastContact.Seconds(), name)
		}
	}
}
