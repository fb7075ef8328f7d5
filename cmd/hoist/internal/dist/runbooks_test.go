package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// container is a container whose paths and addresses were replaced by local ones. Few test machines have a container engine, so it runs
// as a process.
type container struct {
	args, env []string
	dataDir   string
	localize  func(string) string // replaces the paths and addresses in an argument
}

func (c container) command(t *testing.T, args ...string) *exec.Cmd {
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.Command(self)
	for _, arg := range args {
		cmd.Args = append(cmd.Args, c.localize(arg))
	}
	inherited := slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "HOIST_") })
	cmd.Env = slices.Concat(inherited, []string{"HOIST_SERVER__DISK_BALLAST=0", "XDG_CONFIG_HOME=" + t.TempDir()}, c.env)
	return cmd
}

// run runs a hoist command in the container, and returns its standard output. The command must succeed.
func (c container) run(t *testing.T, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := c.command(t, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "hoist %s: %s%s", args, out, &stderr)
	return strings.TrimSpace(string(out))
}

// start runs the container's server or edge until stop is called or the test ends.
func (c container) start(t *testing.T) (log *hoisttest.SyncBuffer, stop func()) {
	log = &hoisttest.SyncBuffer{}
	cmd := c.command(t, append(slices.Clone(c.args), "--stop-with-stdin")...)
	cmd.Stdout, cmd.Stderr = log, log
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	stop = sync.OnceFunc(func() {
		require.NoError(t, stdin.Close())
		require.NoError(t, cmd.Wait(), "%s", log)
	})
	t.Cleanup(stop)
	return log, stop
}

// documented returns the arguments that follow prefix, for each line of the runbooks that starts with it.
func documented(t *testing.T, prefix string) (commands [][]string) {
	page, err := os.ReadFile("../../../../docs/operations/runbooks.md")
	require.NoError(t, err)
	quorumLoss, err := os.ReadFile("../../../../docs/operations/quorum-loss.md")
	require.NoError(t, err)
	for line := range strings.Lines(string(page) + string(quorumLoss)) {
		if args, ok := strings.CutPrefix(line, prefix); ok {
			commands = append(commands, strings.Fields(args))
		}
	}
	require.NotEmpty(t, commands, prefix)
	return commands
}

// installation is a cluster of three servers with TLS, and what its runbooks start on the first server's volume.
type installation struct {
	servers                   []container
	doctor, preview, recovery container
	recoverToken              []string // the options of "hoist token recover"
	// edge returns the edge for a token, and the options with which a client connects to it.
	edge func(token string) (container, []string)
}

// startServers starts the servers and waits until they are current. It returns a function for each that stops it.
func (i installation) startServers(t *testing.T) (stops []func()) {
	for _, server := range i.servers {
		_, stop := server.start(t)
		stops = append(stops, stop)
	}
	for _, server := range i.servers {
		server.run(t, "health", "--current", "--wait", "--timeout", "60s")
	}
	return stops
}

// followRunbooks loses the first token and then two servers, recovers from both, restores a backup, and starts an edge.
func (i installation) followRunbooks(t *testing.T) {
	stops := i.startServers(t)
	token := i.servers[0].run(t, "token", "bootstrap")
	asAdmin := func(server int, args ...string) string {
		return i.servers[server].run(t, append(args, "--token", token)...)
	}
	evaluate := []string{"eval", "checkout", "-e", "production", "-c", "targetingKey=user-1", "-o", "json"}
	const on, off = `"value": *true`, `"value": *false`
	asAdmin(0, "env", "policy", "-e", "production", "--protected=false")
	asAdmin(0, "flag", "create", "checkout", "-e", "production", "--enabled")

	lost := token
	token = i.servers[0].run(t, append([]string{"token", "recover"}, i.recoverToken...)...)
	i.servers[0].run(t, "token", "list", "--token", lost)
	revoke := documented(t, "hoist token revoke ID ")[0]
	asAdmin(0, append([]string{"token", "revoke", strings.Split(lost, "_")[2]}, revoke...)...)
	rejection, err := i.servers[0].command(t, "flag", "create", "other", "--token", lost).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(rejection), "revoked")
	backup := t.TempDir() + "/backup.bin"
	asAdmin(0, "cluster", "backup", backup)
	asAdmin(0, "flag", "kill", "checkout", "-e", "production", "--reason", "test", "--wait")

	require.Error(t, i.recovery.command(t, i.recovery.args...).Run(), "a running server locks its data")
	for _, stop := range slices.Backward(stops) {
		stop()
	}
	require.Contains(t, i.doctor.run(t, i.doctor.args...), "every entry can be read")
	require.Contains(t, i.preview.run(t, i.preview.args...), "LAST INDEX")
	require.Contains(t, i.recovery.run(t, i.recovery.args...), "is the only member of cluster")
	for _, server := range i.servers[1:] {
		require.NoError(t, os.RemoveAll(server.dataDir))
	}
	i.startServers(t)
	require.Len(t, strings.Fields(asAdmin(2, "cluster", "members", "-o", "name")), 3)
	require.Regexp(t, off, asAdmin(2, evaluate...), "the kill survives")
	asAdmin(0, append([]string{"env", "unfreeze"}, documented(t, "hoist env unfreeze ")[0]...)...)
	asAdmin(0, "cluster", "restore", backup, "--yes", "--keep-mitigations=false")

	edge, connection := i.edge(asAdmin(0, "token", "create", "--kind", "edge", "-e", "production"))
	application := asAdmin(0, "token", "create", "--kind", "server", "-e", "production")
	edge.start(t)
	edge.run(t, append([]string{"health", "--current", "--wait", "--timeout", "60s"}, connection...)...)
	require.Regexp(t, on, edge.run(t, slices.Concat(evaluate, connection, []string{"--token", application})...), "the backup has no kill")
}
