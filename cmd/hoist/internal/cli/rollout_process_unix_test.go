//go:build unix

package cli

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// rolloutCluster runs three server processes with live rollouts. The metric is 0.4 for flags whose key starts with "bad", and 0 otherwise.
type rolloutCluster struct {
	t          *testing.T
	servers    []*processes.Server
	rolloutIDs map[string]string // rollout id by flag
}

func startClusterWithRolloutPerFlag(t *testing.T, hold string, flags ...string) *rolloutCluster {
	x := &rolloutCluster{t: t, servers: startThreeServers(t), rolloutIDs: map[string]string{}}
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/bad") {
			fmt.Fprint(w, "0.4")
			return
		}
		fmt.Fprint(w, "0")
	}))
	t.Cleanup(provider.Close)
	for _, flag := range flags {
		x.queryAnyServer(func(ctx context.Context, n *remote.Node) error {
			_, err := n.Flags.Put(ctx, &hoistv1.PutFlagRequest{
				Environment: remote.DefaultEnvironment, Flag: &hoistv1.Flag{Key: flag, Type: "boolean", Enabled: true,
					Off: "off", Variants: []*hoistv1.Variant{
						{Key: "on", Value: structpb.NewBoolValue(true)},
						{Key: "off", Value: structpb.NewBoolValue(false)},
					},
					Default: &hoistv1.Serve{Variant: "off"}},
			})
			return err
		})
		plan := fmt.Sprintf(`name: %s
flag: %[1]s
target: {variant: "on"}
steps: [{setWeight: 10}, {hold: %s}, {setWeight: 50}, {hold: %[2]s}, {setWeight: 100}, {hold: %[2]s}]
analysis: {background: {startingStep: 1, metrics: [{name: errors, interval: 1s, failureLimit: 2, consecutiveErrorLimit: -1, failureCondition: result > 0.05,
  web: {url: "%s/%[1]s/{{args.cohort}}"}}]}}
`, flag, hold, provider.URL)
		x.queryAnyServer(func(ctx context.Context, n *remote.Node) error {
			started, err := n.Rollouts.Start(ctx, &hoistv1.StartRolloutRequest{Environment: remote.DefaultEnvironment, Plan: plan,
				Write: &hoistv1.WriteOptions{RequestId: "start-" + flag}}) // makes a retry after a late response idempotent
			x.rolloutIDs[flag] = started.GetRollout().GetId()
			return err
		})
	}
	return x
}

// queryAnyServer tries the servers in turn until one responds.
func (r *rolloutCluster) queryAnyServer(question func(ctx context.Context, n *remote.Node) error) {
	r.t.Helper()
	var last error
	require.Eventually(r.t, func() bool {
		for _, c := range r.servers {
			ctx, cancel := context.WithTimeout(r.t.Context(), 3*time.Second)
			last = question(ctx, c.Node)
			cancel()
			if last == nil {
				return true
			}
		}
		return false
	}, time.Minute, 50*time.Millisecond, "%v", last)
}

func (r *rolloutCluster) waitForLeader() (leader *processes.Server) {
	r.t.Helper()
	require.Eventually(r.t, func() bool {
		leader = processes.LeaderOf(r.t.Context(), r.servers)
		return leader != nil
	}, time.Minute, 50*time.Millisecond)
	return leader
}

// countActiveRollouts counts the rollouts that have not ended.
func (r *rolloutCluster) countActiveRollouts() (n int) {
	r.queryAnyServer(func(ctx context.Context, one *remote.Node) error {
		all, err := one.Rollouts.List(ctx, &hoistv1.ListRolloutsRequest{Environment: remote.DefaultEnvironment, Live: true})
		n = len(all.GetRollouts())
		return err
	})
	return n
}

// requireFaultFreeHistory checks on every server that the events match a fault-free run: each weight is set once, and no hold is shortened.
func (r *rolloutCluster) requireFaultFreeHistory(hold time.Duration) {
	r.t.Helper()
	require.NoError(r.t, processes.AwaitCurrent(r.t.Context(), r.servers))
	for flag, id := range r.rolloutIDs {
		want := []string{"step", "holding", "step", "holding", "step", "holding", "step", "completed"}
		if strings.HasPrefix(flag, "bad") {
			want = []string{"step", "holding", "rolled_back"}
		}
		for _, c := range r.servers {
			got, err := c.Node.Rollouts.Get(r.t.Context(), &hoistv1.GetRolloutRequest{Environment: remote.DefaultEnvironment, Id: id})
			require.NoError(r.t, err)
			var kinds []string
			weights := map[float64]int{}
			for i, e := range got.GetRollout().GetEvents() {
				kinds = append(kinds, e.GetKind())
				require.EqualValues(r.t, i+1, e.GetSeq())
				if e.GetKind() == "step" {
					weights[e.GetWeight()]++
				}
				if i > 0 && kinds[i-1] == "holding" && e.GetKind() == "step" {
					require.GreaterOrEqual(r.t, e.GetAt().AsTime().Sub(got.GetRollout().GetEvents()[i-1].GetAt().AsTime()),
						hold, "a hold is served in full")
				}
			}
			require.Equal(r.t, want, kinds, "%s on %s", flag, c.Name)
			if strings.HasPrefix(flag, "bad") {
				require.Equal(r.t, map[float64]int{10: 1}, weights, "each weight is set once")
			} else {
				require.Equal(r.t, map[float64]int{10: 1, 50: 1, 100: 2}, weights,
					"each weight is set once; completing is the second step at 100")
			}
			told := mustRun(r.t, "rollout", "explain", id, "--all", "--addr", c.HTTP, "-e", remote.DefaultEnvironment)
			require.NotContains(r.t, told, "not retained", "%s on %s", flag, c.Name)
			require.Contains(r.t, told, "from raw provider responses")
		}
	}
}

// Kills the leader's process at ten random points during the rollouts.
func TestRollout_SurvivesLeaderKills_Long(t *testing.T) {
	x := startClusterWithRolloutPerFlag(t, "4s", "good-1", "good-2", "good-3", "bad-1", "bad-2")
	chance := rand.New(rand.NewPCG(7, 0))
	for range 10 {
		time.Sleep(time.Duration(chance.IntN(1500)) * time.Millisecond) // a random point, on purpose
		victim := x.waitForLeader()
		require.NoError(t, victim.Kill())
		require.NoError(t, victim.Start())
	}
	require.Eventually(t, func() bool { return x.countActiveRollouts() == 0 }, 2*time.Minute, 200*time.Millisecond)
	x.requireFaultFreeHistory(4 * time.Second)
}

// A leader that is suspended through an election cannot advance a rollout when it resumes, because its term has ended.
func TestRollout_SuspendedLeaderMakesNoTransition_Long(t *testing.T) {
	x := startClusterWithRolloutPerFlag(t, "3s", "good-1", "bad-1")
	old := x.waitForLeader()
	require.NoError(t, old.Process().Signal(syscall.SIGSTOP))
	awake := false
	defer func() {
		if !awake {
			require.NoError(t, old.Process().Signal(syscall.SIGCONT))
		}
	}()
	others := &rolloutCluster{t: t, rolloutIDs: x.rolloutIDs}
	for _, c := range x.servers {
		if c != old {
			others.servers = append(others.servers, c)
		}
	}
	require.NotEqual(t, old.Name, others.waitForLeader().Name)
	require.Eventually(t, func() bool { return others.countActiveRollouts() < 2 },
		time.Minute, 100*time.Millisecond, "another leader continues")
	require.NoError(t, old.Process().Signal(syscall.SIGCONT))
	awake = true
	require.Eventually(t, func() bool { // a server that was suspended this long may exit, and is then restarted as a supervisor would
		if old.Alive() != nil && old.Start() != nil {
			return false
		}
		return processes.AwaitCurrent(t.Context(), x.servers) == nil
	}, time.Minute, 200*time.Millisecond)
	require.Eventually(t, func() bool { return x.countActiveRollouts() == 0 }, 2*time.Minute, 200*time.Millisecond)
	x.requireFaultFreeHistory(3 * time.Second)
}
