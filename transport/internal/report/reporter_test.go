package report

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

type reportRequest = hoistv1.ReportUseRequest

// fakeUpstream records every request, and responds with respond if that is set.
type fakeUpstream struct {
	hoistv1connect.SyncServiceClient
	mu       sync.Mutex
	requests []*reportRequest
	respond  func(context.Context, *reportRequest) (accepted bool, err error)
}

func (u *fakeUpstream) ReportUse(ctx context.Context, m *reportRequest) (*hoistv1.ReportUseResponse, error) {
	u.mu.Lock()
	u.requests = append(u.requests, proto.CloneOf(m))
	respond := u.respond
	u.mu.Unlock()
	if respond == nil {
		return &hoistv1.ReportUseResponse{Accepted: true}, nil
	}
	accepted, err := respond(ctx, m)
	return &hoistv1.ReportUseResponse{Accepted: accepted}, err
}

func (u *fakeUpstream) respondWith(respond func(context.Context, *reportRequest) (bool, error)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.respond = respond
}

func (u *fakeUpstream) failWith(err error) {
	u.respondWith(func(context.Context, *reportRequest) (bool, error) { return false, err })
}

// takeRequests returns the requests since its last call, once the reporter is idle.
func (u *fakeUpstream) takeRequests() []*reportRequest {
	synctest.Wait()
	u.mu.Lock()
	defer u.mu.Unlock()
	requests := u.requests
	u.requests = nil
	return requests
}

// reporterFixture runs a Reporter with two upstreams, of which it follows the first.
type reporterFixture struct {
	*Reporter
	firstUpstream, secondUpstream fakeUpstream
	stream                        *Stream
	close                         func()

	servedMu sync.Mutex
	served   uint64
}

func startReporter(t *testing.T, cfg Config, mark *hoistv1.Progress) *reporterFixture {
	s := &reporterFixture{}
	cfg.Logger, cfg.TakeFlags = slog.New(slog.DiscardHandler), func() ([]string, bool) { return nil, false }
	cfg.Upstreams = func() []hoistv1connect.SyncServiceClient {
		return []hoistv1connect.SyncServiceClient{&s.firstUpstream, &s.secondUpstream}
	}
	cfg.Position = func() Position {
		s.servedMu.Lock()
		defer s.servedMu.Unlock()
		return Position{Epoch: "e", Revision: s.served, Snapshot: evaluator.EmptySnapshot("e")}
	}
	s.Reporter = New(cfg)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	s.close = func() { cancel(); wg.Wait() }
	t.Cleanup(s.close)
	s.stream = s.NewStream()
	s.receiveFrameAtRevision(1, &hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Progress{Progress: mark}})
	return s
}

func (f *reporterFixture) receiveFrameAtRevision(revision uint64, m *hoistv1.FollowResponse) {
	f.Negotiate(m)
	f.servedMu.Lock()
	f.served = revision
	f.servedMu.Unlock()
	f.stream.Observe(m, true)
}

func (f *reporterFixture) requestConfirmationOfRevision(revision uint64) {
	f.stream.Observe(&hoistv1.FollowResponse{
		Frame: &hoistv1.FollowResponse_Confirm{Confirm: &hoistv1.ConfirmRequest{Revision: revision}},
	}, false)
}

func reportedRevisions(requests []*reportRequest) (list []uint64) {
	for _, m := range requests {
		list = append(list, m.GetStatus().GetRevision())
	}
	return list
}

// describeBatches describes each batch as "sequence retry counts".
func describeBatches(requests []*reportRequest) (list []string) {
	for _, m := range requests {
		for _, a := range m.GetUsage().GetApplications() {
			list = append(list, fmt.Sprint(m.GetUsage().GetId().GetSequence(), m.GetUsage().GetRetry(), a.GetCounts()[0].GetCount()))
		}
	}
	return list
}

func TestReporter_ConfirmsOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startReporter(t, Config{}, &hoistv1.Progress{})
		require.Equal(t, []uint64{1}, reportedRevisions(s.firstUpstream.takeRequests()), "at the start")
		s.receiveFrameAtRevision(2, &hoistv1.FollowResponse{})
		require.Empty(t, s.firstUpstream.takeRequests())
		s.requestConfirmationOfRevision(4)
		require.Equal(t, []uint64{2}, reportedRevisions(s.firstUpstream.takeRequests()), "never a revision that is not served")
		s.receiveFrameAtRevision(4, &hoistv1.FollowResponse{})
		require.Equal(t, []uint64{4}, reportedRevisions(s.firstUpstream.takeRequests()))
		s.receiveFrameAtRevision(5, &hoistv1.FollowResponse{})
		require.Empty(t, s.firstUpstream.takeRequests())
		time.Sleep(sdkInterval)
		require.Equal(t, []uint64{5}, reportedRevisions(s.firstUpstream.takeRequests()), "an idle client is heard from too")
	})
}

func TestReporter_ConfirmsDespiteFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startReporter(t, Config{}, &hoistv1.Progress{})
		s.firstUpstream.respondWith(func(ctx context.Context, m *reportRequest) (bool, error) {
			if m.GetUsage() != nil {
				<-ctx.Done()
			}
			return true, ctx.Err()
		})
		s.Counter().Add("f", "on", 1)
		time.Sleep(sdkInterval)
		require.Len(t, describeBatches(s.firstUpstream.takeRequests()), 1)
		s.requestConfirmationOfRevision(0)
		require.Len(t, s.firstUpstream.takeRequests(), 1, "while a usage report hangs")

		s.firstUpstream.failWith(connect.NewError(connect.CodeUnimplemented, errors.New("404 from a proxy")))
		s.requestConfirmationOfRevision(0)
		require.NotEmpty(t, s.firstUpstream.takeRequests())
		s.firstUpstream.respondWith(nil)
		time.Sleep(time.Second)
		require.Len(t, s.firstUpstream.takeRequests(), 1, "retried")
	})
}

func TestReporter_ResendsTheSameBatch(t *testing.T) {
	for name, c := range map[string]struct {
		err  error
		want []string
	}{
		"response lost":      {errors.New("reset"), []string{"1 true 3", "2 false 4"}},
		"connection refused": {&net.OpError{Op: "dial", Err: os.ErrInvalid}, []string{"1 false 3", "2 false 4"}},
		"invalid":            {connect.NewError(connect.CodeInvalidArgument, os.ErrInvalid), []string{"2 false 4"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startReporter(t, Config{}, &hoistv1.Progress{})
				s.firstUpstream.failWith(c.err)
				s.Counter().Add("f", "on", 3)
				time.Sleep(sdkInterval)
				require.Equal(t, []string{"1 false 3"}, describeBatches(s.firstUpstream.takeRequests()))
				s.Counter().Add("f", "on", 4)
				s.firstUpstream.respondWith(nil)
				time.Sleep(sdkInterval)
				require.Equal(t, c.want, describeBatches(s.firstUpstream.takeRequests()))
			})
		})
	}
}

func TestReporter_FinalReportFailsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startReporter(t, Config{}, &hoistv1.Progress{})
		s.firstUpstream.takeRequests()
		s.firstUpstream.failWith(errors.New("reset"))
		s.Counter().Add("f", "on", 3)
		s.close()
		got := s.secondUpstream.takeRequests()
		require.Equal(t, []string{"1 true 3"}, describeBatches(got))
		require.True(t, got[0].GetStatus().GetClosing())
	})
}

func TestReporter_SendsContextsOnlyIfClientAndServerOptIn(t *testing.T) {
	for _, c := range []struct{ optedIn, accepted bool }{{true, true}, {true, false}, {false, true}} {
		synctest.Test(t, func(t *testing.T) {
			s := startReporter(t, Config{SampleContexts: c.optedIn}, &hoistv1.Progress{AcceptsContexts: c.accepted})
			flag, err := evaluator.Compile(&evaluator.Flag{
				Key: "f", Kind: evaluator.KindConfig, Type: evaluator.TypeBoolean, Value: new(evaluator.Bool(true)),
			})
			require.NoError(t, err)
			s.Counter().Evaluated(flag, "", evaluator.NewContext("secret"))
			s.close()
			require.Equal(t, c.optedIn && c.accepted, strings.Contains(fmt.Sprint(s.firstUpstream.takeRequests()), "secret"), c)
		})
	}
}

func TestReporter_EdgeConfirmsAfterItsClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startReporter(t, Config{Identity: Identity{Edge: true}}, &hoistv1.Progress{})
		s.firstUpstream.takeRequests()
		clients := make([]*hoistv1.ClientStatus, 3000)
		for i := range clients {
			clients[i] = &hoistv1.ClientStatus{Via: strings.Repeat("x", 200)}
		}
		accepted := make(chan struct{}, 100)
		s.SetDownstreamSource(func() ([]*hoistv1.ClientStatus, bool, func()) {
			return clients, false, func() { accepted <- struct{}{} }
		})
		s.requestConfirmationOfRevision(1)
		got := s.firstUpstream.takeRequests()
		require.Equal(t, []uint64{0, 0, 1}, reportedRevisions(got))
		require.Equal(t, len(clients), len(got[0].GetDownstream())+len(got[1].GetDownstream())+len(got[2].GetDownstream()))
		require.Len(t, accepted, 1)

		s.firstUpstream.failWith(errors.New("reset"))
		s.SetUsageSource(func() (*hoistv1.UsageBatch, bool) {
			return &hoistv1.UsageBatch{
				Applications: []*hoistv1.ApplicationUsage{{Counts: []*hoistv1.VariantCount{{Flag: "f", Count: 7}}}},
			}, false
		})
		time.Sleep(edgeInterval)
		got = s.firstUpstream.takeRequests()
		require.Equal(t, []string{"1 false 7"}, describeBatches(got))
		require.NotContains(t, reportedRevisions(got), uint64(1))
		require.Len(t, accepted, 1)
	})
}

func TestIdentity_Defaults(t *testing.T) {
	for _, name := range []string{"HOIST_APPLICATION", "OTEL_SERVICE_NAME", "HOIST_APPLICATION_VERSION", "HOIST_INSTANCE"} {
		t.Setenv(name, "")
	}
	require.Equal(t, "report.test", Identity{}.clientInfo().GetApplication())
	t.Setenv("OTEL_SERVICE_NAME", "otel")
	require.Equal(t, "otel", Identity{}.clientInfo().GetApplication())
	t.Setenv("HOIST_APPLICATION", "shop\n")
	t.Setenv("HOIST_APPLICATION_VERSION", "1.2")
	t.Setenv("HOIST_INSTANCE", strings.Repeat("x", 500))
	info := Identity{ApplicationVersion: "2.0"}.clientInfo()
	require.Equal(t, []string{"shop", "2.0", strings.Repeat("x", 128)}, []string{
		info.GetApplication(), info.GetApplicationVersion(), info.GetInstance(),
	})

	require.ErrorContains(t, Identity{Application: "a\x1b[2J"}.Check(), "invalid Application")
	require.ErrorContains(t, Identity{Instance: strings.Repeat("x", 129)}.Check(), "invalid Instance")
}

func TestReporter_KeysNameTheirSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startReporter(t, Config{Identity: Identity{Application: "shop"}}, &hoistv1.Progress{})
		const keys = maxKeysWithBatch + 1 // the last key needs a request of its own
		for i := range keys {
			s.Counter().Add(fmt.Sprint("f", i), "on", 1)
		}
		time.Sleep(30 * time.Minute)
		s.close()
		sent := map[string]int{}
		for _, m := range s.firstUpstream.takeRequests() {
			sent[m.GetStatus().GetClient().GetApplication()] += len(m.GetFlags())
		}
		require.Equal(t, map[string]int{"shop": keys}, sent)
	})
}
