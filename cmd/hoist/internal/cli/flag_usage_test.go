package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestFlagUsage_ShowsVariantsApplicationsAndUnknownKeys(t *testing.T) {
	url := hoisttest.StartDevServer(t)
	evaluate := func(path string) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/ofrep/v1/evaluate/flags"+path,
			strings.NewReader(`{"context":{"contry\u001b[2J":"NL"}}`))
		require.NoError(t, err)
		r.Header = http.Header{
			"Authorization":     {"Bearer " + hoisttest.Getenv(t, "TEST_SERVER_TOKEN")},
			"Hoist-Application": {"shop"}, "Content-Type": {"application/json"},
		}
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
	}
	mustRun(t, "flag", "create", "checkout")
	require.Regexp(t, `^checkout: 0 evaluations since \S+ \S+\n$`, mustRun(t, "flag", "usage", "checkout"))
	evaluate("/checkout")
	mustRun(t, "flag", "enable", "checkout", "--wait")
	for _, path := range []string{"/checkout", "/checkout", "/chekout", ""} {
		evaluate(path)
	}

	got := hoisttest.Run(t, "flag", "usage", "checkout")
	require.Regexp(t, `^checkout: 3 evaluations since .*, last used .*\n\nFROM +EVALUATIONS +off +on\n`, got.Stdout)
	require.Regexp(t, `\nshop +3 +off=1 on=2 +- +2\d\d\d-`, got.Stdout)
	require.Regexp(t, `^shop made 1 bulk request.*\n$`, got.Stderr)
	require.Equal(t, "2",
		hoisttest.JSONField(t, mustRun(t, "flag", "usage", "checkout", "--since", "7d", "-o", "json"), "flag", "variants", "on"))
	require.Regexp(t, `\ncheckout +3 +off=1 on=2`, mustRun(t, "flag", "usage"))
	require.Regexp(t, `\nchekout +not found +1 +shop`, mustRun(t, "flag", "usage", "--unknown"))
	require.Regexp(t, "\ncontry\ufffd\\[2J +string +shop", mustRun(t, "flag", "usage", "--attributes"))

	mustFail(t, failure.ExitUsage, "only one of", "flag", "usage", "checkout", "--unknown")
	mustFail(t, failure.ExitUsage, "--step needs a KEY", "flag", "usage", "--step", "1m")
	mustFail(t, failure.ExitUsage, "invalid --since", "flag", "usage", "--since", "90d")
}

func TestFlagUsage_ReportsFlagsOutsideTheScopeOfAnSDKKey(t *testing.T) {
	url := hoisttest.StartDevServer(t)
	key := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "server", "-e", "dev", "--name", "shop", "--scope", "key:pay*"))
	evaluate := func(flag string) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
			url+"/ofrep/v1/evaluate/flags/"+flag, strings.NewReader(`{"context":{}}`))
		require.NoError(t, err)
		r.Header = http.Header{"Authorization": {"Bearer " + key}, "Content-Type": {"application/json"}}
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusNotFound, response.StatusCode)
	}
	evaluate("pay")
	require.Contains(t, mustRun(t, "flag", "usage", "--unknown"), "pay")
	mustRun(t, "flag", "create", "pay")
	mustRun(t, "flag", "create", "rank")
	require.NotContains(t, hoisttest.Run(t, "flag", "usage", "--unknown").Stderr, "warning", "pay was only evaluated before it existed")

	evaluate("rank")
	require.Regexp(t, `warning: .*FLAG_NOT_FOUND for 1 existing flag.*scope of their SDK key.* rank \(shop\)\n`,
		hoisttest.Run(t, "flag", "usage", "--unknown").Stderr)
	require.Contains(t, mustRun(t, "flag", "usage", "--unknown", "-o", "json"), `"scope"`)
	require.NotContains(t, hoisttest.Run(t, "flag", "usage").Stderr, "warning")
}
