package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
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
