package command

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProgressLine_ShowsOnlyLongWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var terminal strings.Builder
		a := &App{Stderr: &terminal}
		stop := a.progress.start(&terminal, "quick")
		time.Sleep(progressDelay - time.Millisecond)
		stop()
		require.Empty(t, terminal.String())

		stop = a.progress.start(&terminal, "slow")
		stopNested := a.progress.start(&terminal, "nested")
		time.Sleep(2500 * time.Millisecond)
		stopNested()
		a.Notef("note")
		time.Sleep(time.Second)
		stop()
		require.Equal(t, "slow … 2s\r\x1b[Knote\nslow … 3s\r\x1b[K", terminal.String())
	})
}
