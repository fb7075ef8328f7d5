package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRollout_WaitsAtGates(t *testing.T) {
	startDevServer(t)
	var healthy atomic.Bool
	payments := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !healthy.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, "no JSON")
	}))
	defer payments.Close()
	mustRun(t, "flag", "create", "button", "--type", "string", "--variant", "red=red",
		"--variant", "blue=blue", "--default", "red", "--enabled")
	mustRun(t, "rollout", "start", "-f", writeTempFile(t, "plan.yaml", `{name: p, flag: button, target: {variant: blue}, analysis: none,
  steps: [{gates: [{name: payments, web: {url: "`+payments.URL+`"}, interval: 1s}, {name: rules, policy: {}}]}]}`))
	id := strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name"))
	require.Eventually(t, func() bool { return strings.Contains(mustRun(t, "rollout", "status", id), "paused(gate)") },
		time.Minute, 50*time.Millisecond)
	require.Regexp(t, `closed +payments .* 503 Service Unavailable: no JSON\n +open +rules`, mustRun(t, "rollout", "status", id))
	healthy.Store(true)
	require.Contains(t, mustRun(t, "rollout", "status", id, "--wait"), `"completed"`)
	require.Regexp(t, `Gate payments was open`, mustRun(t, "rollout", "explain", id))
	mustRun(t, "rollout", "replay", id)
}
