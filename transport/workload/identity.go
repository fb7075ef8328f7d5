// Package workload signs a pipeline or a pod in to hoist with the ID token of its platform, and renews the session. The CLI, the operator
// and the Terraform provider use it.
package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

const (
	maxResponse = 64 << 10

	gitHubAttempts   = 4
	gitHubFirstPause = 200 * time.Millisecond // doubles with each attempt
)

// FromEnvironment returns the session for the identity that the environment variables specify, or nil if they specify none. It does not
// sign in yet.
func FromEnvironment(getenv func(string) string) (*Session, error) {
	get := func(name string) string { return strings.TrimSpace(getenv(name)) }
	token, file, audience := get("HOIST_ID_TOKEN"), get("HOIST_ID_TOKEN_FILE"), get("HOIST_GITHUB_AUDIENCE")
	switch {
	case token != "" && file+audience != "" || file != "" && audience != "":
		return nil, errors.New("set only one of HOIST_ID_TOKEN, HOIST_ID_TOKEN_FILE and HOIST_GITHUB_AUDIENCE")
	case token != "":
		return &Session{idToken: func(context.Context) (string, error) { return token, nil }}, nil
	case file != "":
		read := func(context.Context) (string, error) { return readTokenFile(file) } // each time, because the kubelet replaces it
		return &Session{idToken: read}, nil
	case audience == "":
		return nil, nil
	}
	requestToken := get("ACTIONS_ID_TOKEN_REQUEST_TOKEN")
	address, err := url.Parse(get("ACTIONS_ID_TOKEN_REQUEST_URL"))
	if err != nil || address.Host == "" || requestToken == "" {
		return nil, errors.New("HOIST_GITHUB_AUDIENCE is set, but GitHub Actions offers this job no ID token: " +
			"give the job the permission id-token: write, which a pull_request job from a fork does not get")
	}
	query := address.Query()
	query.Set("audience", audience)
	address.RawQuery = query.Encode()
	return &Session{idToken: func(ctx context.Context) (string, error) { return requestGitHubToken(ctx, address, requestToken) }}, nil
}

func readTokenFile(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", signInError(connect.CodeUnauthenticated, string(model.KindDenied), fmt.Sprintf("HOIST_ID_TOKEN_FILE: %v", err))
	}
	return strings.TrimSpace(string(data)), nil
}

var gitHubClient = &http.Client{Transport: outbound.NewTransport(&http.Transport{})}

// requestGitHubToken requests a new ID token from the runner's token service, and retries temporary failures. It gives up well before
// the deadline of ctx, so that the caller reports the service's error and not a timeout.
func requestGitHubToken(ctx context.Context, address *url.URL, requestToken string) (string, error) {
	deadline, limited := ctx.Deadline()
	for attempt, pause := 1, gitHubFirstPause; ; attempt, pause = attempt+1, 2*pause {
		token, err := requestGitHubTokenOnce(ctx, address, requestToken)
		if connect.CodeOf(err) != connect.CodeUnavailable || attempt == gitHubAttempts || limited && time.Until(deadline) < 2*pause {
			return token, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return "", err
		}
	}
}

func requestGitHubTokenOnce(ctx context.Context, address *url.URL, requestToken string) (string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return "", err
	}
	r.Header.Set("Authorization", "Bearer "+requestToken)
	response, err := gitHubClient.Do(r)
	if err != nil {
		return "", signInError(connect.CodeUnavailable, codeNotReady,
			fmt.Sprintf("cannot request an ID token from GitHub Actions: %v", err))
	}
	defer func() { _ = response.Body.Close() }() // the body is only read
	var reply struct{ Value string }
	if json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(&reply) == nil && reply.Value != "" {
		return reply.Value, nil
	}
	detail := "GitHub Actions returned no ID token, with the status " + response.Status
	if isTemporary(response.StatusCode) {
		return "", signInError(connect.CodeUnavailable, codeNotReady, detail)
	}
	return "", signInError(connect.CodeUnauthenticated, string(model.KindDenied), detail)
}

func isTemporary(status int) bool {
	return status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
}
