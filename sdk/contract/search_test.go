package contract

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The tests of "Searching" in stream.md, and of what a move costs the servers.

// attemptTimeout is the time after which a client gives up an attempt without a frame.
const attemptTimeout = 5 * time.Second

// requireAttemptLimit silences the client's stream, and checks that a server that hangs gets no more attempts at a time than the limit.
func (s *scenario) requireAttemptLimit(c *client, busy *faultProxy, limit int) {
	countAttempts := func() int { // an attempt of the client's start has no epoch, and can arrive at any time
		return len(slices.DeleteFunc(busy.streamRequests(), func(r *hoistv1.FollowRequest) bool { return r.GetEpoch() == "" }))
	}
	began, earlier := time.Now(), countAttempts()
	s.proxy.silenceAfterNextMark()
	s.proxy.injectFaults(faults{editFrame: dropFrames, onlyProcedure: "Follow", respond: neverRespond})
	waitFor(s, "an attempt above the limit", func() bool { return countAttempts() > earlier+limit })
	require.GreaterOrEqual(s, time.Since(began), attemptTimeout, "one more attempt must wait until the first has ended")

	busy.clearFaults()
	s.killFlag("payments")
	c.waitForVariant("payments", "off")
}

func TestSearch_AddressOfListHasOneAttempt(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c, other := s.startWithSecondAddress()
		s.requireAttemptLimit(c, other, 1)
	})
}

func TestSearch_OnlyAddressHasThreeAttempts(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		s.requireAttemptLimit(s.startReadyClient(nil), s.proxy, 3)
	})
}

// If clients only chose a random start, all those of a failed server would move to the same neighbour.
func TestSearch_ShufflesAddresses(t *testing.T) {
	const count = 12 // one shuffle in 40 million is a rotation
	forEachInProcessSDK(t, func(s *scenario) {
		var listed []string
		for i := range count {
			listed = append(listed, fmt.Sprintf("%s/%d", s.proxy.url(), i))
		}
		var mu sync.Mutex
		var tried []string
		s.proxy.injectFaults(faults{respond: func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			tried = append(tried, s.proxy.url()+"/"+strings.Split(r.URL.Path, "/")[1])
			respondUnavailable(w, r)
		}})
		s.startClient(object{"addr": strings.Join(listed, ",")})
		var order []string
		waitFor(s, "an attempt at every address", func() bool {
			mu.Lock()
			defer mu.Unlock()
			order = slices.Clone(tried)
			return !slices.ContainsFunc(listed, func(address string) bool { return !slices.Contains(order, address) })
		})
		first := slices.Index(listed, order[0])
		require.NotEqual(s, slices.Concat(listed[first:], listed[:first]), order[:count])
	})
}

// timeReportAfterMove ends the client's stream, and returns the time from its next stream to its next status report.
func (s *scenario) timeReportAfterMove(edit func(*frame) []*frame) time.Duration {
	var movedAt atomic.Pointer[time.Time]
	var reportsBefore atomic.Int64
	countReports := func() int64 { return int64(len(recordedMessages[*hoistv1.ReportUseRequest](s.proxy))) }
	s.proxy.injectFaults(faults{editFrame: func(f *frame) []*frame {
		if movedAt.Load() == nil {
			return []*frame{f}
		}
		return edit(f)
	}, editRequest: func(*hoistv1.FollowRequest) {
		reportsBefore.Store(countReports())
		movedAt.Store(new(time.Now()))
	}})
	s.proxy.closeConnections()
	waitFor(s, "a status report after the move", func() bool { return movedAt.Load() != nil && countReports() > reportsBefore.Load() })
	return time.Since(*movedAt.Load())
}

// A periodic report or a busy machine can spoil a measurement, so one move with the right delay suffices.
func TestMove_DelaysStatusReport(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		s.startReadyClient(nil)
		s.waitForStatusReport()
		waitFor(s, "a report 2 to 4 s after a move", func() bool {
			delay := s.timeReportAfterMove(setLateAfterMs(neverLateMs))
			return delay >= 2*time.Second && delay < 5*time.Second
		})
	})
}

func TestMove_DoesNotDelayConfirmation(t *testing.T) {
	confirm := &frame{Frame: &hoistv1.FollowResponse_Confirm{Confirm: &hoistv1.ConfirmRequest{Revision: 1}}}
	forEachInProcessSDK(t, func(s *scenario) {
		s.startReadyClient(nil)
		s.waitForStatusReport()
		waitFor(s, "a prompt confirmation after a move", func() bool {
			return s.timeReportAfterMove(func(f *frame) []*frame { return []*frame{f, confirm} }) < 2*time.Second
		})
	})
}

// resolveNameTo makes the scenario's clients resolve flags.test to these IP addresses, in a mount namespace with its own hosts file.
func (s *scenario) resolveNameTo(ips ...string) {
	hosts := s.tempFilePath()
	require.NoError(s, os.WriteFile(hosts, []byte(strings.Join(ips, " flags.test\n")+" flags.test\n"), 0o600))
	withHosts := []string{"unshare", "-rm", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, hosts}
	if out, err := exec.Command(withHosts[0], append(withHosts[1:], "true")...).CombinedOutput(); err != nil {
		s.Skipf("it needs Linux with user namespaces: %v: %s", err, out)
	}
	s.sdk.command = slices.Concat(withHosts, s.sdk.command)
}

func TestSearch_NameWithSeveralAddressesSurvivesFrozenServer(t *testing.T) {
	forEachSDK(t, inProcessSDKs(), onSharedServer(func(s *scenario) {
		s.resolveNameTo("127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4") // the last one refuses connections
		_, port, err := net.SplitHostPort(s.proxy.address)
		require.NoError(s, err)
		host, proxies := "flags.test:"+port, []*faultProxy{s.proxy}
		for _, ip := range []string{"127.0.0.2", "127.0.0.3"} {
			proxies = append(proxies, newFaultProxyAt(s.T, net.JoinHostPort(ip, port), s.server.url()))
		}
		for _, p := range proxies {
			p.injectFaults(faults{editFrame: setLateAfterMs(2000)})
		}
		c := s.startReadyClient(object{"addr": "http://" + host})

		// Only one server that the client has not used stays healthy. The others accept connections, but never respond.
		healthy := proxies[max(0, slices.IndexFunc(proxies, func(p *faultProxy) bool { return len(p.streamRequests()) == 0 }))]
		for _, p := range proxies {
			if p != healthy {
				p.injectFaults(faults{editFrame: dropFrames, respond: func(w http.ResponseWriter, r *http.Request) {
					assert.Equal(s, host, r.Host)
					neverRespond(w, r)
				}})
			}
		}
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
	}))
}
