package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

const schemaFlags = `flags:
  - key: limits
    type: object
    default: small
    variants:
      - key: small
        value: {retries: 1}
      - key: patient
        value: {retries: 5}
    schema:
      properties:
        retries: {maximum: 5, type: [integer, "null"]}
  - key: pool
    owner: db
    kind: config
    type: number
    value: 5
    schema: {type: integer, maximum: 5}
`

func TestValueSchema_FromFilesToManifest(t *testing.T) {
	dev(t)
	valid := hoisttest.File(t, "flags.yaml", schemaFlags)
	tight := hoisttest.File(t, "tight.yaml", strings.ReplaceAll(schemaFlags, "maximum: 5", "maximum: 4"))
	offline := mustFail(t, failure.ExitFailed, "2 error(s)", "validate", "-f", tight).Stdout
	require.Regexp(t, `tight.yaml:9:.*variant "patient" at /retries: maximum: got 5, want 4\n.*tight.yaml:17:`, offline)

	mustRun(t, "apply", "-f", valid)
	mustRun(t, "diff", "-f", hoisttest.File(t, "exported.yaml", mustRun(t, "export")))
	mustRun(t, "diff", "-f", valid)
	diff := hoisttest.Run(t, "diff", "-f", tight)
	require.Contains(t, diff.Stdout, "schema/properties/retries/maximum 5 → 4")
	require.Contains(t, diff.Stdout+diff.Stderr, "got 5, want 4")
	mustFail(t, failure.ExitFailed, `variant "patient" at /retries`, "apply", "-f", tight)
	mustFail(t, failure.ExitFailed, "got 6, want 5", "flag", "set", "pool", "--value", "6", "--dry-run")
	mustFail(t, failure.ExitFailed, "loads no files", "flag", "set", "pool", "--schema", `{"$ref": "other.json"}`)

	change := hoisttest.JSONField(t, mustRun(t, "flag", "set", "pool", "--schema", `{"minimum": 4}`, "--change", "Tighten", "-o", "json"), "receipt", "changeId")
	mustRun(t, "flag", "schedule", "create", "pool", "--value", "3", "--at", "2099-01-01T00:00:00Z")
	require.Contains(t, mustRun(t, "change", "get", change), "got 3, want 4")

	require.JSONEq(t, `{"flags":{"pool":{"flagType":"integer","defaultValue":5}}}`, mustRun(t, "flag", "manifest", "--scope", "owner:db"))
	require.JSONEq(t, mustRun(t, "flag", "manifest", "-f", valid), mustRun(t, "flag", "manifest"))
	mustRun(t, "flag", "set", "pool", "--schema", "none", "--value", "6.5")
}
