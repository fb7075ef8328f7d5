package cli

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/testsupport/issuertest"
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
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var stderr hoisttest.SyncBuffer
	code := make(chan int, 1)
	go func() {
		code <- hoisttest.RunProgram(ctx, t, []string{"flag", "kill", "beta", "--timeout", "1h"}, io.Discard, &stderr)
	}()
	hoisttest.WaitFor(t, "the first retry", func() bool { return strings.Contains(stderr.String(), "; retrying") })
	interrupt()
	require.NotEqual(t, failure.ExitDone, <-code)
	require.Contains(t, stderr.String(), "503 Service Unavailable; retrying")
	require.NotContains(t, stderr.String(), "no server can accept")
}
