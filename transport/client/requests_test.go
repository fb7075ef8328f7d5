package client_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/counter"
)

const countedLabel = "rollout/r/1+requests"

// canaryClient has the flag canary, which serves on to every context with a key.
type canaryClient struct {
	*client.Client
	live   *evaluator.Live
	counts *counter.RequestCounter
	log    bytes.Buffer
}

func newCanaryClient(t testing.TB, label string) *canaryClient {
	c := &canaryClient{live: evaluator.NewLive(evaluator.EmptySnapshot("epoch"))}
	c.Client = client.Serving(c.live).CountInto(&counter.Counter{})
	c.counts = c.CountRequests(slog.New(slog.NewJSONHandler(&c.log, nil)))
	c.setLabel(t, label)
	return c
}

func (c *canaryClient) setLabel(t testing.TB, label string) {
	f, err := evaluator.DecodeFlag(fmt.Appendf(nil, `{"key":"canary","type":"boolean","enabled":true,
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"default":{"label":%q,"split":{"missing":"off",
			"weights":[{"variant":"on","weight":100000},{"variant":"off","weight":0}]}}}`, label))
	require.NoError(t, err)
	compiled, err := evaluator.Compile(f)
	require.NoError(t, err)
	s := c.live.Snapshot()
	c.live.Publish(s.With(evaluator.Changes{Revision: s.Revision() + 1, Flags: []*evaluator.Compiled{compiled}}))
}

func (c *canaryClient) evaluateIn(ctx context.Context) bool {
	return c.WithContext(ctx).Bool("canary", false, proPlanUser)
}

// evaluatingBefore returns a handler with the middleware that evaluates the flag and then calls respond.
func (c *canaryClient) evaluatingBefore(respond http.HandlerFunc) http.Handler {
	return c.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.evaluateIn(r.Context())
		respond(w, r)
	}))
}

// takeCounts returns the duration buckets of each group, and a word for each unhealthy request.
func (c *canaryClient) takeCounts() (text string) {
	for _, entry := range c.counts.Take("shop") {
		for _, g := range entry.GetGroups() {
			text += fmt.Sprint(g.GetDurations()) + strings.Repeat(" hanging", int(g.GetHanging()))
			text += strings.Repeat(" failed", int(g.GetFailed())) + strings.Repeat(" abandoned", int(g.GetAbandoned()))
			text += strings.Repeat(" 4xx", int(g.GetClientErrors())) + strings.Repeat(" redirect", int(g.GetRedirects()))
		}
	}
	return text
}

// takeLog returns the messages that were logged since its last call.
func (c *canaryClient) takeLog(t *testing.T) (messages []string) {
	for decoder := json.NewDecoder(&c.log); decoder.More(); {
		var line struct{ Msg string }
		require.NoError(t, decoder.Decode(&line))
		messages = append(messages, line.Msg)
	}
	return messages
}

func serveOnce(ctx context.Context, handler http.Handler) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
	return response
}

func TestMiddleware_CountsResults(t *testing.T) {
	respondAfter := func(delay time.Duration, statuses ...int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			for _, status := range statuses {
				time.Sleep(delay)
				w.WriteHeader(status)
			}
		}
	}
	for name, tc := range map[string]struct {
		respond http.HandlerFunc
		want    string
	}{
		"no response":        {respondAfter(0), "[1]"},
		"client error":       {respondAfter(0, 499), "[1] 4xx"},
		"redirect":           {respondAfter(0, 303), "[1] redirect"},
		"not modified":       {respondAfter(0, 304), "[1]"},
		"hanging 4xx":        {respondAfter(31*time.Second, 404), "[] hanging"},
		"server error":       {respondAfter(0, 500), "[1] failed"},
		"superfluous status": {respondAfter(20*time.Millisecond, 200, 500), "[1]"},
		"early hints":        {respondAfter(20*time.Millisecond, 103, 503), "[0 1] failed"},
		"at a boundary":      {respondAfter(100*time.Millisecond, 200), "[0 0 1]"},
		"above a boundary":   {respondAfter(101*time.Millisecond, 200), "[0 0 0 1]"},
		"last bucket":        {respondAfter(29*time.Second, 200), "[0 0 0 0 0 0 0 0 0 0 0 1]"},
		"hanging":            {respondAfter(31*time.Second, 504), "[] hanging failed"},
		"marked as failed":   {func(_ http.ResponseWriter, r *http.Request) { client.FailRequest(r.Context()) }, "[1] failed"},
		"stream": {func(w http.ResponseWriter, _ *http.Request) {
			w.(http.Flusher).Flush()
			time.Sleep(40 * time.Second)
		}, "[1]"},
		"copy that fails": {func(w http.ResponseWriter, _ *http.Request) {
			_, err := io.Copy(w, iotest.ErrReader(io.ErrUnexpectedEOF))
			http.Error(w, err.Error(), http.StatusBadGateway)
		}, "[1] failed"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCanaryClient(t, countedLabel)
				response := serveOnce(t.Context(), c.Middleware(c.evaluatingBefore(tc.respond)))
				require.Equal(t, tc.want, c.takeCounts())
				require.Equal(t, serveOnce(t.Context(), tc.respond), response)
			})
		})
	}
}

func TestMiddleware_CountsStatusThatIsWrittenAfterItsReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCanaryClient(t, countedLabel)
		for status, want := range map[int]string{200: "[1]", 302: "[1] redirect", 404: "[1] 4xx", 500: "[1] failed"} {
			var kept http.ResponseWriter
			ctx, cancel := context.WithCancel(t.Context())
			serveOnce(ctx, c.evaluatingBefore(func(w http.ResponseWriter, _ *http.Request) { kept = w }))
			cancel() // as an outer middleware with a timeout does
			kept.WriteHeader(status)
			kept.WriteHeader(http.StatusBadGateway)
			require.Equal(t, want, c.takeCounts())
		}
	})
}

func TestMiddleware_FailsPanicUnlessAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCanaryClient(t, countedLabel)
		ctx, abandon := context.WithCancel(t.Context())
		panicking := c.evaluatingBefore(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		require.PanicsWithValue(t, http.ErrAbortHandler, func() { serveOnce(ctx, panicking) })
		require.Equal(t, "[1] failed", c.takeCounts())

		abandon()
		require.Panics(t, func() { serveOnce(ctx, panicking) })
		serveOnce(ctx, c.evaluatingBefore(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
		require.Equal(t, "[2] abandoned abandoned", c.takeCounts())
	})
}

func TestMiddleware_AbandonsResponseThatIsSentTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCanaryClient(t, countedLabel)
		for flushes, want := range map[bool]string{false: "[1] abandoned", true: "[1]"} {
			handler := c.evaluatingBefore(func(w http.ResponseWriter, _ *http.Request) {
				if w.WriteHeader(http.StatusOK); flushes {
					w.(http.Flusher).Flush()
				}
				time.Sleep(2 * time.Second)
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			serveOnce(ctx, handler)
			cancel()
			require.Equal(t, want, c.takeCounts(), "deadline")
			serveOnce(context.WithValue(t.Context(), http.ServerContextKey, &http.Server{WriteTimeout: time.Second}), handler)
			require.Equal(t, want, c.takeCounts(), "WriteTimeout")
			serveOnce(context.WithValue(t.Context(), http.ServerContextKey, &http.Server{WriteTimeout: time.Minute}), handler)
			require.Equal(t, "[1]", c.takeCounts())
		}
	})
}

func TestMiddleware_LogsFirstUnhealthyRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const prefix = "unhealthy request for flag canary: kind="
		c, mux := newCanaryClient(t, countedLabel), http.NewServeMux()
		mux.HandleFunc("GET /sleep/{duration}", func(_ http.ResponseWriter, r *http.Request) {
			duration, _ := time.ParseDuration(r.PathValue("duration"))
			time.Sleep(duration)
		})
		get := func(path string) {
			c.evaluatingBefore(mux.ServeHTTP).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil))
		}
		for range 5 {
			get("/%0A%22" + strings.Repeat("ü", 200) + "?secret")
			c.setLabel(t, countedLabel)
		}
		line := prefix + `4xx variant=on method=GET path="/\n\"` + strings.Repeat("ü", 97) + `" status=404 duration=0ms`
		require.Equal(t, []string{line, line, line}, c.takeLog(t))

		for _, duration := range []string{"200ms", "500ms", "600ms", "300ms", "1s"} {
			get("/sleep/" + duration)
		}
		line = prefix + `slow variant=on method=GET path="/sleep/{duration}" status=200 duration=`
		require.Equal(t, []string{line + "500ms", line + "1000ms"}, c.takeLog(t))

		c.setLabel(t, "rollout/r/2+requests")
		get("/missing")
		require.Len(t, c.takeLog(t), 1, "each label has its own limit")
	})
}

func TestMiddleware_CountsOtherRequestsForEachClient(t *testing.T) {
	outer, inner := newCanaryClient(t, countedLabel), newCanaryClient(t, countedLabel)
	outer.evaluateIn(t.Context())
	for _, status := range []int{200, 500, 503} {
		respond := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		serveOnce(t.Context(), outer.Middleware(inner.Middleware(inner.Middleware(respond))))
	}
	for _, c := range []*canaryClient{outer, inner} {
		entry := c.counts.Take("shop")[0]
		require.Equal(t, []uint32{3, 1}, []uint32{entry.GetOtherRequests(), entry.GetOtherFailed()})
	}
	require.Len(t, outer.takeLog(t), 1)
	require.Empty(t, inner.takeLog(t), "this client has never evaluated the flag")
}

func TestMiddleware_WarnsOnceOfEvaluationOutsideRequest(t *testing.T) {
	c := newCanaryClient(t, countedLabel)
	c.evaluateIn(t.Context())
	require.Empty(t, c.takeLog(t), "the application does not count requests")

	c.setLabel(t, "")
	var ended context.Context
	handler := c.evaluatingBefore(func(_ http.ResponseWriter, r *http.Request) {
		c.setLabel(t, countedLabel)
		c.evaluateIn(r.Context())
		ended = r.Context()
	})
	serveOnce(t.Context(), handler)
	require.Empty(t, c.takeLog(t), "the request began before the rollout")

	serveOnce(t.Context(), handler)
	c.evaluateIn(ended)
	require.Contains(t, c.takeLog(t)[0], "flag canary was evaluated outside a request")
	c.setLabel(t, "rollout/r/2+requests")
	c.evaluateIn(t.Context())
	require.Empty(t, c.takeLog(t))
}

func TestMiddleware_EndsIdlenessWithAndWithoutRollout(t *testing.T) {
	for _, label := range []string{"", countedLabel} {
		c := newCanaryClient(t, label)
		for range 2 {
			c.counts.MarkIdle()
			require.True(t, c.counts.Idle())
			serveOnce(t.Context(), c.evaluatingBefore(func(http.ResponseWriter, *http.Request) {
				require.False(t, c.counts.Idle())
				c.counts.MarkIdle()
			}))
			require.False(t, c.counts.Idle())
		}
	}
}

func TestCountRequest_AbandonsCanceledJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCanaryClient(t, countedLabel)
		ctx, cancel := context.WithCancel(t.Context())
		c.CountRequest(ctx, func(ctx context.Context) error { c.evaluateIn(ctx); cancel(); return ctx.Err() })
		require.Equal(t, "[1] abandoned", c.takeCounts())
	})
}

func TestMiddleware_OnlyCallsHandlerWithoutCountedLabel(t *testing.T) {
	c := newCanaryClient(t, "rollout/r")
	var original bool
	handler := c.evaluatingBefore(func(w http.ResponseWriter, _ *http.Request) { _, original = w.(*httptest.ResponseRecorder) })
	for _, label := range []string{"rollout/r", countedLabel, "rollout/r"} {
		c.setLabel(t, label)
		serveOnce(t.Context(), handler)
		require.Equal(t, label != countedLabel, original)
		require.Equal(t, label != countedLabel, c.takeCounts() == "")
	}
}

func TestMiddleware_KeepsRouteForOuterMiddleware(t *testing.T) {
	mux, r := http.NewServeMux(), httptest.NewRequest(http.MethodGet, "/items/1", nil)
	mux.HandleFunc("/items/{id}", http.NotFound)
	newCanaryClient(t, countedLabel).Middleware(mux).ServeHTTP(httptest.NewRecorder(), r)
	require.Equal(t, "/items/{id}", r.Pattern)
}

func TestMiddleware_StreamsAndHijacks(t *testing.T) {
	server := httptest.NewServer(newCanaryClient(t, countedLabel).evaluatingBefore(func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, http.NewResponseController(w).SetWriteDeadline(time.Time{}))
		if r.URL.Path == "/stream" {
			io.WriteString(w, "first\n")
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		} else if r.URL.Path == "/copy" {
			source, sink := io.Pipe()
			context.AfterFunc(r.Context(), func() { sink.Close() })
			go io.WriteString(sink, strings.Repeat("first\n", 100))
			io.Copy(w, source)
		} else if conn, _, err := w.(http.Hijacker).Hijack(); assert.NoError(t, err) {
			io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\nfirst\n")
			conn.Close()
		}
	}))
	defer server.Close()
	for _, path := range []string{"/stream", "/copy", "/hijack"} {
		response, err := server.Client().Get(server.URL + path)
		require.NoError(t, err)
		line, err := bufio.NewReader(response.Body).ReadString('\n')
		response.Body.Close()
		require.NoError(t, err)
		require.Equal(t, "first\n", line)
	}
}

func TestCountRequest_CountsHangingJobOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, failure := newCanaryClient(t, countedLabel), errors.New("failed")
		require.Same(t, failure, c.CountRequest(t.Context(), func(ctx context.Context) error {
			c.evaluateIn(ctx)
			time.Sleep(29 * time.Second)
			require.Empty(t, c.takeCounts())
			time.Sleep(2 * time.Second)
			require.Equal(t, "[] hanging", c.takeCounts())
			c.evaluateIn(ctx)
			client.FailRequest(ctx)
			return failure
		}))
		require.Equal(t, "[] failed", c.takeCounts())
	})
}

func TestCountRequest_AlsoAssignsEnclosingRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCanaryClient(t, countedLabel)
		handler := c.Middleware(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			c.CountRequest(r.Context(), func(ctx context.Context) error { c.evaluateIn(ctx); return io.EOF })
		}))
		serveOnce(t.Context(), handler)
		require.Equal(t, "[2] failed", c.takeCounts())

		serveOnce(t.Context(), handler)
		time.Sleep(31 * time.Second)
		require.Empty(t, c.takeCounts(), "old counts are dropped")
	})
}

func TestWithContext_DoesNotAllocateOutsideRequest(t *testing.T) {
	c, ctx := newCanaryClient(t, countedLabel), t.Context()
	c.counts.Announce()
	require.Zero(t, testing.AllocsPerRun(100, func() { c.evaluateIn(ctx) }))
	require.Empty(t, c.takeCounts())
}

func TestGetters_BoundAllocationsDuringRollout(t *testing.T) {
	c := newCanaryClient(t, countedLabel)
	c.QueueEvents()
	require.NoError(t, c.CountRequest(t.Context(), func(ctx context.Context) error {
		for name, tc := range map[string]struct {
			call  func()
			limit float64
		}{
			"reused context": {func() { c.Bool("canary", false, proPlanUser) }, 0},
			"WithContext":    {func() { c.evaluateIn(ctx) }, 1},
			"NewContext": {func() {
				c.Bool("canary", false, evaluator.NewContext("ann",
					evaluator.Attribute{Name: "plan", Value: evaluator.String("pro")},
					evaluator.Attribute{Name: "age", Value: evaluator.Number(30)}))
			}, 2},
			"ContextFrom": {func() {
				user, _ := client.ContextFrom(map[string]any{"targetingKey": "ann", "plan": "pro", "country": "NL", "age": 30, "beta": true})
				c.Bool("canary", false, user)
			}, 2},
		} {
			assert.LessOrEqual(t, testing.AllocsPerRun(100, tc.call), tc.limit, name)
		}
		return nil
	}))
	require.NotEmpty(t, c.takeCounts(), "the rollout counts the request")
}

// BenchmarkMiddleware reports the throughput of an HTTP server with the middleware, relative to the same server without it. The client
// pipelines its requests, so nearly all the time is the server's. Short rounds alternate, and the median ratio is reported.
func BenchmarkMiddleware(b *testing.B) {
	const perRound = 50
	for name, label := range map[string]string{"no-rollout": "", "rollout": countedLabel} {
		b.Run(name, func(b *testing.B) {
			c, mux := newCanaryClient(b, label), http.NewServeMux()
			respond := func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok!") }
			mux.Handle("/a", c.evaluatingBefore(respond))
			mux.HandleFunc("/b", func(w http.ResponseWriter, r *http.Request) {
				c.Bool("canary", false, proPlanUser)
				respond(w, r)
			})
			server := httptest.NewServer(mux)
			defer server.Close()
			conn, err := net.Dial("tcp", server.Listener.Addr().String())
			require.NoError(b, err)
			defer conn.Close()
			responses := bufio.NewReader(conn)
			round := func(path string) float64 {
				start := time.Now()
				io.WriteString(conn, strings.Repeat("GET "+path+" HTTP/1.1\r\nHost: shop\r\n\r\n", perRound))
				for range perRound {
					if _, err := responses.ReadSlice('!'); err != nil {
						b.Fatal(err)
					}
				}
				return float64(time.Since(start))
			}
			var ratios []float64
			for b.Loop() {
				ratios = append(ratios, round("/b")/round("/a"))
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "relative-throughput")
		})
	}
}
