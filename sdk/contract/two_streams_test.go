package contract

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The tests of "Following two servers" in stream.md. Each proxy makes the scenario's server appear to be another member of a cluster.

type frameEdit = func(*frame) []*frame

func keepFrame(f *frame) []*frame { return []*frame{f} }

// member is a proxy whose marks have their own upstream number.
type member struct {
	*faultProxy
	upstream uint32
}

// inject replaces the faults, and keeps the upstream number.
func (m member) inject(f faults) {
	edit := f.editFrame
	if edit == nil {
		edit = keepFrame
	}
	f.editFrame = func(f *frame) []*frame {
		if mark := f.GetProgress(); mark != nil {
			mark.Upstream, mark.SecondWithinMs = m.upstream, 50
		}
		return edit(f)
	}
	m.injectFaults(f)
}

func (m member) openStreams() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(m.streamEnded), func(ended bool) bool { return ended }))
}

func (m member) secondRequests() []*hoistv1.FollowRequest {
	return slices.DeleteFunc(m.streamRequests(), func(r *hoistv1.FollowRequest) bool { return !r.GetSecond() })
}

// waitForSecondStream waits until a second stream has been open for two periodic marks, by when the client has long decided on it.
func (m member) waitForSecondStream() {
	waitFor(m.t, "a second stream", func() bool {
		requests := len(m.secondRequests())
		if requests == 0 || m.openStreams() != 1 {
			return false
		}
		m.waitForMarks(3)
		return len(m.secondRequests()) == requests && m.openStreams() == 1
	})
}

// startWithMembers starts a client whose first stream leads through the first member. The others do not respond until they get new
// faults.
func (s *scenario) startWithMembers(count int, options object) (*client, []member) {
	members, addresses := []member{{s.proxy, 1}}, []string{s.proxy.url()}
	members[0].inject(faults{})
	for len(members) < count {
		m := member{newFaultProxy(s.T, s.server.url()), uint32(len(members) + 1)}
		m.inject(faults{respond: neverRespond})
		members, addresses = append(members, m), append(addresses, m.url())
	}
	options["addr"] = strings.Join(addresses, ",")
	c := s.startReadyClient(options)
	c.waitForEvent("READY")
	return c, members
}

// startWithTwoStreams returns a client, and the members of its first and its second stream.
func (s *scenario) startWithTwoStreams(options object) (c *client, first, second member) {
	members := []member{{s.proxy, 1}, {newFaultProxy(s.T, s.server.url()), 2}}
	for _, m := range members {
		m.inject(faults{})
	}
	options["addr"], options["staleAfterMs"] = members[0].url()+","+members[1].url(), hourMs
	c = s.startReadyClient(options)
	c.waitForEvent("READY")
	waitFor(
		s,
		"an attempt for a second stream",
		func() bool { return len(members[0].secondRequests())+len(members[1].secondRequests()) > 0 },
	)
	if len(members[0].secondRequests()) > 0 {
		slices.Reverse(members)
	}
	members[1].waitForSecondStream()
	return c, members[0], members[1]
}

func (c *client) countEvents(kind string) int {
	return len(slices.DeleteFunc(c.eventKinds(), func(other string) bool { return other != kind }))
}

func TestTwoStreams_KillNeedsNoDetection(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, first, second := s.startWithTwoStreams(object{})
		require.True(s, second.secondRequests()[0].GetRareMarks())
		require.Equal(s, c.status().Epoch, second.secondRequests()[0].GetEpoch(), "the second stream resumes")
		requests := len(first.streamRequests()) + len(second.streamRequests())

		first.inject(faults{editFrame: onlyEmptyFrames})
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
		require.Equal(s, requests, len(first.streamRequests())+len(second.streamRequests()))
		c.requireNoFailure()
	})
}

// onlyEmptyFrames withholds all content, but keeps the stream from timing out.
func onlyEmptyFrames(*frame) []*frame { return []*frame{{}} }

// holdFrames returns an edit that delays all frames, and the function that lets the oldest n differences pass with the next frame.
func holdFrames() (edit frameEdit, release func(differences int)) {
	var mu sync.Mutex
	var held []*frame
	var allowed int
	edit = func(f *frame) []*frame {
		mu.Lock()
		defer mu.Unlock()
		held = append(held, f)
		passing := []*frame{{}}
		for ; allowed > 0 && len(held) > 0; held = held[1:] {
			if passing = append(passing, held[0]); held[0].GetDifference() != nil {
				allowed--
			}
		}
		return passing
	}
	return edit, func(differences int) { mu.Lock(); defer mu.Unlock(); allowed += differences }
}

func TestTwoStreams_LateKillCannotUndoUnkill(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, first, second := s.startWithTwoStreams(object{})
		hold, release := holdFrames()
		second.inject(faults{editFrame: hold})
		for _, command := range []string{"flag kill search", "flag unkill search"} {
			s.runCLI(command)
			require.Equal(s, []string{"search"}, c.waitForEvent("CHANGED").Flags)
		}
		release(1)
		second.waitForMarks(2)
		c.requireVariant("search", "on")

		first.inject(faults{editFrame: onlyEmptyFrames})
		s.killFlag("button")
		release(2)
		require.Equal(s, []string{"button"}, c.waitForEvent("CHANGED").Flags)
		c.requireVariant("search", "on")
		c.requireNoFailure()
		require.Equal(s, 3, c.countEvents("CHANGED"))
	})
}

func TestTwoStreams_ContinueEachOthersChanges(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, first, second := s.startWithTwoStreams(object{})
		requests := len(first.streamRequests()) + len(second.streamRequests())
		var flags []string
		for i := range 1500 { // a difference of several parts
			flags = append(flags, fmt.Sprintf(`{"key": "bulk-%d", "kind": "config", "type": "string", "value": "%0100d"}`, i, i))
		}
		writes := []func(){
			func() { s.runCLI("segment add testers bob") },
			func() { s.applyDefinitions(`{"flags": [` + strings.Join(flags, ",") + `]}`) },
			func() { s.runCLI("segment remove testers ann") },
			func() { s.runCLI("segment add testers eve") },
		}
		for i, write := range writes {
			slow := []member{first, second}[i%2]
			hold, release := holdFrames()
			slow.inject(faults{editFrame: hold})
			write()
			c.waitForEvent("CHANGED")
			release(math.MaxInt)
			slow.waitForMarks(2)
		}
		for user, variant := range map[string]string{"ann": "off", "bob": "on", "eve": "on"} {
			require.Equal(s, variant, c.evaluate("checkout", "boolean", userContext(user)).Variant, user)
		}
		require.Equal(s, fmt.Sprintf("%0100d", 1499), c.evaluate("bulk-1499", "string", nil).Value)
		require.Equal(s, requests, len(first.streamRequests())+len(second.streamRequests()), "no stream had a gap")
		c.requireNoFailure()
		require.Equal(s, len(writes), c.countEvents("CHANGED"))
	})
}

func TestTwoStreams_SecondTakesOver(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(member){
		"crashed": member.closePort,
		"cut off": func(m member) { m.inject(faults{editFrame: cutOffFromCluster}) },
	} {
		t.Run(name, func(t *testing.T) {
			forEachInProcessSDK(t, func(s *scenario) {
				c, first, second := s.startWithTwoStreams(object{"instance": "pod-1"})
				require.Equal(s, 1, strings.Count(s.runCLI("clients"), "pod-1"))
				s.runCLI("flag kill search --wait-for clients")
				require.Empty(s, recordedMessages[*hoistv1.ReportUseRequest](second.faultProxy))
				requests := len(second.streamRequests())

				fail(first)
				waitFor(s, "a report at the other address", func() bool {
					return len(recordedMessages[*hoistv1.ReportUseRequest](second.faultProxy)) > 0
				})
				s.runCLI("flag kill payments --wait-for clients")
				c.requireVariant("payments", "off")
				require.True(s, c.status().Connected)

				first.closeConnections()
				first.inject(faults{})
				first.waitForSecondStream()
				require.Len(s, second.streamRequests(), requests)
				second.inject(faults{editFrame: onlyEmptyFrames})
				s.runCLI("flag unkill payments")
				c.waitForVariant("payments", "on")
				c.requireNoFailure()
			})
		})
	}
}

func TestTwoStreams_LateSecondIsReplacedWithoutWarning(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, members := s.startWithMembers(3, object{"staleAfterMs": hourMs})
		members[1].inject(faults{})
		members[1].waitForSecondStream()
		members[1].inject(faults{editFrame: withoutQuorum()})
		members[1].waitForMarks(2)
		members[2].inject(faults{})
		members[2].waitForSecondStream()
		waitFor(s, "the end of the late stream", func() bool { return members[1].openStreams() == 0 })
		require.Empty(s, members[0].secondRequests(), "the address of the first stream is omitted")
		c.requireNoFailure()
	})
}

func TestTwoStreams_FailedAttemptsAreHarmless(t *testing.T) {
	t.Parallel()
	for name, atOtherAddress := range map[string]faults{
		"rejected":      {respond: respondUnavailable},
		"buffered":      {bufferStream: true},
		"another epoch": inEpoch("other", keepFrame),
	} {
		t.Run(name, func(t *testing.T) {
			forEachInProcessSDK(t, func(s *scenario) {
				c, members := s.startWithMembers(2, object{"staleAfterMs": hourMs})
				epoch, other := c.status().Epoch, members[1]
				other.inject(atOtherAddress)
				attempts := len(other.secondRequests())
				waitFor(s, "further attempts", func() bool { return len(other.secondRequests()) >= attempts+2 })
				require.False(s, slices.ContainsFunc(other.secondRequests(), (*hoistv1.FollowRequest).GetPoll))
				require.Equal(s, epoch, c.status().Epoch)
				require.True(s, c.status().Connected)
				require.Len(s, members[0].streamRequests(), 1)
				c.requireNoFailure()
			})
		})
	}
}

func TestTwoStreams_SnapshotOfSecondChangesNothing(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, members := s.startWithMembers(2, object{"staleAfterMs": hourMs})
		s.killFlag("search") // the server's shared snapshot is older for some seconds
		c.waitForEvent("CHANGED")
		members[1].inject(faults{editRequest: func(r *hoistv1.FollowRequest) { r.Epoch, r.Revision, r.LastChange = "", 0, nil }})
		members[1].waitForSecondStream()
		members[0].inject(faults{editFrame: onlyEmptyFrames})
		s.killFlag("button")
		require.Equal(s, []string{"button"}, c.waitForEvent("CHANGED").Flags)
		c.requireVariant("search", "off")
	})
}

func TestTwoStreams_KeepPaceOfServer(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, first, second := s.startWithTwoStreams(object{})
		slowPace := func(f *frame) []*frame {
			if mark := f.GetProgress(); mark != nil {
				mark.SecondWithinMs = 500 * hourMs
			}
			return []*frame{f}
		}
		first.inject(faults{editFrame: slowPace})
		first.waitForMarks(3)

		var sent atomic.Bool
		requests := len(second.streamRequests())
		second.inject(faults{editFrame: func(f *frame) []*frame {
			if sent.Swap(true) {
				return []*frame{f}
			}
			return []*frame{
				{Frame: &hoistv1.FollowResponse_GoAway{GoAway: &hoistv1.GoAway{RetryWithinMs: 500 * hourMs, SecondWithinMs: 1}}},
			}
		}})
		second.waitForStreamRequestAtIndex(requests) // a go-away has its own pace
		second.waitForSecondStream()

		requests = len(second.streamRequests())
		second.closeConnections()
		first.waitForMarks(5)
		require.Len(s, second.streamRequests(), requests)
		c.requireNoFailure()
	})
}

func TestTwoStreams_FollowRestore(t *testing.T) {
	forEachInProcessSDKOnOwnServer(t, func(s *scenario) {
		backup := filepath.Join(s.TempDir(), "backup")
		s.server.runCLI(s.T, "cluster", "backup", backup)
		s.killFlag("payments")
		c, first, second := s.startWithTwoStreams(object{})
		epoch := c.status().Epoch
		s.server.runCLI(s.T, "cluster", "restore", backup, "--yes", "--keep-mitigations=false")
		c.waitForVariant("payments", "on")
		waitFor(s, "a second stream of the new epoch", func() bool {
			return slices.ContainsFunc(slices.Concat(first.secondRequests(), second.secondRequests()),
				func(r *hoistv1.FollowRequest) bool { return r.GetEpoch() != epoch })
		})
		s.killFlag("search")
		c.waitForVariant("search", "off")
	})
}

func TestTwoStreams_ScopedTokenGetsOnlyItsFlags(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		file := s.cacheFileFromEarlierClient()
		s.token = s.runCLI("token create --kind server --scope key:search")
		c, first, second := s.startWithTwoStreams(object{"cacheFile": file, "cacheWaitMs": hourMs})
		require.True(s, second.secondRequests()[0].GetSameToken())
		first.inject(faults{editFrame: onlyEmptyFrames})
		s.killFlag("payments")
		s.killFlag("search")
		c.waitForVariant("search", "off")
		require.Equal(s, "FLAG_NOT_FOUND", c.evaluateBooleanForAnn("payments").ErrorCode)
	})
}

func TestTwoStreams_WaitCurrentNeedsNewStream(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, first, second := s.startWithTwoStreams(object{})
		first.blackholeConnections()
		second.blackholeConnections()
		s.killFlag("payments")
		c.waitForCurrent()
		c.requireVariant("payments", "off")
	})
}

func TestTwoStreams_LoneServerGetsOne(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		s.proxy.waitForMarks(4)
		require.Len(s, s.proxy.streamRequests(), 1)
		c.requireNoFailure()
	})
}

func TestTwoStreams_GiveUpOnAddressOfOneServer(t *testing.T) {
	const misses = 8
	t.Parallel()
	for name, staleAfterMs := range map[string]int{"rare marks": hourMs, "short stale limit": 14_000} {
		t.Run(name, func(t *testing.T) {
			forEachInProcessSDK(t, func(s *scenario) {
				c, members := s.startWithMembers(1, object{"staleAfterMs": staleAfterMs})
				only, hasRareMarks := members[0], staleAfterMs == hourMs
				waitFor(s, "all misses", func() bool { return len(only.secondRequests()) >= misses })
				if hasRareMarks {
					waitFor(s, "the end of the stream with rare marks", only.hasFirstStreamEnded)
				}
				waitFor(s, "the end of the attempts", func() bool {
					requests := len(only.streamRequests())
					only.waitForMarks(4)
					return len(only.streamRequests()) == requests && only.openStreams() == 1
				})
				requests := only.streamRequests()
				require.Equal(s, hasRareMarks, requests[0].GetRareMarks())
				require.Equal(s, hasRareMarks, only.hasFirstStreamEnded())
				require.False(s, requests[len(requests)-1].GetRareMarks())
				require.Equal(s, hasRareMarks, !requests[len(requests)-1].GetSecond())
				s.killFlag("payments")
				c.waitForVariant("payments", "off")
				c.requireNoFailure()
			})
		})
	}
}
