package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestImpact_InDiffAndChangeRequest(t *testing.T) {
	url := startDevServer(t)
	mustRun(t, "flag", "create", "checkout", "--default", "off", "--enabled")
	files := writeTempFile(t, "flags.yaml", "flags:\n- key: checkout\n  type: boolean\n  enabled: true\n  default: \"off\"\n  rules:\n"+
		"  - {id: pro, if: [{attribute: plan, operator: in, values: [pro]}], then: \"on\"}\n"+
		"  - {id: de, if: [{attribute: plann, operator: in, values: [x]}], then: \"on\"}\n")
	const different = 8
	empty := mustFail(t, different, "1 difference", "diff", files, "--impact")
	require.Contains(t, empty.Stdout, "Impact: no data")
	require.NotContains(t, empty.Stdout, "%")

	for i, plan := range []string{"pro", "free", "free"} {
		r, err := http.NewRequestWithContext(t.Context(), "POST", url+"/ofrep/v1/evaluate/flags/checkout",
			strings.NewReader(fmt.Sprintf(`{"context":{"targetingKey":"user-%d","plan":%q}}`, i, plan)))
		require.NoError(t, err)
		r.Header = http.Header{
			"Authorization": {"Bearer " + hoisttest.Getenv(t, "TEST_SERVER_TOKEN")},
			"Content-Type":  {"application/json"}, "Hoist-Application": {"@shop"},
		}
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		response.Body.Close()
		require.Equal(t, http.StatusOK, response.StatusCode)
	}
	const summary, typo = "33.3% of recent contexts (1 of 3) would get another result", `did you mean "plan"?`
	comment := mustFail(t, different, "1 difference", "diff", files, "--impact", "-o", "markdown").Stdout
	fragments := []string{
		"```diff\n~ flag checkout", typo, summary, "| `checkout` | rule `pro` | `off` → `on` | 1 | 33.3% |", "covers only `@shop` (3)",
	}
	for _, want := range fragments {
		require.Contains(t, comment, want)
	}
	require.NotContains(t, comment, "user-0", "an admin's comment must not publish targeting keys")
	require.Contains(t, mustFail(t, different, "", "diff", files, "--impact", "-o", "json").Stdout, `"changed": 1`)

	id := jsonField(t, mustRun(t, "apply", files, "--change", "pro first", "-o", "json"), "receipt", "changeId")
	for _, format := range []string{"table", "markdown"} {
		shown := mustRun(t, "change", "get", id, "-o", format)
		require.Contains(t, shown, summary)
		require.Contains(t, shown, typo)
	}
	require.Contains(t, mustRun(t, "change", "get", id, "-o", "json", "--impact"), `"changed": 1`)
	mustRunWithStderr(t, `warning: in use: flag checkout is evaluated by "@shop"`, "flag", "archive", "checkout", "--yes")

	useToken(t, createToken(t, "vera", "viewer"))
	require.NotContains(t, mustRunWithStderr(t, "needs the role editor", "change", "get", id).Stdout, "Impact")
	require.NotContains(t, mustFail(t, 4, "this needs editor", "change", "get", id, "--impact", "-o", "json").Stderr, "default/",
		"the request is rejected before its environment is known")
}
