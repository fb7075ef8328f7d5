// Package gate keeps a crowd of subscribers from overloading a server. Thousands of them can connect together, and Go's scheduler has no
// priorities. If all were accepted at once, Raft's heartbeats would wait behind them for seconds. They wait in the kernel's backlog
// instead, where they cost nothing.
package gate

import (
	"bytes"
	"net"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

const (
	maxRunnable = 16 // goroutines that may wait for a processor before new subscribers do
	pause       = time.Millisecond
	maxPauses   = 10 // for each connection, so that a server that stays busy still accepts subscribers
)

// lastPause is when a connection last had to wait. A process has one scheduler, so all listeners share it.
var lastPause atomic.Pointer[time.Time]

// IsCrowded reports whether a connection had to wait in the last second.
func IsCrowded() bool {
	at := lastPause.Load()
	return at != nil && time.Since(*at) < time.Second
}

// Listen returns a listener that accepts subscribers only as fast as the process can serve them. inner must not decrypt.
func Listen(inner net.Listener) net.Listener { return listener{inner, isSchedulerBusy} }

type listener struct {
	net.Listener
	isBusy func() bool
}

// Accept implements net.Listener. It neither pauses for nor drops a request that is known not to be from a subscriber, because that may be
// a kill. Such a request still waits in the backlog for the connections before it.
func (l listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || !IsCrowded() && !l.isBusy() {
			return conn, err
		}
		start, hasLeft := peek(conn)
		switch {
		case !mayBeginWith(start, syncRequest) && !mayBeginWith(start, tlsHandshake):
			return conn, nil
		case hasLeft && (mayBeginWith(start, followRequest) || mayBeginWith(start, tlsHandshake)):
			_ = conn.Close() // serving it could have no effect
			continue
		}
		for i := 0; i < maxPauses && l.isBusy(); i++ {
			now := time.Now()
			lastPause.Store(&now)
			time.Sleep(pause)
		}
		return conn, nil
	}
}

// The first bytes of connections.
const (
	tlsHandshake  = "\x16"
	syncRequest   = "POST /hoist.v1.SyncService/"
	followRequest = syncRequest + "Follow "
)

// mayBeginWith reports whether the bytes that have arrived so far agree with prefix.
func mayBeginWith(start []byte, prefix string) bool {
	return bytes.HasPrefix(start, []byte(prefix[:min(len(prefix), len(start))]))
}

func isSchedulerBusy() bool {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(runnable)
	return runnable[0].Value.Uint64() > maxRunnable
}
