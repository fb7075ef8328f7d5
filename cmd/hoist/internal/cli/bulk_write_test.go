package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// writeBulkFile returns a file with count new flags that default to off. It also enables the flag payments, whose key sorts last.
func writeBulkFile(t *testing.T, count int) string {
	t.Helper()
	var file strings.Builder
	file.WriteString("flags:\n")
	for i := range count {
		fmt.Fprintf(&file, "  - {key: a%03d-%s, type: boolean, enabled: true, default: \"off\"}\n", i, strings.Repeat("x", 90))
	}
	file.WriteString("  - {key: payments, type: boolean, enabled: true, default: \"on\"}\n")
	return writeTempFile(t, "bulk.yaml", file.String())
}

func TestBulkWrite_ReviewListsExistingFlagsFirst(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "payments")
	file := writeBulkFile(t, 110)
	require.Contains(t, runHoist(t, "diff", file, "-o", "markdown").Stdout, "```diff\n~ flag payments\n")

	_, opened, _ := strings.Cut(mustRun(t, "apply", file, "--change", "Bulk"), "change request ")
	id := strings.Fields(opened)[0]
	review := mustRun(t, "change", "get", id)
	require.Regexp(t, "^Flag payments: .*\nCreates 110 flags: .*\nThe effect is partial: .*\n[A-Z_]+ +dev +Bulk\n", review)
	require.Regexp(t, `approvals\n  ~ flag payments`, review)
	require.Contains(t, review, "… and 61 more")
	require.Contains(t, mustRun(t, "change", "get", id, "-o", "markdown"), "```diff\n~ flag payments\n")
}

func TestBulkWrite_CollapsesRepeatedLintWarnings(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	segments := "segments:\n"
	for i := range 30 {
		segments += fmt.Sprintf("  - {key: s%d, include: ['acme ']}\n", i)
	}
	file := writeTempFile(t, "bulk.yaml", segments)
	warnings := runHoist(t, "apply", file, "--dry-run").Stderr
	require.Equal(t, 1, strings.Count(warnings, "warning"), warnings)
	require.Regexp(t, `warning lint.text: .+ \(and 29 more of this rule; hoist validate shows all\)`, warnings)
	require.Equal(t, 30, strings.Count(runHoist(t, "validate", file).Stdout, "lint.text"))
}
