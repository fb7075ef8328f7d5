package contract

import (
	"bytes"
	"net/http"
	"os"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestStart_WithoutServerOrCache(t *testing.T) {
	forEachSelectedSDK(t, func(s *scenario) {
		s.proxy.closePort()
		c := s.startClient(object{"startTimeoutMs": 100})
		c.waitForEvent("ERROR")
		require.Contains(s, c.waitForReady().Error, s.proxy.address, "the error names the cause")
		require.Equal(s, serviceMessage{Value: "fallback", Reason: "ERROR", ErrorCode: "PROVIDER_NOT_READY", Stale: true},
			c.evaluate("button", "string", userContext("ann")))
		require.False(s, c.status().Connected)

		s.proxy.clearFaults()
		c.waitForEvent("READY")
		c.requireVariant("checkout", "on")
		require.True(s, c.status().Connected)
		require.Len(s, c.exitAndGrepLog(s.proxy.address), 1)
	})
}

func TestStart_AddressIsNotHoist(t *testing.T) {
	forEachSelectedSDK(t, func(s *scenario) {
		s.proxy.injectFaults(faults{respond: func(w http.ResponseWriter, r *http.Request) {
			if len(s.proxy.streamRequests())%2 == 0 { // another error message is still the same outage
				respondUnavailable(w, r)
				return
			}
			w.Write([]byte("<html>\nPlease sign in\n</html>"))
		}})
		c := s.startClient(nil)
		s.proxy.waitForStreamRequestAtIndex(2)
		c.waitForEvent("ERROR")
		require.Equal(s, "PROVIDER_NOT_READY", c.evaluateBooleanForAnn("checkout").ErrorCode)
		lines := 1
		if s.sdk.remote {
			lines = 2 // one for each cause
		}
		require.Len(s, c.exitAndGrepLog(s.proxy.address), lines, "repeated failures are logged once")
		require.Equal(s, []string{"ERROR"}, c.eventKinds())
	})
}

// startWithFaultAtFirstAddress starts a client with two addresses and a cache file that lacks a kill. The SDK chooses its first address at
// random, so the fault is injected into the proxy that gets the first request, and applies to that request.
func (s *scenario) startWithFaultAtFirstAddress(inject func(first *faultProxy)) *client {
	file := s.cacheFileFromEarlierClient()
	s.killFlag("payments")
	var chosen atomic.Bool
	proxies := []*faultProxy{newFaultProxy(s.T, s.server.url()), newFaultProxy(s.T, s.server.url())}
	for _, p := range proxies {
		p.injectFaults(faults{editRequest: func(*hoistv1.FollowRequest) {
			if !chosen.Swap(true) {
				inject(p)
			}
		}})
	}
	return s.startReadyClient(object{
		"addr": proxies[0].url() + "," + proxies[1].url(), "cacheFile": file, "cacheWaitMs": waitTimeout.Milliseconds(),
	})
}

// A client that waited for the first address to time out would log that.
func TestStart_SkipsHangingAddress(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startWithFaultAtFirstAddress(func(*faultProxy) { <-s.Context().Done() })
		c.requireVariant("payments", "off")
		require.Empty(s, c.exitAndGrepLog(""))
	})
}

func TestStart_SkipsServerThatIsCutOff(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startWithFaultAtFirstAddress(func(first *faultProxy) { first.faults.Store(&faults{editFrame: cutOffFromCluster}) })
		c.requireVariant("payments", "off")
	})
}

func TestStart_AcceptsOldFlagsIfNoServerIsCurrent(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		other := newFaultProxy(s.T, s.server.url())
		for _, p := range []*faultProxy{s.proxy, other} {
			p.injectFaults(faults{editFrame: withoutQuorum()})
		}
		s.startReadyClient(object{"addr": s.proxy.url() + "," + other.url()}).requireVariant("payments", "on")
		require.NotEmpty(s, s.proxy.streamRequests())
		require.NotEmpty(s, other.streamRequests())
	})
}

func TestStart_EvaluationDoesNotWaitForServer(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		s.proxy.injectFaults(faults{respond: neverRespond})
		c := s.startClient(nil)
		s.proxy.waitForStreamRequestAtIndex(0)
		require.Equal(s, "PROVIDER_NOT_READY", c.evaluateBooleanForAnn("checkout").ErrorCode)
	})
}

func TestStart_PrefersServerToCache(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		file := s.cacheFileFromEarlierClient()
		before, err := os.ReadFile(file)
		require.NoError(s, err)
		s.killFlag("payments")
		c := s.startReadyClient(object{"cacheFile": file, "cacheWaitMs": waitTimeout.Milliseconds()})
		c.requireVariant("payments", "off")
		snapshots := 0
		for _, f := range recordedMessages[*hoistv1.FollowResponse](s.proxy) {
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
		require.Empty(s, c.exitAndGrepLog("cache file"))
		s.proxy.closePort()
		s.startReadyClient(object{"cacheFile": file}).requireVariant("payments", "off")
	})
}

func TestStart_FallsBackToCache(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		file := s.cacheFileFromEarlierClient()
		s.killFlag("payments")

		s.proxy.injectFaults(faults{respond: neverRespond})
		forever := 10 * waitTimeout.Milliseconds()
		for _, options := range []object{{"cacheFile": file}, {"cacheFile": file, "cacheWaitMs": forever, "startTimeoutMs": 100}} {
			c := s.startReadyClient(options)
			c.requireVariant("checkout", "on")
			require.Len(s, c.exitAndGrepLog("from the cache file"), 1)
		}

		s.proxy.closePort() // this ends the wait at once
		c := s.startReadyClient(object{"cacheFile": file, "cacheWaitMs": forever, "startTimeoutMs": forever})
		c.requireVariant("checkout", "on")
		require.False(s, c.status().Connected)
		c.waitForEvent("ERROR")
		s.proxy.clearFaults()
		require.Equal(s, []string{"checkout", "payments"}, c.waitForEvent("CHANGED").Flags)
		c.requireVariant("checkout", "off")
		require.Len(s, c.exitAndGrepLog("from the cache file"), 1)
	})
}
