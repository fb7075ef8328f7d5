package chaos_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// performOp performs one operation on one node, with a deadline.
func performOp(t *testing.T, w *chaos.Processes, node string, in chaos.Input, request string) chaos.Op {
	t.Helper()
	in.Environment = chaos.Registers
	op := chaos.Op{Input: in, Request: request}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	w.Client(node).Do(ctx, &op)
	return op
}

// writeUntilSuccess retries a write under one request ID until it succeeds, and returns the elapsed time.
func writeUntilSuccess(t *testing.T, w *chaos.Processes, node, request string, limit time.Duration) time.Duration {
	t.Helper()
	began := time.Now()
	for {
		op := performOp(t, w, node, chaos.Input{Kind: chaos.Put, Key: "w", Value: request}, request)
		if op.Outcome == chaos.OK {
			return time.Since(began)
		}
		require.Less(t, time.Since(began), limit, "no write: %s %s", op.Result.Code, op.Result.Detail)
		time.Sleep(10 * time.Millisecond)
	}
}

func waitForLeader(t *testing.T, w *chaos.Processes) string {
	t.Helper()
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		if l := w.Leader(); l != "" {
			return l
		}
		require.Less(t, time.Since(began), 30*time.Second, "there is no leader")
	}
}

func anotherNode(w *chaos.Processes, node string) string {
	for _, n := range w.Nodes() {
		if n != node {
			return n
		}
	}
	return ""
}

// transferLeadershipTo makes a node the leader.
func transferLeadershipTo(t *testing.T, w *chaos.Processes, node string) {
	t.Helper()
	for began := time.Now(); w.Leader() != node; time.Sleep(100 * time.Millisecond) {
		require.Less(t, time.Since(began), 30*time.Second, "%s does not lead", node)
		if l := w.Leader(); l != "" && l != node {
			// retried
			_, _ = hoistv1connect.NewClusterServiceClient(w.HTTP(0), w.Address(l)).Transfer(t.Context(), &hoistv1.TransferRequest{To: node})
		}
	}
}

// countExits counts how often a node's process exited with the given code.
func countExits(h *chaos.History, node string, code int) (count int) {
	for _, m := range h.Marks() {
		if m.What == chaos.MarkExit && m.Node == node && m.Text == fmt.Sprint("exit status ", code) {
			count++
		}
	}
	return count
}

// injectSyncFault makes the syncs of a running process fail or hang, until the returned function is called.
func injectSyncFault(t *testing.T, pid int, inject string) (stop func()) {
	t.Helper()
	path, err := exec.LookPath("strace")
	if err != nil {
		t.Skip("there is no strace here, which makes syncs fail")
	}
	c := exec.Command(path, "-f", "-qq", "-o", "/dev/null", "-p", fmt.Sprint(pid),
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:"+inject)
	require.NoError(t, c.Start())
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		if allThreadsTraced(t, pid) {
			break
		}
		require.Less(t, time.Since(began), 10*time.Second, "strace did not attach")
	}
	return func() {
		_ = c.Process.Kill() // it exits with the traced process
		_ = c.Wait()
	}
}

// allThreadsTraced reports whether the tracer has attached to every thread of a process.
func allThreadsTraced(t *testing.T, pid int) bool {
	tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	require.NoError(t, err)
	for _, task := range tasks {
		data, err := os.ReadFile(task)
		if err == nil && strings.Contains(string(data), "TracerPid:\t0\n") {
			return false
		}
	}
	return len(tasks) > 0
}

// The limits allow for a busy machine. TestDisk_FailsOverAndFailsNodeWithinThreeSeconds asserts the documented times in virtual time.
func TestDiskFailure_ReplacesLeaderAndEndsItsProcess_Long(t *testing.T) {
	path := hoistBinary(t)
	for name, inject := range map[string]string{"it hangs": "delay_enter=8000000", "it fails": "error=EIO"} {
		t.Run(name, func(t *testing.T) {
			h := chaos.NewHistory(time.Now())
			w := startProcessCluster(t, h, chaos.ProcessConfig{Binary: path})
			leader := waitForLeader(t, w)
			stop := injectSyncFault(t, w.Pid(leader), inject)
			defer stop()
			injected := time.Now()
			took := writeUntilSuccess(t, w, anotherNode(w, leader), "through-another", 15*time.Second)
			t.Logf("the next write was acknowledged after %v", took)
			require.Less(t, took, 5*time.Second, "three, and two for a busy machine")
			require.NotEqual(t, leader, waitForLeader(t, w))
			for began := time.Now(); countExits(h, leader, 70) == 0; time.Sleep(50 * time.Millisecond) {
				require.Less(t, time.Since(began), 30*time.Second, "the process with the broken disk must end with 70")
				writeUntilSuccess(t, w, anotherNode(w, leader), fmt.Sprint("more-", began.UnixNano()), 10*time.Second)
			}
			t.Logf("the process had exited after %v", time.Since(injected))
			stop()
			writeUntilSuccess(t, w, leader, "through-the-victim", 30*time.Second)
		})
	}
}

func readyzStatus(t *testing.T, w *chaos.Processes, node string) int {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, w.Address(node)+"/readyz", nil)
	require.NoError(t, err)
	response, err := w.HTTP(0).Do(request)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	return response.StatusCode
}

// mountSmallDisk mounts a tmpfs until the test ends, or skips the test.
func mountSmallDisk(t *testing.T, size string) string {
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size="+size); err != nil {
		t.Skipf("a small file system cannot be mounted here: %v", err)
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	return disk
}

// fillDisk extends the file "filler" until only the given number of bytes is free.
func fillDisk(t *testing.T, disk string, leave uint64) {
	var s syscall.Statfs_t
	require.NoError(t, syscall.Statfs(disk, &s))
	free := s.Bavail * uint64(s.Bsize)
	require.GreaterOrEqual(t, free, leave)
	f, err := os.OpenFile(filepath.Join(disk, "filler"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(t, err)
	_, _ = f.Write(make([]byte, free-leave)) // a partial write is fine
	require.NoError(t, f.Close())
}

func TestFullDisk_LeaderStepsDownAndRecovers_Long(t *testing.T) {
	path := hoistBinary(t)
	disk := mountSmallDisk(t, "96m")
	h := chaos.NewHistory(time.Now())
	w := startProcessCluster(t, h, chaos.ProcessConfig{Binary: path, Data: func(node string) string {
		if node == "n1" {
			return filepath.Join(disk, "data")
		}
		return ""
	}})
	transferLeadershipTo(t, w, "n1")
	fillDisk(t, disk, 4<<20)
	for began := time.Now(); w.Leader() == "n1" || w.Leader() == ""; time.Sleep(50 * time.Millisecond) {
		require.Less(t, time.Since(began), 10*time.Second, "a node with a full disk must hand leadership on")
	}
	writeUntilSuccess(t, w, "n2", "while-n1-is-almost-full", 10*time.Second)
	s, err := hoistv1connect.NewClusterServiceClient(w.HTTP(0), w.Address("n1")).Status(t.Context(), &hoistv1.ClusterStatusRequest{})
	require.NoError(t, err)
	full := map[string]bool{}
	for _, m := range s.GetMembers() {
		full[m.GetName()] = m.GetDiskFull()
	}
	require.True(t, full["n1"], "and say so")
	fillDisk(t, disk, 0)
	for i := range 20 {
		writeUntilSuccess(t, w, "n2", fmt.Sprint("while-n1-is-full-", i), 10*time.Second)
	}
	require.Equal(t, chaos.OK, performOp(t, w, "n1", chaos.Input{Kind: chaos.Stale, Key: "w"}, "").Outcome, "evaluations continue")
	// Entries fit into the pages that the log has allocated, so it takes more writes until an append fails.
	large := strings.Repeat("x", 32<<10)
	for i := 0; readyzStatus(t, w, "n1") == http.StatusOK; i++ {
		require.Less(t, i, 2000, "a server that misses writes must not be ready")
		performOp(t, w, "n2", chaos.Input{Kind: chaos.Put, Key: "w", Value: fmt.Sprint(i, large)}, fmt.Sprint("large-", i))
		fillDisk(t, disk, 0) // takes the space of the ballast
	}
	require.Equal(t, http.StatusOK, readyzStatus(t, w, "n2"))
	require.NoError(t, os.Remove(filepath.Join(disk, "filler")))
	transferLeadershipTo(t, w, "n1")
	writeUntilSuccess(t, w, "n1", "after", 20*time.Second)
	require.Equal(t, http.StatusOK, readyzStatus(t, w, "n1"))
	for _, m := range h.Marks() {
		require.NotEqual(t, chaos.MarkExit, m.What, "no process may end for want of space: %s", m.Text)
	}
}

func TestRestart_AllAddressesChange_Long(t *testing.T) {
	t.Parallel()
	h := chaos.NewHistory(time.Now())
	w := startProcessCluster(t, h, chaos.ProcessConfig{Binary: hoistBinary(t)})
	writeUntilSuccess(t, w, "n1", "before", 10*time.Second)
	for _, n := range w.Nodes() {
		require.NoError(t, w.Crash(n))
	}
	require.NoError(t, w.MoveAll())
	w.Heal()
	took := writeUntilSuccess(t, w, "n2", "after", 30*time.Second)
	t.Logf("the next write was acknowledged after %v", took)
	require.Eventually(t, func() bool {
		return performOp(t, w, "n3", chaos.Input{Kind: chaos.Read, Key: "w"}, "").Result.Value == "after"
	}, time.Minute, 50*time.Millisecond)
}

// All processes are killed immediately after the flag's kill was served, and only one restarts.
func TestRestart_KeepsKillWithoutQuorum_Long(t *testing.T) {
	t.Parallel()
	h := chaos.NewHistory(time.Now())
	w := startProcessCluster(t, h, chaos.ProcessConfig{Binary: hoistBinary(t)})
	for round, survivor := range w.Nodes() {
		waitForLeader(t, w)
		writeUntilSuccess(t, w, survivor, fmt.Sprint("on-", round), 10*time.Second)
		require.Eventually(t, func() bool {
			return performOp(t, w, survivor, chaos.Input{Kind: chaos.Kill, Key: "w"}, fmt.Sprint("kill-", round)).Outcome == chaos.OK
		}, time.Minute, 10*time.Millisecond)
		seen := performOp(t, w, survivor, chaos.Input{Kind: chaos.Stale, Key: "w"}, "")
		require.True(t, seen.Result.Killed)
		for _, n := range w.Nodes() {
			require.NoError(t, w.Crash(n))
		}
		require.NoError(t, w.Restart(survivor))
		var again chaos.Op
		require.Eventually(t, func() bool {
			again = performOp(t, w, survivor, chaos.Input{Kind: chaos.Stale, Key: "w"}, "")
			return again.Outcome == chaos.OK
		}, time.Minute, 10*time.Millisecond)
		require.True(t, again.Result.Killed,
			"round %d: the kill at revision %d is undone at revision %d", round, seen.Revision, again.Revision)
		require.GreaterOrEqual(t, again.Revision, seen.Revision)
		w.Heal()
		require.Eventually(t, func() bool {
			return performOp(t, w, survivor, chaos.Input{Kind: chaos.Unkill, Key: "w"}, fmt.Sprint("unkill-", round)).Outcome == chaos.OK
		}, time.Minute, 50*time.Millisecond)
	}
}

// A leader that was suspended during an election briefly believes that it still leads. It must not acknowledge a write that is then lost,
// or serve a stale linearizable read.
func TestResumedLeader_LosesNoWrite_Long(t *testing.T) {
	t.Parallel()
	h := chaos.NewHistory(time.Now())
	w := startProcessCluster(t, h, chaos.ProcessConfig{Binary: hoistBinary(t)})
	leader := waitForLeader(t, w)
	writeUntilSuccess(t, w, leader, "before", 10*time.Second)
	require.NoError(t, w.Pause(leader))
	took := writeUntilSuccess(t, w, anotherNode(w, leader), "meanwhile", 15*time.Second)
	t.Logf("the next write was acknowledged after %v", took)

	responses := make(chan chaos.Op, 20)
	for i := range 10 { // queued at its API when it resumes
		go func() {
			responses <- performOp(t, w, leader, chaos.Input{Kind: chaos.Read, Key: "w"}, "")
			responses <- performOp(t, w, leader, chaos.Input{Kind: chaos.Put, Key: "p", Value: fmt.Sprint(i)}, fmt.Sprint("stale-", i))
		}()
	}
	time.Sleep(300 * time.Millisecond)
	require.NoError(t, w.Resume(leader))
	var acknowledged []uint64
	for range 20 {
		op := <-responses
		switch {
		case op.Outcome != chaos.OK:
		case op.Input.Kind == chaos.Read:
			require.Equal(t, "meanwhile", op.Result.Value, "a linearizable read at revision %d is stale", op.Revision)
		default:
			acknowledged = append(acknowledged, op.Revision)
		}
	}
	require.Empty(t, chaos.Settle(w, h))
	require.NoError(t, w.Finish())
	inLog := map[uint64]bool{}
	for _, e := range w.Dump().Entries {
		inLog[e.Index] = true
	}
	for _, revision := range acknowledged {
		require.True(t, inLog[revision], "the write acknowledged at %d is not in the log", revision)
	}
}
