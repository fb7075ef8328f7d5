package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
)

const (
	quorumSubscribers = 10_000
	reportConnections = 1000
)

// sdkTransport gives each stream a new HTTP/1.1 connection, as the SDKs do. The reports share connections, as they would behind a proxy,
// so that the benchmark needs fewer than 20,000 file descriptors.
type sdkTransport struct{ streams, reports http.RoundTripper }

func (t sdkTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == hoistv1connect.SyncServiceFollowProcedure {
		return t.streams.RoundTrip(r)
	}
	return t.reports.RoundTrip(r)
}

// dialFromAnyHost connects from one of many loopback addresses, as SDKs on many hosts would. With one address, Linux needs milliseconds to
// find a free port once 14,000 are in use, and the benchmark would measure that search.
func dialFromAnyHost(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+rand.IntN(250)))}}
	return dialer.DialContext(ctx, network, address)
}

// measureLostQuorum measures the last of three servers while Go SDKs keep reconnecting to it, and then restores the quorum and kills a
// flag. It has no baseline, because it depends on the SDK of the checkout.
func (b *benchmark) measureLostQuorum() ([]row, error) {
	r := row{
		what:  fmt.Sprintf("a server with 10,000 SDKs and no quorum for %s", b.duration),
		limit: "below one core; the next kill within 5 s",
	}
	const maxLatency = 9 * time.Second
	responses := row{what: "its slowest evaluation", limit: fmt.Sprintf("within %g s", maxLatency.Seconds())}
	err := withCluster(b.binaries[0], 3, func(c *cluster) error {
		subscribers, err := c.openSubscribers()
		defer closeAll(subscribers)
		if err != nil {
			return err
		}
		if err := errors.Join(c.servers[1].process.Kill(), c.servers[2].process.Kill()); err != nil {
			return err
		}
		cores, slowest, err := c.observeLoad(b.duration)
		if err = errors.Join(err, c.start(c.servers[1]), c.start(c.servers[2])); err != nil {
			return err
		}
		if err := c.writeWithRetry(c.servers[0], time.Minute); err != nil {
			return err
		}
		killed := time.Now()
		for slices.ContainsFunc(subscribers, func(s *client.Client) bool { return s.Bool(probeFlag, true, &evaluator.Context{}) }) {
			if time.Since(killed) > time.Minute {
				return errors.New("the kill has not reached every SDK after a minute")
			}
			time.Sleep(100 * time.Millisecond)
		}
		delivery := time.Since(killed)
		peak, err := peakMemory(c.servers[0].process.Pid())
		responses.figures[0], responses.met = fmt.Sprintf("%.2f s", slowest.Seconds()), slowest <= maxLatency
		r.figures[0] = fmt.Sprintf("%.2f cores, %.0f MiB; the next kill reaches all in %.1f s", cores, peak, delivery.Seconds())
		r.met = cores < 1 && delivery <= 5*time.Second
		return err
	})
	if err != nil {
		return nil, err
	}
	return []row{r, responses}, nil
}

// openSubscribers connects SDKs to the first server. The caller closes them, also after an error.
func (c *cluster) openSubscribers() (subscribers []*client.Client, err error) {
	token, err := c.run("token", "create", "--kind", "server", "-e", probeEnvironment)
	if err != nil {
		return nil, err
	}
	transport := sdkTransport{
		streams: &http.Transport{DisableKeepAlives: true, DialContext: dialFromAnyHost},
		reports: &http.Transport{MaxConnsPerHost: reportConnections, MaxIdleConnsPerHost: reportConnections},
	}
	began := time.Now()
	for i := range quorumSubscribers {
		time.Sleep(time.Duration(i)*3*time.Millisecond - time.Since(began)) // applications do not all start together
		subscriber, err := client.Open(context.Background(), client.Config{
			Addr: c.servers[0].HTTP, Token: token, StartEmpty: true,
			Instance: fmt.Sprint(i), Logger: slog.New(slog.DiscardHandler),
			HTTPClient: &http.Client{Transport: transport},
		})
		if err != nil {
			return subscribers, err
		}
		subscribers = append(subscribers, subscriber)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, subscriber := range subscribers {
		if err := subscriber.Ready(ctx); err != nil {
			return subscribers, err
		}
	}
	return subscribers, nil
}

func closeAll(subscribers []*client.Client) {
	var closing sync.WaitGroup
	for _, subscriber := range subscribers {
		closing.Go(func() { _ = subscriber.Close() }) // its last report is not measured
	}
	closing.Wait()
}

// observeLoad returns the average CPU use of the first server, and the duration of its slowest evaluation.
func (c *cluster) observeLoad(duration time.Duration) (cores float64, slowest time.Duration, err error) {
	s, start := c.servers[0], time.Now()
	body := fmt.Sprintf(`{"environment":%q,"key":%q}`, probeEnvironment, probeFlag)
	before, err := cpuTime(s.process.Pid())
	for ; err == nil && time.Since(start) < duration; time.Sleep(200 * time.Millisecond) {
		sent := time.Now()
		_, err = c.request(30*time.Second, http.MethodPost, s, "/hoist.v1.EvaluationService/Evaluate", body)
		slowest = max(slowest, time.Since(sent))
	}
	after, cpuErr := cpuTime(s.process.Pid())
	return (after - before).Seconds() / time.Since(start).Seconds(), slowest, errors.Join(err, cpuErr)
}
