package contract

import (
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// These scenarios replace those that depend on the replication stream, a cache file or in-process evaluation.

func TestRemote_DeliversChanges(t *testing.T) {
	forEachRemoteSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		s.runCLI("segment remove testers ann")
		require.Equal(s, []string{"checkout"}, c.waitForEvent("CHANGED").Flags)
		c.requireVariant("checkout", "off")

		s.killFlag("search")
		require.Equal(s, []string{"search"}, c.waitForEvent("CHANGED").Flags)
		require.Equal(s, false, c.evaluateBooleanForAnn("search").Value)

		s.runCLI("flag delete search --yes")
		require.Equal(s, []string{"search"}, c.waitForEvent("CHANGED").Flags)
		require.Equal(s, "FLAG_NOT_FOUND", c.evaluateBooleanForAnn("search").ErrorCode)
	})
}

func TestRemote_BufferingProxyBeforeEdge(t *testing.T) {
	forEachRemoteSDK(t, func(s *scenario) {
		s.proxy = newFaultProxy(s.T, s.startEdge())
		s.proxy.injectFaults(faults{bufferStream: true})
		c := s.startReadyClient(nil)
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
		require.True(s, c.status().Connected)
	})
}

func TestRemote_ClusterIsRestoredFromBackup(t *testing.T) {
	forEachSDK(t, remoteSDKs(), onOwnServer(func(s *scenario) {
		backup := filepath.Join(s.TempDir(), "backup")
		s.server.runCLI(s.T, "cluster", "backup", backup)
		s.killFlag("payments")
		c := s.startReadyClient(nil)
		c.requireVariant("payments", "off")

		s.server.runCLI(s.T, "cluster", "restore", backup, "--yes", "--keep-mitigations=false")
		require.Contains(s, c.waitForEvent("CHANGED").Flags, "payments")
		c.requireVariant("payments", "on")
		s.killFlag("search")
		c.waitForVariant("search", "off")
	}))
}

// frozenFlagsHandler returns a handler that keeps serving the server's current flags, with some headers replaced.
func (s *scenario) frozenFlagsHandler(replaced http.Header) http.HandlerFunc {
	body, header := s.bulkResponse(s.token, userContext("ann"))
	maps.Copy(header, replaced)
	return func(w http.ResponseWriter, _ *http.Request) {
		maps.Copy(w.Header(), header)
		w.Write(body)
	}
}

var oneHourAgeHeader = []string{fmt.Sprint(hourMs)}

// The client has seen a kill, and then reaches a server that has not.
func TestRemote_OutdatedServerDoesNotRevertKill(t *testing.T) {
	t.Parallel()
	for name, header := range map[string]http.Header{
		"it lags":             nil,
		"it missed a restore": {"Hoist-Epoch": {"earlier"}, "Hoist-Age-Ms": oneHourAgeHeader},
	} {
		t.Run(name, func(t *testing.T) {
			forEachRemoteSDK(t, func(s *scenario) {
				outdated := s.frozenFlagsHandler(header)
				s.killFlag("payments")
				c := s.startReadyClient(nil)
				s.proxy.injectFaults(faults{respond: outdated})
				s.proxy.closeConnections()
				c.waitForEvent("STALE")
				s.proxy.waitForStreamRequestAtIndex(len(s.proxy.streamRequests()) + 1) // the client has processed one response
				c.requireVariant("payments", "off")
				s.proxy.clearFaults()
				c.waitForEvent("READY")
				require.Len(s, c.exitAndGrepLog("older flags"), 1)
			})
		})
	}
}

func TestRemote_StalenessIncludesAgeOfServer(t *testing.T) {
	forEachRemoteSDK(t, func(s *scenario) {
		s.proxy.injectFaults(faults{respond: s.frozenFlagsHandler(http.Header{"Hoist-Age-Ms": oneHourAgeHeader})})
		c := s.startClient(nil)
		c.waitForEvent("STALE")
		require.Equal(s, serviceMessage{Value: "röd", Variant: "red", Reason: "STALE", Stale: true},
			c.evaluate("button", "string", userContext("ann")))
		s.proxy.clearFaults()
		c.waitForEvent("READY")
		require.Equal(s, serviceMessage{Value: "röd", Variant: "red", Reason: "STATIC"}, c.evaluate("button", "string", userContext("ann")))
	})
}

// Without a quorum, a server ends every stream soon after it opens.
func TestRemote_EndedStreamsCauseOnlyPolls(t *testing.T) {
	const shortestPollInterval = 7500 * time.Millisecond
	forEachRemoteSDK(t, func(s *scenario) {
		var streams atomic.Int32
		serveFlags := s.frozenFlagsHandler(http.Header{"Hoist-Age-Ms": {"6000"}})
		s.proxy.injectFaults(faults{respond: func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				serveFlags(w, r)
				return
			}
			streams.Add(1)
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, "retry: 200\n:\n\n")
		}})
		began := time.Now()
		c := s.startReadyClient(nil)
		waitFor(s, "ten streams and a poll", func() bool { return streams.Load() >= 10 && len(s.proxy.streamRequests()) > 1 })
		require.LessOrEqual(s, len(s.proxy.streamRequests()), 2+int(time.Since(began)/shortestPollInterval)) // the first poll is early
		s.killFlag("payments")
		s.proxy.clearFaults()
		c.waitForVariant("payments", "off")
	})
}

func TestRemote_ExposuresAndOutcomesAreCounted(t *testing.T) {
	forEachRemoteSDK(t, func(s *scenario) {
		s.startColourExperimentOnButton("--split-by account --breakdown country,plan")
		c := s.startReadyClient(object{"exposureAttributes": []string{"country"}})
		customer := func(account any) object {
			return object{"targetingKey": "ann", "account": account, "email": privateValue, "country": "SE", "plan": "pro"}
		}
		variant := c.evaluate("button", "string", customer(7)).Variant
		c.evaluate("button", "string", customer(7))
		c.evaluate("button", "number", customer("type mismatch"))
		c.evaluate("banner", "string", customer("no experiment"))
		c.track("purchase", customer(7), 19.5)
		s.waitForCountedEvents(2) // without a flush

		exposures, outcomes := s.sentEvents()
		require.Equal(s, []string{"button", variant, "experiment/colour"}, []string{
			exposures[0].GetFlag(), exposures[0].GetVariant(), exposures[0].GetLabel(),
		})
		require.Equal(s, map[string]string{"country": "SE"}, exposures[0].GetAttributes())
		require.Equal(s, map[string]string{"targetingKey": "ann", "account": "7"}, outcomes[0].GetUnits())
		require.Equal(s, 19.5, outcomes[0].GetValue())
		require.NotEmpty(s, outcomes[0].GetId())
		s.requireNoAttributeValueSent()
	})
}

func TestRemote_UsageIsReportedOncePerVariant(t *testing.T) {
	forEachRemoteSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		for _, key := range []string{"ann", "ann", "zoe"} {
			c.evaluate("checkout", "boolean", userContext(key))
		}
		s.waitForUsage("checkout", map[string]uint64{"on": 1, "off": 1})
		require.Empty(s, s.variantCounts("payments"), "a flag that is loaded but not read is not counted")
	})
}
