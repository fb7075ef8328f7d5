//go:build unix

package contract

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/certificate"
)

// crowdProcesses is the number of processes that share the subscribers. In a single one, each garbage collection would stall all of them at
// once, and their reconnections would exhaust its file descriptors.
const crowdProcesses = 10

func TestSlowestKill_TenThousandSubscribers(t *testing.T) { measureCrowds(t, 10_000, "") }

// Each subscriber needs three handshakes, and two cores would spend minutes on those of more subscribers.
func TestSlowestKill_TwoThousandWithTLS(t *testing.T) {
	dir := t.TempDir()
	files, err := certificate.Make(dir, certificate.Subject{Names: []string{"127.0.0.1"}})
	require.NoError(t, err)
	caFile := filepath.Join(dir, certificate.CACertFile)
	measureCrowds(t, 2_000, caFile, "--tls-cert-file", files[0].Cert, "--tls-key-file", files[0].Key)
}

// The subscribers choose their servers at random, so about two thirds have a stream to node-1.
func measureCrowds(t *testing.T, subscribers int, caFile string, serverOptions ...string) {
	skipUnlessExhaustive(t)
	program := filepath.Join(t.TempDir(), "crowd")
	out, err := exec.Command("go", "build", "-o", program, "./crowd").CombinedOutput()
	require.NoError(t, err, "%s", out)
	forEachSingleFault(t, func(t *testing.T, leader, fault string) {
		cluster := startRelayedCluster(t, caFile, serverOptions...)
		s := newScenario(t, sdks[0], cluster.servers[1])
		cluster.openGates(leader)
		var crowds []io.Reader
		for range crowdProcesses {
			crowds = append(crowds, startCrowd(t, program, cluster.addresses(), s.token, caFile, subscribers/crowdProcesses))
		}
		cluster.waitForStreams(2 * subscribers)

		began := s.killDuringFault(cluster, fault)
		var slowest time.Duration
		for _, crowd := range crowds {
			slowest = max(slowest, readTime(t, crowd).Sub(began))
		}
		reportSlowestKill(t, fmt.Sprint(subscribers, " Go subscribers"), slowest, 1500*time.Millisecond)
	})
}

// startCrowd returns the output of a process whose subscribers have all started.
func startCrowd(t *testing.T, program, addresses, token, caFile string, size int) io.Reader {
	cmd := exec.CommandContext(t.Context(), program, "-addr", addresses, "-ca", caFile, "-size", fmt.Sprint(size))
	cmd.Env, cmd.Stderr = []string{"HOIST_TOKEN=" + token, "GOMAXPROCS=1"}, os.Stderr
	_, err := cmd.StdinPipe()
	require.NoError(t, err)
	output, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	readTime(t, output)
	return output
}

func readTime(t *testing.T, crowd io.Reader) time.Time {
	var nanoseconds int64
	_, err := fmt.Fscanln(crowd, &nanoseconds)
	require.NoError(t, err, "a process of subscribers has failed")
	return time.Unix(0, nanoseconds)
}
