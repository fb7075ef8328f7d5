package service_test

import (
	"bytes"
	"context"
	"io"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/service"
)

// fakeClusterAdmin is a fake ClusterAdmin that records its calls.
type fakeClusterAdmin struct {
	removed        string
	restored       []byte
	restoreOptions service.RestoreOptions
}

func (a *fakeClusterAdmin) Status() service.ClusterStatus {
	return service.ClusterStatus{ClusterID: "c", NodeID: "n1", Role: "leader", Members: []service.ClusterMember{{ID: "n1", Role: "leader"}}}
}

func (a *fakeClusterAdmin) Join(context.Context, []string) error { return nil }

func (a *fakeClusterAdmin) Remove(_ context.Context, id string, _ bool) error {
	a.removed = id
	return nil
}

func (a *fakeClusterAdmin) Transfer(context.Context, string) error {
	return &model.Error{Kind: model.KindNotLeader, Detail: "not the leader"}
}

func (a *fakeClusterAdmin) Snapshot(context.Context) (uint64, error) { return 7, nil }

var fakeBackup = bytes.Repeat([]byte("state"), 300_000)

func (a *fakeClusterAdmin) WriteBackup(to io.Writer, _ bool) error {
	_, err := to.Write(fakeBackup)
	return err
}

func (a *fakeClusterAdmin) MaxBackup() int { return 2_000_000 }

func (a *fakeClusterAdmin) RestoreFrom(
	_ context.Context, receive func(io.Writer) (service.RestoreOptions, error),
) (service.BackupRestored, error) {
	var file bytes.Buffer
	options, err := receive(&file)
	if err != nil {
		return service.BackupRestored{}, err
	}
	a.restored, a.restoreOptions = file.Bytes(), options
	return service.BackupRestored{Revision: 9, Verified: []string{"n1"}, Missing: []string{"n2"}}, nil
}

func TestBackupService_StreamsChunksBothWays(t *testing.T) {
	n, a := apitest.NewNode(t), &fakeClusterAdmin{}
	web, _ := apitest.StartServer(t, n, func(cfg *transport.Config) { cfg.Admin = a })
	c := hoistv1connect.NewBackupServiceClient(web.Client(), web.URL)
	down, err := c.Backup(t.Context(), &hoistv1.BackupRequest{})
	require.NoError(t, err)
	var file []byte
	for down.Receive() {
		file = append(file, down.Msg().GetPart()...)
	}
	require.NoError(t, down.Err())
	require.Equal(t, fakeBackup, file)

	restore := func(parts int) (*hoistv1.RestoreBackupResponse, error) {
		up, err := c.Restore(t.Context())
		require.NoError(t, err)
		for range parts {
			if up.Send(&hoistv1.RestoreBackupRequest{Part: file[:500_000]}) != nil {
				break
			}
		}
		return up.CloseAndReceive()
	}
	done, err := restore(3)
	require.NoError(t, err)
	require.Len(t, a.restored, 1_500_000)
	require.Equal(t, []string{"n2"}, done.GetMissing())
	_, err = restore(5)
	apitest.RequireConnectError(t, err, connect.CodeInvalidArgument, "MALFORMED")
}

func TestBackupService_KeepsMitigationsByDefault(t *testing.T) {
	a := &fakeClusterAdmin{}
	web, _ := apitest.StartServer(t, apitest.NewNode(t), func(cfg *transport.Config) { cfg.Admin = a })
	restore := func(request *hoistv1.RestoreBackupRequest) error {
		up, err := hoistv1connect.NewBackupServiceClient(web.Client(), web.URL).Restore(t.Context())
		require.NoError(t, err)
		require.NoError(t, up.Send(request))
		_, err = up.CloseAndReceive()
		return err
	}
	require.NoError(t, restore(&hoistv1.RestoreBackupRequest{}))
	require.True(t, a.restoreOptions.KeepMitigations)
	require.NoError(t, restore(&hoistv1.RestoreBackupRequest{DiscardMitigations: true}))
	require.False(t, a.restoreOptions.KeepMitigations)
	err := restore(&hoistv1.RestoreBackupRequest{KeepMitigations: true, DiscardMitigations: true})
	apitest.RequireConnectError(t, err, connect.CodeInvalidArgument, "MALFORMED")
}

func TestClusterService_DelegatesToAdmin(t *testing.T) {
	n, a := apitest.NewNode(t), &fakeClusterAdmin{}
	web, _ := apitest.StartServer(t, n, func(cfg *transport.Config) { cfg.Admin = a })
	c := apitest.NewConnectClient(t, web.URL)
	status, err := c.Cluster.Status(t.Context(), &hoistv1.ClusterStatusRequest{})
	require.NoError(t, err)
	require.Equal(t, "leader", status.GetRole())
	require.Equal(t, n.Store.State().DomainHash(), status.GetDomainHash())
	_, err = c.Cluster.Remove(t.Context(), &hoistv1.RemoveRequest{})
	apitest.RequireConnectError(t, err, connect.CodeInvalidArgument, "MALFORMED")
	_, err = c.Cluster.Remove(t.Context(), &hoistv1.RemoveRequest{Id: "n2"})
	require.NoError(t, err)
	require.Equal(t, "n2", a.removed)
	_, err = c.Cluster.Transfer(t.Context(), &hoistv1.TransferRequest{})
	apitest.RequireConnectError(t, err, connect.CodeUnavailable, "NOT_LEADER")
	plain, _ := apitest.StartServer(t, apitest.NewNode(t))
	_, err = apitest.NewConnectClient(t, plain.URL).Cluster.Status(t.Context(), &hoistv1.ClusterStatusRequest{})
	apitest.RequireConnectError(t, err, connect.CodeUnimplemented, "UNIMPLEMENTED")
}
