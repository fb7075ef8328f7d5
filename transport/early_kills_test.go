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

// stallingLog blocks a replica at its warning about an unreadable flag, which stands in for a change that takes long to compile.
type stallingLog chan struct{}

func (l stallingLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "require a newer release") {
		<-l
	}
	return len(line), nil
}

func flagAt(key, body string, revision uint64) *hoistv1.Record {
	return &hoistv1.Record{Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: key, Revision: revision, Body: []byte(body)}
}

func onAt(key string, revision uint64) *hoistv1.Record {
	return flagAt(key, apitest.SimpleFlag(key, "on"), revision)
}

func killedAt(key string, revision uint64) *hoistv1.Record {
	return flagAt(key, strings.Replace(apitest.SimpleFlag(key, "off"), `"variant":"off"`, `"variant":"off","label":"kill"`, 1), revision)
}

func disabledAt(key string, revision uint64) *hoistv1.Record {
	return flagAt(key, strings.Replace(apitest.SimpleFlag(key, "on"), `"enabled":true`, `"enabled":false,"off":"off"`, 1), revision)
}

func differenceOf(from, to uint64, records ...*hoistv1.Record) *hoistv1.FollowResponse {
	return &hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Difference{Difference: &hoistv1.Difference{
		Epoch: "e", From: from, To: to, Upserts: records}}}
}

// stalledUpstream serves "checkout" and "dependent" as on. It then sends a change that stalls the subscriber at revision 6 until the log
// is closed, and the frames. Later streams fail.
func stalledUpstream(t *testing.T, frames ...*hoistv1.FollowResponse) (*http.Client, stallingLog) {
	up, web := startScriptedUpstream(t)
	dependent := strings.Replace(apitest.SimpleFlag("dependent", "on"), `"default"`,
		`"off":"off","prerequisites":[{"flag":"checkout","variants":["on"]}],"default"`, 1)
	first := wholeOf("e", "on", 5)
	first.GetSnapshot().Records = append(first.GetSnapshot().Records, flagAt("dependent", dependent, 5))
	up.is(func(_ *hoistv1.FollowRequest, send func(*hoistv1.FollowResponse)) error {
		up.is(func(*hoistv1.FollowRequest, func(*hoistv1.FollowResponse)) error { return errors.New("unavailable") })
		for _, m := range append([]*hoistv1.FollowResponse{first, markOf("e", 5), differenceOf(5, 6, flagAt("newer", "?", 6))}, frames...) {
			send(m)
			time.Sleep(time.Millisecond) // the bubble's clock advances once the subscriber is idle or stalled
		}
		return nil
	})
	return web, make(stallingLog)
}

func TestClient_KillOvertakesAChange(t *testing.T) {
	type frames = []*hoistv1.FollowResponse
	reset := &hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Reset_{Reset_: &hoistv1.Reset{}}}
	withRemoval := differenceOf(6, 7, disabledAt("checkout", 7))
	withRemoval.GetDifference().Removals = []*hoistv1.Removal{{Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: "other"}}
	firstPart := differenceOf(6, 7, onAt("other", 7))
	firstPart.GetDifference().More = true
	largePart := differenceOf(6, 8)
	largePart.GetDifference().More = true
	for i := range 2000 {
		largePart.GetDifference().Upserts = append(largePart.GetDifference().Upserts, onAt(fmt.Sprint("other-", i), 7))
	}
	for name, c := range map[string]struct {
		frames        frames
		during, after bool // the value of both flags
	}{
		"a kill":                            {frames{differenceOf(6, 7, killedAt("checkout", 7))}, false, false},
		"a kill, then an unkill":            {frames{differenceOf(6, 7, killedAt("checkout", 7)), differenceOf(7, 8, onAt("checkout", 8))}, false, true},
		"a kill beside a later change":      {frames{differenceOf(6, 8, killedAt("checkout", 7), onAt("other", 8))}, false, false},
		"a kill beside a large change":      {frames{largePart, differenceOf(6, 8, killedAt("checkout", 8))}, false, false},
		"a kill within a large change":      {frames{largePart, differenceOf(6, 8, killedAt("checkout", 7))}, true, false},
		"a disable":                         {frames{differenceOf(6, 7, disabledAt("checkout", 7))}, false, false},
		"a disable within a change":         {frames{differenceOf(6, 7, disabledAt("checkout", 7), onAt("other", 7))}, true, false},
		"a disable in a change's last part": {frames{firstPart, differenceOf(6, 7, disabledAt("checkout", 7))}, true, false},
		"a disable beside a removal":        {frames{withRemoval}, true, false},
		"a kill that is already included":   {frames{differenceOf(2, 3, killedAt("checkout", 3))}, true, true},
		"a kill of an unconfirmed history":  {frames{reset, wholeOf("e", "on", 8), differenceOf(8, 9, killedAt("checkout", 9))}, true, true},
		"an earlier change of the flag, then a gap": {
			frames{differenceOf(6, 7, onAt("checkout", 7)), differenceOf(8, 9, killedAt("checkout", 9))}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				web, log := stalledUpstream(t, c.frames...)
				sdk, err := client.Open(t.Context(), client.Config{Addr: "http://node", HTTPClient: web, Logger: slog.New(slog.NewTextHandler(log, nil))})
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
		web, log := stalledUpstream(t, differenceOf(6, 7, killedAt("checkout", 7)))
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

func TestEdge_KillOvertakesAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web, log := stalledUpstream(t, differenceOf(6, 7, killedAt("checkout", 7)))
		replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web, Logger: slog.New(slog.NewTextHandler(log, nil))})
		require.NoError(t, err)
		defer replica.Close()
		defer close(log)
		edge, err := transport.NewEdge(transport.EdgeConfig{Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true})
		require.NoError(t, err)
		defer edge.Close()
		time.Sleep(time.Second)
		response := httptest.NewRecorder()
		request := httptest.NewRequest(http.MethodPost, "http://localhost/ofrep/v1/evaluate/flags/dependent", strings.NewReader(`{"context":{}}`))
		request.Header.Set("Content-Type", "application/json")
		edge.ServeHTTP(response, request)
		require.Contains(t, response.Body.String(), `"variant":"off"`)
	})
}
