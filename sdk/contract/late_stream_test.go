package contract

import (
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The tests of "Moving to another server" in stream.md. A client that gave up a stream before it had the next one would emit ERROR.

// setLateAfterMs replaces the limit of every progress mark.
func setLateAfterMs(ms int64) func(*frame) []*frame {
	return func(f *frame) []*frame {
		if mark := f.GetProgress(); mark != nil {
			mark.LateAfterMs = ms
		}
		return []*frame{f}
	}
}

// cutOffFromCluster makes the server appear to have missed all changes for 3 s.
func cutOffFromCluster(f *frame) []*frame {
	mark := f.GetProgress()
	if mark == nil {
		return nil
	}
	mark.Revision, mark.AgeMs, mark.LateAfterMs = 0, 3000, 2000
	return []*frame{f}
}

// withoutQuorum makes the server appear to have lost its leader two minutes ago. Its streams are late, but never count as silent.
func withoutQuorum() func(*frame) []*frame {
	lostAt := time.Now().Add(-2 * time.Minute)
	return func(f *frame) []*frame {
		if mark := f.GetProgress(); mark != nil {
			mark.AgeMs, mark.LateAfterMs = time.Since(lostAt).Milliseconds(), time.Minute.Milliseconds()
		}
		return []*frame{f}
	}
}

// silenceAfterNextMark makes a stream late two seconds after its next progress mark. It returns once that mark has passed.
func (p *faultProxy) silenceAfterNextMark() {
	var marked atomic.Bool
	p.injectFaults(faults{editFrame: func(f *frame) []*frame {
		if f.GetProgress() == nil || marked.Swap(true) {
			return nil
		}
		return setLateAfterMs(2000)(f)
	}})
	waitFor(p.t, "a progress mark", marked.Load)
}

// waitForMarks waits until the server has sent further progress marks through the proxy, on any streams.
func (p *faultProxy) waitForMarks(n int) {
	count := func() int {
		return len(slices.DeleteFunc(recordedMessages[*frame](p), func(f *frame) bool { return f.GetProgress() == nil }))
	}
	before := count()
	waitFor(p.t, "progress marks", func() bool { return count() >= before+n })
}

// startWithSecondAddress starts a client that streams through the scenario's proxy, and returns the proxy at its other address.
func (s *scenario) startWithSecondAddress() (*client, *faultProxy) {
	other := newFaultProxy(s.T, s.server.url())
	other.injectFaults(faults{respond: neverRespond})
	c := s.startReadyClient(object{"addr": s.proxy.url() + "," + other.url(), "staleAfterMs": hourMs})
	c.waitForEvent("READY")
	return c, other
}

// inEpoch makes a server appear to have been restored from a backup.
func inEpoch(epoch string, edit func(*frame) []*frame) faults {
	return faults{
		editRequest: func(r *hoistv1.FollowRequest) { r.Epoch, r.Revision, r.LastChange = "", 0, nil },
		editFrame: func(f *frame) []*frame {
			switch m := f.GetFrame().(type) {
			case *hoistv1.FollowResponse_Snapshot:
				m.Snapshot.Epoch = epoch
			case *hoistv1.FollowResponse_Difference:
				m.Difference.Epoch = epoch
			case *hoistv1.FollowResponse_Progress:
				m.Progress.Epoch = epoch
			}
			return edit(f)
		},
	}
}

func (c *client) requireNoFailure() {
	c.s.Helper()
	require.Empty(c.s, c.exitAndGrepLog(""))
	require.NotContains(c.s, c.eventKinds(), "ERROR")
}

func TestLateStream_MovesToNextAddress(t *testing.T) {
	t.Parallel()
	for name, inject := range map[string]func(*faultProxy){
		"frozen":  (*faultProxy).silenceAfterNextMark,
		"cut off": func(p *faultProxy) { p.injectFaults(faults{editFrame: cutOffFromCluster}) },
	} {
		t.Run(name, func(t *testing.T) {
			forEachInProcessSDK(t, func(s *scenario) {
				c, other := s.startWithSecondAddress()
				other.clearFaults()
				epoch := c.status().Epoch
				inject(s.proxy)
				s.killFlag("payments")
				c.waitForVariant("payments", "off")
				requests := other.streamRequests()
				require.Equal(s, epoch, requests[len(requests)-1].GetEpoch(), "the client resumes")
				waitFor(s, "the end of the late stream", s.proxy.hasFirstStreamEnded)
				s.runCLI("flag kill search --wait-for clients")
				c.requireVariant("search", "off")
				c.requireNoFailure()
			})
		})
	}
}

// Behind a load balancer, some of the new connections reach the frozen server again.
func TestLateStream_MovesToNewConnectionOfOnlyAddress(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		s.proxy.injectFaults(faults{editFrame: setLateAfterMs(2000)})
		s.proxy.waitForMarks(2)
		var attempts atomic.Int32
		s.proxy.injectFaults(faults{editFrame: setLateAfterMs(2000), editRequest: func(*hoistv1.FollowRequest) {
			if attempts.Add(1) <= 2 {
				<-s.Context().Done()
			}
		}})
		s.proxy.blackholeConnections()
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
		c.requireNoFailure()
	})
}

func TestLateStream_MovesToNewEpoch(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, other := s.startWithSecondAddress()
		other.injectFaults(inEpoch("restored", setLateAfterMs(neverLateMs)))
		s.proxy.injectFaults(faults{editFrame: cutOffFromCluster})
		waitFor(s, "the new epoch", func() bool { return c.status().Epoch == "restored" })
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
		c.requireNoFailure()
	})
}

func TestLateStream_StaysAndBacksOffIfNoServerIsMoreCurrent(t *testing.T) {
	t.Parallel()
	for name, atOtherAddress := range map[string]func() faults{
		"no quorum":   func() faults { return faults{editFrame: withoutQuorum()} },
		"older epoch": func() faults { return inEpoch("older", withoutQuorum()) },
		"unavailable": func() faults { return faults{respond: respondUnavailable} },
	} {
		t.Run(name, func(t *testing.T) {
			forEachInProcessSDK(t, func(s *scenario) {
				c, other := s.startWithSecondAddress()
				epoch, streams := c.status().Epoch, len(other.streamRequests())
				other.injectFaults(atOtherAddress())
				s.proxy.injectFaults(faults{editFrame: withoutQuorum()})
				began := time.Now()
				other.waitForStreamRequestAtIndex(streams + 2) // the fifth attempt, and the second after a backoff
				s.proxy.waitForMarks(3)
				require.Less(s, len(other.streamRequests())-streams, 7+int(time.Since(began).Seconds())/2)

				s.killFlag("payments")
				c.waitForVariant("payments", "off")
				require.False(s, s.proxy.hasFirstStreamEnded())
				require.Equal(s, epoch, c.status().Epoch)
				require.True(s, c.status().Connected)
				require.Equal(s, c.exitAndGrepLog("lost contact with its cluster"), c.exitAndGrepLog(""))
				require.NotContains(s, c.eventKinds(), "ERROR")
			})
		})
	}
}

func TestLateStream_KeepsPaceOfServer(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, other := s.startWithSecondAddress()
		age := withoutQuorum()
		other.injectFaults(faults{editFrame: func(f *frame) []*frame {
			if mark := f.GetProgress(); mark != nil {
				mark.RetryWithinMs = 500 * hourMs
			}
			return age(f)
		}})
		s.proxy.injectFaults(faults{editFrame: age})
		waitFor(s, "an attempt", func() bool { return len(recordedMessages[*frame](other)) > 0 })
		s.proxy.waitForMarks(3)
		require.Len(s, s.proxy.streamRequests(), 1, "the next attempt would go to this address")

		s.proxy.clearFaults() // a timely mark ends the wait
		s.proxy.waitForMarks(2)
		other.clearFaults()
		s.proxy.injectFaults(faults{editFrame: cutOffFromCluster})
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
	})
}

// snapshotPart returns a part of a snapshot whose last part has all records.
func snapshotPart(whole *hoistv1.SnapshotPart, index, last int32) *frame {
	part := &hoistv1.SnapshotPart{Epoch: whole.GetEpoch(), Revision: whole.GetRevision(), ChangedAt: whole.GetChangedAt(), Index: index}
	if index == last {
		part.Records, part.Last = whole.GetRecords(), true
	}
	return &frame{Frame: &hoistv1.FollowResponse_Snapshot{Snapshot: part}}
}

func TestLateStream_SlowSnapshotIsNotLate(t *testing.T) {
	const parts, lateAfterMs = 9, 6000 // one part a second
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		whole := s.proxy.firstSnapshot()
		var marks atomic.Int32
		s.proxy.injectFaults(faults{editFrame: func(f *frame) []*frame {
			if f.GetProgress() == nil {
				return []*frame{f}
			}
			switch n := marks.Add(1); {
			case n == 1:
				return setLateAfterMs(lateAfterMs)(f)
			case n <= 1+parts:
				return []*frame{snapshotPart(whole, n-2, parts-1)}
			}
			return []*frame{f}
		}})
		waitFor(s, "the end of the snapshot", func() bool { return marks.Load() > 1+parts })
		require.Len(s, s.proxy.streamRequests(), 1)
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
		c.requireNoFailure()
	})
}

func TestLateStream_WaitsForSlowSnapshotOfNextServer(t *testing.T) {
	const parts = 14 // they take longer than the timeout of a silent attempt
	forEachInProcessSDK(t, func(s *scenario) {
		c, other := s.startWithSecondAddress()
		whole := &hoistv1.SnapshotPart{Epoch: "restored", Revision: 1, Records: s.proxy.firstSnapshot().GetRecords()}
		mark := &hoistv1.Progress{Epoch: whole.GetEpoch(), Revision: whole.GetRevision(), LateAfterMs: neverLateMs}
		other.injectFaults(faults{onlyProcedure: "Follow", respond: func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
			for index := int32(0); r.Context().Err() == nil; index++ {
				next := &frame{Frame: &hoistv1.FollowResponse_Progress{Progress: mark}}
				if index < parts {
					next = snapshotPart(whole, index, parts-1)
				}
				w.Write(codecOf(r).encodeFrames([]*frame{next}))
				w.(http.Flusher).Flush()
				time.Sleep(500 * time.Millisecond) // a slow link
			}
		}})
		s.proxy.injectFaults(faults{editFrame: cutOffFromCluster})
		waitFor(s, "the new epoch", func() bool { return c.status().Epoch == "restored" })
		c.requireVariant("payments", "on")
		c.requireNoFailure()
	})
}

func TestLateStream_MarksWithoutLimitMayBeRare(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		var marks atomic.Int32
		s.proxy.injectFaults(faults{editFrame: func(f *frame) []*frame {
			if marks.Add(1)%3 != 1 {
				return nil
			}
			return setLateAfterMs(0)(f)
		}})
		waitFor(s, "three rare marks", func() bool { return marks.Load() >= 7 })
		require.Len(s, s.proxy.streamRequests(), 1)
		c.requireNoFailure()
	})
}
