package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/credential/issuertest"
)

func TestWrite_NamesGitHubOutageWhileRetrying(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	useToken(t, "")
	github := issuertest.Start(t)
	github.Down.Store(true)
	for name, value := range github.GitHubVariables() {
		hoisttest.Setenv(t, name, value)
	}
	got := mustFail(t, failure.ExitUnavailable, "503 Service Unavailable; retrying", "flag", "kill", "beta", "--timeout", "4s")
	require.NotContains(t, got.Stderr, "no server can accept")
}
