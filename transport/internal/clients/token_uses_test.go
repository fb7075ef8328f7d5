package clients

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/sealed"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/peers"
)

var (
	webToken  = &fsm.Token{ID: "1", Grant: model.Grant{Kind: model.TokenServer, Name: "web"}}
	cronToken = &fsm.Token{ID: "2", Grant: model.Grant{Kind: model.TokenServer, Name: "cron"}}
)

// testCluster has the running servers, by the path of their file.
type testCluster struct{ servers sync.Map }

type testServer struct {
	peers.Local
	t         *testing.T
	cluster   *testCluster
	path      string
	registry  Registry
	directory *Directory
	crash     func()
}

func (c *testCluster) start(t *testing.T, path string) *testServer {
	s := &testServer{t: t, cluster: c, path: path}
	require.NoError(t, s.registry.Load(path))
	s.directory = newDirectoryWithTokens(&s.registry, s, webToken, cronToken)
	c.servers.Store(path, s)
	ctx, cancel := context.WithCancel(t.Context())
	var replication sync.WaitGroup
	replication.Go(func() { s.directory.Replicate(ctx, path, func(err error) { t.Error(err) }) })
	s.crash = func() {
		synctest.Wait()
		cancel()
		replication.Wait()
		c.servers.Delete(path)
	}
	return s
}

func (s *testServer) QueryServers(ctx context.Context, topic string, request []byte) (map[string][]byte, map[string]string) {
	responses, missing := map[string][]byte{}, map[string]string{}
	for path, server := range s.cluster.servers.Range {
		name := filepath.Base(path.(string))
		if response, reason := server.(*testServer).Local.QueryServers(ctx, topic, request); reason == nil {
			responses[name] = response["local"]
		} else {
			missing[name] = reason["local"]
		}
	}
	return responses, missing
}

// report sends the next status of a process of the application "server", a millisecond after the previous one.
func (s *testServer) report(token *fsm.Token, session string, status *hoistv1.ClientStatus) {
	time.Sleep(time.Millisecond)
	status.Client = &hoistv1.ClientInfo{Session: session, Application: "server"}
	status.Epoch, status.Sequence = "epoch", uint64(time.Now().UnixMilli())
	require.NoError(s.t, s.registry.Environment(model.Scope{}).Report(Caller{Token: token}, &hoistv1.ReportUseRequest{Status: status}))
}

func (s *testServer) coverage() Coverage {
	applications, _ := s.directory.CountingApplications(s.t.Context(), model.Scope{}, "checkout")
	return applications["server"]
}

func (s *testServer) gaps() []string {
	_, gaps := s.directory.CountingApplications(s.t.Context(), model.Scope{}, "checkout")
	return gaps
}

// forEachOutage runs a test for each way to lose a server's memory. outage returns the server that responds afterwards.
func forEachOutage(t *testing.T, test func(t *testing.T, s *testServer, outage func() *testServer)) {
	for _, kind := range []string{"restart", "crash", "removal"} {
		t.Run(kind, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				var c testCluster
				var next *testServer
				s := c.start(t, filepath.Join(dir, "a"))
				if kind == "removal" {
					next = c.start(t, filepath.Join(dir, "b"))
				}
				test(t, s, func() *testServer {
					s.crash()
					switch kind {
					case "restart":
						require.NoError(t, s.registry.Save(s.path))
					case "removal":
						s.directory.ShareExits(t.Context(), time.Time{})
					}
					if next == nil {
						next = c.start(t, s.path)
					}
					return next
				})
			})
		})
	}
}

func TestCountingApplications_RemembersEndedJobForADayDespiteOutage(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Hour} {
		forEachOutage(t, func(t *testing.T, s *testServer, outage func() *testServer) {
			s.report(webToken, "web", &hoistv1.ClientStatus{CountsRequests: true})
			s.report(cronToken, "job", &hoistv1.ClientStatus{Closing: true})
			time.Sleep(pause)
			s = outage()
			s.report(webToken, "web", &hoistv1.ClientStatus{CountsRequests: true})
			require.Equal(t, Coverage{Counted: []string{"web"}, Uncounted: []string{"cron"}}, s.coverage())

			time.Sleep(tokenUseRetention - pause + time.Second)
			s.report(webToken, "web", &hoistv1.ClientStatus{CountsRequests: true})
			require.Equal(t, Coverage{Counted: []string{"web"}}, s.coverage())
		})
	}
}

func TestCountingApplications_FollowsNewestProcessDespiteOutage(t *testing.T) {
	for counts, want := range map[bool]Coverage{true: {Counted: []string{"cron"}}, false: {Uncounted: []string{"cron"}}} {
		forEachOutage(t, func(t *testing.T, s *testServer, outage func() *testServer) {
			s.report(cronToken, "first", &hoistv1.ClientStatus{CountsRequests: counts, Closing: true})
			s.report(cronToken, "older", &hoistv1.ClientStatus{CountsRequests: !counts})
			time.Sleep(10 * time.Second)
			s.report(cronToken, "newest", &hoistv1.ClientStatus{CountsRequests: counts, Closing: true})
			s.report(cronToken, "older", &hoistv1.ClientStatus{CountsRequests: !counts, Closing: true})
			require.Equal(t, want, s.coverage())
			require.Equal(t, want, outage().coverage())
		})
	}
}

func TestCountingApplications_KeepsIdleForkingWorkerCountedDespiteOutage(t *testing.T) {
	forEachOutage(t, func(t *testing.T, s *testServer, outage func() *testServer) {
		s.report(cronToken, "parent", &hoistv1.ClientStatus{})
		s.report(cronToken, "child", &hoistv1.ClientStatus{CountsRequests: true, Closing: true})
		for range 5 {
			time.Sleep(25 * time.Second)
			s.report(cronToken, "parent", &hoistv1.ClientStatus{})
		}
		s = outage()
		s.report(cronToken, "parent", &hoistv1.ClientStatus{})
		require.Equal(t, Coverage{Counted: []string{"cron"}}, s.coverage())
	})
}

func TestCountingApplications_ReportsUsesBeyondTheLimit(t *testing.T) {
	forEachOutage(t, func(t *testing.T, s *testServer, outage func() *testServer) {
		for i := range maxTokenUses {
			s.registry.Environment(model.Scope{}).Polled(Caller{Token: webToken}, &hoistv1.ClientInfo{Application: fmt.Sprint("app-", i)})
		}
		require.Empty(t, s.gaps())
		s.report(cronToken, "job", &hoistv1.ClientStatus{Closing: true})
		require.Len(t, s.gaps(), 1)
		s = outage()
		require.Len(t, s.gaps(), 1)
		s.crash()
		time.Sleep(tokenUseRetention + time.Second)
		s = s.cluster.start(t, s.path)
		require.Empty(t, s.gaps())
	})
}

func TestCountingApplications_ReportsNoGapForAServerThatIsDown(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var c testCluster
		s := c.start(t, filepath.Join(dir, "a"))
		defer s.crash()
		c.servers.Store("down", new(testServer))
		require.Empty(t, s.gaps())
	})
}

func TestCountingApplications_ReportsLostUsesForADay(t *testing.T) {
	for name, lose := range map[string]func(s *testServer){
		"restore of another cluster": func(s *testServer) {
			s.directory.MarkIncomplete()
			time.Sleep(peers.PollInterval)
			s.crash()
		},
		"file of an older release": func(s *testServer) {
			s.crash()
			require.NoError(s.t, sealed.Write(s.path, func(w io.Writer) error {
				_, err := io.WriteString(w, `{"stoppedAt":"2000-01-01T00:00:00Z"}`)
				return err
			}))
			s.cluster.start(s.t, s.path).crash()
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "a")
			synctest.Test(t, func(t *testing.T) {
				var c testCluster
				lose(c.start(t, path))
				s := c.start(t, path)
				defer s.crash()
				require.Equal(t, []string{lostUsesGap}, s.gaps())
				time.Sleep(tokenUseRetention + time.Second)
				require.Empty(t, s.gaps())
			})
		})
	}
}
