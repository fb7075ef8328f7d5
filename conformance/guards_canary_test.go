package conformance

import (
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
)

// clientTimeout is how long the clients of a failing canary wait. Those of a healthy one have no timeout, so load cannot fail it.
const clientTimeout = 500 * time.Millisecond

func (s canaryScenario) clientContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if s == hangs || s == halfHangs || s == refusesConnection || s == noHealthyHost {
		return context.WithTimeout(ctx, clientTimeout)
	}
	return context.WithCancel(ctx)
}

// guardedService is a version of a service that behaves as its scenario says, over HTTP or gRPC, and counts its own requests.
type guardedService struct {
	healthv1.UnimplementedHealthServer
	scenario canaryScenario
	received atomic.Int64

	mu            sync.Mutex
	ended, failed float64
}

// serve handles one request and reports whether it succeeded.
func (g *guardedService) serve(ctx context.Context) bool {
	second, ok := g.received.Add(1)%2 == 0, true
	switch s := g.scenario; {
	case s == returnsErrors:
		ok = second
	case s == hangs, (s == halfHangs || s == halfStaysOpen) && !second:
		<-ctx.Done()
		ok = false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended++; !ok {
		g.failed++
	}
	return ok
}

// Check is the gRPC method of the service.
func (g *guardedService) Check(ctx context.Context, _ *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	if !g.serve(ctx) {
		return nil, fmt.Errorf("scenario %s", g.scenario)
	}
	return &healthv1.HealthCheckResponse{}, nil
}

// minSampleSize is how many requests the metrics of a self-reporting canary need.
const minSampleSize = 10

func (g *guardedService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	ended, failed, label := g.ended, g.failed, `variant="canary"`
	g.mu.Unlock()
	switch g.scenario {
	case notANumber:
		failed = math.NaN()
	case notInstrumented:
		label = ""
	}
	switch {
	case g.scenario == hangs: // a deadlock stops the monitoring endpoints too
		<-r.Context().Done()
	case g.scenario == noHealthyHost: // as the load balancer in front of it responds
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/metrics":
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		fmt.Fprintf(w, "requests_total{%s} %g\nerrors_total{%[1]s} %[3]g\n", label, ended, failed)
	case r.URL.Path == "/stats" && (label == "" || ended < minSampleSize):
		fmt.Fprint(w, "{}")
	case r.URL.Path == "/stats":
		fmt.Fprintf(w, `{"errorRate": "%g"}`, failed/ended)
	case !g.serve(r.Context()):
		w.WriteHeader(http.StatusInternalServerError)
	case g.scenario == healthyStreams:
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}
}

// startHTTPService returns the address of a service in a scenario.
func startHTTPService(t *testing.T, s canaryScenario) string {
	if s == refusesConnection {
		return freeAddresses(t, 1)[0]
	}
	service := httptest.NewServer(&guardedService{scenario: s})
	t.Cleanup(func() { service.CloseClientConnections(); service.Close() })
	return service.Listener.Addr().String()
}

// startGRPCService returns the address of a service in a scenario.
func startGRPCService(t *testing.T, s canaryScenario) string {
	if s == refusesConnection {
		return freeAddresses(t, 1)[0]
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	if s != noHealthyHost { // without a handshake the host never becomes ready
		service := grpc.NewServer()
		healthv1.RegisterHealthServer(service, &guardedService{scenario: s})
		go service.Serve(listener)
		t.Cleanup(service.Stop)
	}
	return listener.Addr().String()
}

// useHTTPTraffic makes the cell's users send their requests to an address. They ignore the results: observing those is the provider's job.
func (c *guardCase) useHTTPTraffic(t *testing.T, address string) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	t.Cleanup(client.CloseIdleConnections)
	c.sendRequest = func(ctx context.Context, user int) {
		ctx, cancel := c.scenario.clientContext(ctx)
		defer cancel()
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil)
		request.Header.Set("X-User", userID(4*user))
		response, err := client.Do(request)
		if err != nil {
			return
		}
		defer response.Body.Close()
		if c.scenario == healthyStreams {
			time.AfterFunc(clientTimeout, cancel)
		}
		io.Copy(io.Discard, response.Body)
	}
}
