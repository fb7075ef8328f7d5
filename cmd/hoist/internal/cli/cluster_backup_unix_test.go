//go:build unix

package cli

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestClusterBackup_UsesStandardStreams(t *testing.T) {
	startDevServer(t)
	backup := runHoist(t, "cluster", "backup", "-")
	require.Contains(t, backup.Stderr, fmt.Sprintf("sha256 %x\n", sha256.Sum256([]byte(backup.Stdout))))
	mustRun(t, "flag", "create", "lost")
	typeOnStdin(t, backup.Stdout[:len(backup.Stdout)-1])
	mustFail(t, failure.ExitFailed, "standard input: the backup was truncated", "cluster", "restore", "-", "--yes")
	typeOnStdin(t, backup.Stdout)
	mustFail(t, failure.ExitUsage, "add --dry-run or --yes", "cluster", "restore", "-")
	mustRun(t, "cluster", "restore", "-", "--yes")
	mustFail(t, failure.ExitNotFound, "lost", "flag", "get", "lost")
}

func TestClusterBackup_ReplacesOnlyRegularFiles(t *testing.T) {
	startDevServer(t)
	requireBackup := func(data []byte, err error) {
		t.Helper()
		require.NoError(t, err)
		_, _, err = cluster.ReadBackup(data)
		require.NoError(t, err)
	}
	dir := t.TempDir()
	link, target, pipe := filepath.Join(dir, "link"), filepath.Join(dir, "target"), filepath.Join(dir, "pipe")
	require.NoError(t, os.Symlink("target", link))
	for range 2 { // at first, the target does not exist
		mustRun(t, "cluster", "backup", link)
		requireBackup(os.ReadFile(target))
		require.NoError(t, os.Truncate(target, 0))
	}

	stdoutLink := filepath.Join(dir, "stdout") // like /dev/stdout, which a failing test must not replace
	require.NoError(t, os.Symlink("/dev/fd/1", stdoutLink))
	child := exec.CommandContext(t.Context(), os.Args[0], "cluster", "backup", stdoutLink)
	child.Env = hoisttest.Variables(t).Environ()
	requireBackup(child.Output())

	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	reader, err := os.OpenFile(pipe, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	require.NoError(t, err)
	defer reader.Close()
	mustRun(t, "cluster", "backup", pipe) // the backup fits into the pipe's buffer
	requireBackup(io.ReadAll(reader))
}
