package flagcmd

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestShowProgress_PrintsUntilStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stderr hoisttest.SyncBuffer
		stop := showProgress(&command.App{Stderr: &stderr}, "waiting")
		time.Sleep(5 * time.Second)
		stop()
		time.Sleep(time.Minute)
		require.Equal(t, "waiting: 2s\nwaiting: 4s\n", stderr.String())
	})
}

func TestWriteKeys_NamesTheLimitBeforeConnecting(t *testing.T) {
	err := writeKeys(&cobra.Command{Use: "set"}, &command.App{}, nil, "customers", "set", 1_000_001, nil)
	require.ErrorContains(t, err, "a segment lists at most 1000000")
}
