//go:build unix

package launcher_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/launcher"
)

func TestStart_LogsOutputAndDropsInheritedSettings(t *testing.T) {
	t.Setenv("HOIST_ADDR", "inherited")
	log := filepath.Join(t.TempDir(), "log")
	for _, token := range []string{"first", "second"} {
		cmd := exec.Command("sh", "-c", `cat; echo "[$HOIST_ADDR] [$HOIST_TOKEN]" >&2`)
		cmd.Env = []string{"HOIST_TOKEN=" + token}
		p, err := launcher.Start(cmd, log)
		require.NoError(t, err)
		require.False(t, p.Exited())
		require.NoError(t, p.Stop(time.Minute))
		require.NoError(t, p.Wait(), "it exits when its standard input closes")
		require.NoError(t, p.Signal(syscall.SIGTERM))
	}
	require.Equal(t, "[] [first]\n[] [second]", launcher.LogTail(log, 5))
	require.Equal(t, "[] [second]", launcher.LogTail(log, 1))
}

func TestStop_KillsTheGroupAfterTimeout(t *testing.T) {
	output, childOutput, err := os.Pipe()
	require.NoError(t, err)
	defer output.Close()
	cmd := exec.Command("sh", "-c", "sleep 600 & echo started; wait")
	cmd.Stdout = childOutput
	p, err := launcher.Start(cmd, "")
	require.NoError(t, err)
	require.NoError(t, childOutput.Close())
	require.NoError(t, output.SetReadDeadline(time.Now().Add(time.Minute)))
	require.True(t, bufio.NewScanner(output).Scan())

	require.NoError(t, p.Stop(time.Millisecond))
	require.ErrorContains(t, p.Wait(), "killed")
	_, err = io.ReadAll(output)
	require.NoError(t, err, "the pipe ends only when sleep has exited too")
}
