package contract

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

var goAwayFrame = &frame{Frame: &hoistv1.FollowResponse_GoAway{GoAway: &hoistv1.GoAway{Reason: "draining", RetryWithinMs: 100}}}

func TestStream_DeliversChanges(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		// Frame types of later releases must be ignored.
		s.proxy.injectFaults(faults{editFrame: func(f *frame) []*frame { return []*frame{{}, f} }})
		c := s.startReadyClient(object{"addr": s.proxy.address, "token": s.token + "\r\n"})
		c.waitForEvent("READY")
		require.Equal(s, "off", c.evaluate("checkout", "boolean", userContext("zoe")).Variant)

		s.runCLI("segment add testers zoe")
		require.Equal(s, []string{"checkout"}, c.waitForEvent("CHANGED").Flags)
		require.Equal(s, "on", c.evaluate("checkout", "boolean", userContext("zoe")).Variant)

		s.killFlag("payments")
		require.Equal(s, []string{"checkout", "payments"}, c.waitForEvent("CHANGED").Flags)
		require.Equal(s, serviceMessage{Value: false, Variant: "off", Reason: "STATIC", Label: "kill"}, c.evaluateBooleanForAnn("payments"))
		require.Equal(s, serviceMessage{Value: false, Variant: "off", Reason: "PREREQUISITE_FAILED"}, c.evaluateBooleanForAnn("checkout"))

		s.runCLI("flag delete search --yes")
		require.Equal(s, []string{"search"}, c.waitForEvent("CHANGED").Flags)
		require.Equal(s, "FLAG_NOT_FOUND", c.evaluateBooleanForAnn("search").ErrorCode)
	})
}

func TestStream_LargeSegmentAndItsEdits(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		keys := make([]string, 12_000) // more than one frame holds
		for i := range keys {
			keys[i] = fmt.Sprintf("größere-kundin-%085d", i)
		}
		file := s.tempFilePath()
		c := s.startReadyClient(object{"cacheFile": file})
		c.waitForEvent("READY") // the listener has seen the initial flags
		s.applyDefinitions(s.encodeJSON(object{"segments": []object{{"key": "testers", "include": keys}}}))
		c.waitForEvent("CHANGED")
		for _, edit := range []string{"add testers zoe", "remove testers " + keys[0]} {
			s.runCLI("segment " + edit)
			require.Equal(s, []string{"checkout"}, c.waitForEvent("CHANGED").Flags)
		}
		check := func(c *client) {
			for key, variant := range map[string]string{"zoe": "on", keys[0]: "off", keys[1]: "on", keys[len(keys)-1]: "on", "ann": "off"} {
				require.Equal(s, variant, c.evaluate("checkout", "boolean", userContext(key)).Variant, key)
			}
			c.exit()
		}
		check(c)
		check(s.startReadyClient(nil))
		s.proxy.closePort()
		check(s.startReadyClient(object{"cacheFile": file}))
	})
}

func TestStream_KillAfterALargeChangeSurvivesARestart(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		file := s.tempFilePath()
		c := s.startReadyClient(object{"cacheFile": file})
		var held []*frame
		s.proxy.injectFaults(faults{editFrame: func(f *frame) []*frame { // the kill arrives directly behind the change
			held = append(held, f)
			killed := slices.ContainsFunc(f.GetDifference().GetUpserts(), func(r *hoistv1.Record) bool { return r.GetKey() == "payments" })
			if !killed && held[0].GetDifference() != nil {
				return nil
			}
			released := held
			held = nil
			return released
		}})
		keys := make([]string, 100_000)
		for i := range keys {
			keys[i] = fmt.Sprint("user-", i)
		}
		s.applyDefinitions(s.encodeJSON(object{"segments": []object{{"key": "testers", "include": keys}}}))
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
		c.exit()
		s.proxy.closePort()
		s.startReadyClient(object{"cacheFile": file}).requireVariant("payments", "off")
	})
}

func TestStream_GoAwayIsNotAnError(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		epoch, streams := c.status().Epoch, len(s.proxy.streamRequests())
		var sent atomic.Bool
		s.proxy.injectFaults(faults{editFrame: func(f *frame) []*frame {
			if !sent.Swap(true) {
				return []*frame{goAwayFrame}
			}
			return []*frame{f}
		}})
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
		require.Equal(s, epoch, s.proxy.waitForStreamRequestAtIndex(streams).GetEpoch(), "the client resumes")
		require.Empty(s, c.exitAndGrepLog(""))
		require.NotContains(s, c.eventKinds(), "ERROR")
	})
}

func TestStream_GapForcesSnapshot(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		streams := len(s.proxy.streamRequests())
		var differences atomic.Int32
		s.proxy.injectFaults(faults{editFrame: func(f *frame) []*frame {
			if f.GetDifference() != nil {
				differences.Add(1)
			}
			if differences.Load() == 1 && len(s.proxy.streamRequests()) == streams {
				return nil
			}
			return []*frame{f}
		}})
		s.killFlag("payments")
		waitFor(s, "the lost difference", func() bool { return differences.Load() > 0 })
		s.killFlag("search")
		c.waitForVariant("search", "off")
		c.waitForVariant("payments", "off")
		require.Empty(s, s.proxy.waitForStreamRequestAtIndex(streams).GetEpoch())
	})
}

func TestStream_FailsOverToNextAddress(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		other := newFaultProxy(s.T, s.server.url())
		other.closePort()
		c := s.startReadyClient(object{"addr": s.proxy.url() + ", " + other.url()})
		other.clearFaults()
		s.proxy.closePort()
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
	})
}

// Without a quorum, a client alternates between a dead address and a server that sends it away, and whose data keeps getting older.
func TestStream_QuorumLossIsOneOutage(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(object{"staleAfterMs": hourMs})
		c.waitForEvent("READY")
		for range 2 {
			lostAt := time.Now().Add(-time.Second)
			for range 3 {
				s.proxy.injectFaults(faults{respond: respondUnavailable})
				s.proxy.closeConnections()
				waitFor(s, "a failed stream", func() bool { return !c.status().Connected })
				s.proxy.injectFaults(faults{editFrame: func(f *frame) []*frame {
					return addProgressAgeMs(time.Since(lostAt).Milliseconds())(f)
				}})
				waitFor(s, "a served stream", func() bool { return c.status().Connected })
			}
			c.waitForEvent("ERROR")
			s.proxy.clearFaults()
			c.waitForEvent("READY")
		}
		require.Len(s, c.exitAndGrepLog(s.proxy.address), 2)
		require.Equal(s, []string{"READY", "ERROR", "READY", "ERROR", "READY"}, c.eventKinds())
	})
}

// A load balancer closes the connections to its backup servers when another server returns.
func TestStream_ImmediateReconnectLogsNothing(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		c.waitForEvent("READY")
		s.proxy.closeConnections()
		c.waitForEvent("ERROR")
		c.waitForEvent("READY")
		require.Empty(s, c.exitAndGrepLog(""))
	})
}

// An edge keeps its streams open while it is cut off, so no stream fails.
func TestStream_OldFlagsOfUpstreamAreLoggedOnce(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(object{"staleAfterMs": 5000})
		c.waitForEvent("READY")
		s.proxy.injectFaults(faults{editFrame: addProgressAgeMs(120_000)})
		c.waitForEvent("STALE")
		s.proxy.clearFaults()
		c.waitForEvent("READY")
		require.Len(s, c.exitAndGrepLog("lost contact with its cluster"), 1)
		if s.sdk.name == "node" { // its logger has no lower level
			require.Len(s, c.exitAndGrepLog("has recovered"), 1)
		}
	})
}

// If the limit kept doubling, the delays before attempts 6 to 9 would all be below 6.5 s in 2 % of the runs.
func TestStream_RetriesWithinFiveSecondsEarlyInAnOutage(t *testing.T) {
	const limit = 5*time.Second + 1500*time.Millisecond // with time for a busy machine
	forEachInProcessSDK(t, func(s *scenario) {
		s.startReadyClient(nil)
		first := len(s.proxy.streamRequests())
		s.proxy.injectFaults(faults{respond: respondUnavailable})
		s.proxy.closeConnections()
		for attempt := range 9 {
			began := time.Now()
			s.proxy.waitForStreamRequestAtIndex(first + attempt)
			require.Less(s, time.Since(began), limit, "attempt %d", attempt+1)
		}
	})
}

func TestStream_HalfOpenConnection(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(object{"staleAfterMs": 5000})
		c.waitForEvent("READY")
		s.proxy.blackholeConnections()
		s.killFlag("payments")
		c.waitForEvent("STALE")
		c.waitForEvent("CHANGED")
		c.waitForEvent("READY")
		c.requireVariant("payments", "off")
		require.Len(s, c.exitAndGrepLog(s.proxy.address), 1)
	})
}

// revokedMessage returns part of the line that a client logs for a revoked token. OFREP is public, so it does not reveal why a token is
// invalid.
func (s *scenario) revokedMessage() string {
	if s.sdk.remote {
		return "flags were not loaded: status 401"
	}
	return "revoked"
}

func TestStream_RevokedToken(t *testing.T) {
	forEachSelectedSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		streams := len(s.proxy.streamRequests())
		s.server.runCLI(s.T, "token", "revoke", tokenID(s.token))
		c.waitForEvent("ERROR")
		s.proxy.waitForStreamRequestAtIndex(streams + 1)
		c.requireVariant("checkout", "on")
		require.False(s, c.status().Connected)
		require.Len(s, c.exitAndGrepLog(s.revokedMessage()), 1)
	})
}

// An outage is logged once. A rejection that follows it needs an operator's attention, and must not be hidden.
func TestStream_RejectionAfterOutageIsLogged(t *testing.T) {
	forEachSelectedSDK(t, func(s *scenario) {
		s.server.runCLI(s.T, "token", "revoke", tokenID(s.token))
		s.proxy.injectFaults(faults{respond: respondUnavailable})
		c := s.startClient(nil)
		c.waitForEvent("ERROR")
		s.proxy.clearFaults()
		if s.sdk.remote { // its status stays ERROR
			s.proxy.waitForStreamRequestAtIndex(len(s.proxy.streamRequests()) + 1)
		} else {
			c.waitForEvent("ERROR")
		}
		require.Len(s, c.exitAndGrepLog(s.revokedMessage()), 1)
	})
}

func TestStream_UnreadableFlag(t *testing.T) {
	const newer = `{"flags": [{"key": %q, "type": "boolean", "enabled": true, "off": "off", "default": {"variant": "off"},
		"variants": [{"key": "on", "value": true}, {"key": "off", "value": false}],
		"rules": [{"id": "rule", "if": [{"attribute": "age", "operator": "modulo", "values": [2, 0]}], "then": {"variant": "off"}}]}]}`
	replace := func(old, with string) faults {
		return faults{editFrame: func(f *frame) []*frame {
			for _, record := range append(f.GetDifference().GetUpserts(), f.GetSnapshot().GetRecords()...) {
				record.Body = bytes.Replace(record.GetBody(), []byte(old), []byte(with), 1)
			}
			return []*frame{f}
		}}
	}
	t.Parallel()
	for name, fault := range map[string]faults{
		"withheld":         {editRequest: func(r *hoistv1.FollowRequest) { r.Form = 1 }}, // the server takes the SDK for an older release
		"unknown operator": replace(`"modulo"`, `"near"`),
		"unknown field":    replace(`"operator":"modulo"`, `"operator":"modulo","unless":true`),
	} {
		t.Run(name, func(t *testing.T) {
			forEachInProcessSDK(t, func(s *scenario) {
				s.proxy.injectFaults(fault)
				c := s.startReadyClient(nil)
				s.applyDefinitions(fmt.Sprintf(newer, "search"))
				s.applyDefinitions(fmt.Sprintf(newer, "added"))
				s.killFlag("payments")
				c.waitForVariant("payments", "off") // the kill may have overtaken the other changes
				waitFor(s, "two unreadable flags", func() bool { return slices.Equal(c.status().Unreadable, []string{"added", "search"}) })
				c.requireVariant("search", "on") // the last known definition
				require.Equal(s, "FLAG_NOT_FOUND", c.evaluateBooleanForAnn("added").ErrorCode)
				c.waitForCurrent() // every new stream causes a status report
				require.Equal(s, []string{"added", "search"}, c.status().Unreadable)
				waitFor(s, "a status report that lists the flags", func() bool {
					reports := recordedMessages[*hoistv1.ReportUseRequest](s.proxy)
					return slices.ContainsFunc(reports, func(r *hoistv1.ReportUseRequest) bool {
						return r.GetStatus().GetUnreadableCount() == 2 && slices.Contains(r.GetStatus().GetUnreadable(), "search")
					})
				})

				s.killFlag("search")
				c.waitForVariant("search", "off")
				waitFor(s, "a readable flag", func() bool { return slices.Equal(c.status().Unreadable, []string{"added"}) })
				require.Len(s, c.exitAndGrepLog("search"), 1)
				require.Len(s, c.exitAndGrepLog("added"), 1)
			})
		})
	}
}

func TestStaleness_IncludesAgeOfServer(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		for policy, want := range map[string]serviceMessage{
			"serve":   {Value: "röd", Variant: "red", Reason: "STATIC", Stale: true},
			"default": {Value: "fallback", Reason: "DEFAULT", Stale: true},
			"error":   {Value: "fallback", Reason: "ERROR", ErrorCode: "GENERAL", Stale: true},
		} {
			s.proxy.injectFaults(faults{editFrame: addProgressAgeMs(hourMs)})
			c := s.startReadyClient(object{"whenStale": policy, "staleAfterMs": hourMs / 2})
			c.waitForEvent("STALE")
			require.Equal(s, want, c.evaluate("button", "string", nil), policy)
			require.True(s, c.status().Connected)
			s.proxy.clearFaults()
			c.waitForEvent("READY")
			require.Equal(s, serviceMessage{Value: "röd", Variant: "red", Reason: "STATIC"}, c.evaluate("button", "string", nil), policy)
			c.exit()
		}
	})
}

func TestWaitCurrent_OpensNewStream(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		s.proxy.blackholeConnections()
		s.killFlag("payments")
		c.waitForCurrent()
		c.requireVariant("payments", "off")

		s.proxy.injectFaults(faults{editFrame: dropFrames})
		require.Contains(s, c.tryRequest("waitCurrent", object{"timeoutMs": 200}).Error, "not current")
		c.requireVariant("payments", "off")
		s.proxy.clearFaults()
	})
}

func TestStream_BufferingProxy(t *testing.T) {
	forEachInProcessSDK(t, testPollingFallbackAndRecovery)
}

func TestStream_BufferingProxyBeforeEdge(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		s.proxy = newFaultProxy(s.T, s.startEdge())
		testPollingFallbackAndRecovery(s)
	})
}

// An overloaded server makes its clients poll, and then spreads their next polls over a long time.
func TestStream_UnbufferedPollIsFollowedByAStreamAtOnce(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		var polled atomic.Bool
		started := make(chan struct{})
		pollEnded := make(chan time.Time, 1)
		s.proxy.injectFaults(faults{
			editRequest: func(r *hoistv1.FollowRequest) { polled.CompareAndSwap(false, r.GetPoll()) },
			editFrame: func(f *frame) []*frame {
				if !polled.Load() {
					return nil
				}
				if away := f.GetGoAway(); away != nil && len(pollEnded) == 0 {
					select {
					case <-started:
					case <-s.Context().Done():
					}
					time.Sleep(time.Second) // a gap after the first mark shows the client that nothing buffers
					away.RetryWithinMs = 500 * hourMs
					pollEnded <- time.Now()
				}
				return []*frame{f}
			},
		})
		s.startReadyClient(nil)
		requests := len(s.proxy.streamRequests())
		close(started)
		require.False(s, s.proxy.waitForStreamRequestAtIndex(requests).GetPoll())
		require.Less(s, time.Since(<-pollEnded), 2*attemptTimeout)
	})
}

func testPollingFallbackAndRecovery(s *scenario) {
	s.proxy.injectFaults(faults{bufferStream: true})
	c := s.startReadyClient(nil)
	s.waitForStatusReport()
	s.runCLI("flag kill payments --wait-for clients")
	c.requireVariant("payments", "off")
	s.proxy.waitForStreamRequestAtIndex(len(s.proxy.streamRequests()) + 2)
	// A client that stalls for half a second within a poll takes it for unbuffered, and tries a stream before it polls again.
	waitFor(s, "a connected client that polls", func() bool {
		return strings.Contains(c.stderr.String(), "polling") && c.status().Connected
	})
	c.waitForCurrent() // it cancels a poll whose response has arrived completely

	streams := len(s.proxy.streamRequests())
	s.proxy.clearFaults()
	waitFor(s, "a return to streaming", func() bool {
		return slices.ContainsFunc(s.proxy.streamRequests()[streams:], func(r *hoistv1.FollowRequest) bool { return !r.GetPoll() })
	})
	require.NotEmpty(s, c.exitAndGrepLog("polling"))
}
