package transport

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/tokenexpiry"
	"github.com/hoistflags/hoist/transport/internal/warnings"
	"github.com/hoistflags/hoist/transport/metrics"
)

// clientsFile holds a server's client registry between a shutdown and the next start, and its edges while it runs.
const clientsFile = "clients"

// openClients loads a server's client registry, serves it to the other servers, and registers its metrics.
func (s *Server) openClients() error {
	if s.cfg.DataDir != "" {
		// A server must start with a damaged file or a full disk.
		if err := s.environments.Clients.Load(filepath.Join(s.cfg.DataDir, clientsFile)); err != nil {
			s.logger.Warn("cannot load the list of clients; deliveries cannot be confirmed for one minute", "error", err)
		}
	}
	s.clients = clients.NewDirectory(&s.environments.Clients, s.peers, s.roster, s.source,
		func(tenant string) []*fsm.Token { return s.cfg.Store.State().Tokens(tenant) },
		func(scope model.Scope, revision uint64) {
			s.hub.RequestConfirmation(scope.Tenant, scope.Environment, revision)
		}, s.isOutOfScope)
	return errors.Join(s.cfg.Registry.Register(s.clients.Collector()), s.cfg.Registry.Register(metrics.FlagChanges(s.cfg.Store)),
		s.cfg.Registry.Register(tokenexpiry.Collector(s.cfg.Store)))
}

// replicateClients keeps the edges known beyond a crash or the removal of this server, until ctx ends.
func (s *Server) replicateClients(ctx context.Context) {
	var path string
	if s.cfg.DataDir != "" {
		path = filepath.Join(s.cfg.DataDir, clientsFile)
	}
	s.clients.Replicate(ctx, path, func(err error) {
		s.logger.Warn("cannot save the list of edges; check the free space and the permissions", "error", err)
	})
}

// saveClients saves the client registry for the next start. A failure costs only a minute without confirmations, so it is logged.
func (s *Server) saveClients() {
	if s.cfg.DataDir == "" {
		return
	}
	if err := s.environments.Clients.Save(filepath.Join(s.cfg.DataDir, clientsFile)); err != nil {
		s.logger.Warn("cannot save the list of clients; deliveries cannot be confirmed for one minute after the next start", "error", err)
	}
}

// AwaitFlag waits a few seconds for the clients of an environment to serve a flag's current state, and describes the result. It implements
// rollout.Clients. waited is how long the caller has already waited.
func (s *Server) AwaitFlag(ctx context.Context, scope model.Scope, flag string, waited time.Duration) (confirmed bool, why string) {
	if s.clients == nil {
		return false, "an edge does not know the clients of the cluster"
	}
	return s.clients.AwaitFlag(ctx, scope, flag, waited)
}

// AwaitRevision waits briefly for the clients of an environment to apply a write, and reports whether its delivery is still
// unconfirmed. Guards use it. age is the time since the write.
func (s *Server) AwaitRevision(ctx context.Context, scope model.Scope, revision uint64, age time.Duration) (lagging bool, err error) {
	reason, err := s.DescribeLag(ctx, scope, revision, age)
	return reason != "", err
}

// DescribeLag is AwaitRevision, but names the servers, edges or clients that lack the write. It returns "" if the write is delivered.
func (s *Server) DescribeLag(ctx context.Context, scope model.Scope, revision uint64, age time.Duration) (string, error) {
	if s.clients == nil {
		return "", errors.New("an edge does not know the clients of the cluster")
	}
	return s.clients.DescribeLag(ctx, scope, revision, age)
}

// DescribeUndelivered returns a sentence for each server, edge and proxy that is known to be cut off or failing, and so may not apply the
// write of a revision. It never blocks. The notifications of rollbacks use it.
func (s *Server) DescribeUndelivered(scope model.Scope, revision uint64) []string {
	if s.clients == nil {
		return nil
	}
	env, ok := s.cfg.Store.State().Environment(scope.Tenant, scope.Environment)
	if !ok {
		return nil
	}
	return warnings.Undelivered(s.clients, env, revision).Strings()
}

// peerMayLag implements ofrep.Config.PeerMayLag. An edge does not know whether other edges lag, so it assumes that they do.
func (s *Server) peerMayLag() bool {
	return s.clients == nil || s.clients.ServerFailedWithin(30*time.Second)
}

// relayClients makes an edge report its clients upstream, and pass confirmation requests on to them.
func (s *Server) relayClients(e *edge) {
	for scope, replica := range e.replicas {
		reports := replica.Reports()
		if reports == nil {
			continue
		}
		registry := s.environments.Clients.Environment(scope)
		registry.RelayAs(reports.Client().GetInstance(), reports.ReportStatus)
		reports.SetDownstreamSource(registry.Downstream)
		reports.OnConfirm(func(revision uint64) {
			if registry.BeginConfirm(revision) {
				s.hub.RequestConfirmation(scope.Tenant, scope.Environment, revision)
			}
		})
	}
}

// acceptsContexts implements stream.Config.AcceptsContexts.
func (s *Server) acceptsContexts(tenant, environment string) bool {
	if e, ok := s.source.(*edge); ok {
		return e.replica(model.Scope{Tenant: tenant, Environment: environment}).Reports().AcceptsContexts()
	}
	return !s.cfg.NoPreview
}

// reportUse implements SyncService.ReportUse. It records the status first, so that a client whose usage is rejected can still confirm.
func (s *Server) reportUse(ctx context.Context, r *hoistv1.ReportUseRequest) (*hoistv1.ReportUseResponse, error) {
	caller, err := s.auth.CallerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if p := s.environments.Find(caller.Scope(r.GetEnvironment())); p != nil {
		from := clients.Caller{Protocol: clients.Sync, Token: caller.Record()}
		if call, ok := connect.CallInfoForHandlerContext(ctx); ok {
			from.Address = call.Peer().Addr
		}
		if err := p.Clients.Report(from, r); err != nil {
			return nil, err
		}
	}
	response, usageErr := s.usage.receive(ctx, r)
	if err := cmp.Or(usageErr, s.receiveRequests(ctx, caller, r)); err != nil {
		return nil, err
	}
	return response, nil
}
