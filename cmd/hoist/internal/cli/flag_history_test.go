package cli

import (
	"testing"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestFlagHistory_RejectsNegativeLimit(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout")
	mustFail(t, failure.ExitFailed, "between 1 and 1000", "flag", "history", "checkout", "--limit=-1")
}
