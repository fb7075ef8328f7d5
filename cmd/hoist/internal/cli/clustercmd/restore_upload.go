package clustercmd

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/admission/restore"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

const (
	uploadPart = 512 << 10 // bytes per message
	// With this many uploads per server, a load balancer that chooses at random misses the leader less than once in 20,000 restores.
	uploadsPerServer = 10
)

// restoreUpload sends a backup to the cluster that view describes.
type restoreUpload struct {
	view    remote.ClusterView
	file    []byte
	options restore.Options
	timeout time.Duration // of each attempt
}

// sendToLeader restores the backup. It prefers the leader's own address. Otherwise it repeats the upload on new connections to the given
// address, which may be a load balancer: no earlier request can show which server the next one will reach.
func (u restoreUpload) sendToLeader(ctx context.Context) (*hoistv1.RestoreBackupResponse, error) {
	status := u.view.Status
	i := slices.IndexFunc(status.GetMembers(), func(m *hoistv1.Member) bool { return m.GetId() == status.GetLeader() })
	if i < 0 || status.GetLeader() == "" {
		return nil, &failure.Error{
			Code:    failure.ExitUnavailable,
			Message: "there is no leader, so the state cannot be replaced",
			Try:     "hoist cluster status; after quorum loss: hoist help cluster recover",
		}
	}
	leader, unreachable := dialLeader(ctx, u.view, status.GetMembers()[i])
	n := cmp.Or(leader, u.view.Node)
	for attemptsLeft := uploadsPerServer * len(status.GetMembers()); ; n = u.view.Node {
		response, err := u.send(ctx, n)
		if code := client.Info(err).GetCode(); code != "NOT_LEADER" && code != "NOT_READY" { // only these guarantee that nothing changed
			return response, err
		}
		if attemptsLeft--; attemptsLeft == 0 {
			return nil, cmp.Or(unreachable, err)
		}
		n.NextServer()
	}
}

// send uploads the backup once.
func (u restoreUpload) send(ctx context.Context, n *remote.Node) (*hoistv1.RestoreBackupResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, u.timeout) // streams have no default timeout
	defer cancel()
	stream, err := n.Backups.Restore(ctx)
	if err != nil {
		return nil, failure.Unreachable(n.Addr, err)
	}
	for part := range slices.Chunk(u.file, uploadPart) {
		request := &hoistv1.RestoreBackupRequest{
			Part: part, KeepKills: u.options.KeepKills, Freeze: u.options.Freeze, DiscardCuts: u.options.DiscardCuts,
			KeepMitigations: u.options.KeepMitigations, DiscardMitigations: !u.options.KeepMitigations,
		}
		if err := stream.Send(request); err != nil {
			break // CloseAndReceive returns the cause
		}
	}
	response, err := stream.CloseAndReceive()
	if err == nil {
		return response, nil
	}
	if client.Info(err) == nil && !failure.IsConnectionRefused(err) { // the server did not report an outcome
		f := failure.From(failure.Unreachable(n.Addr, err))
		return nil, &failure.Error{Code: f.Code, Message: "it is unknown whether the backup was restored: " + f.Message,
			Try: "hoist cluster status, with a token from the backup; it was restored if the epoch is no longer " +
				u.view.Status.GetPosition().GetEpoch()}
	}
	return nil, failure.Unreachable(n.Addr, err)
}

// dialLeader connects to the leader. Its advertised address may reach a different server from this machine, so its identity is verified
// before a backup is sent there.
func dialLeader(ctx context.Context, view remote.ClusterView, leader *hoistv1.Member) (*remote.Node, error) {
	if leader.GetId() == view.Status.GetNodeId() {
		return view.Node, nil
	}
	target := view.Node.Target
	if _, err := remote.FetchMemberStatus(ctx, target, leader); err != nil {
		return nil, failure.New("an --addr that leads to the leader, or first: hoist cluster transfer "+view.Status.GetNodeName(),
			"the leader %s cannot be reached from here at %s: %v", leader.GetName(), leader.GetApiAddr(), err)
	}
	target.Addr = leader.GetApiAddr()
	return remote.Dial(target)
}
