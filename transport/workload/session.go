package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/credential"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const codeNotReady = "NOT_READY"

// ErrSignIn is wrapped by the error of a sign-in that the platform or a server has rejected, or could not serve.
var ErrSignIn = errors.New("workload sign-in failed")

// Session is the short-lived hoist token of a workload. It is kept only in memory, and is safe for concurrent use.
type Session struct {
	idToken func(context.Context) (string, error)
	cache   credential.Cache[credential.SignInResponse]
}

// Sender sends one HTTP request to hoist.
type Sender func(*http.Request) (*http.Response, error)

// Send sends r with the session's token, and modifies its headers. It first signs in at the server with the URL base if the token is
// missing or due for renewal. If the server rejects the token, Send signs in again and repeats the request once.
//
// A failed sign-in is a *connect.Error with the details of a server's error, so callers know that r had no effect.
func (s *Session) Send(r *http.Request, base, tenant string, send Sender) (*http.Response, error) {
	response, err := s.sendOnce(r, base, tenant, send)
	if err != nil || response.StatusCode != http.StatusUnauthorized {
		return response, err
	}
	if s.Discard(); r.GetBody == nil {
		return response, nil
	}
	_ = response.Body.Close() // the response is replaced
	r = r.Clone(r.Context())
	r.Body, err = r.GetBody()
	if err != nil {
		return nil, err
	}
	return s.sendOnce(r, base, tenant, send)
}

// Discard makes the next request sign in again. Callers use it when a stream ends because its token is no longer valid.
func (s *Session) Discard() { s.cache.Drop() }

func (s *Session) sendOnce(r *http.Request, base, tenant string, send Sender) (*http.Response, error) {
	deadline, limited := r.Context().Deadline()
	session, err := s.cache.Get(r.Context(), tenant, func(ctx context.Context) (credential.Lease[credential.SignInResponse], error) {
		if limited { // otherwise the caller's next attempt, on another server, would wait for this one
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadline(ctx, deadline)
			defer cancel()
		}
		began := time.Now()
		session, err := s.signIn(ctx, base, tenant, send)
		lifetime := time.Duration(session.ExpiresInMs) * time.Millisecond
		return credential.Lease[credential.SignInResponse]{
			Value: session, Refresh: began.Add(lifetime * 2 / 3), Expires: began.Add(lifetime),
		}, err
	})
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // a RoundTripper must close it
		}
		return nil, err
	}
	r.Header.Set("Authorization", "Bearer "+session.Token)
	r.Header.Set(credential.RevisionHeader, strconv.FormatUint(session.Revision, 10))
	return send(r)
}

// signIn exchanges a current ID token for a session.
func (s *Session) signIn(ctx context.Context, base, tenant string, send Sender) (session credential.SignInResponse, err error) {
	idToken, err := s.idToken(ctx)
	if err != nil {
		return session, err
	}
	body, err := json.Marshal(credential.SignInRequest{IDToken: idToken, Tenant: tenant})
	if err != nil {
		return session, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, base+credential.SignInPath, bytes.NewReader(body))
	if err != nil {
		return session, err
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := send(r)
	if err != nil {
		return session, err
	}
	defer func() { _ = response.Body.Close() }() // the body is only read
	if body, err = io.ReadAll(io.LimitReader(response.Body, maxResponse)); err != nil {
		return session, err
	}
	if response.StatusCode != http.StatusOK || json.Unmarshal(body, &session) != nil || session.Token == "" {
		return session, rejectionError(response, body)
	}
	return session, nil
}

// rejectionError converts the response to a failed sign-in.
func rejectionError(response *http.Response, body []byte) error {
	var problem struct{ Detail string }
	if json.Unmarshal(body, &problem) != nil || problem.Detail == "" {
		problem.Detail = "unexpected response with the status " + response.Status
	}
	switch status := response.StatusCode; {
	case status == http.StatusNotImplemented, status == http.StatusNotFound:
		return signInError(connect.CodeUnimplemented, "UNIMPLEMENTED",
			"the address does not support it; use a server, not an edge")
	case isTemporary(status): // also for an unknown outcome, because an unused session is harmless
		return signInError(connect.CodeUnavailable, codeNotReady, problem.Detail)
	}
	return signInError(connect.CodeUnauthenticated, string(model.KindDenied), problem.Detail)
}

// signInError returns an error like those of a server, with one of hoist's error codes.
func signInError(status connect.Code, code, detail string) error {
	failed := connect.NewError(status, fmt.Errorf("%w: %s", ErrSignIn, detail))
	info, err := connect.NewErrorDetail(&hoistv1.ErrorInfo{Code: code, Hint: "docs/guides/workload-identity.md explains each error"})
	if err != nil {
		return errors.Join(failed, err)
	}
	failed.AddDetail(info)
	return failed
}
