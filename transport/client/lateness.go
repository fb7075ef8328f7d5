package client

import (
	"cmp"
	"math/rand/v2"
	"sync"
	"time"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	defaultLateAfter = 10 * time.Second // see Progress.late_after_ms
	minRoundSize     = 3                // attempts without a backoff; one address may be a load balancer with several servers
	settledMarks     = 10               // this many timely marks without an attempt end the backoff of lateAttempts
)

func lateAfterOf(mark *hoistv1.Progress) time.Duration {
	return cmp.Or(time.Duration(mark.GetLateAfterMs())*time.Millisecond, defaultLateAfter)
}

func ageOf(mark *hoistv1.Progress) time.Duration {
	return time.Duration(mark.GetAgeMs()) * time.Millisecond
}

// isOld reports whether a progress mark is late on arrival.
func isOld(mark *hoistv1.Progress) bool { return ageOf(mark) >= lateAfterOf(mark) }

// lateness tracks when a stream becomes late; see "Moving to another server" in sdk/spec/stream.md. It sees frames when they arrive, so
// the time that compiling takes does not count. It is safe for concurrent use.
type lateness struct {
	onMark func() // must not block

	mu        sync.Mutex
	deadline  time.Time
	lateAfter time.Duration
	lastFrame time.Time
	lastMark  *hoistv1.Progress // nil before the first one
}

func (l *lateness) observe(m *hoistv1.FollowResponse) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastFrame = time.Now()
	if mark := m.GetProgress(); mark != nil {
		l.lateAfter, l.lastMark = lateAfterOf(mark), mark
		l.deadline = l.lastFrame.Add(l.lateAfter - ageOf(mark))
		l.onMark()
	} else if !isOld(l.lastMark) && (m.GetSnapshot() != nil || m.GetDifference() != nil) { // marks wait behind a large change
		l.deadline = l.lastFrame.Add(l.lateAfter)
	}
}

// remaining returns the time until the stream is late. It is not positive for a late stream.
func (l *lateness) remaining() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Until(l.deadline)
}

// mark returns the last progress mark that has arrived, or nil.
func (l *lateness) mark() *hoistv1.Progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastMark
}

func (l *lateness) hasFrame() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.lastFrame.IsZero()
}

// isSilent reports whether the stream has no frames at all, as opposed to old marks.
func (l *lateness) isSilent() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastFrame) >= l.lateAfter
}

// yieldsTo reports whether a new stream with this first mark should replace the stream.
func (l *lateness) yieldsTo(mark *hoistv1.Progress) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case time.Now().Before(l.deadline):
		return false
	case !isOld(mark), time.Since(l.lastFrame) >= l.lateAfter:
		return true
	}
	// Both servers lack a leader. The margin keeps a delay in transit from making one appear more current.
	return time.Now().Add(lateAfterOf(mark) - ageOf(mark)).After(l.deadline.Add(l.lateAfter))
}

// lateAttempts counts the streams that were opened to replace a late one. The count outlasts searches and streams, so that subscribers
// also back off from servers that are late again and again, as under overload. It is safe for concurrent use.
type lateAttempts struct {
	mu          sync.Mutex
	attempts    int
	timelyMarks int       // since the last attempt
	notBefore   time.Time // from Progress.retry_within_ms
}

// pause returns the delay before the next attempt. A replica that is starting does not wait for the server's pace.
func (a *lateAttempts) pause(addresses int, isStarting bool) (pause time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if beyondRound := a.attempts - max(addresses, minRoundSize); beyondRound >= 0 {
		pause = Backoff(beyondRound)
	}
	if isStarting {
		return pause
	}
	return max(pause, time.Until(a.notBefore))
}

func (a *lateAttempts) recordAttempt() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.attempts, a.timelyMarks = a.attempts+1, 0
}

// recordMark handles a mark that was served, or that of an attempt that has lost.
func (a *lateAttempts) recordMark(mark *hoistv1.Progress) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if within := mark.GetRetryWithinMs(); within > 0 {
		a.notBefore = time.Now().Add(rand.N(time.Duration(within) * time.Millisecond))
	}
	if isOld(mark) {
		return
	}
	a.notBefore = time.Time{}
	a.timelyMarks++
	if a.timelyMarks >= settledMarks {
		a.attempts = 0
	}
}
