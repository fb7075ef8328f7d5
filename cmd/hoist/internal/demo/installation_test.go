package demo

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
)

// startDemoWithShopAndChecks installs the shop and the checks on the test's own server.
func startDemoWithShopAndChecks(t *testing.T) *demonstration {
	t.Helper()
	r := &demonstration{children: []*processes.Server{dialServer(t, startDevServer(t))}}
	var err error
	r.metrics, err = startShopMetrics()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.metrics.close()) })
	require.NoError(t, prepareChecks(t.Context(), r.children))
	require.NoError(t, r.openShop(t.Context()))
	r.startedAt = time.Now()
	return r
}

func TestOpenShop_CreatesTeamInstallation_Long(t *testing.T) {
	r := startDemoWithShopAndChecks(t)
	v := newWriteVerifier(r.children)
	require.True(t, v.increment(t.Context(), v.addCounter(), 0, time.Minute))

	require.Equal(t, "dev\nstaging\nproduction\n", mustRun(t, "env", "list", "-o", "name"))
	require.NotContains(t, mustRun(t, "audit", "list", "-o", "json"), "counter-1")
	keys := mustRun(t, "flag", "list", "-e", production, "-o", "name")
	require.Len(t, strings.Fields(keys), 20)
	require.Equal(t, keys, mustRun(t, "flag", "list", "-e", "staging", "-o", "name"))
	require.Equal(t, keys, mustRun(t, "flag", "list", "-e", "dev", "-o", "name"))
	for _, flag := range r.shop.flags {
		require.Contains(t, r.shop.Teams, flag.GetOwner(), flag.GetKey())
		require.NotEmpty(t, flag.GetDescription(), flag.GetKey())
	}
	require.Contains(t, mustRun(t, "flag", "schedule", "list", "-e", production), "flash-sale-banner")
	require.Contains(t, mustRun(t, "rollout", "list", "--live", "-e", production, "-o", "name"), longRolloutFlag)
	require.Equal(t, 2, strings.Count(mustRun(t, "experiment", "list", "-e", production), "RUNNING"))
	require.Contains(t, mustRun(t, "token", "list"), "database-overload")

	open := strings.Fields(mustRun(t, "change", "list", "--open", "-e", production, "-o", "name"))
	require.Len(t, open, 1)
	mustRun(t, "change", "approve", open[0])
	require.Contains(t, mustRun(t, "change", "apply", open[0]), "APPLIED")
}

func TestPrepareChecks_SurvivesRevokedVisitorToken_Long(t *testing.T) {
	r := startDemoWithShopAndChecks(t)
	mustRun(t, "token", "revoke", strings.Split(hoisttest.Getenv(t, "HOIST_TOKEN"), "_")[2])
	v := newWriteVerifier(r.children)
	require.True(t, v.increment(t.Context(), v.addCounter(), 0, time.Minute))
	requireLostWriteCount(t, v, 0)
}

func TestCanary_DetectsVisitorIntervention_Long(t *testing.T) {
	for name, c := range map[string]struct {
		command   string
		disturbed bool
	}{
		"kill":                {"flag kill image-cdn --reason test -e production", true},
		"abort":               {"rollout abort ID -e production", true},
		"freeze":              {"env freeze production --reason test", true},
		"another flag":        {"flag kill gift-cards --reason test -e production", false},
		"another environment": {"flag kill image-cdn --reason test -e staging", false},
	} {
		t.Run(name, func(t *testing.T) {
			r := startDemoWithShopAndChecks(t)
			var err error
			r.healthy.id, err = r.shop.startRollout(t.Context(), healthyFlag, "fast")
			require.NoError(t, err)
			mustRun(t, strings.Fields(strings.Replace(c.command, "ID", r.healthy.id, 1))...)
			disturbed, err := r.healthy.disturbedByVisitor(t.Context(), r.startedAt)
			require.NoError(t, err)
			require.Equal(t, c.disturbed, disturbed)

			outcome := result{Healthy: canaryResult{Phase: "aborted", disturbed: disturbed}, Poisoned: canaryResult{Phase: "rolled_back"}}
			require.Equal(t, c.disturbed, outcome.canaryViolations() == "")
		})
	}
}

func TestDemonstration_SlowsDownAfterDefaultDuration_Long(t *testing.T) {
	old := time.Now().Add(-defaultDuration)
	require.Equal(t, time.Second, (&demonstration{startedAt: time.Now()}).pace(time.Second))
	require.Equal(t, 20*time.Second, (&demonstration{startedAt: old}).pace(time.Second))
	require.Equal(t, time.Second, (&demonstration{startedAt: old, chaos: true}).pace(time.Second))
}
