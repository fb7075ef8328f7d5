package frameworks

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// canaryFlag is a flag in a rollout that serves its candidate to every context with a key.
const canaryFlag = `{"key":"%[1]s","type":"boolean","enabled":true,"off":"off",
	"variants":[{"key":"on","value":true},{"key":"off","value":false}],
	"default":{"label":"rollout/%[1]s/1.0+requests",
		"split":{"missing":"off","weights":[{"variant":"on","weight":100000},{"variant":"off","weight":0}]}}}`

// upstream plays the hoist server of one application, and serves the gates.
type upstream struct {
	url     string
	records []*hoistv1.Record
	gates   map[string]*gate

	mu          sync.Mutex
	entries     map[string][]*hoistv1.RequestCounts // by flag
	closed      map[string]bool                     // by session
	application string
}

// gate holds a handler until its caller has acted.
type gate struct {
	reached context.Context // ends when the handler has arrived
	open    func()
}

func startUpstream(t *testing.T, flags []string) *upstream {
	u := &upstream{gates: map[string]*gate{}, entries: map[string][]*hoistv1.RequestCounts{}, closed: map[string]bool{}}
	mux := http.NewServeMux()
	mux.Handle(hoistv1connect.NewSyncServiceHandler(u))
	for _, flag := range flags {
		body := fmt.Appendf(nil, canaryFlag, flag)
		u.records = append(u.records, &hoistv1.Record{Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: flag, Revision: 1, Body: body})
		reached, arrive := context.WithCancel(t.Context())
		opened, open := context.WithCancel(t.Context())
		u.gates[flag] = &gate{reached, open}
		mux.HandleFunc("/gate/"+flag, func(http.ResponseWriter, *http.Request) {
			arrive()
			<-opened.Done()
		})
	}
	server := httptest.NewUnstartedServer(mux)
	server.Config.Protocols = &http.Protocols{}
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(func() { server.Config.Close() })
	u.url = server.URL
	return u
}

func (u *upstream) Follow(ctx context.Context, _ *hoistv1.FollowRequest, stream *connect.ServerStream[hoistv1.FollowResponse]) error {
	snapshot := &hoistv1.SnapshotPart{Epoch: "epoch", Revision: 1, ChangedAt: 1, Last: true, Records: u.records}
	mark := &hoistv1.Progress{Epoch: "epoch", Revision: 1}
	err := stream.Send(&hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Snapshot{Snapshot: snapshot}})
	for err == nil {
		err = stream.Send(&hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Progress{Progress: mark}})
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(2 * time.Second):
		}
	}
	return err
}

func (u *upstream) ReportUse(_ context.Context, report *hoistv1.ReportUseRequest) (*hoistv1.ReportUseResponse, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if client := report.GetStatus().GetClient(); client != nil {
		u.closed[client.GetSession()] = u.closed[client.GetSession()] || report.GetStatus().GetClosing()
		u.application = client.GetApplication()
	}
	for _, entry := range report.GetRequests() {
		u.entries[entry.GetFlag()] = append(u.entries[entry.GetFlag()], entry)
	}
	return &hoistv1.ReportUseResponse{Accepted: true}, nil
}

// checkSessions checks that the application has the name of the guides, and that no rollout would see a crash.
func (u *upstream) checkSessions(t *testing.T) {
	u.mu.Lock()
	defer u.mu.Unlock()
	assert.Equal(t, "shop", u.application)
	for session, closed := range u.closed {
		assert.True(t, closed, "session %s has not announced its exit", session)
	}
}

// countsByKind returns the reported requests of a flag, without the kinds that have none.
func (u *upstream) countsByKind(flag string) map[string]uint32 {
	u.mu.Lock()
	defer u.mu.Unlock()
	counts := map[string]uint32{}
	for _, entry := range u.entries[flag] {
		for _, g := range entry.GetGroups() {
			for _, n := range g.GetDurations() {
				counts[healthy] += n
			}
			counts["hanging"] += g.GetHanging()
			counts[failed] += g.GetFailed()
			counts[abandoned] += g.GetAbandoned()
			counts[clientError] += g.GetClientErrors()
			counts[redirect] += g.GetRedirects()
		}
	}
	counts[healthy] -= counts[failed] + counts[abandoned] + counts[clientError] + counts[redirect]
	maps.DeleteFunc(counts, func(_ string, n uint32) bool { return n == 0 })
	return counts
}

func (u *upstream) otherCounts(flag string) (requests, failures uint32) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, entry := range u.entries[flag] {
		requests, failures = requests+entry.GetOtherRequests(), failures+entry.GetOtherFailed()
	}
	return requests, failures
}
