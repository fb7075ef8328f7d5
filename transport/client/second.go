package client

import (
	"context"
	"log/slog"
	"slices"
	"time"
)

// maxMisses is the number of misses after which a replica concludes that its addresses lead to only one server.
const maxMisses = 8

// seeker is the state of a pair's attempts to open a second stream; see "Opening the second stream" in sdk/spec/stream.md.
type seeker struct {
	node     int           // the address that was used last
	dueAt    time.Time     // of the next attempt; zero if it is not planned
	attempt  *subscription // nil if none is running
	decided  *latch        // the attempt has read its first mark, or has ended
	failures int           // in a row
	misses   int
}

// recordLoss plans the replacement of a stream that has ended or is late.
func (s *seeker) recordLoss(lost *subscription) {
	s.cancel()
	s.node = lost.node
	if lost.done.isOpen() && lost.goAway != nil {
		s.dueAt = time.Now().Add(randomDelay(lost.goAway.GetSecondWithinMs()))
	}
}

// cancel ends the running or planned attempt.
func (s *seeker) cancel() {
	if s.attempt != nil {
		s.attempt.cancel(nil)
		<-s.decided.c
		s.attempt.close()
	}
	s.attempt, s.dueAt = nil, time.Time{}
}

func (s *seeker) untilDue() time.Duration {
	if s.dueAt.IsZero() {
		return never
	}
	return time.Until(s.dueAt)
}

// seekSecond plans, starts or decides an attempt while the first stream is timely. It reports whether an attempt was decided.
func (p *pair) seekSecond(ctx context.Context, lacksSecond bool) bool {
	s := &p.seeker
	switch {
	case !lacksSecond || !p.canHaveSecond():
		s.cancel()
	case s.attempt == nil && s.dueAt.IsZero():
		s.dueAt = time.Now().Add(p.pauseBeforeAttempt())
	case s.attempt == nil && s.untilDue() <= 0:
		p.startAttempt(ctx)
	case s.attempt != nil && s.decided.isOpen():
		attempt := s.attempt
		s.attempt = nil
		p.decide(attempt)
		return true
	}
	return false
}

func (p *pair) canHaveSecond() bool {
	hasGivenUp := p.seeker.misses >= maxMisses && !p.first.request.GetRareMarks()
	return p.replica.start.synced.isOpen() && !p.first.request.GetPoll() && p.first.lateness.mark().GetUpstream() != 0 && !hasGivenUp
}

func (p *pair) pauseBeforeAttempt() time.Duration {
	if !p.replica.hasSoughtSecond {
		return 0
	}
	pause := randomDelay(p.first.lateness.mark().GetSecondWithinMs())
	if p.seeker.failures > 0 {
		pause += Backoff(p.seeker.failures - 1)
	}
	return pause
}

func (p *pair) startAttempt(ctx context.Context) {
	r, s := p.replica, &p.seeker
	s.node = (s.node + 1) % len(r.nodes)
	if s.node == p.first.node {
		s.node = (s.node + 1) % len(r.nodes)
	}
	attempt, decided := r.newSubscription(ctx, s.node, false, firstFrameTimeout), newLatch()
	if s.misses < maxMisses {
		attempt.request.Second = true
	} else {
		attempt.request.RareMarks = false
	}
	s.attempt, s.decided, s.dueAt, r.hasSoughtSecond = attempt, decided, time.Time{}, true
	go func() {
		for frame, ok := attempt.prefetch(); ok && frame.GetProgress() == nil; {
			frame, ok = attempt.prefetch()
		}
		decided.open()
		r.signalStreams()
	}()
}

// decide serves or closes an attempt that has read its first mark or has ended.
func (p *pair) decide(attempt *subscription) {
	s, mark, first := &p.seeker, attempt.lateness.mark(), p.first.lateness.mark()
	hasReset := slices.ContainsFunc(attempt.unread, func(a arrival) bool { return a.frame.GetReset_() != nil })
	if mark == nil || isOld(mark) || hasReset || mark.GetEpoch() != first.GetEpoch() || mark.GetOwners() != first.GetOwners() {
		p.replica.logger.Debug("cannot open a second stream",
			slog.String("upstream", p.replica.nodes[attempt.node].address), slog.Any("error", attempt.err))
		s.failures++
		attempt.close()
		return
	}
	s.failures = 0
	switch {
	case !attempt.request.GetSecond(): // the replica gives up, and this stream has the frequent marks that a single one needs
		p.replaceAll(attempt)
		s.misses = maxMisses
	case mark.GetUpstream() == 0 || mark.GetUpstream() == first.GetUpstream():
		s.misses++
		attempt.close()
	default:
		p.second.stop(nil)
		p.second, s.misses = attempt, 0
		p.startServing(attempt)
	}
}
