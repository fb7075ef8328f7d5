package peer

import (
	"errors"
	"io"
	"net"
	"time"
)

// A reverse connection carries Raft RPCs to a server that cannot be dialed. That server opens it, and the roles are swapped once the
// other side needs a connection:
//
//	server that cannot be dialed               other server
//	OfferConnection      --- handshake --->    holdOffer waits for offerLifetime
//	                     <-- one byte -----    dialRaft takes the connection
//	Raft serves it       <-- Raft RPCs ----

// offerLifetime is how long an unused reverse connection is kept. It is short, so that Raft does not get one that has died.
const offerLifetime = time.Second

// offersEndWithin is how long a server may still offer connections after it could be dialed again: until its next poll, and one lifetime.
const offersEndWithin = 3 * time.Second

// OfferConnection opens a reverse connection to a server. It returns when that server has begun to use the connection, or has closed it
// unused. Call it only for a server that reports that it cannot dial this one.
func (p *Port) OfferConnection(id string) error {
	conn, err := p.connect(protocolReverse, id, p.cfg.Address(id), dialTimeout)
	if err != nil {
		return err
	}
	if !p.track(conn, "") {
		return ErrClosing
	}
	var taken [1]byte
	if err = conn.SetDeadline(time.Now().Add(offerLifetime + dialTimeout)); err == nil {
		_, err = io.ReadFull(conn, taken[:])
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		p.drop(conn)
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	}
	p.passToRaft(conn)
	return nil
}

// offersFrom returns the channel on which the reverse connections of a server are passed to dialRaft.
func (p *Port) offersFrom(id string) chan net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.offers[id] == nil {
		p.offers[id] = make(chan net.Conn)
	}
	return p.offers[id]
}

// holdOffer keeps a reverse connection available to dialRaft. It first closes the connections that Raft has dialed to the same server: if
// a firewall drops their packets, each would block an RPC for ten seconds.
func (p *Port) holdOffer(conn net.Conn, id string) {
	p.mu.Lock()
	for c, dialed := range p.open {
		if dialed != "" && dialed == id {
			_ = c.Close() // Raft gets an error and redials
		}
	}
	p.mu.Unlock()
	expired := time.NewTimer(offerLifetime)
	defer expired.Stop()
	select {
	case p.offersFrom(id) <- conn:
		return
	case <-expired.C:
	case <-p.done:
	}
	p.drop(conn)
}

// dialRaft returns a tracked connection for Raft RPCs to a server: a dialed one or a reverse one, whichever is available first.
func (p *Port) dialRaft(id, address string, timeout time.Duration) (net.Conn, error) {
	offers := p.offersFrom(id)
	select {
	case conn := <-offers:
		return p.takeOffer(conn, id)
	default:
	}
	type result struct {
		conn net.Conn
		err  error
	}
	dialed, abandoned := make(chan result), make(chan struct{})
	defer close(abandoned)
	go func() {
		conn, err := p.connect(protocolRaft, id, address, timeout)
		select {
		case dialed <- result{conn, err}:
		case <-abandoned:
			if err == nil {
				_ = conn.Close() // never used
			}
		}
	}()
	select {
	case conn := <-offers:
		return p.takeOffer(conn, id)
	case r := <-dialed:
		if r.err == nil && !p.track(r.conn, id) {
			return nil, ErrClosing
		}
		return r.conn, r.err
	}
}

// takeOffer signals to the other side of a reverse connection that RPCs follow.
func (p *Port) takeOffer(conn net.Conn, id string) (net.Conn, error) {
	if _, err := conn.Write([]byte{protocolRaft}); err != nil {
		p.drop(conn)
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reversed[conn] = id
	return conn, nil
}

// closeReversed closes the reverse connections of a server that can be dialed again. They pass through this server's peer port, so a later
// fault of that port would also cut off the heartbeats.
func (p *Port) closeReversed(id string) {
	if _, failing := p.DialFailure(id); failing {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for conn, from := range p.reversed {
		if from == id {
			_ = conn.Close() // Raft gets an error and redials
		}
	}
}
