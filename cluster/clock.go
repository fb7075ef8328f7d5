package cluster

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxClockSkew is how far the leader's time may be from the majority's time before it is corrected.
	maxClockSkew = 2 * time.Second
	// clockWait is how long a new leader waits for the clocks of a majority, if it has no recent readings.
	clockWait = 500 * time.Millisecond
	// followAfter is how long the majority's time must stay ahead before the leader follows it. It exceeds healthyFor, so every clock is
	// read again meanwhile.
	followAfter = 5 * time.Second
)

// clock is the leader's time within one term: a starting time plus the monotonic time since, so a jump of the local wall clock has no
// effect. Time that the machine spent suspended is added. It never moves backwards, and is safe for concurrent use.
type clock struct {
	base          time.Time // wall time, without a monotonic reading
	start         time.Time // monotonic
	suspendedTime time.Duration
	advanced      atomic.Int64 // the sum of all steps, in nanoseconds
}

// newClock starts a clock at base, but not before floor, the time that the state has already reached in Unix milliseconds.
func newClock(base time.Time, floor int64) *clock {
	c := &clock{base: base.Round(0), start: time.Now(), suspendedTime: suspendedTime()}
	c.advanceTo(floor)
	return c
}

// now returns the time in Unix milliseconds.
func (c *clock) now() int64 {
	suspended := suspendedTime() - c.suspendedTime
	if suspended < time.Second { // measurement noise: the two system clocks are not read atomically
		suspended = 0
	}
	return c.base.Add(time.Since(c.start) + suspended).Add(time.Duration(c.advanced.Load())).UnixMilli()
}

// advanceTo moves the clock forward to a time in Unix milliseconds, unless it is there already. Calls must not be concurrent.
func (c *clock) advanceTo(at int64) {
	c.advanced.Add(int64(max(time.UnixMilli(at).Sub(time.UnixMilli(c.now())), 0)))
}

// majorityOffset returns the largest offset that the clocks of a majority of the voters have reached. A minority of fast clocks therefore
// never makes scheduled work run early, and a missing reading counts as the slowest. known is false without readings of a majority.
//
// For example, of three voters it returns the median of three readings, and the earlier of two.
func majorityOffset(offsets []time.Duration, voters int) (offset time.Duration, known bool) {
	quorum := voters/2 + 1
	if len(offsets) < quorum {
		return 0, false
	}
	return slices.Sorted(slices.Values(offsets))[len(offsets)-quorum], true
}

// majorityTime returns the time that the wall clocks of a majority of the voters have reached, and its offset from the local wall clock.
// The peers' last readings are advanced by monotonic time, so a jump of the local clock shows immediately. Without recent readings of a
// majority, known is false and the time is the local one.
func (m *peerMonitor) majorityTime() (at time.Time, offset time.Duration, known bool) {
	own, now := m.node.cfg.Hooks.Wall().Round(0), time.Now()
	if m.node.network == nil {
		return own, 0, true
	}
	var offsets []time.Duration
	voters := m.voterIDs()
	for _, id := range voters {
		if id == m.node.id() {
			offsets = append(offsets, 0)
		} else if r := m.reports.get(id); r.healthy(now) {
			offsets = append(offsets, r.wall.Add(now.Sub(r.at)).Sub(own))
		}
	}
	offset, known = majorityOffset(offsets, len(voters))
	return own.Add(offset), offset, known
}

func (m *peerMonitor) voterIDs() (ids []string) {
	for _, s := range m.node.servers() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// awaitClocks polls the other voters until majorityTime is known or ctx ends. It does not wait for the polls of silent servers.
func (m *peerMonitor) awaitClocks(ctx context.Context) {
	if _, _, known := m.majorityTime(); known {
		return
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for _, id := range m.voterIDs() {
		if id == m.node.id() {
			continue
		}
		m.node.spawn(func() {
			for ctx.Err() == nil {
				m.poll(id)
				if _, _, known := m.majorityTime(); known {
					stop()
				}
				select {
				case <-time.After(retryPause):
				case <-ctx.Done():
				}
			}
		})
	}
	<-ctx.Done()
}

// startClock returns the clock of a new term, and whether a majority has confirmed its time. Otherwise the clock continues from floor, the
// time of the state in Unix milliseconds. A new cluster has no such time, so it waits for a majority until ctx ends.
func (t *termRunner) startClock(ctx context.Context, floor int64) (c *clock, isConfirmed bool) {
	if floor > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, clockWait)
		defer cancel()
	}
	t.node.peers.awaitClocks(ctx)
	at, offset, known := t.node.peers.majorityTime()
	switch {
	case !known:
		at = time.UnixMilli(floor)
	case offset.Abs() <= maxClockSkew: // the local clock is then the most precise reading
		at = at.Add(-offset)
	}
	return newClock(at, floor), known
}

// clockLag tracks how far a term's clock is behind the majority's time.
type clockLag struct {
	isConfirmed bool          // a majority has been read in this term
	since       time.Time     // when the current lag was first seen; zero if there is none
	least       time.Duration // the smallest lag since then
}

// observe records a lag, and returns the step that is due, or 0. known is false if no majority could be read.
func (l *clockLag) observe(lag time.Duration, known bool) (step time.Duration) {
	isFirstReading := !l.isConfirmed
	l.isConfirmed = l.isConfirmed || known
	if !known || lag <= maxClockSkew {
		l.since = time.Time{}
		return 0
	}
	if l.since.IsZero() {
		l.since, l.least = time.Now(), lag
	}
	l.least = min(l.least, lag)
	if !isFirstReading && time.Since(l.since) < followAfter {
		return 0
	}
	l.since = time.Time{}
	return l.least
}

// followMajorityTime moves the term's clock forward if the majority's time stays ahead of it.
func (t *termRunner) followMajorityTime(l *leadership) {
	at, _, known := t.node.peers.majorityTime()
	now := time.UnixMilli(l.clock.now())
	if step := l.clockLag.observe(at.Sub(now), known); step > 0 {
		l.clock.advanceTo(now.Add(step).UnixMilli())
		t.node.log.Warn("the cluster's time was moved forward to the clocks of a majority of the servers; overdue work runs now",
			"by", step.Round(time.Second))
		t.node.changed.raise()
	}
}

// TimeOffset returns the cluster's time minus the time of a majority of the voters' wall clocks. A follower has it from its last poll of
// the leader. known is false without a leader. It never blocks.
func (n *Node) TimeOffset() (offset time.Duration, known bool) {
	if l := n.leadership.Load(); l != nil {
		now := max(l.clock.now(), n.cfg.Store.State().Now()) // a restored state can be ahead of the term's clock
		at, _, _ := n.peers.majorityTime()
		return time.UnixMilli(now).Sub(at).Truncate(time.Millisecond), true
	}
	_, leader := n.raft().LeaderWithID()
	if r := n.peers.reports.get(string(leader)); r.state.Leader && r.healthy(time.Now()) {
		return time.Duration(r.state.TimeOffset) * time.Millisecond, true
	}
	return 0, false
}
