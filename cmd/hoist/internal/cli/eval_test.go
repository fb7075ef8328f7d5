package cli

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestEval_ShopExampleOverOFREPAndCLI(t *testing.T) {
	url := startDevServer(t, shopExampleDir)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/ofrep/v1/evaluate/flags/new-checkout",
		strings.NewReader(`{"context":{"targetingKey":"user-7"}}`))
	require.NoError(t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+hoisttest.Getenv(t, "TEST_SERVER_TOKEN"))
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer func() { require.NoError(t, response.Body.Close()) }()
	var answer struct {
		Value  bool
		Reason string
	}
	require.NoError(t, json.NewDecoder(response.Body).Decode(&answer))
	require.True(t, answer.Value)
	require.Equal(t, "TARGETING_MATCH", answer.Reason)

	require.Contains(t, mustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-7"), "TARGETING_MATCH  beta")
	require.Contains(t, mustRun(t, "eval", "banner-text", "-c", "app_version:string=3.1"), "old-apps")
	require.Contains(t, mustRun(t, "eval", "search-page", "-c", "screen_width=1920"), "large-screens")
	require.Contains(t, mustRun(t, "eval", "checkout.timeout"), "15s")
	require.Contains(t, mustRun(t, "eval", "gift-cards"), "DISABLED")

	mustRun(t, "flag", "kill", "payments-v2")
	require.Contains(t, mustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-7"), "PREREQUISITE_FAILED")
}

func TestEval_ExplainShowsEveryStep(t *testing.T) {
	t.Parallel()
	startDevServer(t, shopExampleDir)
	got := mustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-1", "-c", "email=a@other.example", "--explain")
	require.Contains(t, got, "prerequisite payments-v2")
	require.Contains(t, got, "no-match     rule staff")
	require.Contains(t, got, `if email ends-with ["@shop.example"] (ignoreCase): no-match (saw "a@other.example")`)
	require.Contains(t, got, `if segment ["beta-testers"]`)
	require.Contains(t, got, "match        default")

	got = mustRun(t, "eval", "buy-button", "-c", "targetingKey=user-1", "--explain")
	require.Contains(t, got, `salt "buy-button/default"`)
	mustFail(t, failure.ExitUsage, "-c account:string=ID", "eval", "-c", "account=1234567890123456789")
	mustFail(t, failure.ExitUsage, "--explain needs a KEY", "eval", "--explain")
}

func TestEval_AtEarlierRevision(t *testing.T) {
	t.Parallel()
	startDevServer(t, shopExampleDir)
	var killed struct{ Receipt struct{ Revision string } }
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "flag", "kill", "payments-v2", "-o", "json")), &killed))
	revision := killed.Receipt.Revision
	mustRun(t, "flag", "unkill", "payments-v2")
	ask := []string{"eval", "new-checkout", "-c", "targetingKey=user-7"}
	require.Contains(t, mustRun(t, ask...), "TARGETING_MATCH")
	require.Contains(t, mustRun(t, append(ask, "--at", revision)...), "PREREQUISITE_FAILED")
	require.Contains(t, mustRun(t, append(ask, "--at", revision, "--explain")...), "prerequisite payments-v2")
	mustFail(t, failure.ExitNotFound, "the retained history begins at", append(ask, "--at", "1")...)
	mustFail(t, failure.ExitTimeout, "does not exist yet", append(ask, "--at", "99999999")...)
	require.Contains(t, mustRun(t, "eval", "-c", "targetingKey=user-7", "--at", revision), "PREREQUISITE_FAILED")
}

func TestEval_AllFlagsWithContextFile(t *testing.T) {
	t.Parallel()
	startDevServer(t, shopExampleDir)
	path := writeTempFile(t, "context.yaml", "targetingKey: user-1\ncountry: DE\n")
	got := mustRun(t, "eval", "--context-file", path, "-c", "country=US", "-o", "json")
	var all struct {
		Evaluations []struct{ Key, Variant string }
	}
	require.NoError(t, json.Unmarshal([]byte(got), &all))
	require.Len(t, all.Evaluations, 9)
	for _, e := range all.Evaluations {
		if e.Key == "banner-text" {
			require.Equal(t, "winter", e.Variant, "-c wins over the file")
		}
	}
}

// A watcher gets all results first, then only the changes for its context.
func TestWatch_PrintsEveryChange(t *testing.T) {
	t.Parallel()
	startDevServer(t, shopExampleDir)
	lines := startStreamingCommand(t, "eval", "gift-cards", "--watch")
	require.Contains(t, lines(), "gift-cards\tfalse\toff\tDISABLED")
	mustRun(t, "flag", "enable", "gift-cards")
	require.Contains(t, lines(), "gift-cards\ttrue\ton\tSTATIC")

	events := startStreamingCommand(t, "flag", "list", "--watch", "-o", "json")
	for range 9 + 1 { // the flags and the segment
		require.Contains(t, events(), `"action":"present"`)
	}
	mustRun(t, "flag", "disable", "gift-cards")
	event := events()
	require.Contains(t, event, `"action":"changed"`)
	require.Contains(t, event, `"key":"gift-cards"`)
	mustRun(t, "flag", "delete", "gift-cards", "--yes")
	require.Contains(t, events(), `"action":"removed"`)
}

func TestWatch_ReportsFlagWithNewerOperatorAsChanged(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "search", "--enabled")
	events := startStreamingCommand(t, "flag", "list", "--watch")
	require.Contains(t, events(), "\tpresent\tflag\tsearch")
	mustRun(t, "apply", "--force", "-f", writeTempFile(t, "flags.yaml", `
flags:
  - key: search
    type: boolean
    enabled: true
    variants: [{key: "on", value: true}, {key: "off", value: false}]
    rules: [{id: early, if: [{attribute: targetingKey, operator: share, values: ["20%"], salt: early}], then: {variant: "on"}}]
    default: {variant: "off"}`))
	require.Contains(t, events(), "\tchanged\tflag\tsearch")
}
