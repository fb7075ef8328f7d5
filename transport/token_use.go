package transport

import (
	"path/filepath"

	"github.com/hoistflags/hoist/transport/internal/tokenuse"
)

// tokenUseFile holds the last use of each token, under a server's data directory.
const tokenUseFile = "token-use"

// openTokenUse loads a server's record of token use. A server must start with a damaged file, so errors are logged.
func (s *Server) openTokenUse() {
	cfg := tokenuse.Config{
		Peers: s.peers, TakeUsed: s.auth.TakeUsed,
		Exists: func(id string) bool { return s.auth.Current().ByID[id] != nil },
		Claims: func() map[string]map[string]string { return s.workloads().Claims() },
	}
	if s.cfg.DataDir != "" {
		cfg.Path = filepath.Join(s.cfg.DataDir, tokenUseFile)
	}
	var err error
	s.tokenUse, err = tokenuse.Open(cfg)
	if err != nil {
		s.logger.Warn("cannot load the last use of tokens; only the other servers' records remain", "error", err)
	}
}

// saveTokenUse saves the record for the next start. An edge has none.
func (s *Server) saveTokenUse() {
	if s.tokenUse == nil {
		return
	}
	if err := s.tokenUse.Save(); err != nil {
		s.warnOfUnsavedTokenUse(err)
	}
}

func (s *Server) warnOfUnsavedTokenUse(err error) {
	s.logger.Warn("cannot save the last use of tokens; check the free space and the permissions", "error", err)
}
