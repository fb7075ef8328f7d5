package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/testsupport/fault"
)

// machine stands for a machine with the package: it runs the commands of a runbook, with a process in place of the systemd service.
type machine struct {
	container
	api     string
	log     *hoisttest.SyncBuffer
	service *exec.Cmd // nil while the service is stopped
	stdin   io.Closer
}

func (m *machine) startService(t *testing.T) {
	m.log, m.service = &hoisttest.SyncBuffer{}, m.command(t, m.args...)
	m.service.Stdout, m.service.Stderr = m.log, m.log
	var err error
	m.stdin, err = m.service.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, m.service.Start())
}

func (m *machine) stopService() {
	if m.service != nil {
		m.stdin.Close()
		m.service.Wait()
		m.service = nil
	}
}

// follow runs the lines of a block of a runbook, and returns their output. Only hoist doctor may fail.
func (m *machine) follow(t *testing.T, lines []string, revision string) (output string) {
	for _, line := range lines {
		args := strings.Fields(strings.ReplaceAll(line, "REVISION", revision))
		var cmd *exec.Cmd
		switch {
		case line == "sudo systemctl stop hoist":
			m.stopService()
			continue
		case line == "sudo systemctl start hoist":
			m.startService(t)
			continue
		case strings.HasSuffix(line, "--force-new-cluster"):
			cmd = m.command(t, append(args[4:], "--yes")...) // an operator confirms at the terminal
		case strings.HasPrefix(line, "sudo -u hoist hoist "):
			cmd = m.command(t, args[4:]...)
		case args[0] == "hoist":
			cmd = m.command(t, args[1:]...)
		default:
			cmd = exec.Command("sh", "-c", m.localize(strings.TrimPrefix(line, "sudo ")))
		}
		out, err := cmd.CombinedOutput()
		require.True(t, err == nil || strings.Contains(line, "hoist doctor"), "%s: %s", line, out)
		t.Logf("$ %s\n%s", line, out)
		output += string(out)
	}
	return output
}

// defectRunbookBlocks returns the lines of each block of commands in the section on state machine defects.
func defectRunbookBlocks(t *testing.T) (blocks [][]string) {
	page, err := os.ReadFile("../../../../docs/operations/runbooks.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## State machine defects\n")
	section, _, _ = strings.Cut(section, "\n### Defects in containers\n")
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)\n```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, strings.Split(block[1], "\n"))
	}
	require.Len(t, blocks, 5)
	return blocks
}

func awaitCurrent(t *testing.T, machines []*machine) {
	for _, m := range machines {
		m.run(t, "health", "--current", "--wait", "--timeout", "60s")
	}
}

func startMachines(t *testing.T) (machines []*machine) {
	addresses, err := freeport.Addresses(9)
	require.NoError(t, err)
	key := hoisttest.WriteTempFile(t, "gossip.key", strings.Repeat("0f", 32))
	for n := range 3 {
		m := &machine{api: "http://" + addresses[n], container: container{dataDir: filepath.Join(t.TempDir(), "hoist")}}
		m.localize = strings.NewReplacer("/var/lib/hoist", m.dataDir).Replace
		m.env = []string{plantDefectsVariable + "=1", "HOIST_ADDR=" + m.api, "HOIST_ENV=dev", "HOIST_SERVER__GOSSIP_KEY_FILE=" + key}
		m.args = []string{
			"server",
			"--stop-with-stdin",
			"--insecure-no-auth",
			"--data-dir",
			m.dataDir,
			"--node-name",
			fmt.Sprint("node-", n),
			"--http",
			addresses[n],
			"--peer",
			addresses[3+n],
			"--gossip",
			addresses[6+n],
			"--bootstrap-expect",
			"3",
			"--join",
			strings.Join(addresses[6:], ","),
		}
		m.startService(t)
		t.Cleanup(m.stopService)
		machines = append(machines, m)
	}
	awaitCurrent(t, machines)
	return machines
}

// followDefectRunbook recovers the first machine, whose log must be complete, with the given block. It returns the output of that block.
func followDefectRunbook(t *testing.T, machines []*machine, recoveryBlock int) (output string) {
	blocks := defectRunbookBlocks(t)
	var revision string
	for n, m := range machines {
		found := regexp.MustCompile(`--stop-before (\d+)`).FindStringSubmatch(m.follow(t, blocks[0], ""))
		if n == 0 && found != nil {
			revision = found[1]
		}
	}
	output = machines[0].follow(t, blocks[recoveryBlock], revision)
	for _, m := range machines[1:] {
		m.follow(t, blocks[2], "")
	}
	awaitCurrent(t, machines)
	require.Contains(t, machines[0].follow(t, append([]string{"hoist audit list"}, blocks[3]...), ""), "cluster.freeze")
	return output
}

func requireServed(t *testing.T, m *machine, flag, value string) {
	require.Regexp(t, `"value": *`+value, m.run(t, "eval", flag, "-c", "targetingKey=user-1", "-o", "json"))
}

func TestDefectRunbook_PanicInApply_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster of processes")
	}
	machines := startMachines(t)
	first := machines[0]
	first.run(t, "cluster", "transfer", "node-0")
	first.run(t, "flag", "create", "checkout", "--enabled", "--wait")
	first.run(t, "flag", "create", "search", "--enabled", "--wait")
	require.Error(t, first.command(t, "flag", "kill", "checkout", "--reason", fault.PanicMarker, "--timeout", "5s").Run())
	for range 2 { // a supervisor restarts the server
		require.Error(t, first.service.Wait())
		require.Equal(t, storage.ExitDefect, first.service.ProcessState.ExitCode(), "%s", first.log)
		require.Contains(t, first.log.String(), "hoist cluster recover --stop-before")
		require.Contains(t, first.log.String(), "fault.BeforeApply", "the log has the stack")
		first.startService(t)
	}

	output := followDefectRunbook(t, machines, 1)
	require.Regexp(t, `these writes are discarded:\n.* flag.kill of flag checkout .*cannot be applied`, output)
	require.Regexp(t, `these mitigations are kept too:\n.* flag.kill of flag checkout`, output)
	require.NotContains(t, output, "killed again")
	requireServed(t, machines[2], "checkout", "false")
	requireServed(t, machines[2], "search", "true")
	machines[1].run(t, "flag", "create", "after")
}

func TestDefectRunbook_BadSnapshot_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster of processes")
	}
	machines := startMachines(t)
	first := machines[0]
	metrics := func() string {
		response, err := http.Get(first.api + "/metrics")
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(body)
	}
	first.run(t, "flag", "create", "checkout", "--enabled")
	first.run(t, "cluster", "snapshot")
	first.run(t, "flag", "create", fault.SnapshotMarker)
	first.run(t, "flag", "create", "new", "--enabled")
	first.run(t, "flag", "kill", "new", "--reason", "incident")
	first.run(t, "flag", "kill", "checkout", "--reason", "incident", "--wait")
	require.Error(t, first.command(t, "cluster", "snapshot").Run())
	require.Contains(t, metrics(), "\nhoist_snapshot_problem 1\n")
	require.Regexp(t, `problem +node-0 keeps its older snapshot.*does not load`, machines[1].follow(t, []string{"hoist doctor"}, ""))

	output := followDefectRunbook(t, machines, 1)
	require.Regexp(t, `these kills are kept:\n +flag checkout `, output)
	require.Regexp(t, `these kills end.*:\n +flag new `, output)
	requireServed(t, machines[2], "checkout", "false")
	first.run(t, "cluster", "snapshot")
	require.Contains(t, metrics(), "\nhoist_snapshot_problem 0\n")

	for _, m := range machines {
		m.stopService()
		require.NoError(t, os.RemoveAll(m.dataDir+".old"))
	}
	require.Contains(t, followDefectRunbook(t, machines, 4), "is the only member of cluster")
	requireServed(t, machines[2], "checkout", "false")
}
