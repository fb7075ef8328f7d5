package transport_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// forkNodesWithWriteCounts returns two histories of one epoch. In the abandoned one "checkout" stays on. In the kept one it is switched
// off, with the first revision after the fork. Each has the given number of other writes.
func forkNodesWithWriteCounts(t *testing.T, abandonedWrites, keptWrites int) (abandoned, kept *apitest.Node) {
	t.Helper()
	abandoned = apitest.NewNode(t)
	abandoned.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
	kept = abandoned.RestartedCopy(t)
	time.Sleep(time.Second)
	for i := range abandonedWrites {
		abandoned.PutFlagJSON(t, apitest.BoolFlagServing(fmt.Sprint("lost-", i), "on"))
	}
	time.Sleep(time.Second)
	kept.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "off"))
	for i := range keptWrites {
		kept.PutFlagJSON(t, apitest.BoolFlagServing(fmt.Sprint("kept-", i), "on"))
	}
	return abandoned, kept
}

func requireSameFlags(t *testing.T, n *apitest.Node, got *evaluator.Snapshot, label string) {
	t.Helper()
	records := func(s *evaluator.Snapshot) (all []string) {
		for _, f := range s.Flags() {
			all = append(all, string(f.Record()))
		}
		return all
	}
	live, _ := n.Store.Live("default", "dev")
	require.Equal(t, records(live.Snapshot()), records(got), label)
}

// readUntilNthProgressFrame opens a stream and returns its frames up to the given number of progress marks.
func readUntilNthProgressFrame(
	t *testing.T,
	web *http.Client,
	host string,
	r *hoistv1.FollowRequest,
	marks int,
) (frames []*hoistv1.FollowResponse) {
	t.Helper()
	calls, err := client.OpenServices(client.ServicesConfig{Address: "http://" + host, HTTPClient: web})
	require.NoError(t, err)
	stream, err := calls.Sync.Follow(t.Context(), r)
	require.NoError(t, err)
	defer stream.Close()
	for marks > 0 {
		require.True(t, stream.Receive(), "%v", stream.Err())
		if frames = append(frames, stream.Msg()); stream.Msg().GetProgress() != nil {
			marks--
		}
	}
	return frames
}

func TestRollback_ReachesEverySubscriber(t *testing.T) {
	for name, c := range map[string]struct {
		abandoned, kept int
		idle            uint64 // revisions of the abandoned history that changed nothing in the environment
	}{
		"subscriber is ahead":              {abandoned: 5},
		"same revision":                    {abandoned: 1},
		"cluster has overtaken":            {abandoned: 2, kept: 5},
		"only progress marks after a fork": {kept: 5, idle: 3},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				abandoned, kept := forkNodesWithWriteCounts(t, c.abandoned, c.kept)
				abandoned.SkipToRevision(abandoned.Index + 1 + c.idle)
				s := newMemoryNetwork()
				defer s.httpClient.CloseIdleConnections()
				stop := s.serverStarter(t, true)("node", abandoned)
				first, leaveFirst := s.startEdgeWithoutAuth(t, "first", "", "http://node")
				defer leaveFirst()
				second, leaveSecond := s.startEdgeWithoutAuth(t, "second", "", "http://first")
				defer leaveSecond()
				open := func(host, file string) *client.Client {
					sdk, err := client.Open(t.Context(), client.Config{
						Addr: "http://" + host, HTTPClient: s.httpClient, CacheFile: file, NoUseReport: true,
					})
					require.NoError(t, err)
					return sdk
				}
				connected := open("second", "")
				defer connected.Close()
				for _, host := range []string{"node", "second"} {
					require.NoError(t, open(host, filepath.Join(dir, host)).Close())
				}
				calls, err := client.OpenServices(client.ServicesConfig{Address: "http://second", HTTPClient: s.httpClient})
				require.NoError(t, err)
				watch, err := calls.Evaluation.Watch(t.Context(), &hoistv1.WatchRequest{Keys: []string{"checkout"}})
				require.NoError(t, err)
				var watched atomic.Value
				go func() { // ends with the edge
					defer watch.Close()
					for watch.Receive() {
						for _, e := range watch.Msg().GetEvaluations() {
							watched.Store(e.GetVariant())
						}
					}
				}()

				time.Sleep(5 * time.Second)
				stop()
				defer s.serverStarter(t, true)("node", kept)()
				time.Sleep(12 * time.Second)
				requireSameFlags(t, kept, first.Live().Snapshot(), "the edge")
				requireSameFlags(t, kept, second.Live().Snapshot(), "the edge behind it")
				requireSameFlags(t, kept, connected.Snapshot(), "the SDK behind both")
				require.Equal(t, kept.Index, connected.Status().Revision)
				require.Equal(t, "off", watched.Load(), "a watch at the second edge")
				for _, host := range []string{"node", "second"} {
					restarted := open(host, filepath.Join(dir, host))
					requireSameFlags(t, kept, restarted.Snapshot(), "an SDK with a cache file, behind "+host)
					require.NoError(t, restarted.Close())
				}
			})
		})
	}
}

// An edge that is cut off still serves the abandoned history, at a higher revision.
func TestRollback_StaleEdgeDoesNotRestoreAbandonedHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		abandoned, kept := forkNodesWithWriteCounts(t, 5, 0)
		s := newMemoryNetwork()
		defer s.httpClient.CloseIdleConnections()
		stop := s.serverStarter(t, true)("old", abandoned)
		_, leave := s.startEdgeWithoutAuth(t, "edge", "", "http://old")
		defer leave()
		synctest.Wait()
		stop()
		time.Sleep(time.Minute)
		file := filepath.Join(t.TempDir(), "flags")
		defer s.serverStarter(t, true)("node", kept)()
		for _, host := range []string{"node", "edge"} {
			sdk, err := client.Open(t.Context(), client.Config{
				Addr: "http://" + host, HTTPClient: s.httpClient, CacheFile: file, NoUseReport: true,
			})
			require.NoError(t, err)
			time.Sleep(10 * time.Second)
			requireSameFlags(t, kept, sdk.Snapshot(), host)
			require.NoError(t, sdk.Close())
		}
	})
}

func TestFollow_ResumesWithDifferencesAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		request := func() *hoistv1.FollowRequest {
			live, _ := n.Store.Live("default", "dev")
			last := &hoistv1.LastChange{Epoch: apitest.Epoch, Revision: live.Snapshot().Revision(), ChangedAt: live.Snapshot().ChangedAt()}
			return &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: n.Index, LastChange: last}
		}
		for i := range 5 {
			n.PutFlagJSON(t, apitest.BoolFlagServing(fmt.Sprint("flag-", i), "on"))
		}
		n.SkipToRevision(n.Index + 3)
		behind := request()
		time.Sleep(time.Second)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		current := request()
		missedChange := &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: n.Index, LastChange: behind.GetLastChange()}
		restarted := n.RestartedCopy(t)
		for _, server := range []*apitest.Node{n, restarted} {
			time.Sleep(time.Second)
			server.PutFlagJSON(t, apitest.BoolFlagServing("later", "on"))
		}
		restarted = restarted.RestartedCopy(t)
		s := newMemoryNetwork()
		defer s.httpClient.CloseIdleConnections()
		for host, server := range map[string]*apitest.Node{"running": n, "restarted": restarted} {
			defer s.serverStarter(t, true)(host, server)()
			require.Len(t, readUntilNthProgressFrame(t, s.httpClient, host, current, 1)[0].GetDifference().GetUpserts(), 1, host)
			require.Len(t, readUntilNthProgressFrame(t, s.httpClient, host, behind, 1)[0].GetDifference().GetUpserts(), 2, host)
			require.NotNil(t, readUntilNthProgressFrame(t, s.httpClient, host, missedChange, 1)[0].GetReset_(), host)
		}
	})
}

// Tenants share the epoch and the revisions, so a client with another tenant's cache file names a change that is in the log.
func TestFollow_ResetsStateOfAnotherTenantAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.ProposeAsSystem(t, fsm.CreateTenant{Tenant: "acme"})
		last := &hoistv1.LastChange{Epoch: apitest.Epoch, Revision: n.Index, ChangedAt: time.Now().UnixMilli()}
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		s := newMemoryNetwork()
		defer s.httpClient.CloseIdleConnections()
		defer s.serverStarter(t, true)("node", n.RestartedCopy(t))()
		request := &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: last.GetRevision(), LastChange: last}
		require.NotNil(t, readUntilNthProgressFrame(t, s.httpClient, "node", request, 1)[0].GetReset_())
	})
}

func TestRollback_ChangesETagAndEventID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		abandoned, kept := forkNodesWithWriteCounts(t, 1, 0)
		require.Equal(t, abandoned.Index, kept.Index)
		s := newMemoryNetwork()
		defer s.httpClient.CloseIdleConnections()
		stop := s.serverStarter(t, true)("node", abandoned)
		before := apitest.EvaluateBulk(t, s.httpClient, "")
		list := func(tag string) *http.Response {
			req, err := http.NewRequest(http.MethodGet, "http://node/api/v1/config/feature-flags?environment=dev", nil)
			require.NoError(t, err)
			req.Header.Set("If-None-Match", tag)
			res, err := s.httpClient.Do(req)
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			return res
		}
		listTag := list("").Header.Get("Etag")
		stop()
		restarted := abandoned.RestartedCopy(t)
		restarted.SkipToRevision(restarted.Index + 3)
		stop = s.serverStarter(t, true)("node", restarted)
		require.Equal(t, http.StatusNotModified, list(listTag).StatusCode, "after a restart")
		require.Equal(t, http.StatusNotModified,
			apitest.EvaluateBulk(t, s.httpClient, "", "If-None-Match", before.Header.Get("Etag")).Status, "after a restart")
		stop()
		defer s.serverStarter(t, true)("node", kept)()
		require.Equal(t, http.StatusOK, apitest.EvaluateBulk(t, s.httpClient, "", "If-None-Match", before.Header.Get("Etag")).Status)
		require.Equal(t, http.StatusOK, list(listTag).StatusCode)
		events := apitest.OpenEventStream(t, s.httpClient, apitest.StreamURI(t, before)).ReadPreamble()
		defer events.Close()
		require.Contains(t, events.ReadBlock()[0], "id: "+apitest.Epoch)
	})
}

func TestRollback_ReplacesTokensOfEdges(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		abandoned := apitest.NewGoldenNode(t)
		edge := abandoned.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
		revoked, valid :=
			abandoned.CreateToken(t, "leaked", apitest.ServerGrant()), abandoned.CreateToken(t, "valid", apitest.ServerGrant())
		kept := abandoned.RestartedCopy(t)
		abandoned.SkipToRevision(abandoned.Index + 10)
		lost := abandoned.CreateToken(t, "lost", apitest.ServerGrant())
		kept.RevokeToken(t, "leaked")
		s := newMemoryNetwork()
		defer s.httpClient.CloseIdleConnections()
		stop := s.serverStarter(t, false)("node", abandoned)
		defer s.startEdgeWithAuth(t, "first", dir, edge, "http://node")()
		defer s.startEdgeWithAuth(t, "second", dir, edge, "http://first")()
		time.Sleep(time.Minute)
		require.Equal(t, http.StatusOK, s.bannerEvaluationStatus(t, "second", lost))
		stop()
		defer s.serverStarter(t, false)("node", kept)()
		time.Sleep(10 * time.Second)
		for _, host := range []string{"first", "second"} {
			require.Equal(t, []int{200, 401, 401}, []int{
				s.bannerEvaluationStatus(t, host, valid),
				s.bannerEvaluationStatus(t, host, revoked),
				s.bannerEvaluationStatus(t, host, lost),
			}, host)
		}
	})
}
