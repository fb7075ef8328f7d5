package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestNotFoundHint_ListsTheMissingKind(t *testing.T) {
	startDevServer(t)
	plan := writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 1h}]\nanalysis: none\n")
	mustFail(t, failure.ExitNotFound, "try: hoist env list\n", "flag", "list", "-e", "missing")
	mustFail(t, failure.ExitNotFound, "try: hoist flag list", "rollout", "start", "-f", plan)
	mustFail(t, failure.ExitNotFound, "try: hoist template list -e dev\n", "template", "get", "missing")
}

func TestRolloutStart_DryRunDistinguishesSourceErrorFromMissingData(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	for body, suggestsCheck := range map[string]bool{`{"errors": [{"message": "unknown field"}]}`: false, `{}`: true} {
		provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
		t.Cleanup(provider.Close)
		plan := writeBetaPlanFile(t, `steps: [{setWeight: 10}, {hold: 1h}]
analysis:
  background:
    metrics:
      - {name: rate, interval: 1s, failureCondition: result > 0.05, web: {url: "`+provider.URL+`/{{args.cohort}}", jsonPath: $.rate}}
`)
		result := runHoist(t, "rollout", "start", "-f", plan, "--dry-run")
		if suggestsCheck {
			require.Zero(t, result.Code)
			require.Contains(t, result.Stderr, "metric rate has no data")
			require.Contains(t, result.Stderr, "check the query")
		} else {
			require.NotZero(t, result.Code)
			require.Contains(t, result.Stderr, "metric rate cannot be measured")
			require.Contains(t, result.Stderr, "unknown field")
		}
	}
}
