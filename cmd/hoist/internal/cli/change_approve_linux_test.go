package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestChangeApprove_IsBoundToWhatWasRead(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	token := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", "approver", "--owner", "bob"))
	id := openRequest(t, "flag", "create", "beta", "--default", "off", "--enabled", "-e", "production")
	printedCommand := func() []string {
		line := regexp.MustCompile(`change approve \S+ --hash \w+`).FindString(runOnTerminal(t, nil, "change", "get", id))
		return append(strings.Fields(line), "--token", token)
	}
	outdated := printedCommand()
	mustRun(t, "flag", "set", "beta", "--default", "on", "--edit-change", id, "-e", "production")
	mustFail(t, failure.ExitConflict, "review it again", outdated...)
	mustFail(t, failure.ExitUsage, "invalid --hash", "change", "approve", id, "--hash", "abc")
	require.Regexp(t, `(?s)everyone gets on.*Continue\?`, replyOnTerminal(t, "", "change", "approve", id, "--token", token))
	require.Contains(t, mustRun(t, "change", "get", id), "0 of 1 approvals")
	require.Contains(t, mustRun(t, printedCommand()...), "APPROVED")
	screen, err := typeOnTerminal(t, "y\nn", "change", "approve", id, "--token", token)
	require.NoError(t, err, screen)
}
