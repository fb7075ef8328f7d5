package transport

import (
	"context"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/bridge"
	"github.com/hoistflags/hoist/transport/bridge/flagd"
	"github.com/hoistflags/hoist/transport/bridge/unleash"
	"github.com/hoistflags/hoist/transport/ofrep"
)

// newBridges returns the handlers of the enabled third-party protocols, keyed by path prefix. Like OFREP, they authenticate requests
// themselves, because each protocol carries the token differently.
func (s *Server) newBridges() map[string]http.Handler {
	cfg := bridge.Config{Auth: s.auth, Environments: s.environments, Streams: s.streams, LeftOut: s.meters.LeftOut, Logger: s.logger}
	bridges := map[string]http.Handler{}
	if !s.cfg.NoFlagd {
		bridges[flagd.Prefix] = flagd.New(flagd.Config{Config: cfg, Paced: streamHandler, Done: s.bridgeDone,
			Options: []connect.HandlerOption{connect.WithReadMaxBytes(ofrep.MaxBulkBody), compression()}})
	}
	if !s.cfg.NoUnleash {
		bridges[unleash.Prefix] = unleash.New(cfg, s.writeProblem)
	}
	return bridges
}

// handlerFor returns the bridge that serves path, or else the mux.
func (s *Server) handlerFor(path string) http.Handler {
	for prefix, h := range s.bridges {
		if strings.HasPrefix(path, prefix) {
			return h
		}
	}
	return s.mux
}

// bridgeDone counts and logs a bridge call as the interceptor does for hoist.v1, and returns err as a Connect error.
func (s *Server) bridgeDone(ctx context.Context, procedure string, caller auth.Caller, began time.Time, err error) error {
	if err == nil {
		interceptor{s}.finish(ctx, procedure, caller, nil, nil, nil, time.Since(began))
		return nil
	}
	failed := s.connectError(err)
	interceptor{s}.finish(ctx, procedure, caller, nil, err, failed, time.Since(began))
	return failed
}
