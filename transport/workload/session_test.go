package workload

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/credential"
)

// fakeServer accepts only its newest session, and echoes the body of a request.
type fakeServer struct {
	sessions     int
	signInStatus int // 0: success
}

func (f *fakeServer) send(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch {
	case r.URL.Path == credential.SignInPath && f.signInStatus != 0:
		w.WriteHeader(f.signInStatus)
	case r.URL.Path == credential.SignInPath:
		f.sessions++
		fmt.Fprintf(w, `{"token": "session-%d", "expiresInMs": 900000, "revision": 7}`, f.sessions)
	case r.Header.Get("Authorization") != fmt.Sprint("Bearer session-", f.sessions) || r.Header.Get(credential.RevisionHeader) != "7":
		io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusUnauthorized)
	default:
		io.Copy(w, r.Body)
	}
	return w.Result(), nil
}

// call sends one request and returns an error unless its body comes back.
func (f *fakeServer) call(t *testing.T, s *Session) error {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://hoist.invalid/call", strings.NewReader("request"))
	require.NoError(t, err)
	response, err := s.Send(r, "http://hoist.invalid", "", f.send)
	if err != nil {
		return err
	}
	if body, _ := io.ReadAll(response.Body); string(body) != "request" {
		return errors.New(response.Status)
	}
	return nil
}

func sessionFrom(variables map[string]string) (*Session, error) {
	return FromEnvironment(func(name string) string { return variables[name] })
}

func TestSession_RenewsBeforeExpiryAndAfterRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := sessionFrom(map[string]string{"HOIST_ID_TOKEN": "id"})
		require.NoError(t, err)
		server := &fakeServer{}
		requireSessionsAfter := func(wait time.Duration, sessions int) {
			time.Sleep(wait)
			require.NoError(t, server.call(t, s))
			require.Equal(t, sessions, server.sessions)
		}
		requireSessionsAfter(0, 1)
		requireSessionsAfter(9*time.Minute, 1)
		requireSessionsAfter(2*time.Minute, 2)
		server.sessions++ // the session was evicted
		requireSessionsAfter(0, 4)
		server.signInStatus = http.StatusServiceUnavailable
		requireSessionsAfter(11*time.Minute, 4)
		time.Sleep(5 * time.Minute)
		require.Equal(t, connect.CodeUnavailable, connect.CodeOf(server.call(t, s)))
	})
}

func TestSession_ExplainsServerWithoutSignIn(t *testing.T) {
	s, err := sessionFrom(map[string]string{"HOIST_ID_TOKEN": "id"})
	require.NoError(t, err)
	for _, status := range []int{http.StatusNotFound, http.StatusNotImplemented} {
		require.ErrorContains(t, (&fakeServer{signInStatus: status}).call(t, s), "use a server, not an edge")
	}
}

func TestFromEnvironment_NeedsExplicitChoice(t *testing.T) {
	s, err := sessionFrom(map[string]string{"ACTIONS_ID_TOKEN_REQUEST_URL": "https://ci.invalid", "ACTIONS_ID_TOKEN_REQUEST_TOKEN": "t"})
	require.NoError(t, err)
	require.Nil(t, s)
	_, err = sessionFrom(map[string]string{"HOIST_GITHUB_AUDIENCE": "hoist"})
	require.ErrorContains(t, err, "id-token: write")
	_, err = sessionFrom(map[string]string{"HOIST_ID_TOKEN": "id", "HOIST_ID_TOKEN_FILE": "token"})
	require.ErrorContains(t, err, "set only one")
}
