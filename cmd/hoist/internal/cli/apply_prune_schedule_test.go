package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestApply_PrunesTheLastScheduleOfTheFiles(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "apply", writeTempFile(t, "flags.yaml", rampOnARule))
	withoutSchedules, _, _ := strings.Cut(rampOnARule, "schedules:")
	reverted := writeTempFile(t, "flags.yaml", withoutSchedules)
	const evaluate = "eval beta --user u -c plan=pro --at 2099-06-01T00:00:00Z"

	mustRun(t, "apply", reverted)
	require.Contains(t, mustRunLine(t, evaluate), "true")
	mustRun(t, "apply", reverted, "--prune")
	require.Contains(t, mustRunLine(t, evaluate), "false")
}
