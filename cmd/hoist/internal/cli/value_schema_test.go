package cli

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

const flagsWithSchemaYAML = `flags:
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
	t.Parallel()
	startDevServer(t)
	valid := hoisttest.WriteTempFile(t, "flags.yaml", flagsWithSchemaYAML)
	tight := hoisttest.WriteTempFile(t, "tight.yaml", strings.ReplaceAll(flagsWithSchemaYAML, "maximum: 5", "maximum: 4"))
	offline := mustFail(t, failure.ExitFailed, "2 errors", "validate", "-f", tight).Stdout
	require.Regexp(t, `tight.yaml:9:\d\d: .*variant "patient" at /retries: must be at most 4, got 5\n.*tight.yaml:17:`, offline)

	mustRun(t, "apply", "-f", valid)
	mustRun(t, "diff", "-f", hoisttest.WriteTempFile(t, "exported.yaml", mustRun(t, "export")))
	mustRun(t, "diff", "-f", valid)
	diff := hoisttest.Run(t, "diff", "-f", tight)
	require.Contains(t, diff.Stdout, "schema/properties/retries/maximum 5 → 4")
	require.Contains(t, diff.Stdout+diff.Stderr, "at most 4, got 5")
	mustFail(t, failure.ExitFailed, `variant "patient" at /retries`, "apply", "-f", tight)
	mustFail(t, failure.ExitFailed, "at most 5, got 6", "flag", "set", "pool", "--value", "6", "--dry-run")
	mustFail(t, failure.ExitFailed, "loads no files", "flag", "set", "pool", "--schema", `{"$ref": "other.json"}`)

	change := hoisttest.JSONField(t, mustRun(t, "flag", "set", "pool", "--schema", `{"minimum": 4}`, "--change", "Tighten", "-o", "json"),
		"receipt", "changeId")
	mustRun(t, "flag", "schedule", "create", "pool", "--value", "3", "--at", "2099-01-01T00:00:00Z")
	require.Contains(t, mustRun(t, "change", "get", change), "at least 4, got 3")

	require.JSONEq(t, `{"flags":{"pool":{"flagType":"integer","defaultValue":5}}}`, mustRun(t, "flag", "manifest", "--scope", "owner:db"))
	require.JSONEq(t, mustRun(t, "flag", "manifest", "-f", valid), mustRun(t, "flag", "manifest"))
	mustRun(t, "flag", "set", "pool", "--schema", "none", "--value", "6.5")
}

func TestApply_CloudBeesKeepsSchemasAndOwners(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	native := func(value, owner, schema string) string {
		return hoisttest.WriteTempFile(t, "flags.yaml",
			"segments: [{key: vip"+owner+", rules: [{if: [{attribute: plan, operator: in, values: [pro]}]}]}]\n"+
				"flags: [{key: color, type: string, enabled: true, default: "+value+", variants: [{key: "+
				value+", value: "+value+"}]"+owner+schema+"}]")
	}
	tree := func(value string) string {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, fstest.MapFS{
			"experiments/color.yml": {
				Data: []byte("type: experiment\nname: color\nflag: color\navailableValues: [" + value + "]\nvalue: " + value + "\n"),
			},
			"target_groups/vip.yml": {
				Data: []byte("type: target-group\nname: vip\nconditions: [{property: plan, operator: in-array, operand: [pro]}]\n"),
			},
		}))
		return dir
	}
	mustRun(t, "apply", "-f", native("red", ", owner: web", ", schema: {maxLength: 4}"))
	blue := tree("blue")
	mustRun(t, "apply", "-f", blue, "--format", "cloudbees")
	mustRun(t, "diff", "-f", blue, "--format", "cloudbees")
	require.Equal(t, 2, strings.Count(mustRun(t, "export"), "owner: web"))
	for _, write := range [][]string{{"apply"}, {"apply", "--change", "Recolor"}} {
		mustFail(t, failure.ExitFailed, "at most 4 characters, got 6", append(write, "-f", tree("yellow"), "--format", "cloudbees")...)
	}
	mustRun(t, "apply", "-f", native("yellow", "", ""))
	require.NotContains(t, mustRun(t, "export"), "owner: web", "hoist's own format can remove both")
}

func TestFlagSet_NamesTheFieldThatBreaksTheSchema(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	schema := `{"type":"object","properties":{"maxItems":{"type":"integer"},"tax":{"properties":{"rate":{"type":"number"}}}}}`
	mustRun(t, "flag", "create", "cart", "--kind", "config", "--type", "object", "--value", `{"maxItems":25}`, "--schema", schema)
	for _, want := range []string{"--value: maxItems: got string, want integer", "--value: tax/rate: got boolean, want number"} {
		mustFail(t, failure.ExitFailed, want, "flag", "set", "cart", "--value", `{"maxItems":"ten","tax":{"rate":true}}`)
	}
	mustFail(t, failure.ExitFailed, "maxItems: got number, want string",
		"flag", "set", "cart", "--schema", `{"type":"object","properties":{"maxItems":{"type":"string"}}}`)
}
