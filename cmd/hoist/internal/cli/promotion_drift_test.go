package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestPromotionDrift_UsesLastExecutedPromotion(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
	mustRun(t, "flag", "create", "checkout")
	mustRun(t, "flag", "create", "search")
	draft := mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "--flag", "checkout", "-o", "json")
	mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "--flag", "search", "--execute")
	id := jsonField(t, draft, "promotion", "id")
	mustRun(t, "promotion", "validate", id)
	mustRun(t, "promotion", "execute", id)

	mustRun(t, "flag", "enable", "checkout", "-e", "staging")
	require.Contains(t, mustRun(t, "promotion", "drift", "-e", "staging"), "~ flag checkout")
}

func TestPromotionExecute_FailsIfAnItemIsLeftOut(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const promote = "promotion create --from dev --to staging --execute"
	outputOfLines(t, "env policy -e staging --approvals 0", "flag create broken --default on --enabled",
		"flag create sound --default on --enabled", "flag kill broken --reason crashes")
	mustFail(t, failure.ExitConflict, "crashes", strings.Fields(promote)...)
	require.Equal(t, "sound", strings.TrimSpace(outputOf(t, "flag list -e staging -o name")))
	id := strings.TrimSpace(outputOf(t, "promotion list -o name"))
	mustFail(t, failure.ExitConflict, "crashes", "promotion", "execute", id)

	outputOfLines(t, "flag unkill broken", promote)
	require.Contains(t, outputOf(t, "eval broken --user ann -e staging"), "true")
}
