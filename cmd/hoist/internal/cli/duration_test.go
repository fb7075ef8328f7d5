package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestDurations_DaysAndWeeksInOptionsFilesAndRequests(t *testing.T) {
	url := startDevServer(t)
	mustRun(t, "metric", "put", "orders", "--event", "purchase", "--window", "1w")
	require.Contains(t, mustRun(t, "metric", "list"), " 168h ")
	require.Contains(t, mustRun(t, "audit", "list", "--since", "1d"), "orders")
	require.NotContains(t, mustRun(t, "audit", "list", "--until", "1d"), "orders")
	mustFail(t, failure.ExitUsage, `invalid duration "1y"`, "metric", "put", "orders", "--event", "purchase", "--window", "1y")

	budget := writeTempFile(t, "budget.yaml",
		"{objective: 0.999, period: 4w, address: '"+url+"', bad: 'b[{{window}}]', total: 't[{{window}}]'}")
	require.Contains(t, mustRun(t, "env", "budget", "-f", budget), "over 672h,")

	request, err := http.NewRequest(http.MethodPost, url+"/hoist.v1.ExperimentService/PutMetric",
		strings.NewReader(`{"environment":"dev","metric":{"key":"visits","kind":"rate","event":"visit","good":"up","window":"2d"}}`))
	require.NoError(t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+hoisttest.Getenv(t, "HOIST_TOKEN"))
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, http.StatusOK, response.StatusCode)
	require.Contains(t, mustRun(t, "metric", "list"), " 48h ")
}

func TestDurations_DaysAndWeeksInSettings(t *testing.T) {
	isolateConfig(t)
	hoisttest.Setenv(t, "HOIST_SERVER__DOWNGRADE_WINDOW", "1w")
	settings := writeTempFile(t, "hoist.yaml", "backup_every: 1d\nbootstrap_expect: 1\n")
	args := []string{"config", "check", "--config", settings, "--backup-dir", t.TempDir(), "--data-dir", t.TempDir()}
	mustRun(t, append(args, "--archive-retention", "52w1d")...)
	require.Contains(t, runHoist(t, append(args, "--backup-every", "1y")...).Stderr, `invalid backup_every "1y"`)
}
