// Package gate keeps a crowd of subscribers from overloading a server. Thousands of them can connect together, and Go's scheduler has no
// priorities. If all were served at once, Raft's heartbeats would wait behind them for seconds. They wait in a queue instead, where they
// cost no CPU time, and where a kill overtakes them.
package gate

import (
	"bytes"
	"context"
	"errors"
	"net"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxRunnable = 16 // goroutines that may wait for a processor before new subscribers do
	pause       = time.Millisecond
	maxPauses   = 10          // for each connection, so that a server that stays busy still accepts subscribers
	maxWaiting  = 8192        // connections; later ones wait in the kernel's backlog
	maxSilence  = time.Second // a connection that sends nothing for this long counts as a subscriber's
)

// lastPause is when a connection last had to wait. A process has one scheduler, so all listeners share it.
var lastPause atomic.Pointer[time.Time]

// IsCrowded reports whether a connection had to wait in the last second.
func IsCrowded() bool {
	at := lastPause.Load()
	return at != nil && time.Since(*at) < time.Second
}

// Listen returns a listener that accepts subscribers only as fast as the process can serve them. inner must not decrypt.
func Listen(inner net.Listener) net.Listener {
	l := newListener(inner, isSchedulerBusy)
	go l.acceptAll()
	return l
}

type listener struct {
	net.Listener
	isBusy  func() bool
	closed  <-chan struct{}
	stop    func()
	results chan result
	waiting chan struct{} // has an element for each connection in admit

	// The connections of a queue take turns to pause. A request that may be a kill never waits behind subscribers.
	subscribers, otherHandshakes sync.Mutex
}

// result is what Accept returns.
type result struct {
	conn net.Conn
	err  error
}

func newListener(inner net.Listener, isBusy func() bool) *listener {
	ctx, stop := context.WithCancel(context.Background())
	return &listener{
		Listener: inner, isBusy: isBusy, closed: ctx.Done(), stop: stop,
		results: make(chan result), waiting: make(chan struct{}, maxWaiting),
	}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case r := <-l.results:
		return r.conn, r.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The connections that are waiting are closed too.
func (l *listener) Close() error {
	l.stop()
	return l.Listener.Close()
}

func (l *listener) acceptAll() {
	for {
		conn, err := l.Listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed): // only Close causes it, which has also ended Accept
			return
		case err != nil || !IsCrowded() && !l.isBusy():
			l.deliver(result{conn, err})
		default:
			l.waiting <- struct{}{}
			go func() {
				l.admit(conn)
				<-l.waiting
			}()
		}
	}
}

// admit delivers a connection when its turn has come. It drops a subscription or a TLS handshake whose client has left meanwhile, but no
// other request, because that may be a kill.
func (l *listener) admit(conn net.Conn) {
	start := peek(conn, time.Now().Add(maxSilence))
	isHandshake := mayBeginWith(start, tlsHandshake)
	if !isHandshake && !mayBeginWith(start, syncRequest) {
		l.deliver(result{conn: conn})
		return
	}
	queue := &l.subscribers
	if isHandshake && (offers(start, "h2") || offers(start, Protocol)) {
		queue = &l.otherHandshakes
	}
	queue.Lock()
	defer queue.Unlock()
	if len(start) > 0 && (isHandshake || mayBeginWith(start, followRequest)) && hasLeft(conn) {
		_ = conn.Close() // serving it could have no effect
		return
	}
	for i := 0; i < maxPauses && l.isBusy(); i++ {
		lastPause.Store(new(time.Now()))
		time.Sleep(pause)
	}
	l.deliver(result{conn: conn})
}

func (l *listener) deliver(r result) {
	select {
	case l.results <- r:
	case <-l.closed:
		if r.conn != nil {
			_ = r.conn.Close() // nothing was written
		}
	}
}

// The first bytes of connections.
const (
	tlsHandshake  = "\x16"
	syncRequest   = "POST /hoist.v1.SyncService/"
	followRequest = syncRequest + "Follow "
)

// Protocol is the name that the CLI adds to the protocols of its TLS handshakes, to show that it is not a subscriber. Browsers, curl and
// gRPC show that by offering HTTP/2, because SDKs and edges subscribe over HTTP/1.1. No server selects it.
const Protocol = "hoist-cli"

// offers reports whether a TLS handshake lists an application protocol. Random bytes can match too, which only changes the queue.
func offers(handshake []byte, protocol string) bool {
	return bytes.Contains(handshake, append([]byte{byte(len(protocol))}, protocol...))
}

// mayBeginWith reports whether the bytes that have arrived so far agree with prefix.
func mayBeginWith(start []byte, prefix string) bool {
	return bytes.HasPrefix(start, []byte(prefix[:min(len(prefix), len(start))]))
}

func isSchedulerBusy() bool {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(runnable)
	return runnable[0].Value.Uint64() > maxRunnable
}
