package transport

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/decision"
	"github.com/hoistflags/hoist/transport/internal/fasthttp1"
	"github.com/hoistflags/hoist/transport/internal/fastpath"
	"github.com/hoistflags/hoist/transport/ofrep"
	"github.com/hoistflags/hoist/transport/source"
)

// Listener accepts connections during startup, while the node is still loading its data and no Server exists.
//
// Evaluations and other reads wait for the Server. Writes fail immediately with NOT_READY, which guarantees that nothing was written.
// Another server can take the write, and clients that try servers in turn would otherwise all block on this one.
type Listener struct {
	http     *http.Server
	fastPath *fasthttp1.Listener    // accepts connections first and hands those that it does not serve to http
	server   atomic.Pointer[Server] // nil until Open
	opened   chan struct{}          // closed by Open
	closed   chan struct{}          // closed by Close
	once     sync.Once              // guards the closing of closed
	ended    chan error             // receives the reason why serving stopped; nil after Close
}

// ListenerConfig configures a Listener. The zero value is valid.
type ListenerConfig struct {
	Logger     *slog.Logger // nil: discard
	NoFastPath bool         // should match Config.NoFastPath
}

// Listen starts serving connections from l.
func Listen(l net.Listener, cfg ListenerConfig) *Listener {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	d := &Listener{opened: make(chan struct{}), closed: make(chan struct{}), ended: make(chan error, 1)}
	d.http = newHTTPServer(d, cfg.Logger)
	d.fastPath = fasthttp1.Listen(l, fastpath.ListenerConfig(d, cfg.Logger, cfg.NoFastPath))
	go func() { d.ended <- ignoreClosed(d.http.Serve(d.fastPath)) }()
	return d
}

// Open attaches the server and releases the waiting requests. From then on, Server.Close closes the listener. Open must be called at most
// once. The channel receives the result that Server.Serve would return.
func (l *Listener) Open(s *Server) <-chan error {
	s.usage.start()
	s.fastMu.Lock()
	s.http, s.fast = l.http, append(s.fast, l.fastPath)
	s.fastMu.Unlock()
	l.server.Store(s)
	close(l.opened)
	return l.ended
}

// Close closes a listener on which Open was not called. Waiting requests are aborted.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	err := l.http.Close()
	// A canceled context makes Shutdown close all connections immediately.
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	if err := l.fastPath.Shutdown(gone); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return errors.Join(err, <-l.ended)
}

// ServeHTTP passes the request to the server. Before Open, it serves health checks, rejects writes and blocks reads.
func (l *Listener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s := l.server.Load()
	if s == nil {
		trimBaseSlashes(r)
		if serveDuringStartup(w, r) {
			return
		}
		s = l.wait(r.Context())
	}
	s.ServeHTTP(w, r)
}

// wait blocks until Open and returns the server. It aborts the request if ctx ends or the listener closes first.
func (l *Listener) wait(ctx context.Context) *Server {
	select {
	case <-l.opened:
		return l.server.Load()
	case <-ctx.Done():
	case <-l.closed:
	}
	panic(http.ErrAbortHandler) // returning would send an empty 200 response
}

// serveDuringStartup handles the requests that must not wait for the server, and reports whether r was one of them.
func serveDuringStartup(w http.ResponseWriter, r *http.Request) bool {
	switch {
	case r.URL.Path == "/healthz":
		writeText(w, http.StatusOK, "ok\n")
	case r.URL.Path == "/readyz":
		writeText(w, http.StatusServiceUnavailable, "not ready\n")
	case !isReadOnly(r):
		rejectDuringStartup(w, r)
	default:
		return false
	}
	return true
}

// isReadOnly reports whether the request cannot change the state.
func isReadOnly(r *http.Request) bool {
	if permission, ok := auth.Procedures[r.URL.Path]; ok {
		return fsm.Reads(permission.Verb)
	}
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return true
	}
	return strings.HasPrefix(r.URL.Path, ofrep.Prefix) || strings.HasPrefix(r.URL.Path, decision.Prefix)
}

// rejectDuringStartup rejects a write that arrives before Open. It uses an empty Server, so that the error has the usual format.
func rejectDuringStartup(w http.ResponseWriter, r *http.Request) {
	s := &Server{source: source.Local{Store: fsm.NewStore()}}
	s.reject(w, r, &model.Error{Kind: apierror.KindNotReady,
		Detail: "this server is starting and still loading its data, so nothing was written: retry on another server, or here in a moment"})
}

// awaitCatchUp blocks a read while this server lags behind its peers, and reports whether the request may proceed. If catching up takes too
// long, it writes an error. Writes do not wait, because the leader validates them, and neither do status requests. OFREP does its own
// check, because it has a different error format.
func (s *Server) awaitCatchUp(w http.ResponseWriter, r *http.Request) bool {
	permission, called := auth.Procedures[r.URL.Path]
	switch {
	case !isReadOnly(r), called && permission.Verb == fsm.VerbReadCluster, !called && !strings.HasPrefix(r.URL.Path, "/api/"):
		return true
	}
	err := source.CaughtUp(r.Context(), s.source)
	if err != nil {
		s.reject(w, r, err)
	}
	return err == nil
}
