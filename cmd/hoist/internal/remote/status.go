package remote

import (
	"cmp"
	"context"
	"fmt"
	"time"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// statusTimeout is short, so that an unreachable member does not use up --timeout.
const statusTimeout = 2 * time.Second

// FetchStatus returns the status of one server.
func FetchStatus(ctx context.Context, w Target) (*hoistv1.ClusterStatusResponse, error) {
	peer, err := Dial(w)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return peer.Cluster.Status(ctx, &hoistv1.ClusterStatusRequest{})
}

// FetchMemberStatus queries a member directly and verifies its identity. From this machine the member's address may reach a different
// server, because every server can listen on 127.0.0.1:7700.
func FetchMemberStatus(ctx context.Context, w Target, m *hoistv1.Member) (*hoistv1.ClusterStatusResponse, error) {
	w.Addr, w.OnStale = m.GetApiAddr(), nil
	status, err := FetchStatus(ctx, w)
	if err != nil {
		return nil, err
	}
	if status.GetNodeId() != m.GetId() {
		return nil, fmt.Errorf("that address belongs to %s", cmp.Or(status.GetNodeName(), status.GetNodeId()))
	}
	return status, nil
}
