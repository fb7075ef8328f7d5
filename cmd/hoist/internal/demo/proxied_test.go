package demo

import (
	"encoding/json"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDemo_ShiftsTrafficBehindHAProxy_Long(t *testing.T) {
	if _, err := exec.LookPath("haproxy"); err != nil || testing.Short() {
		t.Skip("starts a cluster and HAProxy")
	}
	isolateConfig(t)
	var r proxiedResult
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "demo", "--traffic", "--rate", "500", "-o", "json")), &r))
	require.Empty(t, r.violations())
	require.Positive(t, r.Broken.ServedByNew)
	require.EqualValues(t, 10, r.Broken.StepPct)
}

func TestProxiedResult_ReportsEveryViolation_Long(t *testing.T) {
	bad := proxiedResult{release{Phase: "completed", StepPct: 10, Requests: 100, ServedByNew: 11}, release{Phase: "paused", Lost: 1}}
	phrases := []string{
		"instead of rolled back", "instead of completed", "11.0 % of requests", "1 request reached no version",
	}
	for _, words := range phrases {
		require.Contains(t, bad.violations(), words)
	}
}
