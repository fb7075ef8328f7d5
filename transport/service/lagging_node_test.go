package service_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// laggingNode is a follower that applies an acknowledged write only when ReadIndex or Propose forces it to.
type laggingNode struct {
	*apitest.Node
	pending      func()
	readIndexErr error
}

func (n *laggingNode) catchUp() {
	if n.pending != nil {
		n.pending()
		n.pending = nil
	}
}

func (n *laggingNode) ReadIndex(ctx context.Context) (uint64, error) {
	if n.readIndexErr != nil {
		return 0, n.readIndexErr
	}
	n.catchUp()
	return n.Node.ReadIndex(ctx)
}

func (n *laggingNode) Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	n.catchUp()
	return n.Node.Propose(ctx, p)
}

func startServerThatCanLag(t *testing.T) (*laggingNode, string) {
	n := &laggingNode{Node: apitest.NewNode(t)}
	web, _ := apitest.StartServer(t, n.Node, func(cfg *transport.Config) { cfg.Node = n })
	return n, web.URL
}

const (
	lateConfig   = `{"key":"limit","kind":"config","type":"number","value":1}`
	lateFlag     = `{"key":"late","type":"boolean","tags":["new"],"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`
	configImport = `{"items":[{"key":"limit","kind":"config","type":"number","value":2}]}`
)

func TestWrite_StartsFromAcknowledgedState(t *testing.T) {
	for name, c := range map[string]struct{ path, body, want string }{
		"import": {"/api/v1/config/configs/import", configImport, `"changed":1`},
		"toggle": {"/api/v1/config/feature-flags/late/toggle", `{}`, `"enabled":true`},
		"prune":  {hoistv1connect.ManifestServiceApplyProcedure, `{"manifest":{},"prune":true,"force":true}`, `"late"`},
		"change request": {hoistv1connect.ManifestServiceApplyProcedure,
			`{"manifest":{},"prune":true,"force":true,"write":{"changeTitle":"prune"}}`, `"changeId"`},
		"kill by tag": {hoistv1connect.FlagServiceKillProcedure, `{"tag":"new"}`, `"late"`},
		"dry run":     {hoistv1connect.FlagServiceKillProcedure, `{"key":"late","write":{"dryRun":true}}`, `"changed"`},
	} {
		t.Run(name, func(t *testing.T) {
			n, url := startServerThatCanLag(t)
			n.PutFlagJSON(t, `{"key":"limit","kind":"config","type":"number","value":2}`)
			n.pending = func() {
				n.PutFlagJSON(t, lateConfig)
				n.PutFlagJSON(t, lateFlag)
			}
			got := apitest.Post(t, url+c.path, c.body)
			require.Equal(t, http.StatusOK, got.Status, got.Body)
			require.Contains(t, got.Body, c.want)
		})
	}
}

func TestWrite_FailsRetryablyWhenServerCannotCatchUp(t *testing.T) {
	for kind, code := range map[model.Kind]string{model.KindNoQuorum: "NO_QUORUM", model.KindBehind: "NOT_READY"} {
		n, url := startServerThatCanLag(t)
		n.PutFlagJSON(t, lateFlag)
		n.readIndexErr = &model.Error{Kind: kind}
		got := apitest.Post(t, url+"/api/v1/config/configs/import", configImport, "Idempotency-Key", "k")
		require.Equal(t, http.StatusServiceUnavailable, got.Status, got.Body)
		require.Contains(t, got.Body, code)
		bodyByProcedure := map[string]string{
			hoistv1connect.FlagServiceKillProcedure: `{"keys":["late"]}`, hoistv1connect.RolloutServiceKillAllProcedure: `{}`,
		}
		for procedure, body := range bodyByProcedure {
			got = apitest.Post(t, url+procedure, body)
			require.Equal(t, http.StatusOK, got.Status, "a kill does not wait: %s", got.Body)
		}
		n.readIndexErr = nil
		got = apitest.Post(t, url+"/api/v1/config/configs/import", configImport, "Idempotency-Key", "k")
		require.Equal(t, http.StatusOK, got.Status, "the failure is not stored under the key: %s", got.Body)
	}
}

func TestRead_ReportsAgeWithErrorOfStaleServer(t *testing.T) {
	n, url := startServerThatCanLag(t)
	get := func() apitest.Response {
		return apitest.Post(t, url+hoistv1connect.FlagServiceGetProcedure, `{"key":"late"}`)
	}
	require.Empty(t, get().Header.Get("Hoist-Age-Ms"))
	n.SetAge(time.Minute)
	got := get()
	require.Equal(t, http.StatusNotFound, got.Status)
	require.Equal(t, "60000", got.Header.Get("Hoist-Age-Ms"))
}
