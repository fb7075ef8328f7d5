package fasthttp1

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/transport/internal/pool"
)

// Config selects the requests that the fast path serves. Handler and Prefixes are required.
type Config struct {
	// Handler must not retain the request or response after it returns. The ResponseWriter does not support flushing or hijacking, and the
	// request context is not cancelled when the client disconnects.
	Handler  http.Handler
	Prefixes []string // path prefixes served by the fast path
	// Takes inspects the path and headers of an eligible request, and returns false to pass it to net/http. It must not retain the request.
	// If nil, all eligible requests are served.
	Takes  func(*http.Request) bool
	Logger *slog.Logger // nil: discard
	// Off disables the fast path, so that Accept returns every connection unread. No other field is then required.
	Off bool
}

// Listener is a net.Listener whose Accept returns the connections that the fast path does not serve.
type Listener struct {
	net.Listener
	cfg         Config
	clock       clock
	handedOver  chan acceptResult // feeds Accept; unbuffered, so that no connection is stranded after Close
	closing     chan struct{}     // closed by Close
	stop        sync.Once
	closeInner  func() error    // closes the inner listener, once
	innerClosed atomic.Bool     // set before closing the inner listener, so that its Accept error is ignored
	ctx         context.Context // context of all requests; cancelled when Shutdown completes or times out
	cancel      context.CancelFunc
	running     sync.WaitGroup // the accept loop, and one goroutine per fast-path connection
	workspaces  pool.Pool[*workspace]

	mu   sync.Mutex         // guards open
	open map[*conn]struct{} // fast-path connections; those handed over belong to net/http
}

// acceptResult holds the results for one call of Accept.
type acceptResult struct {
	conn net.Conn
	err  error
}

// Listen accepts connections from inner until Close is called.
func Listen(inner net.Listener, cfg Config) *Listener {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	l := &Listener{Listener: inner, cfg: cfg, handedOver: make(chan acceptResult), closing: make(chan struct{}), open: map[*conn]struct{}{}}
	l.closeInner = sync.OnceValue(inner.Close)
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.running.Go(l.accept)
	return l
}

// accept starts a goroutine per connection. It hands errors to the caller of Accept synchronously, which lets that caller's backoff pace
// the retries.
func (l *Listener) accept() {
	for {
		inner, err := l.Listener.Accept()
		if err != nil {
			if l.innerClosed.Load() || !l.handToAccept(nil, err) || errors.Is(err, net.ErrClosed) {
				return
			}
			continue
		}
		if l.cfg.Off {
			// The wrapper hides the TLS state, with which net/http would not look for the preface of HTTP/2.
			if !l.handToAccept(&replay{Conn: inner}, nil) {
				_ = inner.Close() // the listener is closed
				return
			}
			continue
		}
		c := &conn{Conn: inner, listener: l}
		if !l.register(c) {
			_ = inner.Close() // the listener is closed
			return
		}
		l.running.Go(func() {
			defer l.unregister(c)
			c.serve()
		})
	}
}

// handToAccept hands a connection or an error to Accept. It returns false if the listener is closed.
func (l *Listener) handToAccept(c net.Conn, err error) bool {
	select {
	case l.handedOver <- acceptResult{c, err}:
		return true
	case <-l.closing:
		return false
	}
}

// Accept returns the next connection that the fast path does not serve.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case p := <-l.handedOver:
		return p.conn, p.err
	case <-l.closing:
		return nil, net.ErrClosed
	}
}

// Refuse stops accepting connections. Open connections are unaffected.
func (l *Listener) Refuse() error {
	l.innerClosed.Store(true)
	return l.closeInner()
}

// Close stops accepting connections and closes idle ones, so that clients reconnect elsewhere before their next request. Active requests
// continue until Shutdown. Close is idempotent.
func (l *Listener) Close() error {
	var err error
	l.stop.Do(func() {
		close(l.closing)
		err = l.closeInner()
		for _, c := range l.openConns() {
			if c.state.CompareAndSwap(idle, closed) {
				_ = c.Close() // interrupts the pending read
			}
		}
	})
	return err
}

// Shutdown calls Close and waits for active requests to finish. If ctx ends first, it closes the remaining connections and returns ctx's
// error.
func (l *Listener) Shutdown(ctx context.Context) error {
	err := l.Close()
	done := make(chan struct{})
	go func() { defer close(done); l.running.Wait() }()
	select {
	case <-done:
		l.cancel()
		return err
	case <-ctx.Done():
	}
	l.cancel()
	for _, c := range l.openConns() {
		_ = c.Close() // interrupts the active request
	}
	<-done
	return ctx.Err()
}

func (l *Listener) openConns() []*conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make([]*conn, 0, len(l.open))
	for c := range l.open {
		all = append(all, c)
	}
	return all
}

func (l *Listener) register(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.closing:
		return false
	default:
		l.open[c] = struct{}{}
		return true
	}
}

func (l *Listener) unregister(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, c)
}
