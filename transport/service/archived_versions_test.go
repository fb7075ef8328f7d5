package service_test

import (
	"errors"
	"net/http"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestVersions_ExcludeDeletedEnvironmentWithSameKey(t *testing.T) {
	n, k := apitest.NewNode(t), &memoryLedger{}
	web, _ := apitest.StartServer(t, n, withLedger(k))
	c := apitest.NewConnectClient(t, web.URL)
	put := func() uint64 {
		done, err := c.Manifests.Apply(t.Context(), &hoistv1.ApplyRequest{Environment: "branch",
			Manifest: &hoistv1.Manifest{Flags: [][]byte{[]byte(`{"key":"f","kind":"config","type":"number","value":1}`)}}})
		require.NoError(t, err)
		return done.GetReceipt().GetRevision()
	}
	create := fsm.CreateEnvironment{Tenant: fsm.DefaultTenant, Environment: "branch"}
	n.Write(t, create)
	old := put()
	n.Write(t, fsm.DeleteEnvironment{Tenant: fsm.DefaultTenant, Environment: "branch"})
	n.Write(t, create)
	k.copyEventsFrom(n)

	_, err := c.Flags.History(t.Context(), &hoistv1.HistoryRequest{Environment: "branch", Key: "f"})
	require.Equal(t, connect.CodeNotFound, connect.CodeOf(err))
	put()
	history, err := c.Flags.History(t.Context(), &hoistv1.HistoryRequest{Environment: "branch", Key: "f"})
	require.NoError(t, err)
	require.Len(t, history.GetVersions(), 1)
	_, err = c.Flags.Restore(t.Context(), &hoistv1.RestoreRequest{Environment: "branch", Key: "f", Revision: old})
	require.Equal(t, connect.CodeNotFound, connect.CodeOf(err))
}

// unreadableLedger is a ledger whose disk fails.
type unreadableLedger struct{ memoryLedger }

func (*unreadableLedger) Find(model.AuditFilter, uint64, int) ([]model.Written, error) {
	return nil, errors.New("input/output error")
}

func TestVersions_ReadErrorIsNotReportedAsNotFound(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t), func(c *transport.Config) { c.Ledger = &unreadableLedger{} })
	got := apitest.Post(t, web.URL+"/hoist.v1.FlagService/Restore", `{"key":"f","revision":1}`)
	require.Equal(t, http.StatusInternalServerError, got.Status, got.Body)
}

func TestRolloutHistory_ExcludesDeletedEnvironmentWithSameKey(t *testing.T) {
	n, k := apitest.NewNode(t), &memoryLedger{}
	web, _ := apitest.StartServer(t, n, func(c *transport.Config) { c.Rollouts = k })
	create := fsm.CreateEnvironment{Tenant: fsm.DefaultTenant, Environment: "branch"}
	step := func() {
		k.events = append(k.events, model.Written{Audit: model.Audit{Seq: uint64(len(k.events) + 1), Index: n.Store.State().Index(),
			Tenant: fsm.DefaultTenant, Environment: "branch", Target: "rollout/r"}})
	}
	n.Write(t, create)
	step()
	n.Write(t, fsm.DeleteEnvironment{Tenant: fsm.DefaultTenant, Environment: "branch"})
	n.Write(t, create)
	rollouts, request := hoistv1connect.NewRolloutServiceClient(web.Client(), web.URL),
		&hoistv1.RolloutHistoryRequest{Environment: "branch", Id: "r"}
	_, err := rollouts.History(t.Context(), request)
	require.Equal(t, connect.CodeNotFound, connect.CodeOf(err))
	step()
	history, err := rollouts.History(t.Context(), request)
	require.NoError(t, err)
	require.Len(t, history.GetRows(), 1)
	require.False(t, history.GetMore())
}
