package server

import (
	"context"
	"io"
	"time"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/cmd/hoist/internal/export"
	"github.com/hoistflags/hoist/internal/system/certificate"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/service"
)

// membership adapts the cluster node to the API. It converts types, because package transport does not import package cluster.
type membership struct {
	node *cluster.Node

	certReloader *certificate.Reloader // nil without TLS
	exporter     *export.Exporter      // nil if export is off

	setup func() *hoistv1.ServerSetup // may be nil
}

func (m membership) Status() service.ClusterStatus {
	m.node.PollServers() // poll the peers now: a stale status could report that a server is safe to stop right after another has failed
	s := m.node.Status()
	status := service.ClusterStatus{
		ClusterID: s.ClusterID, ClusterName: s.ClusterName, NodeID: s.NodeID, NodeName: s.NodeName, Role: s.Role,
		Leader: s.Leader, Term: s.Term, Commit: s.Commit, Quorum: s.Quorum, CanLose: s.CanLose, Insecure: s.Insecure,
		Margin: s.Margin, Waiting: s.Waiting, NextVersion: s.Upgrade.Next, NextVersionAt: s.Upgrade.At, Upgrade: s.Upgrade.Description(),
		SnapshotError: s.SnapshotError, UnloadableSnapshot: s.UnloadableSnapshot,
		RecentElections: s.RecentElections, StateQuota: m.node.StateQuota(),
	}
	status.TimeOffset, _ = m.node.TimeOffset()
	if m.certReloader != nil {
		status.CertificateExpires, status.CertificateDue = m.certReloader.Expiry(time.Now())
	}
	if m.setup != nil {
		status.Setup = m.setup()
		for _, a := range []*archive.Archive{m.node.AuditArchive(), m.node.Rollouts()} {
			if a != nil && !status.Setup.GetDevelopment() {
				status.Setup.ArchiveBytes += a.Size()
			}
		}
	}
	if m.exporter != nil {
		status.ExportProblem = m.exporter.Problem()
	}
	for _, member := range s.Members {
		status.Members = append(status.Members, service.ClusterMember(member))
	}
	return status
}

// UnreachableServers counts the servers that failed their last health checks. Any tenant can cause the call, so it polls no peer.
func (m membership) UnreachableServers() (count int) {
	for _, member := range m.node.Status().Members {
		if member.Role != "gossip-only" && member.Health != "alive" {
			count++
		}
	}
	return count
}

func (m membership) Join(ctx context.Context, addrs []string) error { return m.node.Join(ctx, addrs) }

func (m membership) Remove(ctx context.Context, id string, force bool) error {
	return m.node.Remove(ctx, id, force)
}

func (m membership) Transfer(ctx context.Context, to string) error { return m.node.Transfer(ctx, to) }

func (m membership) Snapshot(ctx context.Context) (uint64, error) { return m.node.Snapshot(ctx) }

// Finalize returns once this server has applied the new state version, so that the response reports it.
func (m membership) Finalize(ctx context.Context) error {
	if err := m.node.Finalize(ctx); err != nil {
		return err
	}
	_, err := m.node.ReadIndex(ctx)
	return err
}

func (m membership) Keyring(ctx context.Context, action, key string) (all []service.ServerKeys, err error) {
	found, err := m.node.Keyring(ctx, action, key)
	for _, one := range found {
		all = append(all, service.ServerKeys(one))
	}
	return all, err
}

func (m membership) MaxBackup() int { return cluster.MaxBackup }

func (m membership) WriteBackup(to io.Writer, omitArchives bool) error {
	return m.node.WriteBackup(to, omitArchives)
}

func (m membership) RestoreFrom(
	ctx context.Context, receive func(file io.Writer) (service.RestoreOptions, error),
) (service.BackupRestored, error) {
	r, err := m.node.RestoreFrom(ctx, func(file io.Writer) (cluster.RestoreOptions, error) {
		options, err := receive(file)
		return cluster.RestoreOptions(options), err
	})
	return service.BackupRestored{Revision: r.Manifest.Revision, Epoch: r.Manifest.Epoch, DomainHash: r.Manifest.DomainHash,
		Verified: r.Verified, Missing: r.Missing}, err
}
