package cluster

import (
	"time"

	"github.com/hoistflags/hoist/internal/format/clustertime"
)

// faultLog logs one line when a lasting fault begins, and one when it ends. It is owned by Node.logFaults.
type faultLog struct {
	node      *Node
	lost      map[string]bool // IDs of the servers that do not respond
	stale     bool
	wrongTime bool
}

// logFaults checks for faults once a second until the node closes.
func (n *Node) logFaults() {
	l := faultLog{node: n}
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for began := time.Now(); ; {
		select {
		case <-tick.C:
		case <-n.ctx.Done():
			return
		}
		l.checkTime()
		if time.Since(began) > staleAfter && !n.closing.Load() { // every server starts with stale data and without contact
			l.checkContact()
			l.checkAge()
		}
	}
}

func (l *faultLog) checkContact() {
	lost := map[string]bool{}
	for _, s := range l.node.servers() {
		id := string(s.ID)
		r, name := l.node.peers.reports.get(id), l.node.membership.nameOrID(id)
		switch lost[id] = r.lastPollFailed && !r.healthy(time.Now()); {
		case lost[id] && !l.lost[id]:
			l.node.log.Warn("lost contact with a server", "server", name, "address", l.node.peers.addressOf(id))
		case !lost[id] && l.lost[id]:
			l.node.log.Info("regained contact with a server", "server", name)
		}
	}
	l.lost = lost
}

func (l *faultLog) checkAge() {
	age := l.node.Age()
	stale := age > staleAfter && l.node.cfg.Store.State().Epoch() != ""
	switch {
	case stale && !l.stale:
		l.node.log.Warn("this server is stale: no leader confirms its data, so it may serve outdated flags", "age", age.Round(time.Second))
	case !stale && l.stale:
		l.node.log.Info("this server is current again", "leader", l.node.membership.nameOrID(l.node.reachableLeader()))
	}
	l.stale = stale
}

func (l *faultLog) checkTime() {
	offset, known := l.node.TimeOffset()
	problem := clustertime.DescribeOffset(offset)
	switch {
	case !known:
		return
	case problem != "" && !l.wrongTime:
		l.node.log.Warn(problem, "fix", clustertime.Remedy)
	case problem == "" && l.wrongTime:
		l.node.log.Info("the cluster's time matches the servers' clocks again")
	}
	l.wrongTime = problem != ""
}
