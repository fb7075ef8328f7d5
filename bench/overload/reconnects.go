package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
)

const busySubscribers = 60

// streamCounter is an http.RoundTripper that counts the streams of SDKs.
type streamCounter struct{ atomic.Int64 }

// RoundTrip implements http.RoundTripper.
func (c *streamCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == hoistv1connect.SyncServiceFollowProcedure {
		c.Add(1)
	}
	return http.DefaultTransport.RoundTrip(r)
}

// openCountedSubscribers connects SDKs that have the addresses of all servers. The caller closes them, also after an error.
func (c *cluster) openCountedSubscribers(streams *streamCounter) (subscribers []*client.Client, err error) {
	token, err := c.run("token", "create", "--kind", "server", "-e", probeEnvironment)
	if err != nil {
		return nil, err
	}
	var addresses []string
	for _, s := range c.servers {
		addresses = append(addresses, s.HTTP)
	}
	for i := range busySubscribers {
		subscriber, err := client.Open(context.Background(), client.Config{
			Addr: strings.Join(addresses, ","), Token: token, Instance: fmt.Sprint(i), Logger: slog.New(slog.DiscardHandler),
			HTTPClient: &http.Client{Transport: streams},
		})
		if err != nil {
			return subscribers, err
		}
		subscribers = append(subscribers, subscriber)
	}
	streams.Store(busySubscribers) // a slow start may have needed more
	return subscribers, nil
}
