package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestRolloutResume_FailsIfOnlyDataIsMissing(t *testing.T) {
	source := startDevWithBetaAndGuardTemplates(t)
	mustRun(t, "flag", "set", "beta", "--default", "off")
	mustRun(t, "flag", "enable", "beta")
	mustRun(t, "rollout", "start", "-f", writeBetaPlanFile(t, fmt.Sprintf(`steps: [{setWeight: 10}, {hold: 1h}]
analysis: {background: {metrics: [{name: errors, scope: global, interval: 1s, successCondition: "result < 0.5", web: {url: "%s/null"}}]}}
`, source.URL)))
	id := strings.Fields(mustRun(t, "rollout", "list", "--live", "-o", "name"))[0]
	hoisttest.WaitFor(t, "the rollout is paused", func() bool { return strings.Contains(mustRun(t, "rollout", "status", id), "no-data") })

	got := mustFail(t, failure.ExitPaused, "hoist rollout abort "+id, "rollout", "resume", id)
	require.NotContains(t, got.Stdout, "resumed")
	mustFail(t, failure.ExitConflict, "hoist rollout abort "+id, "rollout", "retry", id)

	mustRun(t, "rollout", "pause", id)
	require.Contains(t, mustRun(t, "rollout", "resume", id), "resumed", "the manual pause has ended")
	mustRun(t, "rollout", "abort", id)
	mustRun(t, "flag", "kill", "beta")
	require.Contains(t, runHoist(t, "rollout", "retry", id).Stderr, "try: hoist flag unkill beta -e dev")
	mustRun(t, "flag", "unkill", "beta")
	mustRun(t, "rollout", "retry", id)
}
