package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEmergencyChange_PrintsCommandThatClosesReview(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "pay", "--default", "on", "--enabled")
	mustRun(t, "env", "policy", "--protected")
	approver := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", "approver", "--owner", "bob"))
	got := runHoist(t, "flag", "set", "pay", "--split", "on=10%,off=90%", "--comment", "overload")
	command := regexp.MustCompile(`change approve .*`).FindString(got.Stderr)
	require.NotEmpty(t, command, got.Stderr)
	mustRun(t, append(strings.Fields(command), "--token", approver)...)
}
