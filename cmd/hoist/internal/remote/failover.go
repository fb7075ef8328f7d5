// This file selects the server for each request when --addr lists several.

package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/transport/client"
)

// pool holds the servers of a Node. Requests go to the current server until it fails, so a command reads its own writes.
//
// Clients build their URLs for the first server. As an http.RoundTripper, the pool redirects them to the selected one.
type pool struct {
	servers []server
	current atomic.Int32 // index into servers
	timeout time.Duration
	next    http.RoundTripper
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

// errStale makes try continue with the next server although the call succeeded.
var errStale = errors.New("the server is stale")

// try runs call on one server after another, at most once each, until one returns a result that the others would not improve on.
//
// If a failed call may have taken effect, it is repeated only if it is idempotent. For a write, such a failure is returned in
// preference to later ones, which would wrongly say that nothing was written.
func (p *pool) try(ctx context.Context, kind callKind, call func(context.Context) error) error {
	first := int(p.current.Load())
	var uncertain, rejected error
	var unreachable []error
	for i := range p.servers {
		index := (first + i) % len(p.servers)
		err := call(context.WithValue(ctx, attempt{}, attempt{index: index, last: i == len(p.servers)-1}))
		if err == nil {
			return nil
		}
		err = failure.Unreachable(p.servers[index].addr, err)
		if !unavailable(err) {
			if uncertain != nil && (ctx.Err() != nil || connect.CodeOf(err) == connect.CodeUnauthenticated) {
				return uncertain // the write may have revoked its own token
			}
			return err
		}
		p.skip(index)
		switch {
		case kind != readCall && mayHaveCommitted(err):
			uncertain = err
		case client.Info(err) != nil || errors.Is(err, errStale):
			rejected = err
		default:
			unreachable = append(unreachable, err)
		}
		if ctx.Err() != nil || uncertain != nil && kind == unrepeatableCall {
			break
		}
	}
	return cmp.Or(uncertain, rejected, joinUnreachable(unreachable))
}

// maxConnections limits the connections on which one call tries a single address.
const maxConnections = 8

// withReconnects repeats a call on a new connection while its server cannot reach a leader. A single address may be a load balancer,
// whose other servers can. It starts no attempt that the deadline would interrupt, because the outcome of that attempt would be unknown.
func (p *pool) withReconnects(call connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
		for connections := 1; ; connections++ {
			began := time.Now()
			response, err := call(ctx, request)
			if code := client.Info(err).GetCode(); code != "NO_QUORUM" && code != "NOT_LEADER" && code != "NOT_READY" {
				return response, err
			}
			(&http.Client{Transport: p.next}).CloseIdleConnections() // they may lead to the same server
			if deadline, ok := ctx.Deadline(); connections == maxConnections || ok && time.Until(deadline) < 2*time.Since(began) {
				return response, err
			}
		}
	}
}

// unavailable reports whether another server may succeed where this one failed.
func unavailable(err error) bool {
	switch client.Info(err).GetCode() {
	case "NO_QUORUM", "NOT_LEADER", "NOT_READY", "OVERLOADED", "UNKNOWN_OUTCOME", "BEHIND":
		return true
	case "":
		f, explained := errors.AsType[*failure.Error](err) // a connection or TLS error
		return explained && f.Cause != nil || errors.Is(err, errStale) || connect.CodeOf(err) == connect.CodeUnavailable
	}
	return false
}

// mayHaveCommitted reports whether a write that failed with an unavailable error may have been committed.
func mayHaveCommitted(err error) bool {
	code := client.Info(err).GetCode()
	gateway := code == "" && !connect.IsWireError(err) && connect.CodeOf(err) == connect.CodeUnavailable &&
		!failure.IsConnectionRefused(err)
	return code == "UNKNOWN_OUTCOME" || code == "BEHIND" || failure.IsConnectionLost(err) || gateway
}

// joinUnreachable combines the connection errors of all servers into one, with the exit code and the hint of the first.
func joinUnreachable(errs []error) error {
	if len(errs) < 2 {
		return cmp.Or(errs...)
	}
	joined := *failure.From(errs[0])
	for _, err := range errs[1:] {
		joined.Message += "; " + failure.From(err).Message
	}
	return &joined
}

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
		if r.URL, err = url.Parse(to.base + strings.TrimPrefix(r.URL.RequestURI(), first.EscapedPath())); err != nil {
			return nil, err
		}
		r.Host = r.URL.Host
	}
	send := p.next.RoundTrip
	if len(p.servers) > 1 && !at.last {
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
func (n *Node) NextServer() { n.pool.skip(int(n.pool.current.Load())) }

// OnAnyServer runs a read that uses a stream, and repeats it on the next server while servers are unavailable.
func (n *Node) OnAnyServer(ctx context.Context, read func(context.Context) error) error {
	return n.pool.try(ctx, readCall, read)
}
