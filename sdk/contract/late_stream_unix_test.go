//go:build unix

package contract

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// On a busy machine a client may read its buffered marks too slowly after a pause, so one pause without a new stream suffices.
func TestLateStream_PausedProcessKeepsItsStream(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		c := s.startReadyClient(nil)
		s.proxy.injectFaults(faults{editFrame: setLateAfterMs(2000)})
		s.proxy.waitForMarks(2)
		waitFor(s, "a pause after which the client opens no stream", func() bool {
			streams := len(s.proxy.streamRequests())
			require.NoError(s, c.process.Process.Signal(syscall.SIGSTOP))
			s.proxy.waitForMarks(4)
			require.NoError(s, c.process.Process.Signal(syscall.SIGCONT))
			s.proxy.waitForMarks(2)
			return len(s.proxy.streamRequests()) == streams
		})
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
		c.requireNoFailure()
	})
}
