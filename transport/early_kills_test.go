package transport_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// blockingLogWriter blocks a replica at its warning about an unreadable flag, which stands in for a change that takes long to compile.
type blockingLogWriter chan struct{}

func (l blockingLogWriter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "require a newer release") {
		<-l
	}
	return len(line), nil
}

func flagRecord(key, body string, revision uint64) *hoistv1.Record {
	return &hoistv1.Record{Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: key, Revision: revision, Body: []byte(body)}
}

func flagRecordServingOn(key string, revision uint64) *hoistv1.Record {
	return flagRecord(key, apitest.BoolFlagServing(key, "on"), revision)
}

func killedFlagRecord(key string, revision uint64) *hoistv1.Record {
	return flagRecord(key, strings.Replace(apitest.BoolFlagServing(key, "off"), `"variant":"off"`, `"variant":"off","label":"kill"`, 1),
		revision)
}

func disabledFlagRecord(key string, revision uint64) *hoistv1.Record {
	return flagRecord(key, strings.Replace(apitest.BoolFlagServing(key, "on"), `"enabled":true`, `"enabled":false,"off":"off"`, 1),
		revision)
}

func differenceFrameFromTo(from, to uint64, records ...*hoistv1.Record) *hoistv1.FollowResponse {
	return &hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Difference{Difference: &hoistv1.Difference{
		Epoch: "e", From: from, To: to, Upserts: records}}}
}

// startUpstreamStallingAtRevision6 serves "checkout" and "dependent" as on. It then sends a change that stalls the subscriber at revision 6
// until the log is closed, and the frames. Later streams fail.
func startUpstreamStallingAtRevision6(t *testing.T, frames ...*hoistv1.FollowResponse) (*http.Client, blockingLogWriter) {
	up, web := startScriptedUpstream(t)
	dependent := strings.Replace(apitest.BoolFlagServing("dependent", "on"), `"default"`,
		`"off":"off","prerequisites":[{"flag":"checkout","variants":["on"]}],"default"`, 1)
	first := checkoutSnapshotFrame("e", "on", 5)
	first.GetSnapshot().Records = append(first.GetSnapshot().Records, flagRecord("dependent", dependent, 5))
	up.setFollowHandler(func(_ *hoistv1.FollowRequest, send func(*hoistv1.FollowResponse)) error {
		up.setFollowHandler(func(*hoistv1.FollowRequest, func(*hoistv1.FollowResponse)) error { return errors.New("unavailable") })
		allFrames := append([]*hoistv1.FollowResponse{
			first, progressFrame("e", 5), differenceFrameFromTo(5, 6, flagRecord("newer", "?", 6)),
		}, frames...)
		for _, m := range allFrames {
			send(m)
			time.Sleep(time.Millisecond) // the bubble's clock advances once the subscriber is idle or stalled
		}
		return nil
	})
	return web, make(blockingLogWriter)
}

func TestClient_AppliesKillBeforeSlowEarlierChange(t *testing.T) {
	type frames = []*hoistv1.FollowResponse
	reset := &hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Reset_{Reset_: &hoistv1.Reset{}}}
	withRemoval := differenceFrameFromTo(6, 7, disabledFlagRecord("checkout", 7))
	withRemoval.GetDifference().Removals = []*hoistv1.Removal{{Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: "other"}}
	firstPart := differenceFrameFromTo(6, 7, flagRecordServingOn("other", 7))
	firstPart.GetDifference().More = true
	largePart := differenceFrameFromTo(6, 8)
	largePart.GetDifference().More = true
	for i := range 2000 {
		largePart.GetDifference().Upserts = append(largePart.GetDifference().Upserts, flagRecordServingOn(fmt.Sprint("other-", i), 7))
	}
	for name, c := range map[string]struct {
		frames        frames
		during, after bool // the value of both flags
	}{
		"a kill": {frames{differenceFrameFromTo(6, 7, killedFlagRecord("checkout", 7))}, false, false},
		"a kill, then an unkill": {
			frames{differenceFrameFromTo(6, 7, killedFlagRecord("checkout", 7)), differenceFrameFromTo(7, 8, flagRecordServingOn("checkout", 8))},
			false,
			true,
		},
		"a kill beside a later change": {
			frames{differenceFrameFromTo(6, 8, killedFlagRecord("checkout", 7), flagRecordServingOn("other", 8))},
			false,
			false,
		},
		"a kill beside a large change": {frames{largePart, differenceFrameFromTo(6, 8, killedFlagRecord("checkout", 8))}, false, false},
		"a kill within a large change": {frames{largePart, differenceFrameFromTo(6, 8, killedFlagRecord("checkout", 7))}, true, false},
		"a disable":                    {frames{differenceFrameFromTo(6, 7, disabledFlagRecord("checkout", 7))}, false, false},
		"a disable within a change": {
			frames{differenceFrameFromTo(6, 7, disabledFlagRecord("checkout", 7), flagRecordServingOn("other", 7))},
			true,
			false,
		},
		"a disable in a change's last part": {frames{firstPart, differenceFrameFromTo(6, 7, disabledFlagRecord("checkout", 7))}, true, false},
		"a disable beside a removal":        {frames{withRemoval}, true, false},
		"a kill that is already included":   {frames{differenceFrameFromTo(2, 3, killedFlagRecord("checkout", 3))}, true, true},
		"a kill of an unconfirmed history": {
			frames{reset, checkoutSnapshotFrame("e", "on", 8), differenceFrameFromTo(8, 9, killedFlagRecord("checkout", 9))},
			true,
			true,
		},
		"an earlier change of the flag, then a gap": {
			frames{differenceFrameFromTo(6, 7, flagRecordServingOn("checkout", 7)), differenceFrameFromTo(8, 9, killedFlagRecord("checkout", 9))},
			false, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				web, log := startUpstreamStallingAtRevision6(t, c.frames...)
				sdk, err := client.Open(t.Context(), client.Config{
					Addr: "http://node", HTTPClient: web, Logger: slog.New(slog.NewTextHandler(log, nil)),
				})
				require.NoError(t, err)
				defer sdk.Close()
				served := func() []bool { return []bool{sdk.Bool("checkout", false, nil), sdk.Bool("dependent", false, nil)} }
				time.Sleep(time.Second)
				during, revision := served(), sdk.Status().Revision
				exact := sdk.Snapshot().Evaluate("checkout", &evaluator.Context{}).Variant
				close(log)
				require.Equal(t, []bool{c.during, c.during}, during)
				require.EqualValues(t, 5, revision, "nothing is confirmed early")
				require.Equal(t, "on", exact)
				time.Sleep(time.Second)
				require.Equal(t, []bool{c.after, c.after}, served())
			})
		})
	}
}

func TestReplica_CachesAnEarlyKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web, log := startUpstreamStallingAtRevision6(t, differenceFrameFromTo(6, 7, killedFlagRecord("checkout", 7)))
		cfg := client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web, CacheFile: filepath.Join(t.TempDir(), "flags"),
			Logger: slog.New(slog.NewTextHandler(log, nil))}
		stalled, err := client.OpenReplica(cfg)
		require.NoError(t, err)
		defer stalled.Close()
		defer close(log)
		time.Sleep(3 * time.Second)
		cfg.Logger = nil
		restarted, err := client.OpenReplica(cfg)
		require.NoError(t, err)
		defer restarted.Close()
		require.Equal(t, "off", restarted.Evaluate("checkout", &evaluator.Context{}).Variant)
		require.EqualValues(t, 6, restarted.Position().Revision, "the next stream sends the flag again")
	})
}

func TestEdge_AppliesKillBeforeSlowEarlierChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web, log := startUpstreamStallingAtRevision6(t, differenceFrameFromTo(6, 7, killedFlagRecord("checkout", 7)))
		replica, err := client.OpenReplica(client.ReplicaConfig{
			Addresses: []string{"http://node"}, HTTPClient: web, Logger: slog.New(slog.NewTextHandler(log, nil)),
		})
		require.NoError(t, err)
		defer replica.Close()
		defer close(log)
		edge, err := transport.NewEdge(transport.EdgeConfig{
			Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true,
		})
		require.NoError(t, err)
		defer edge.Close()
		time.Sleep(time.Second)
		response := httptest.NewRecorder()
		request := httptest.NewRequest(http.MethodPost, "http://localhost/ofrep/v1/evaluate/flags/dependent",
			strings.NewReader(`{"context":{}}`))
		request.Header.Set("Content-Type", "application/json")
		edge.ServeHTTP(response, request)
		require.Contains(t, response.Body.String(), `"variant":"off"`)
	})
}
