package chaos_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
)

// hoistBinary is the program under test: HOIST_BINARY, or one built for these tests.
func hoistBinary(t *testing.T, tags ...string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes")
	}
	if len(tags) > 0 && os.Getenv("HOIST_RELEASES") == "" {
		t.Skip("compiles the program once more, as another release; run it with: make next-version")
	}
	if path := os.Getenv("HOIST_BINARY"); path != "" && len(tags) == 0 {
		require.FileExists(t, path) // also keeps go test from repeating the result of an older build
		return path
	}
	tag := strings.Join(tags, ",")
	builtBinaries.Lock()
	defer builtBinaries.Unlock()
	path := builtBinaries.made[tag]
	if path == "" {
		path = filepath.Join(builtBinaries.dir, "hoist-"+tag)
		build := exec.Command("go", "build", "-ldflags=-s -w", "-tags", tag, "-o", path, "../cmd/hoist")
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		out, err := build.CombinedOutput()
		require.NoError(t, err, "%s", out)
		builtBinaries.made[tag] = path
	}
	return path
}

// builtBinaries caches the binaries that tests have built.
var builtBinaries = struct {
	sync.Mutex
	dir  string
	made map[string]string
}{made: map[string]string{}}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "hoist-chaos-")
	if err != nil {
		panic(err)
	}
	builtBinaries.dir = dir
	code := m.Run()
	if err := os.RemoveAll(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// startProcessCluster starts a cluster of real processes that ends with the test.
func startProcessCluster(t *testing.T, h *chaos.History, c chaos.ProcessConfig) *chaos.Processes {
	t.Helper()
	c.Dir = cmp.Or(c.Dir, t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	w, err := chaos.StartProcesses(ctx, h, c)
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(w.Logs())
		}
		require.NoError(t, w.Close())
	})
	return w
}

// ciFaultNames lists the faults that CI injects, in order.
func ciFaultNames() []string {
	return []string{
		"kill-leader", "pause-leader", "stalls", "kill-leader-one-witness", "firewall-follower", "undialable-leader",
		"transfer-to-stopped", "transfer-to-slow", "halves", "one-way-out", "one-way-in", "bridge", "flapping", "slow-link",
		"isolate-leader", "kill-majority", "restart-storm", "power-failure", "rolling-restart",
	}
}

// HOIST_CHAOS_DURATION extends the run. HOIST_CHAOS_SEED and HOIST_CHAOS_NEMESIS repeat one case.
func TestProcesses_RandomFaults_Long(t *testing.T) {
	t.Parallel()
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("HOIST_CHAOS_DURATION"), "15s"))
	require.NoError(t, err)
	seed := uintFromEnv(t, "HOIST_CHAOS_SEED", 1)
	names := ciFaultNames()
	if list := os.Getenv("HOIST_CHAOS_NEMESIS"); list != "" {
		names = strings.Split(list, "+")
	}
	found, err := chaos.FindIn(append(chaos.Nemeses(), chaos.Rolling()), names)
	require.NoError(t, err)
	h := chaos.NewHistory(time.Now())
	w := startProcessCluster(t, h, chaos.ProcessConfig{Binary: hoistBinary(t)})
	rng := rand.New(rand.NewPCG(seed, 7))
	stop := chaos.Load{World: w, History: h, Seed: seed, Pause: 100 * time.Millisecond, Follow: 1}.Start(context.Background())
	began := time.Now()
	for i := 0; time.Since(began) < duration; i++ {
		chaos.InjectFaults(t.Context(), w, h, rng, 5*time.Second, found[i%len(found)])
		time.Sleep(3 * time.Second) // real processes recover in real time
	}
	stop()
	report := &chaos.Report{Trial: chaos.Trial{Seed: seed}, Virtual: time.Since(began), Violations: chaos.Settle(w, h)}
	require.NoError(t, w.Finish())
	report.Evidence = chaos.Evidence{History: h, Dump: w.Dump()}
	report.Check()
	t.Log(report)
	if len(report.Violations) > 0 {
		dir := filepath.Join(artifactsDir(), "processes")
		require.NoError(t, report.Store(dir))
		for _, v := range report.Violations {
			t.Error(v)
		}
		t.Errorf("everything about it is in %s; repeat it with: make chaos SEED=%d NEMESIS=%s", dir, seed, strings.Join(names, "+"))
	}
}
