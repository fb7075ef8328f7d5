package transport

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/hoistflags/hoist/transport/internal/peers"
)

// rosterFile holds the current and former servers of the cluster, under a server's data directory.
const rosterFile = "roster"

// openRoster loads a server's roster. A server must start with a damaged file or a full disk, so errors are logged.
func (s *Server) openRoster() {
	var path string
	if s.cfg.DataDir != "" {
		path = filepath.Join(s.cfg.DataDir, rosterFile)
	}
	var err error
	s.roster, err = peers.OpenRoster(s.peers, path)
	if err != nil {
		s.logger.Warn("cannot load the list of former servers; earlier usage counts may be reported as partial", "error", err)
	}
	s.usage.syncPeers = s.syncPeers
}

// syncPeers exchanges with the other servers what must outlast a server's removal, until ctx ends.
func (s *Server) syncPeers(ctx context.Context) {
	var replication sync.WaitGroup
	defer replication.Wait()
	replication.Go(func() { s.replicateClients(ctx) })
	replication.Go(func() { s.clients.WatchEdges(ctx) })
	replication.Go(func() { s.tokenUse.Run(ctx, s.warnOfUnsavedTokenUse) })
	tick := time.NewTicker(peers.PollInterval)
	defer tick.Stop()
	for shared := time.Now(); ctx.Err() == nil; {
		if err := s.roster.Poll(ctx); err != nil {
			s.logger.Warn("cannot save the list of former servers; check the free space and the permissions", "error", err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
		now := time.Now()
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second) // it also runs at shutdown
		s.clients.ShareExits(last, shared)
		cancel()
		shared = now
	}
}
