package chaos_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/fsm"
)

// previousBinary returns the binary of the previous release, which is built once from the history of this clone.
func previousBinary(t *testing.T) string {
	t.Helper()
	if os.Getenv("HOIST_RELEASES") == "" {
		t.Skip("builds the previous release; run it with: make compat")
	}
	name, err := exec.Command(filepath.Join("..", "tools", "previous-release.sh")).Output()
	require.NoError(t, err)
	commit := strings.TrimSpace(string(name))
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		t.Skipf("commit %s is not in the history of this clone; fetch it with: git fetch --unshallow", commit)
	}
	build := exec.Command(filepath.Join("..", "tools", "released.sh"), commit)
	build.Stderr = os.Stderr
	path, err := build.Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(path))
}

// startEdge runs an edge until the test ends, and returns its address.
func startEdge(t *testing.T, binary, upstream string) string {
	t.Helper()
	c := exec.Command(binary, "edge", "--upstream", upstream, "--env", chaos.Registers, "--http", "127.0.0.1:0", "--data-dir", t.TempDir(),
		"--insecure-no-auth", "--stop-with-stdin")
	leash, err := c.StdinPipe()
	require.NoError(t, err)
	var log bytes.Buffer
	c.Stderr = &log
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.Start())
	t.Cleanup(func() {
		require.NoError(t, leash.Close())
		require.NoError(t, c.Wait())
		if t.Failed() {
			t.Log(binary, log.String())
		}
	})
	var address string
	_, err = fmt.Fscanln(out, &address)
	require.NoError(t, err)
	return address
}

// servedValues returns the values or errors that an edge serves for the given flags.
func servedValues(t *testing.T, edge string, keys ...string) string {
	t.Helper()
	var out []string
	for _, key := range keys {
		r, err := http.Post(edge+"/ofrep/v1/evaluate/flags/"+key, "application/json",
			strings.NewReader(`{"context":{"targetingKey":"u","plan":"pro"}}`))
		if err != nil {
			return err.Error()
		}
		body, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		require.NoError(t, r.Body.Close())
		var m struct {
			Value     any
			ErrorCode string
		}
		require.NoError(t, json.Unmarshal(body, &m), "%s", body)
		if m.ErrorCode != "" {
			m.Value = m.ErrorCode
		}
		out = append(out, fmt.Sprint(m.Value))
	}
	return strings.Join(out, " ")
}

// Edges of this and the next release subscribe to one server while it is upgraded from this release to the next. No edge stops at a flag
// that it cannot read, and each receives every kill.
func TestNextVersion_EdgesFollowUpgradedServer(t *testing.T) {
	this, next := hoistBinary(t), hoistBinary(t, "nextversion")
	runs := this
	w := startProcessCluster(t, chaos.NewHistory(time.Now()), chaos.ProcessConfig{Nodes: 1, Binaries: func(string) string { return runs }})
	write := func(procedure, body string) {
		t.Helper()
		r, err := http.Post(w.Address("n1")+"/hoist.v1.FlagService/"+procedure, "application/json",
			strings.NewReader(`{"environment":"`+chaos.Registers+`",`+body+`}`))
		require.NoError(t, err)
		response, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		require.NoError(t, r.Body.Close())
		require.Equal(t, 200, r.StatusCode, "%s", response)
	}
	put := func(key, more string) {
		write("Put", `"flag":{"key":"`+key+
			`","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}`+
			more+`}`)
	}
	releases := []string{"this", "next"}
	edges := []string{startEdge(t, this, w.Address("n1")), startEdge(t, next, w.Address("n1"))}
	serve := func(why string, want ...string) {
		t.Helper()
		for i, edge := range edges {
			got := ""
			require.Eventually(t, func() bool { got = servedValues(t, edge, "newer", "other"); return got == want[i] },
				time.Minute, 50*time.Millisecond,
				"%s: the edge of the %s release", why, releases[i])
		}
	}
	put("newer", "")
	put("other", "")
	serve("a server of this release", "true true", "true true")

	require.NoError(t, w.Stop("n1"))
	runs = next
	require.NoError(t, w.Restart("n1"))
	require.Eventually(t, func() bool { return w.Leader() != "" }, time.Minute, 100*time.Millisecond)
	finalizeUpgrade(t, w, "n1")
	require.Eventually(t, func() bool { return w.Leader() != "" && stateVersionOf(t, w, "n1") == fsm.StateVersion+1 },
		time.Minute, 100*time.Millisecond)
	put("newer", `,"rules":[{"id":"a","if":[{"attribute":"plan","operator":"present"}],"then":{"variant":"off"}}]`)
	write("Kill", `"key":"other"`)
	serve("a flag that only the next release can read", "true false", "false false")
	require.Contains(t, getReadyz(t, edges[0]), "needs a newer release of this edge to read newer")
	write("Unkill", `"key":"other"`)
	write("Kill", `"key":"newer"`)
	serve("its kill", "false true", "false true")
}

func getReadyz(t *testing.T, edge string) string {
	r, err := http.Get(edge + "/readyz?verbose")
	require.NoError(t, err)
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	return string(body)
}

// The servers of the previous release are upgraded one at a time under load. Two are downgraded again, one of them after all were upgraded.
// Writes continue, no acknowledged write is lost, and the states are equal.
func TestReleases_RollingUpgradeLosesNoWrite(t *testing.T) {
	older, this := previousBinary(t), hoistBinary(t)
	h := chaos.NewHistory(time.Now())
	c := startReleaseCluster(t, h, older)
	w := c.Processes
	writeUntilSuccess(t, w, "n1", "before", 20*time.Second)
	known := stateVersionOf(t, w, "n1")
	began := time.Now()
	stop := chaos.Load{World: w, History: h, Seed: 1, Pause: 50 * time.Millisecond, Follow: 1}.Start(t.Context())
	steps := []struct{ node, binary string }{
		{"n1", this}, {"n2", this}, {"n1", older}, {"n1", this}, {"n3", this}, {"n2", older}, {"n2", this},
	}
	for i, step := range steps {
		c.install(step.node, step.binary)
		writeUntilSuccess(t, w, step.node, fmt.Sprint("step-", i), 20*time.Second)
		require.Equal(t, known, stateVersionOf(t, w, step.node), "the upgrade was not finalized")
	}
	finalizeUpgrade(t, w, "n1")
	require.Eventually(t, func() bool { return stateVersionOf(t, w, "n1") == fsm.StateVersion }, time.Minute, 100*time.Millisecond)
	stop()
	require.Empty(t, chaos.Settle(w, h))
	for _, m := range h.Marks() {
		require.NotEqual(t, chaos.MarkExit, m.What, "%s ended: %s", m.Node, m.Text)
	}
	require.NoError(t, w.Finish())
	report := chaos.Report{Virtual: time.Since(began), Evidence: chaos.Evidence{History: h, Dump: w.Dump()}}
	report.Check()
	t.Log(report.String())
	require.Empty(t, report.Violations)
}
