// Package peer connects the servers of a cluster. Raft RPCs and peer requests share one port.
//
// A connection starts with one byte that selects the protocol, followed by a handshake in which both sides identify themselves. This
// detects a wrong address or a server of another cluster before any data is sent. The connection is then either handed to Raft or becomes a
// session, which multiplexes numbered requests and responses.
//
// Transport wraps Raft's transport. It propagates the commit index to followers sooner, and tracks when each follower last responded.
package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"
)

// Config identifies this server and connects the port to the rest of the node.
type Config struct {
	Cluster   string        // cluster name; servers with a different name are rejected
	ClusterID func() string // empty while this server belongs to no cluster
	ServerID  string
	Advertise string // address that peers connect to; defaults to the Listener's address

	Listener net.Listener
	Dial     func(address string, timeout time.Duration) (net.Conn, error)

	Address       func(serverID string) string                                 // returns a server's peer address, or "" if it is unknown
	Name          func(serverID string) string                                 // returns a server's name, or ""; may be nil
	Heard         func(serverID string)                                        // called when a server has connected
	HandleRequest func(ctx context.Context, kind byte, question []byte) []byte // handles a request; returns nil if it is malformed or unknown
	Log           *slog.Logger
}

// Port is a server's peer port. Raft RPCs and peer requests share one listener, and the first byte of a connection selects between them.
type Port struct {
	cfg       Config
	ctx       context.Context // passed to request handlers
	address   string          // address that others connect to
	raftConns chan net.Conn   // accepted connections for raft, see raftStream.Accept
	links     linkTable

	mu            sync.Mutex
	sessions      map[string]*dialAttempt  // by server id and address
	open          map[net.Conn]string      // connections in use, except dialed sessions; the value is the server's ID if Raft dialed it
	offers        map[string]chan net.Conn // reverse connections, by server ID
	reversed      map[net.Conn]string      // the reverse connections in open that Raft has taken; the value is the server's ID
	disconnected  bool                     // set by HangUp; new connections are closed immediately
	rejectedAt    map[string]time.Time     // when a rejection was last logged, by peer
	done          chan struct{}            // closed by Close
	once          sync.Once
	stopListening func() error // closes the listener once
	wg            sync.WaitGroup
}

// maxHandshakes limits the number of concurrent incoming handshakes.
const maxHandshakes = 256

// NewPort creates a port, which accepts connections once Serve is called. Canceling ctx cancels its request handlers.
func NewPort(ctx context.Context, cfg Config) *Port {
	p := &Port{cfg: cfg, ctx: ctx, address: cfg.Advertise, raftConns: make(chan net.Conn), sessions: map[string]*dialAttempt{},
		open: map[net.Conn]string{}, offers: map[string]chan net.Conn{}, reversed: map[net.Conn]string{},
		links:      linkTable{byID: map[string]link{}},
		rejectedAt: map[string]time.Time{}, done: make(chan struct{})}
	p.stopListening = sync.OnceValue(cfg.Listener.Close)
	if p.address == "" {
		p.address = cfg.Listener.Addr().String()
	}
	return p
}

// Listen opens a listener and returns it with the matching dial function. Once keys is not empty, new connections use TLS and only servers
// with one of the keys can connect.
func Listen(address string, keys *Keys, redirects Redirects) (net.Listener, func(string, time.Duration) (net.Conn, error), error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot listen on the peer address %s: %w; choose another one with --peer", address, err)
	}
	return keyedListener{listener, keys}, func(address string, timeout time.Duration) (net.Conn, error) {
		return dialTLS(redirects.Of(address), timeout, keys.config())
	}, nil
}

// Address returns the address that other servers connect to.
func (p *Port) Address() string { return p.address }

// Serve starts accepting connections in the background. Raft must already be running.
func (p *Port) Serve() {
	p.wg.Add(1)
	go func() {
		defer p.wg.Done()
		p.accept()
	}()
}

// accept runs each handshake in its own goroutine, so that a stalled connection does not delay the others.
func (p *Port) accept() {
	waiting := make(chan struct{}, maxHandshakes)
	for {
		conn, err := p.cfg.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			select {
			case <-p.done:
				return
			case <-time.After(100 * time.Millisecond): // most likely out of file descriptors
				p.cfg.Log.Warn("cannot accept connections on the peer port; retrying", "error", err)
				continue
			}
		}
		select {
		case waiting <- struct{}{}:
		default:
			_ = conn.Close() // too many concurrent handshakes; a real peer retries
			continue
		}
		if !p.track(conn, "") {
			return
		}
		p.wg.Add(1)
		go func() {
			defer p.wg.Done()
			protocol, from, err := p.acceptHandshake(conn)
			<-waiting
			if err != nil {
				p.drop(conn)
				return
			}
			p.dispatch(conn, protocol, from)
		}()
	}
}

// track registers a connection so that HangUp can close it. After HangUp it closes the connection and returns false. dialed is the ID of
// the server if Raft has dialed it.
func (p *Port) track(conn net.Conn, dialed string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.disconnected {
		_ = conn.Close()
		return false
	}
	p.open[conn] = dialed
	return true
}

// StopListening makes the port refuse connections. Open connections are not affected.
func (p *Port) StopListening() error { return p.stopListening() }

// HangUp closes all connections at shutdown. Raft waits for its RPCs, and one to an unreachable server would take ten seconds.
func (p *Port) HangUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disconnected = true
	for c := range p.open {
		_ = c.Close() // errors are irrelevant at shutdown
	}
}

// Reconnect closes all connections. They are reopened on demand with the current keys.
func (p *Port) Reconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.open {
		_ = c.Close() // the connection's user gets an error and redials
	}
	for _, d := range p.sessions {
		select {
		case <-d.ready:
			if d.session != nil {
				d.session.end(nil)
			}
		default: // still being dialed
		}
	}
}

// drop closes a connection that is no longer in use.
func (p *Port) drop(conn net.Conn) {
	p.mu.Lock()
	delete(p.open, conn)
	delete(p.reversed, conn)
	p.mu.Unlock()
	_ = conn.Close() // closing twice is harmless
}

// dispatch hands a connection from a server to its protocol's handler.
func (p *Port) dispatch(conn net.Conn, protocol byte, from string) {
	switch protocol {
	case protocolRaft:
		p.passToRaft(conn)
	case protocolReverse:
		p.holdOffer(conn, from)
	default:
		defer p.drop(conn)
		s := newSession(conn)
		defer s.Close()
		p.links.recordRequest(from, true)
		s.serve(p.ctx, func(ctx context.Context, kind byte, body []byte) []byte {
			p.links.recordRequest(from, false)
			return p.cfg.HandleRequest(ctx, kind, body)
		})
	}
}

// passToRaft makes Raft serve the RPCs that arrive on a tracked connection.
func (p *Port) passToRaft(conn net.Conn) {
	select {
	case p.raftConns <- &trackedConn{Conn: conn, drop: p.drop}:
	case <-p.done:
		p.drop(conn)
	}
}

// trackedConn is a Raft connection that unregisters itself from the port when it is closed.
type trackedConn struct {
	net.Conn
	drop func(net.Conn)
}

func (c *trackedConn) Close() error { c.drop(c.Conn); return nil }

// Close closes the listener and all connections. Raft and its transport must already be closed.
func (p *Port) Close() error {
	var errs []error
	p.once.Do(func() {
		close(p.done)
		errs = append(errs, p.StopListening())
		p.HangUp()
		p.mu.Lock()
		sessions := p.sessions
		p.sessions = map[string]*dialAttempt{}
		p.mu.Unlock()
		for _, d := range sessions {
			d.close()
		}
		p.wg.Wait()
	})
	return errors.Join(errs...)
}
