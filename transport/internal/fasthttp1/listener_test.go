package fasthttp1_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/fasthttp1"
)

// pipeListener is a listener without a network, so that time can be virtual.
type pipeListener struct {
	accepted chan net.Conn
	closed   chan struct{}
}

func newPipeListener() *pipeListener { return &pipeListener{make(chan net.Conn), make(chan struct{})} }

func (p *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-p.accepted:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipeListener) Close() error   { close(p.closed); return nil }
func (p *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (p *pipeListener) dial() net.Conn {
	here, there := net.Pipe()
	p.accepted <- there
	return here
}

// startServer runs the fast path and an http.Server with the same handler. The X-By header identifies which one responded.
func startServer(t *testing.T, p net.Listener, h http.HandlerFunc) (*fasthttp1.Listener, func()) {
	t.Helper()
	l := fasthttp1.Listen(p, fasthttp1.Config{
		Prefixes: []string{"/flags", "/rpc/"}, Takes: isFastPathRequest, Handler: withServedByHeader("fast", h),
	})
	server := &http.Server{Handler: withServedByHeader("net/http", h)}
	done := make(chan struct{})
	go func() { defer close(done); _ = server.Serve(l) }() // ends with the listener
	return l, func() {
		require.NoError(t, l.Shutdown(t.Context()))
		require.NoError(t, server.Close())
		<-done
	}
}

// isFastPathRequest sends requests that have X-Strange to net/http.
func isFastPathRequest(r *http.Request) bool { return r.Header.Get("X-Strange") == "" }

func withServedByHeader(server string, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header()["X-By"] = []string{server}
		h(w, r)
	}
}

func echoHandler(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a read error shows up as a truncated echo
	fmt.Fprintf(w, "%s %s %s", r.URL.Path, r.Header.Get("X-Name"), body)
}

func rawPostRequest(path, header, body string) string {
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: x\r\n%sContent-Length: %d\r\n\r\n%s", path, header, len(body), body)
}

func writeToConn(t *testing.T, c net.Conn, text string) {
	t.Helper()
	_, err := io.WriteString(c, text)
	require.NoError(t, err)
}

func readResponse(t *testing.T, in *bufio.Reader) (*http.Response, string) {
	t.Helper()
	r, err := http.ReadResponse(in, nil)
	require.NoError(t, err)
	body, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	return r, string(body)
}

func TestListener_HandsOverAtFirstIneligibleRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		_, stop := startServer(t, p, echoHandler)
		defer stop()
		c := p.dial()
		defer c.Close()
		in := bufio.NewReader(c)
		for i := range 3 {
			go writeToConn(t, c, rawPostRequest("/flags/a", "X-Name: n\r\n", fmt.Sprint(i)))
			r, body := readResponse(t, in)
			require.Equal(t, "fast", r.Header.Get("X-By"))
			require.Equal(t, fmt.Sprint("/flags/a n ", i), body)
			require.NotEmpty(t, r.Header.Get("Date"))
		}
		go writeToConn(t, c, rawPostRequest("/flags/b", "", "4")+rawPostRequest("/other", "X-Name: m\r\n", "5")) // in one write
		_, body := readResponse(t, in)
		require.Equal(t, "/flags/b  4", body)
		r, body := readResponse(t, in)
		require.Equal(t, "net/http", r.Header.Get("X-By"))
		require.Equal(t, "/other m 5", body)
		go writeToConn(t, c, rawPostRequest("/flags/c", "", "6"))
		r, _ = readResponse(t, in)
		require.Equal(t, "net/http", r.Header.Get("X-By"), "there is no way back")
	})
}

func TestListener_OffPassesAllConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		l := fasthttp1.Listen(p, fasthttp1.Config{Off: true})
		others := &http.Server{Handler: withServedByHeader("net/http", echoHandler)}
		ended := make(chan error, 1)
		go func() { ended <- others.Serve(l) }()
		c := p.dial()
		in := bufio.NewReader(c)
		go writeToConn(t, c, rawPostRequest("/flags/a", "X-Name: n\r\n", "1"))
		r, body := readResponse(t, in)
		require.Equal(t, "net/http", r.Header.Get("X-By"))
		require.Equal(t, "/flags/a n 1", body)
		require.NoError(t, c.Close())
		require.NoError(t, others.Shutdown(t.Context()))
		require.ErrorIs(t, <-ended, http.ErrServerClosed)
	})
}

// Clients that print a body as a line send a trailing newline, which net/http tolerates.
func TestListener_IgnoresNewlinesAfterBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		_, stop := startServer(t, p, echoHandler)
		defer stop()
		c := p.dial()
		defer c.Close()
		in := bufio.NewReader(c)
		for i, path := range []string{"/flags/a", "/flags/b", "/other", "/flags/c"} {
			go writeToConn(t, c, rawPostRequest(path, "", fmt.Sprint(i))+"\r\n")
			r, body := readResponse(t, in)
			require.Equal(t, http.StatusOK, r.StatusCode, path)
			require.Equal(t, fmt.Sprint(path, "  ", i), body)
			synctest.Wait()
		}
	})
}

func TestResponse_BorrowsBodyUntilItIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		var buffer []byte // reused across requests, as a handler would
		_, stop := startServer(t, p, func(w http.ResponseWriter, r *http.Request) {
			buffer = append(buffer[:0], strings.Repeat(r.Header.Get("X-Name"), 4<<10)...)
			w.(interface{ Borrow([]byte, func()) }).Borrow(buffer, func() { clear(buffer) })
		})
		defer stop()
		c := p.dial()
		defer c.Close()
		in := bufio.NewReader(c)
		for _, name := range []string{"a", "b", "c", "d"} {
			writeToConn(t, c, rawPostRequest("/flags", "X-Name: "+name+"\r\n", ""))
			r, body := readResponse(t, in)
			require.Equal(t, http.StatusOK, r.StatusCode)
			require.Equal(t, strings.Repeat(name, 4<<10), body)
			synctest.Wait()
			require.Zero(t, buffer[0], "the body is returned")
		}
	})
}

func TestListener_ReassemblesFragmentedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		_, stop := startServer(t, p, echoHandler)
		defer stop()
		c := p.dial()
		defer c.Close()
		go func() {
			for _, b := range []byte(rawPostRequest("/flags/a", "", strings.Repeat("x", 5000))) {
				_, _ = c.Write([]byte{b}) // a write error shows up as a missing response
			}
		}()
		_, body := readResponse(t, bufio.NewReader(c))
		require.Len(t, body, len("/flags/a  ")+5000)
	})
}

func TestListener_TimesOutSlowAndIdleClients(t *testing.T) {
	for name, c := range map[string]struct {
		sent string
		want time.Duration
	}{
		"nothing is sent":        {"", 30 * time.Second},
		"half a request is sent": {"POST /flags", 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPipeListener()
				_, stop := startServer(t, p, echoHandler)
				defer stop()
				conn := p.dial()
				began := time.Now()
				if c.sent != "" {
					writeToConn(t, conn, c.sent)
				}
				_, err := conn.Read(make([]byte, 1))
				require.ErrorIs(t, err, io.EOF)
				require.Equal(t, c.want, time.Since(began))
			})
		})
	}
}

// Load balancers reuse a connection that was idle for up to ten minutes. Closing it earlier causes occasional 502s.
func TestListener_IdleTimeoutExceedsLoadBalancers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		_, stop := startServer(t, p, echoHandler)
		defer stop()
		c := p.dial()
		in := bufio.NewReader(c)
		for range 10 {
			go writeToConn(t, c, rawPostRequest("/flags", "", ""))
			readResponse(t, in)
			time.Sleep(10 * time.Minute)
		}
		began := time.Now()
		_, err := in.ReadByte()
		require.ErrorIs(t, err, io.EOF)
		require.LessOrEqual(t, time.Since(began), 2*time.Minute)
	})
}

func TestShutdown_WaitsForActiveButNotIdleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		l, stop := startServer(t, p, func(w http.ResponseWriter, r *http.Request) { time.Sleep(time.Second); echoHandler(w, r) })
		silent, busy := p.dial(), p.dial()
		writeToConn(t, busy, rawPostRequest("/flags", "", ""))
		synctest.Wait()
		began := time.Now()
		done := make(chan error)
		go func() { done <- l.Shutdown(t.Context()) }()
		_, err := silent.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
		require.Zero(t, time.Since(began))
		r, _ := readResponse(t, bufio.NewReader(busy))
		require.True(t, r.Close, "the client is told to come back on another connection")
		require.NoError(t, <-done)
		require.Equal(t, time.Second, time.Since(began))
		stop()
	})
}

// An http.Server closes its listener first and then waits for its own connections, which may take a long time.
func TestClose_ClosesIdleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		l, stop := startServer(t, p, echoHandler)
		defer stop()
		silent := p.dial()
		go writeToConn(t, silent, rawPostRequest("/flags", "", ""))
		in := bufio.NewReader(silent)
		readResponse(t, in)
		synctest.Wait()
		began := time.Now()
		require.NoError(t, l.Close())
		_, err := in.ReadByte()
		require.ErrorIs(t, err, io.EOF)
		require.Zero(t, time.Since(began), "a client that finds the connection open would get no response")
	})
}

func TestShutdown_ClosesActiveConnectionsAtDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		l, stop := startServer(t, p, func(w http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		c := p.dial()
		writeToConn(t, c, rawPostRequest("/flags", "", ""))
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, l.Shutdown(ctx), context.DeadlineExceeded)
		_ = c.Close()
		stop()
	})
}

func TestResponse_PreventsHeaderAndBodyInjection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		_, stop := startServer(t, p, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-A", "a\r\nX-B: b")
			w.WriteHeader(http.StatusNotModified)
			w.WriteHeader(http.StatusOK)
			_, _ = io.WriteString(w, "a 304 has no body") // the fast path must drop this body
		})
		defer stop()
		c := p.dial()
		defer c.Close()
		in := bufio.NewReader(c)
		for range 2 {
			go writeToConn(t, c, rawPostRequest("/flags", "", ""))
			r, body := readResponse(t, in)
			require.Equal(t, http.StatusNotModified, r.StatusCode)
			require.Equal(t, "a  X-B: b", r.Header.Get("X-A"))
			require.Empty(t, r.Header.Get("X-B"))
			require.Empty(t, body)
		}
	})
}

func TestListener_PanicClosesOnlyItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeListener()
		_, stop := startServer(t, p, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/flags/bad" {
				panic("bad")
			}
		})
		defer stop()
		bad, good := p.dial(), p.dial()
		defer good.Close()
		writeToConn(t, bad, rawPostRequest("/flags/bad", "", ""))
		_, err := bad.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
		go writeToConn(t, good, rawPostRequest("/flags", "", ""))
		r, _ := readResponse(t, bufio.NewReader(good))
		require.Equal(t, http.StatusOK, r.StatusCode)
	})
}

func TestListener_ServesNetHTTPClientsOverTCP(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	long := strings.Repeat("long ", 10_000)
	_, stop := startServer(t, inner, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, long) }) // the client compares
	defer stop()
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for range 3 {
		r, err := client.Post("http://"+inner.Addr().String()+"/flags", "application/json", strings.NewReader("{}"))
		require.NoError(t, err)
		body, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		require.NoError(t, r.Body.Close())
		require.Equal(t, "fast", r.Header.Get("X-By"))
		require.Equal(t, long, string(body))
	}
}

// net/http may already accept or reject a head for which the fast path would still be waiting.
func TestListener_HandsOverMalformedHeadsImmediately(t *testing.T) {
	for name, c := range map[string]struct {
		sent string
		want int
	}{
		"lines that end with a bare line feed": {"POST /flags HTTP/1.1\nHost: x\nContent-Length: 2\n\n{}", 200},
		"only the last one does":               {"POST /flags HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\n{}", 200},
		"a request line of another version":    {"POST /flags HTTP/9\r\n", 400},
		"a line without a colon":               {"POST /flags HTTP/1.1\r\nHost: x\r\nnonsense\r\n", 400},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPipeListener()
				_, stop := startServer(t, p, echoHandler)
				defer stop()
				conn := p.dial()
				defer conn.Close()
				began := time.Now()
				go writeToConn(t, conn, c.sent)
				r, _ := readResponse(t, bufio.NewReader(conn))
				require.Equal(t, c.want, r.StatusCode)
				require.Zero(t, time.Since(began))
			})
		})
	}
}
