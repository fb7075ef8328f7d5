package transport

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/credential"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/service"
	"github.com/hoistflags/hoist/transport/signon"
)

// workloadSignIn returns the handler that exchanges the ID token of a workload for a session.
func (s *Server) workloadSignIn(all *service.Services) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var request credential.SignInRequest
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxOpenBody)).Decode(&request); err != nil {
			s.writeProblem(w, r, &model.Error{Kind: model.KindMalformed, Detail: `the body must be JSON such as {"idToken": "eyJ…"}`})
			return
		}
		response, err := s.signInWorkload(r.Context(), all, request, r.RemoteAddr)
		if err != nil {
			s.sessionFailed(w, r, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		_ = json.NewEncoder(w).Encode(response) // fails only if the client has gone
	}
}

// workloads returns this server's workloads_file, or nil if workloads cannot sign in.
func (s *Server) workloads() *signon.Workloads {
	if s.cfg.Workloads == nil || s.cfg.NoAuth {
		return nil
	}
	return s.cfg.Workloads.Load()
}

func (s *Server) signInWorkload(
	ctx context.Context, all *service.Services, request credential.SignInRequest, address string,
) (*credential.SignInResponse, error) {
	command, origin, err := s.workloads().VerifyWithOrigin(ctx, request.IDToken, request.Tenant)
	if err != nil {
		return nil, err
	}
	secret, revision, err := all.Sessions().SignInWorkloadWithReason(ctx, command, strings.TrimSpace(origin+" address="+address))
	if err == nil {
		return &credential.SignInResponse{Token: secret, ExpiresInMs: int64(command.For), Revision: revision}, nil
	}
	if known := apierror.From(err); known != nil && known.Kind == model.KindState { // another server may have the current bindings
		return nil, &model.Error{Kind: apierror.KindNotReady, Detail: known.Detail}
	}
	return nil, err
}
