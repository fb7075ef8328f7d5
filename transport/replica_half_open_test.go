package transport_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// Over TLS all streams share one HTTP/2 connection. A half-open connection must not be reused for the next stream.
func TestReplica_DoesNotReuseHalfOpenHTTP2Connection(t *testing.T) {
	pattern := httptest.NewTLSServer(nil) // for its certificate
	certificate := pattern.TLS.Certificates[0]
	pattern.Close()
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
		require.NoError(t, err)
		listener := apitest.NewPipeListener()
		web := &http.Server{Handler: server, TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}}}
		done := make(chan error, 1)
		go func() { done <- web.ServeTLS(listener, "", "") }()

		own := client.NewHTTPClient()
		carrier := own.Transport.(*http.Transport)
		carrier.TLSClientConfig, carrier.ForceAttemptHTTP2 = &tls.Config{InsecureSkipVerify: true}, true
		var dials atomic.Int32
		var ice atomic.Bool
		carrier.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := listener.Dial(ctx, network, address)
			if err != nil || dials.Add(1) > 1 {
				return conn, err
			}
			return &freezableConn{Conn: conn, isFrozen: ice.Load, closed: make(chan struct{})}, nil
		}
		c, err := client.Open(t.Context(), client.Config{Addr: "https://node", HTTPClient: own, NoUseReport: true})
		require.NoError(t, err)
		ice.Store(true)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "off"))
		time.Sleep(time.Minute)
		d := c.BoolDetails("checkout", false, nil)
		require.NoError(t, c.Close())
		own.CloseIdleConnections()
		require.NoError(t, server.Close())
		require.NoError(t, web.Close())
		require.True(t, errors.Is(<-done, http.ErrServerClosed))
		require.Equal(t, "off", d.Variant, "%s old", d.Age)
	})
}
