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
func (k *seeker) recordLoss(s *subscription) {
	k.cancel()
	k.node = s.node
	if s.done.isOpen() && s.goAway != nil {
		k.dueAt = time.Now().Add(randomDelay(s.goAway.GetSecondWithinMs()))
	}
}

// cancel ends the running or planned attempt.
func (k *seeker) cancel() {
	if k.attempt != nil {
		k.attempt.cancel(nil)
		<-k.decided.c
		k.attempt.close()
	}
	k.attempt, k.dueAt = nil, time.Time{}
}

func (k *seeker) untilDue() time.Duration {
	if k.dueAt.IsZero() {
		return never
	}
	return time.Until(k.dueAt)
}

// seekSecond plans, starts or decides an attempt while the first stream is timely. It reports whether an attempt was decided.
func (p *pair) seekSecond(ctx context.Context, lacksSecond bool) bool {
	k := &p.seeker
	switch {
	case !lacksSecond || !p.canHaveSecond():
		k.cancel()
	case k.attempt == nil && k.dueAt.IsZero():
		k.dueAt = time.Now().Add(p.pauseBeforeAttempt())
	case k.attempt == nil && k.untilDue() <= 0:
		p.startAttempt(ctx)
	case k.attempt != nil && k.decided.isOpen():
		attempt := k.attempt
		k.attempt = nil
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
	r, k := p.replica, &p.seeker
	if k.node = (k.node + 1) % len(r.nodes); k.node == p.first.node {
		k.node = (k.node + 1) % len(r.nodes)
	}
	attempt, decided := r.newSubscription(ctx, k.node, false, firstFrameTimeout), newLatch()
	if k.misses < maxMisses {
		attempt.request.Second = true
	} else {
		attempt.request.RareMarks = false
	}
	k.attempt, k.decided, k.dueAt, r.hasSoughtSecond = attempt, decided, time.Time{}, true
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
	k, mark, first := &p.seeker, attempt.lateness.mark(), p.first.lateness.mark()
	hasReset := slices.ContainsFunc(attempt.unread, func(a arrival) bool { return a.frame.GetReset_() != nil })
	if mark == nil || isOld(mark) || hasReset || mark.GetEpoch() != first.GetEpoch() || mark.GetOwners() != first.GetOwners() {
		p.replica.logger.Debug("cannot open a second stream",
			slog.String("upstream", p.replica.nodes[attempt.node].address), slog.Any("error", attempt.err))
		k.failures++
		attempt.close()
		return
	}
	k.failures = 0
	switch {
	case !attempt.request.GetSecond(): // the replica gives up, and this stream has the frequent marks that a single one needs
		p.replaceAll(attempt)
		k.misses = maxMisses
	case mark.GetUpstream() == 0 || mark.GetUpstream() == first.GetUpstream():
		k.misses++
		attempt.close()
	default:
		p.second.stop(nil)
		p.second, k.misses = attempt, 0
		p.startServing(attempt)
	}
}
