// This file selects the server for each request when --addr lists several.

package remote

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// pool holds the servers of a Node. Requests go to the current server until it fails, so a command reads its own writes.
//
// Clients build their URLs for the first server. As an http.RoundTripper, the pool redirects them to the selected one.
type pool struct {
	servers []server
	current atomic.Int32 // index into servers
	timeout time.Duration
	next    http.RoundTripper

	onTokenRejected func(addr string, err error) // see Target.OnTokenRejected
}

// attempt tells RoundTrip where to send a request. It travels in the request's context, with its zero value as the key.
type attempt struct {
	index int
	last  bool // no other server is left, so this one gets all remaining time
}

func (p *pool) selected() server { return p.servers[p.current.Load()] }

// skip moves on from a server that failed, unless a concurrent request has done so already.
func (p *pool) skip(index int) {
	p.current.CompareAndSwap(int32(index), int32((index+1)%len(p.servers)))
}

// closeIdleConnections makes the next request open a new connection, which a load balancer may assign to another server.
func (p *pool) closeIdleConnections() { (&http.Client{Transport: p.next}).CloseIdleConnections() }

// RoundTrip implements http.RoundTripper.
func (p *pool) RoundTrip(r *http.Request) (*http.Response, error) {
	at, pinned := r.Context().Value(attempt{}).(attempt)
	if !pinned {
		at.index = int(p.current.Load())
	}
	to := p.servers[at.index]
	if at.index > 0 {
		first, err := url.Parse(p.servers[0].base)
		if err != nil {
			return nil, err
		}
		r = r.Clone(r.Context())
		r.URL, err = url.Parse(to.base + strings.TrimPrefix(r.URL.RequestURI(), first.EscapedPath()))
		if err != nil {
			return nil, err
		}
		r.Host = r.URL.Host
	}
	send := p.next.RoundTrip
	if len(p.servers) > 1 && !at.last { // behind a single address, the probe could reach another server
		send = func(r *http.Request) (*http.Response, error) { return p.sendWhileAlive(r, to) }
	}
	response, err := send(r)
	if err != nil {
		return nil, explainTLS(to.addr, err)
	}
	return response, nil
}

// sendWhileAlive sends a request and abandons it if the server stops responding to health checks before the response begins. A fixed
// share of the timeout for each server would also abandon a large write that is only slow.
func (p *pool) sendWhileAlive(r *http.Request, to server) (*http.Response, error) {
	ctx, cancel := context.WithCancel(r.Context())
	var connected, hung atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	probing, stopProbing := context.WithCancel(r.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if p.awaitHang(probing, to) {
			hung.Store(true)
			cancel()
		}
	}()
	response, err := p.next.RoundTrip(r.WithContext(ctx))
	stopProbing()
	<-done
	if err == nil && !hung.Load() {
		response.Body = cancelOnClose{response.Body, cancel}
		return response, nil
	}
	cancel()
	if !hung.Load() {
		return nil, err
	}
	if err == nil {
		_ = response.Body.Close() // it arrived too late to be read
	}
	return nil, failure.Unresponsive(to.addr, connected.Load())
}

// awaitHang probes a server until ctx ends, and reports whether a probe went unanswered. Detection takes at most three intervals, so
// that every server of the list gets a turn within the timeout.
func (p *pool) awaitHang(ctx context.Context, to server) bool {
	interval := time.Second
	if p.timeout > 0 {
		interval = min(interval, p.timeout/time.Duration(3*len(p.servers)))
	}
	for {
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return false
		}
		if _, err := p.probe(ctx, to, "/healthz", 2*interval); err != nil {
			return ctx.Err() == nil
		}
	}
}

// probe returns the status of a health endpoint, or an error if the server sends no response in time.
func (p *pool) probe(ctx context.Context, to server, path string, timeout time.Duration) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, to.base+path, nil)
	if err != nil {
		return 0, fmt.Errorf("probing %s: %w", to.addr, err)
	}
	response, err := p.next.RoundTrip(r)
	if err != nil {
		return 0, err
	}
	return response.StatusCode, response.Body.Close()
}

// cancelOnClose releases the context of a request together with its response body.
type cancelOnClose struct {
	io.ReadCloser
	cancel context.CancelFunc
}

func (c cancelOnClose) Close() error {
	defer c.cancel()
	return c.ReadCloser.Close()
}

// Servers returns the number of distinct servers in the address list.
func (n *Node) Servers() int { return len(n.pool.servers) }

// Current returns the address and the base URL of the server that receives the next request.
func (n *Node) Current() (addr, base string) {
	s := n.pool.selected()
	return s.addr, s.base
}

// Pinned returns a Node for the current server alone, which does not fail over.
func (n *Node) Pinned() (*Node, error) {
	target := n.Target
	target.Addr, _ = n.Current()
	return Dial(target)
}

// NextServer makes later requests go to the next server of the list. Unary calls fail over automatically; callers of streams use it.
func (n *Node) NextServer() {
	n.pool.skip(int(n.pool.current.Load()))
	n.pool.closeIdleConnections()
}

// OnAnyServer runs a read that uses a stream, and repeats it on the next server while servers are unavailable.
func (n *Node) OnAnyServer(ctx context.Context, read func(context.Context) error) error {
	return n.pool.try(ctx, callPolicy{kind: readCall}, read)
}
