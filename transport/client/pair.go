package client

import (
	"context"
	"errors"
	"time"
)

const (
	lateGrace = 100 * time.Millisecond // lets a process that was paused read the frames that have arrived meanwhile
	never     = 24 * time.Hour         // the duration of a wait that only a signal should end
)

// pair is the streams that a replica serves; see "Following two servers" in sdk/spec/stream.md. Each stream applies its frames in its own
// goroutine. Only Replica.run uses the pair.
type pair struct {
	replica *Replica
	first   *subscription // its upstream gets the reports
	second  *subscription // nil if there is none
	seeker  seeker
}

// servePair serves s, and the streams that join or replace it. It returns the last one when all have ended.
func (r *Replica) servePair(ctx context.Context, s *subscription) *subscription {
	p := &pair{replica: r}
	p.replaceAll(s)
	defer p.stopAll()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for p.dropEnded() {
		if p.advance(ctx) {
			continue
		}
		timer.Reset(min(p.first.untilOverdue(), p.second.untilOverdue(), p.seeker.untilDue()))
		select {
		case <-r.streamsChanged:
		case <-timer.C:
		}
	}
	return p.first
}

// signalStreams wakes Replica.run after a progress mark, or after the end of a stream or of an attempt for a second one. It does not block.
func (r *Replica) signalStreams() {
	select {
	case r.streamsChanged <- struct{}{}:
	default: // a signal is pending
	}
}

// dropEnded removes a stream that has ended, and reports whether the pair continues.
func (p *pair) dropEnded() bool {
	for p.second != nil && (p.first.done.isOpen() || p.second.done.isOpen()) {
		if !p.second.done.isOpen() {
			p.swap()
		}
		if errors.Is(p.second.outcome, errReconnect) {
			p.first.stop(errReconnect)
			p.first.outcome = errReconnect // it may have ended for another reason meanwhile
		}
		p.seeker.recordLoss(p.second)
		p.second = nil
	}
	return !p.first.done.isOpen()
}

// advance takes the step that is due, and reports whether the streams may have changed.
func (p *pair) advance(ctx context.Context) bool {
	r := p.replica
	isFirstOverdue, isSecondOverdue := p.first.checkOverdue(), p.second.checkOverdue()
	switch {
	case !p.first.settled.Load(): // it may still change the history
		return false
	case !isFirstOverdue:
		return p.seekSecond(ctx, p.second == nil || isSecondOverdue)
	case p.second.isTimely():
		p.swap()
		p.seeker.recordLoss(p.second)
		r.closeIdleConnections() // they may lead to the faulty server
	default:
		p.seeker.cancel()
		if successor := r.search(ctx, (p.first.node+1)%len(r.nodes), p); successor != nil {
			p.replaceAll(successor)
		} else if ctx.Err() != nil {
			<-p.first.done.c
		}
	}
	return true
}

// needsSuccessor reports whether the first stream is late, and no other one can take over.
func (p *pair) needsSuccessor() bool {
	return !p.first.done.isOpen() && !p.first.isTimely() && !p.second.isTimely()
}

// swap lets the second stream take over.
func (p *pair) swap() {
	old := p.first
	p.setFirst(p.second)
	p.second = old
}

func (p *pair) setFirst(s *subscription) {
	p.first = s
	p.replica.upstream.Store(p.replica.nodes[s.node])
	p.replica.first.Store(s)
}

// replaceAll serves s instead of all other streams.
func (p *pair) replaceAll(s *subscription) {
	p.stopAll()
	p.second, p.seeker = nil, seeker{node: s.node}
	p.setFirst(s)
	p.startServing(s)
}

func (p *pair) startServing(s *subscription) {
	go func() {
		s.outcome = p.replica.serve(s)
		s.close()
		s.done.open()
		p.replica.signalStreams()
	}()
}

func (p *pair) stopAll() {
	p.seeker.cancel()
	p.second.stop(nil)
	p.first.stop(nil)
}

// stop ends a stream that is being served, and waits for its goroutine. Like the methods below, it accepts nil for no stream.
func (s *subscription) stop(cause error) {
	if s != nil {
		s.cancel(cause)
		<-s.done.c
	}
}

func (s *subscription) isTimely() bool {
	return s != nil && !s.done.isOpen() && s.lateness.remaining() > 0
}

// checkOverdue updates lateSince and isOverdue, and returns the latter.
func (s *subscription) checkOverdue() bool {
	if s == nil {
		return false
	}
	if s.isTimely() || !s.settled.Load() {
		s.lateSince = time.Time{}
	} else if s.lateSince.IsZero() {
		s.lateSince = time.Now()
	}
	s.isOverdue = !s.lateSince.IsZero() && time.Since(s.lateSince) >= lateGrace
	return s.isOverdue
}

// untilOverdue returns the time after which the result of the last checkOverdue may change without a signal.
func (s *subscription) untilOverdue() time.Duration {
	switch {
	case s == nil || !s.settled.Load() || s.isOverdue:
		return never
	case s.lateSince.IsZero():
		return s.lateness.remaining()
	}
	return lateGrace - time.Since(s.lateSince)
}
