package contract

import (
	"bytes"
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestStart_WithoutServerOrCache(t *testing.T) {
	runAll(t, func(s *scenario) {
		s.proxy.closePort()
		c := s.start(object{"startTimeoutMs": 100})
		c.next("ERROR")
		require.Contains(s, c.ready().Error, s.proxy.address, "the error names the cause")
		require.Equal(s, message{Value: "fallback", Reason: "ERROR", ErrorCode: "PROVIDER_NOT_READY", Stale: true}, c.evaluate("button", "string", user("ann")))
		require.False(s, c.status().Connected)

		s.proxy.heal()
		c.next("READY")
		c.requireVariant("checkout", "on")
		require.True(s, c.status().Connected)
		require.Len(s, c.logged(s.proxy.address), 1)
	})
}

func TestStart_AddressIsNotHoist(t *testing.T) {
	runAll(t, func(s *scenario) {
		s.proxy.inject(faults{respond: func(w http.ResponseWriter, r *http.Request) {
			if len(s.proxy.streams())%2 == 0 { // another error message is still the same outage
				unavailable(w, r)
				return
			}
			w.Write([]byte("<html>\nPlease sign in\n</html>"))
		}})
		c := s.start(nil)
		s.proxy.waitForStream(2)
		c.next("ERROR")
		require.Equal(s, "PROVIDER_NOT_READY", c.boolean("checkout").ErrorCode)
		lines := 1
		if s.sdk.remote {
			lines = 2 // one for each cause
		}
		require.Len(s, c.logged(s.proxy.address), lines, "repeated failures are logged once")
		require.Equal(s, []string{"ERROR"}, c.eventKinds())
	})
}

func TestStart_SkipsHangingAddress(t *testing.T) {
	run(t, func(s *scenario) {
		// The SDK chooses the first address at random, so both hang until it has chosen.
		proxies := []*proxy{s.proxy, newProxy(s.T, s.server.url())}
		for _, p := range proxies {
			p.inject(faults{respond: hang})
		}
		c := s.start(object{"addr": proxies[0].url() + "," + proxies[1].url()})
		waitFor(s, "a stream", func() bool { return len(proxies[0].streams())+len(proxies[1].streams()) > 0 })
		require.Equal(s, "PROVIDER_NOT_READY", c.boolean("checkout").ErrorCode, "an evaluation does not wait for the network")
		proxies[min(1, len(proxies[0].streams()))].heal()
		require.Empty(s, c.ready().Error)
		c.requireVariant("checkout", "on")
	})
}

func TestStart_PrefersServerToCache(t *testing.T) {
	run(t, func(s *scenario) {
		file := s.writeCache()
		before, err := os.ReadFile(file)
		require.NoError(s, err)
		s.kill("payments")
		c := s.connect(object{"cacheFile": file, "cacheWaitMs": patience.Milliseconds()})
		c.requireVariant("payments", "off")
		snapshots := 0
		for _, f := range seen[*hoistv1.FollowResponse](s.proxy) {
			if f.GetSnapshot().GetLast() {
				snapshots++
			}
		}
		require.Equal(s, 1, snapshots, "the second client resumes from the file")

		waitFor(s, "a new cache file", func() bool {
			now, err := os.ReadFile(file)
			require.NoError(s, err)
			return !bytes.Equal(before, now)
		})
		c.crash()
		require.Empty(s, c.logged("cache file"))
		s.proxy.closePort()
		s.connect(object{"cacheFile": file}).requireVariant("payments", "off")
	})
}

func TestStart_FallsBackToCache(t *testing.T) {
	run(t, func(s *scenario) {
		file := s.writeCache()
		s.kill("payments")

		s.proxy.inject(faults{respond: hang})
		forever := 10 * patience.Milliseconds()
		for _, options := range []object{{"cacheFile": file}, {"cacheFile": file, "cacheWaitMs": forever, "startTimeoutMs": 100}} {
			c := s.connect(options)
			c.requireVariant("checkout", "on")
			require.Len(s, c.logged("from the cache file"), 1)
		}

		s.proxy.closePort() // this ends the wait at once
		c := s.connect(object{"cacheFile": file, "cacheWaitMs": forever, "startTimeoutMs": forever})
		c.requireVariant("checkout", "on")
		require.False(s, c.status().Connected)
		c.next("ERROR")
		s.proxy.heal()
		require.Equal(s, []string{"checkout", "payments"}, c.next("CHANGED").Flags)
		c.requireVariant("checkout", "off")
		require.Len(s, c.logged("from the cache file"), 1)
	})
}
