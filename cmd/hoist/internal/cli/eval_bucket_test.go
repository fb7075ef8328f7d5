package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// --explain shows the user's bucket, and when a split falls through to the next rule.
func TestEval_ExplainShowsBucket(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "-f", writeTempFile(t, "flag.yaml", `
key: search
type: boolean
enabled: true
variants: [{key: "on", value: true}, {key: "off", value: false}]
rules:
  - {id: early, if: [{attribute: targetingKey, operator: share, values: ["20%"], salt: early-adopters}], then: {variant: "on"}}
  - {id: tried, then: {split: {salt: early-adopters, weights: [{variant: "on", weight: 10000}, {weight: 90000}]}}}
default: {variant: "off"}`))
	got := mustRun(t, "eval", "search", "-c", "targetingKey=user-1", "--explain")
	require.Contains(t, got, `rule early: targetingKey share is false; "user-1" is bucketed at 20.529 % with salt "early-adopters"`)
	require.Contains(t, got, `if targetingKey share ["20%"]: no-match (saw "user-1")`)
	require.Contains(t, got, `rule tried: every clause is true, but this bucket has no variant, so evaluation continues with the next rule`)
	require.Contains(t, got, `is at 20.5 %; the next rule covers 10 % to 100 %`)
	require.Contains(t, mustRun(t, "flag", "get", "search", "-o", "yaml"), "salt: early-adopters")
	require.Contains(t, mustRun(t, "eval", "search", "-c", "targetingKey=user-3"), "early")
}
