package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestSegmentGet_WarnsOfRuleThatMatchesAllUsers(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	rejected := runHoist(t, "segment", "set", "beta", "-f", hoisttest.WriteTempFile(t, "null.yaml", "rules: [null]"))
	require.NotZero(t, rejected.Code)
	require.Contains(t, rejected.Stderr, "/rules/0: list item is null")

	mustRun(t, "segment", "set", "beta", "-f", hoisttest.WriteTempFile(t, "empty.yaml", "rules: [{}]"))
	got := runHoist(t, "segment", "get", "beta")
	require.Zero(t, got.Code)
	require.Contains(t, got.Stderr, "warning: rule 1: the rule has no clauses")
}
