package contract

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

var goAway = &frame{Frame: &hoistv1.FollowResponse_GoAway{GoAway: &hoistv1.GoAway{Reason: "draining", RetryWithinMs: 100}}}

func TestStream_DeliversChanges(t *testing.T) {
	run(t, func(s *scenario) {
		// Frame types of later releases must be ignored.
		s.proxy.inject(faults{editFrame: func(f *frame) []*frame { return []*frame{{}, f} }})
		c := s.connect(object{"addr": s.proxy.address, "token": s.token + "\r\n"})
		c.next("READY")
		require.Equal(s, "off", c.evaluate("checkout", "boolean", user("zoe")).Variant)

		s.hoist("segment add testers zoe")
		require.Equal(s, []string{"checkout"}, c.next("CHANGED").Flags)
		require.Equal(s, "on", c.evaluate("checkout", "boolean", user("zoe")).Variant)

		s.kill("payments")
		require.Equal(s, []string{"checkout", "payments"}, c.next("CHANGED").Flags)
		require.Equal(s, message{Value: false, Variant: "off", Reason: "STATIC", Label: "kill"}, c.boolean("payments"))
		require.Equal(s, message{Value: false, Variant: "off", Reason: "PREREQUISITE_FAILED"}, c.boolean("checkout"))

		s.hoist("flag delete search")
		require.Equal(s, []string{"search"}, c.next("CHANGED").Flags)
		require.Equal(s, "FLAG_NOT_FOUND", c.boolean("search").ErrorCode)
	})
}

func TestStream_LargeSegmentAndItsEdits(t *testing.T) {
	run(t, func(s *scenario) {
		keys := make([]string, 12_000) // more than one frame holds
		for i := range keys {
			keys[i] = fmt.Sprintf("größere-kundin-%085d", i)
		}
		file := s.tempFile()
		c := s.connect(object{"cacheFile": file})
		c.next("READY") // the listener has seen the initial flags
		s.apply(s.encode(object{"segments": []object{{"key": "testers", "include": keys}}}))
		c.next("CHANGED")
		for _, edit := range []string{"add testers zoe", "remove testers " + keys[0]} {
			s.hoist("segment " + edit)
			require.Equal(s, []string{"checkout"}, c.next("CHANGED").Flags)
		}
		check := func(c *client) {
			for key, variant := range map[string]string{"zoe": "on", keys[0]: "off", keys[1]: "on", keys[len(keys)-1]: "on", "ann": "off"} {
				require.Equal(s, variant, c.evaluate("checkout", "boolean", user(key)).Variant, key)
			}
			c.exit()
		}
		check(c)
		check(s.connect(nil))
		s.proxy.closePort()
		check(s.connect(object{"cacheFile": file}))
	})
}

func TestStream_KillAfterALargeChangeSurvivesARestart(t *testing.T) {
	run(t, func(s *scenario) {
		file := s.tempFile()
		c := s.connect(object{"cacheFile": file})
		var held []*frame
		s.proxy.inject(faults{editFrame: func(f *frame) []*frame { // the kill arrives directly behind the change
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
		s.apply(s.encode(object{"segments": []object{{"key": "testers", "include": keys}}}))
		s.kill("payments")
		c.waitForVariant("payments", "off")
		c.exit()
		s.proxy.closePort()
		s.connect(object{"cacheFile": file}).requireVariant("payments", "off")
	})
}

func TestStream_GoAwayIsNotAnError(t *testing.T) {
	run(t, func(s *scenario) {
		c := s.connect(nil)
		epoch, streams := c.status().Epoch, len(s.proxy.streams())
		var sent atomic.Bool
		s.proxy.inject(faults{editFrame: func(f *frame) []*frame {
			if !sent.Swap(true) {
				return []*frame{goAway}
			}
			return []*frame{f}
		}})
		s.kill("payments")
		c.waitForVariant("payments", "off")
		require.Equal(s, epoch, s.proxy.waitForStream(streams).GetEpoch(), "the client resumes")
		require.Empty(s, c.logged(""))
		require.NotContains(s, c.eventKinds(), "ERROR")
	})
}

func TestStream_GapForcesSnapshot(t *testing.T) {
	run(t, func(s *scenario) {
		c := s.connect(nil)
		streams := len(s.proxy.streams())
		var differences atomic.Int32
		s.proxy.inject(faults{editFrame: func(f *frame) []*frame {
			if f.GetDifference() != nil {
				differences.Add(1)
			}
			if differences.Load() == 1 && len(s.proxy.streams()) == streams {
				return nil
			}
			return []*frame{f}
		}})
		s.kill("payments")
		waitFor(s, "the lost difference", func() bool { return differences.Load() > 0 })
		s.kill("search")
		c.waitForVariant("search", "off")
		c.waitForVariant("payments", "off")
		require.Empty(s, s.proxy.waitForStream(streams).GetEpoch())
	})
}

func TestStream_FailsOverToNextAddress(t *testing.T) {
	run(t, func(s *scenario) {
		other := newProxy(s.T, s.server.url())
		other.closePort()
		c := s.connect(object{"addr": s.proxy.url() + ", " + other.url()})
		other.heal()
		s.proxy.closePort()
		s.kill("payments")
		c.waitForVariant("payments", "off")
	})
}

func TestStream_HalfOpenConnection(t *testing.T) {
	run(t, func(s *scenario) {
		c := s.connect(object{"staleAfterMs": 5000})
		c.next("READY")
		s.proxy.blackhole()
		s.kill("payments")
		c.next("STALE")
		c.next("CHANGED")
		c.next("READY")
		c.requireVariant("payments", "off")
		require.Len(s, c.logged(s.proxy.address), 1)
	})
}

// revokedMessage returns part of the line that a client logs for a revoked token. OFREP is public, so it does not reveal why a token is invalid.
func (s *scenario) revokedMessage() string {
	if s.sdk.remote {
		return "flags were not loaded: status 401"
	}
	return "revoked"
}

func TestStream_RevokedToken(t *testing.T) {
	runAll(t, func(s *scenario) {
		c := s.connect(nil)
		streams := len(s.proxy.streams())
		s.server.hoist(s.T, "token", "revoke", tokenID(s.token))
		c.next("ERROR")
		s.proxy.waitForStream(streams + 1)
		c.requireVariant("checkout", "on")
		require.False(s, c.status().Connected)
		require.Len(s, c.logged(s.revokedMessage()), 1)
	})
}

// An outage is logged once. A rejection that follows it needs an operator's attention, and must not be hidden.
func TestStream_RejectionAfterOutageIsLogged(t *testing.T) {
	runAll(t, func(s *scenario) {
		s.server.hoist(s.T, "token", "revoke", tokenID(s.token))
		s.proxy.inject(faults{respond: unavailable})
		c := s.start(nil)
		c.next("ERROR")
		s.proxy.heal()
		if s.sdk.remote { // its status stays ERROR
			s.proxy.waitForStream(len(s.proxy.streams()) + 1)
		} else {
			c.next("ERROR")
		}
		require.Len(s, c.logged(s.revokedMessage()), 1)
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
			run(t, func(s *scenario) {
				s.proxy.inject(fault)
				c := s.connect(nil)
				s.apply(fmt.Sprintf(newer, "search"))
				s.apply(fmt.Sprintf(newer, "added"))
				s.kill("payments")
				c.waitForVariant("payments", "off") // the kill may have overtaken the other changes
				waitFor(s, "two unreadable flags", func() bool { return slices.Equal(c.status().Unreadable, []string{"added", "search"}) })
				c.requireVariant("search", "on") // the last known definition
				require.Equal(s, "FLAG_NOT_FOUND", c.boolean("added").ErrorCode)
				c.waitCurrent() // every new stream causes a status report
				require.Equal(s, []string{"added", "search"}, c.status().Unreadable)
				waitFor(s, "a status report that lists the flags", func() bool {
					return slices.ContainsFunc(seen[*hoistv1.ReportUseRequest](s.proxy), func(r *hoistv1.ReportUseRequest) bool {
						return r.GetStatus().GetUnreadableCount() == 2 && slices.Contains(r.GetStatus().GetUnreadable(), "search")
					})
				})

				s.kill("search")
				c.waitForVariant("search", "off")
				waitFor(s, "a readable flag", func() bool { return slices.Equal(c.status().Unreadable, []string{"added"}) })
				require.Len(s, c.logged("search"), 1)
				require.Len(s, c.logged("added"), 1)
			})
		})
	}
}

func TestStaleness_IncludesAgeOfServer(t *testing.T) {
	run(t, func(s *scenario) {
		for policy, want := range map[string]message{
			"serve":   {Value: "röd", Variant: "red", Reason: "STATIC", Stale: true},
			"default": {Value: "fallback", Reason: "DEFAULT", Stale: true},
			"error":   {Value: "fallback", Reason: "ERROR", ErrorCode: "GENERAL", Stale: true},
		} {
			s.proxy.inject(faults{editFrame: ageBy(hourMs)})
			c := s.connect(object{"whenStale": policy, "staleAfterMs": hourMs / 2})
			c.next("STALE")
			require.Equal(s, want, c.evaluate("button", "string", nil), policy)
			require.True(s, c.status().Connected)
			s.proxy.heal()
			c.next("READY")
			require.Equal(s, message{Value: "röd", Variant: "red", Reason: "STATIC"}, c.evaluate("button", "string", nil), policy)
			c.exit()
		}
	})
}

func TestWaitCurrent_OpensNewStream(t *testing.T) {
	run(t, func(s *scenario) {
		c := s.connect(nil)
		s.proxy.blackhole()
		s.kill("payments")
		c.waitCurrent()
		c.requireVariant("payments", "off")

		s.proxy.inject(faults{editFrame: dropFrames})
		require.Contains(s, c.try("waitCurrent", object{"timeoutMs": 200}).Error, "not current")
		c.requireVariant("payments", "off")
		s.proxy.heal()
	})
}

func TestStream_BufferingProxy(t *testing.T) {
	run(t, pollsWhileBuffered)
}

func TestStream_BufferingProxyBeforeEdge(t *testing.T) {
	run(t, func(s *scenario) {
		s.proxy = newProxy(s.T, s.startEdge())
		pollsWhileBuffered(s)
	})
}

func pollsWhileBuffered(s *scenario) {
	s.proxy.inject(faults{buffer: true})
	c := s.connect(nil)
	s.waitForStatusReport()
	s.hoist("flag kill payments --wait-for clients")
	c.requireVariant("payments", "off")
	s.proxy.waitForStream(len(s.proxy.streams()) + 2)
	require.True(s, c.status().Connected)
	c.waitCurrent() // it cancels a poll whose response has arrived completely

	streams := len(s.proxy.streams())
	s.proxy.heal()
	waitFor(s, "a return to streaming", func() bool {
		return slices.ContainsFunc(s.proxy.streams()[streams:], func(r *hoistv1.FollowRequest) bool { return !r.GetPoll() })
	})
	require.NotEmpty(s, c.logged("polling"))
}
