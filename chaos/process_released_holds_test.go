package chaos_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/fsm"
)

// The previous release holds a schedule and a request. All servers are upgraded, downgraded and upgraded again, and the upgrade is
// finalized. No user moves until the plans are resumed.
func TestReleases_UpgradeKeepsPlansHeld(t *testing.T) {
	older, this := previousBinary(t), hoistBinary(t)
	c := startReleaseCluster(t, chaos.NewHistory(time.Now()), older)

	// A cut holds the schedule of banner, which would otherwise serve 50 % now.
	c.run("flag", "create", "banner", "--default", "off", "--enabled")
	c.run("flag", "schedule", "create", "banner", "--percentage", "50", "--at", "+5s")
	c.waitForUsers("banner", func(users []int) bool { return len(users) > 0 })
	plannedBanner := c.usersServed("n1", "banner")
	c.run("flag", "set", "banner", "--split", "on=10%")

	// A kill holds the request that would release search to all users.
	c.run("flag", "create", "search", "--split", "on=25%", "--enabled")
	c.run("flag", "set", "search", "--default", "on", "--start-at", "2099-01-01T00:00:00Z")
	c.run("flag", "kill", "search", "--reason", "timeouts")
	c.run("flag", "unkill", "search")

	require.Eventually(t, func() bool { return len(c.heldPlans()) == 2 }, time.Minute, 100*time.Millisecond)
	held := c.heldPlans()
	banner, search := c.usersServed("n1", "banner"), c.usersServed("n1", "search")
	require.Less(t, len(banner), len(plannedBanner))
	require.NotEmpty(t, search)
	requireUnchanged := func(step string) {
		t.Helper()
		for _, node := range c.Nodes() {
			writeUntilSuccess(t, c.Processes, node, step+"-"+node, time.Minute)
			require.Equal(t, banner, c.usersServed(node, "banner"), "%s: %s", step, node)
			require.Equal(t, search, c.usersServed(node, "search"), "%s: %s", step, node)
		}
		require.Equal(t, held, c.heldPlans(), step)
	}
	requireUnchanged("before")

	for round, binary := range []string{this, older, this} {
		for _, node := range c.Nodes() {
			c.install(node, binary)
			requireUnchanged(fmt.Sprintf("round-%d-%s", round, node))
		}
	}
	require.Equal(t, fsm.OldestLiveVersion, stateVersionOf(t, c.Processes, "n1"))
	finalizeUpgrade(t, c.Processes, "n1")
	isActive := func() bool { return stateVersionOf(t, c.Processes, "n1") == fsm.StateVersion }
	require.Eventually(t, isActive, time.Minute, 100*time.Millisecond)
	requireUnchanged("finalized")

	c.run("flag", "schedule", "resume", held["banner"])
	c.run("flag", "schedule", "resume", held["search"])
	require.Empty(t, c.heldPlans())
	c.run("change", "schedule", held["search"], "--at", "+5s")
	c.waitForUsers("search", func(users []int) bool { return len(users) == userCount })
	c.waitForUsers("banner", func(users []int) bool { return slices.Equal(users, plannedBanner) })
	require.NoError(t, c.Finish())
}

// releaseCluster is a cluster whose servers can run different binaries. Its commands use the binary and the address of n1.
type releaseCluster struct {
	*chaos.Processes
	t        *testing.T
	mu       sync.Mutex
	binaries map[string]string // by node
}

func startReleaseCluster(t *testing.T, h *chaos.History, binary string) *releaseCluster {
	c := &releaseCluster{t: t, binaries: map[string]string{"n1": binary, "n2": binary, "n3": binary}}
	c.Processes = startProcessCluster(t, h, chaos.ProcessConfig{Binary: binary, Binaries: c.binaryOf})
	return c
}

func (c *releaseCluster) binaryOf(node string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.binaries[node]
}

// install restarts a server with another binary.
func (c *releaseCluster) install(node, binary string) {
	require.NoError(c.t, c.Stop(node))
	c.mu.Lock()
	c.binaries[node] = binary
	c.mu.Unlock()
	require.NoError(c.t, c.Restart(node))
}

// run runs a command that must succeed, and returns its standard output and error.
func (c *releaseCluster) run(args ...string) string {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), c.binaryOf("n1"), args...)
	cmd.Env = []string{"HOME=" + c.t.TempDir(), "HOIST_ADDR=" + c.Address("n1"), "HOIST_ENV=" + chaos.Registers}
	out, err := cmd.CombinedOutput()
	require.NoError(c.t, err, "%v: %s", args, out)
	return string(out)
}

// heldPlans returns the ID of the held plan of each flag.
func (c *releaseCluster) heldPlans() map[string]string {
	ids := map[string]string{}
	for line := range strings.Lines(c.run("flag", "schedule", "list", "--status", "held")) {
		if columns := strings.Fields(line); slices.Contains(columns, "held") && len(columns) > 2 {
			ids[columns[1]] = columns[0]
		}
	}
	return ids
}

const userCount = 100

// usersServed returns the numbers of the users to whom a server serves true.
func (c *releaseCluster) usersServed(node, flag string) (users []int) {
	c.t.Helper()
	for user := range userCount {
		body := fmt.Sprintf(`{"environment":%q,"key":%q,"context":{"targetingKey":"user-%d"}}`, chaos.Registers, flag, user)
		r, err := http.Post(c.Address(node)+"/hoist.v1.EvaluationService/Evaluate", "application/json", strings.NewReader(body))
		require.NoError(c.t, err)
		var response struct{ Evaluation struct{ Value bool } }
		require.NoError(c.t, errors.Join(json.NewDecoder(r.Body).Decode(&response), r.Body.Close()))
		require.Equal(c.t, http.StatusOK, r.StatusCode)
		if response.Evaluation.Value {
			users = append(users, user)
		}
	}
	return users
}

func (c *releaseCluster) waitForUsers(flag string, isExpected func(users []int) bool) {
	c.t.Helper()
	require.Eventually(c.t, func() bool { return isExpected(c.usersServed("n1", flag)) }, time.Minute, 200*time.Millisecond, flag)
}
