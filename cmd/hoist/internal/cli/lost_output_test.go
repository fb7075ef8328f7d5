package cli

import (
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

type failingWriter struct{ err error }

func (w failingWriter) Write([]byte) (int, error) { return 0, w.err }

func TestCommands_FailIfOutputIsLost(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta")
	for _, line := range []string{
		"token create --kind server", "flag list", "audit list -o json", "flag kill beta", "diff " + shopExampleDir, "flag --help",
	} {
		var stderr strings.Builder
		code := hoisttest.RunProgram(t.Context(), t, strings.Fields(line), failingWriter{syscall.ENOSPC}, &stderr)
		assert.Equal(t, failure.ExitFailed, code, line)
		assert.Contains(t, stderr.String(), "the command has run, but its output is lost", line)
	}
	assert.Zero(t, hoisttest.RunProgram(t.Context(), t, []string{"flag", "list"}, failingWriter{syscall.EPIPE}, io.Discard))
}
