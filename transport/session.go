package transport

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/credential"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/service"
	"github.com/hoistflags/hoist/transport/signon"
	"github.com/hoistflags/hoist/transport/web"
)

// sessionWait limits how long a request waits for this server to apply a session that another server opened.
const sessionWait = 2 * time.Second

// unwrapSession turns the web UI's session cookie into a credential, and waits until this server knows the session of the cookie or of a
// workload. It must run before authentication.
func (s *Server) unwrapSession(r *http.Request) {
	if len(r.Header["Cookie"])+len(r.Header[credential.RevisionHeader]) == 0 || s.cfg.NoAuth {
		return
	}
	state := s.cfg.Store.State()
	opened, _ := strconv.ParseUint(r.Header.Get(credential.RevisionHeader), 10, 64) // 0 on error, so the lookup does not wait
	if revision := max(opened, web.Unwrap(r, state.ClusterID())); revision > state.Index() &&
		s.source.Age(model.Scope{}) <= currentWithin { // a server that is cut off would wait in vain
		ctx, cancel := context.WithTimeout(r.Context(), sessionWait)
		defer cancel()
		_ = s.source.Await(ctx, model.Scope{}, revision) // on timeout, authentication reports the unknown session
	}
}

// sessions returns the handlers that open and close web UI sessions.
func (s *Server) sessions(all *service.Services) *web.Sessions {
	return &web.Sessions{
		Cluster: func() string { return s.cfg.Store.State().ClusterID() },
		Open: func(r *http.Request, verifier string) (web.Opened, error) {
			caller, err := s.auth.OwnerOf(r.Header)
			if err != nil {
				return web.Opened{}, err
			}
			if by := caller.Token.Session; by != nil && by.Challenge != "" && signon.ChallengeOf(verifier) != by.Challenge {
				return web.Opened{}, &model.Error{
					Kind:   model.KindDenied,
					Detail: "this code is valid only in the terminal that requested it; run hoist login in the terminal where you want to sign in",
				}
			}
			made, err := all.Sessions().OpenFor(r.Context(), caller, &hoistv1.OpenSessionRequest{Name: service.SessionName(r.UserAgent())})
			return web.Opened{
				Secret:   made.GetSecret(),
				Revision: made.GetReceipt().GetRevision(),
				Expires:  made.GetSession().GetExpires().AsTime(),
			}, err
		},
		Close: func(r *http.Request) error {
			caller, err := s.auth.CallerOf(r.Header)
			if err != nil || caller.Token == nil || caller.Token.Session == nil {
				return nil //nolint:nilerr // the session has already ended
			}
			_, err = all.Sessions().CloseFor(r.Context(), caller, &hoistv1.CloseSessionRequest{})
			return err
		},
		Fail: s.sessionFailed,
	}
}

// linkCode returns a function that creates a one-time sign-in code for the web UI. The code is valid on every server of the cluster.
func (s *Server) linkCode(all *service.Services) func(*http.Request) (string, error) {
	return func(r *http.Request) (string, error) {
		caller, err := s.auth.CallerOf(r.Header)
		if err != nil {
			return "", err
		}
		ctx, cancel := context.WithTimeout(r.Context(), sessionWait)
		defer cancel()
		made, err := all.Sessions().OpenFor(ctx, caller, &hoistv1.OpenSessionRequest{
			Name:        "link of hoist ui",
			ExpiresInMs: time.Minute.Milliseconds(),
			Once:        true,
		})
		return made.GetSecret(), err
	}
}

func (s *Server) sessionFailed(w http.ResponseWriter, r *http.Request, err error) {
	known := apierror.From(err)
	if known == nil { // the context ended
		known = &model.Error{Kind: model.KindNoQuorum, Detail: "timed out waiting for a quorum; try again"}
	}
	s.writeProblem(w, r, known)
}
