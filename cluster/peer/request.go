package peer

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// RequestUntil sends a request to the leader. It fails with ErrNoResponse when gone is closed, which signals that the server no longer
// leads.
func (p *Port) RequestUntil(ctx context.Context, gone <-chan struct{}, id string, kind byte, body []byte) ([]byte, error) {
	s, err := p.session(ctx, gone, id, p.cfg.Address(id))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	return s.call(ctx, gone, kind, body)
}

// Request sends a request to a server and returns the response. It reuses the server's session, or connects if there is none.
func (p *Port) Request(ctx context.Context, id, address string, kind byte, body []byte) ([]byte, error) {
	s, err := p.session(ctx, nil, id, address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	return s.call(ctx, nil, kind, body)
}

// dialAttempt is a session that is open or being opened. Concurrent callers share one connection attempt.
type dialAttempt struct {
	ready   chan struct{}
	session *session
	err     error
}

func (d *dialAttempt) close() {
	<-d.ready
	if d.session != nil {
		d.session.Close()
	}
}

// needsRedial reports whether the attempt failed or its session has ended.
func (d *dialAttempt) needsRedial() bool {
	select {
	case <-d.ready:
	default:
		return false
	}
	if d.err != nil {
		return true
	}
	select {
	case <-d.session.done:
		return true
	default:
		return false
	}
}

// dialTimeout limits a connection attempt. If the caller gives up earlier, the attempt continues for the next caller.
const dialTimeout = 2 * time.Second

// session returns the session with a server, and connects if there is none. Closing gone, which may be nil, ends the wait.
func (p *Port) session(ctx context.Context, gone <-chan struct{}, id, address string) (*session, error) {
	if address == "" {
		return nil, errors.New("its address is not known")
	}
	// The key includes the address, so that a server that has moved gets a new session.
	key := id + "@" + address
	p.mu.Lock()
	d := p.sessions[key]
	if d == nil || d.needsRedial() {
		select {
		case <-p.done:
			p.mu.Unlock()
			return nil, ErrClosing
		default:
		}
		d = &dialAttempt{ready: make(chan struct{})}
		p.sessions[key] = d
		p.wg.Add(1)
		go p.dialSession(d, id, address)
	}
	p.mu.Unlock()
	select {
	case <-d.ready:
		return d.session, d.err
	case <-gone:
		return nil, errors.New("it no longer leads")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// dialSession connects, then wakes all callers that are waiting for the session.
func (p *Port) dialSession(d *dialAttempt, id, address string) {
	defer p.wg.Done()
	defer close(d.ready)
	began := time.Now()
	conn, err := p.connect(protocolPeer, id, address, dialTimeout)
	p.links.recordDial(id, began, err)
	if err != nil {
		d.err = err
		return
	}
	time.AfterFunc(offersEndWithin, func() { p.closeReversed(id) })
	d.session = newSession(conn)
	d.session.receive()
}
