package transport_test

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// delayingTransport forwards requests to the server "node" after a delay given by the host name. One special host name simulates a closed
// port.
type delayingTransport struct{ web *http.Client }

func (d delayingTransport) Do(r *http.Request) (*http.Response, error) {
	delay, err := time.ParseDuration(r.URL.Host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	select {
	case <-time.After(delay):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	r.URL.Host = "node"
	return d.web.Do(r)
}

func checkoutVariant(c *client.Client) string { return c.BoolDetails("checkout", false, nil).Variant }

// The cache file has "checkout" on, and the server has switched it off since.
func TestOpen_UsesCacheFileAsFallback(t *testing.T) {
	for name, c := range map[string]struct {
		addr           string
		wait           *time.Duration
		deadline, took time.Duration
		variant        string
		renewed        bool
	}{
		"server responds": {addr: "http://200ms", took: 200 * time.Millisecond, variant: "off", renewed: true},
		"one of several responds": {
			addr: "http://refuses,http://refuses,http://refuses,http://900ms", took: 900 * time.Millisecond, variant: "off", renewed: true,
		},
		"all reject":                 {addr: "http://refuses,http://refuses", variant: "on"},
		"server hangs":               {addr: "http://1h", took: time.Second, variant: "on"},
		"server is slower than wait": {addr: "http://1500ms", took: time.Second, variant: "on", renewed: true},
		"longer wait":                {addr: "http://3s", wait: new(4 * time.Second), took: 3 * time.Second, variant: "off", renewed: true},
		"no wait":                    {addr: "http://200ms", wait: new(time.Duration(0)), variant: "on", renewed: true},
		"deadline expires":           {addr: "http://1h", deadline: 100 * time.Millisecond, took: 100 * time.Millisecond, variant: "on"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "flags")
			synctest.Test(t, func(t *testing.T) {
				n, s := apitest.NewNode(t), newMemoryNetwork()
				defer s.httpClient.CloseIdleConnections()
				defer s.serverStarter(t, true)("node", n)()
				var log bytes.Buffer
				open := func(ctx context.Context, addr string, wait *time.Duration) *client.Client {
					log.Reset()
					sdk, err := client.Open(ctx, client.Config{
						Addr: addr, HTTPClient: delayingTransport{s.httpClient}, CacheFile: file, CacheWait: wait,
						NoUseReport: true, Logger: slog.New(slog.NewTextHandler(&log, nil)),
					})
					require.NoError(t, err)
					return sdk
				}
				n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
				require.NoError(t, open(t.Context(), "http://0s", nil).Close())
				time.Sleep(time.Second)
				n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "off"))

				ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(c.deadline, time.Hour))
				defer cancel()
				began := time.Now()
				sdk := open(ctx, c.addr, c.wait)
				require.Equal(t, c.took, time.Since(began))
				require.Equal(t, c.variant, checkoutVariant(sdk))
				if c.variant == "off" {
					offline, err := client.Open(t.Context(), client.Config{
						Addr: "http://refuses", HTTPClient: delayingTransport{}, CacheFile: file,
					})
					require.NoError(t, err)
					require.Equal(t, "off", checkoutVariant(offline), "a process that exits without Close has renewed the file")
					require.NoError(t, offline.Close())
				}
				require.NoError(t, sdk.Close())
				require.Equal(t, c.variant == "on", strings.Contains(log.String(), "serving from the cache file"), log.String())
				next := open(t.Context(), "http://refuses", nil)
				defer next.Close()
				require.Equal(t, c.renewed, checkoutVariant(next) == "off")
			})
		})
	}
}

func TestWaitCurrent_AfterFreeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := apitest.NewNode(t), newMemoryNetwork()
		defer s.httpClient.CloseIdleConnections()
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		// The open stream stays on a server that receives no changes, like a connection that died while the process was frozen.
		stopOld := s.serverStarter(t, true)("node", n.RestartedCopy(t))
		defer stopOld()
		sdk, err := client.Open(t.Context(), client.Config{
			Addr: "http://100ms", HTTPClient: delayingTransport{s.httpClient}, NoUseReport: true,
		})
		require.NoError(t, err)
		defer sdk.Close()
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "off"))
		stop := s.serverStarter(t, true)("node", n)
		began := time.Now()
		require.NoError(t, sdk.WaitCurrent(t.Context()))
		require.Equal(t, "off", checkoutVariant(sdk))
		require.Equal(t, 100*time.Millisecond, time.Since(began))

		done := make(chan error, 20)
		for range cap(done) { // calls that are more frequent than a round trip
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), 250*time.Millisecond)
				defer cancel()
				done <- sdk.WaitCurrent(ctx)
			}()
			time.Sleep(30 * time.Millisecond)
		}
		for range cap(done) {
			require.NoError(t, <-done)
		}

		n.SetAge(time.Hour)
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, sdk.WaitCurrent(ctx), context.DeadlineExceeded, "a stale server confirms nothing")
		stop()
	})
}
