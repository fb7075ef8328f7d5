package cluster

import (
	"slices"
	"time"
)

// maxClockSkew is how far the leader's wall clock may be from the median of all members before the median is used instead.
const maxClockSkew = 2 * time.Second

// clock is the leader's time within one term: one reading of the wall clock plus the monotonic time since. Wall clock jumps during the term
// have no effect. Time that the machine spent suspended is added; otherwise a single-server cluster would lag by that much from then on.
type clock struct {
	base          time.Time // wall time, without a monotonic reading
	start         time.Time // monotonic
	suspendedTime time.Duration
}

// newClock starts a clock at wall, plus correction if that exceeds maxClockSkew. The clock never starts before floor, the time that the
// state has already reached in Unix milliseconds.
func newClock(wall time.Time, correction time.Duration, floor int64) clock {
	base := wall.Round(0)
	if correction.Abs() > maxClockSkew {
		base = base.Add(correction)
	}
	if low := time.UnixMilli(floor); base.Before(low) {
		base = low
	}
	return clock{base: base, start: time.Now(), suspendedTime: suspendedTime()}
}

// now returns the time in Unix milliseconds.
func (c clock) now() int64 {
	suspended := suspendedTime() - c.suspendedTime
	if suspended < time.Second { // measurement noise: the two system clocks are not read atomically
		suspended = 0
	}
	return c.base.Add(time.Since(c.start) + suspended).UnixMilli()
}

// medianOffset returns the median offset of the members' clocks from the local clock, which counts as 0. It returns 0 without a majority of
// the voters, because a minority may be the ones that are wrong. With an even count it takes the earlier of the two middle values: a
// scheduled step may run late but never early.
//
// For example, in a cluster of three whose two peers are 3 s ahead, the result is 3 s. If only one of them responds, it is 0.
func medianOffset(peers []time.Duration, voters int) time.Duration {
	all := append([]time.Duration{0}, peers...)
	if len(all) < voters/2+1 {
		return 0
	}
	slices.Sort(all)
	return all[(len(all)-1)/2]
}

// TimeOffset returns the cluster's time minus the median of the voters' wall clocks. A follower has it from its last poll of the leader.
// known is false without a leader. It never blocks.
func (n *Node) TimeOffset() (offset time.Duration, known bool) {
	if l := n.leadership.Load(); l != nil {
		now := max(l.clock.now(), n.cfg.Store.State().Now()) // a restored state can be ahead of the term's clock
		return time.UnixMilli(now).Sub(n.cfg.Hooks.Wall().Add(n.peers.clockCorrection())).Truncate(time.Millisecond), true
	}
	_, leader := n.raft().LeaderWithID()
	if r := n.peers.reports.get(string(leader)); r.state.Leader && r.healthy(time.Now()) {
		return time.Duration(r.state.TimeOffset) * time.Millisecond, true
	}
	return 0, false
}
