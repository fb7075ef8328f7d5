//go:build unix

package storage

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// A process that was frozen, by SIGSTOP or a live migration, must not report a hung disk when it resumes.
func TestWatchdog_IgnoresStoppedProcess(t *testing.T) {
	if os.Getenv("HOIST_TEST_WRITES") != "" {
		s := &GuardedLog{
			Duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{}, []string{"op"}),
			Fail:     func(err error) { fmt.Println(err) }, Isolate: func() {},
		}
		fmt.Println("writing")
		require.NoError(t, s.writeWatched(opSet, func() error { time.Sleep(hangAfter / 2); return nil }))
		fmt.Println("written")
		return
	}
	child := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	child.Env = append(os.Environ(), "HOIST_TEST_WRITES=1")
	// otherwise the stopped child gets SIGHUP if the shell that started the tests exits
	child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := child.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	var corrupt []string
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		corrupt = append(corrupt, lines.Text())
		if lines.Text() == "writing" {
			require.NoError(t, child.Process.Signal(syscall.SIGSTOP))
			time.Sleep(hangAfter + hangAfter/2) // how long the child stays stopped
			require.NoError(t, child.Process.Signal(syscall.SIGCONT))
		}
	}
	require.NoError(t, child.Wait())
	require.Contains(t, corrupt, "written")
	require.NotContains(t, strings.Join(corrupt, "\n"), "the disk hangs")
}

// In an overloaded server, a write waits for the scheduler after each of its system calls, whereas timers fire on time.
func TestWatchdog_CountsSchedulerPasses_Long(t *testing.T) {
	if os.Getenv("HOIST_TEST_WRITES") == "" {
		child := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
		child.Env = append(os.Environ(), "HOIST_TEST_WRITES=1", "GOMAXPROCS=1")
		out, err := child.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	t.Run("slow write", func(t *testing.T) {
		occupyScheduler(t, 40*time.Millisecond)
		var hasFired atomic.Bool
		watched := startWatchdog(func() { hasFired.Store(true) })
		for range 100 { // the system calls of a large batch
			runtime.Gosched()
		}
		watched.stop()
		require.False(t, hasFired.Load())
	})
	t.Run("hung write", func(t *testing.T) {
		occupyScheduler(t, 4*time.Millisecond)
		fired := make(chan struct{})
		defer startWatchdog(func() { close(fired) }).stop()
		<-fired
	})
}

// occupyScheduler keeps goroutines queued until the test ends, so that each pass through the scheduler takes the given time.
func occupyScheduler(t *testing.T, pass time.Duration) {
	const busyGoroutines = 40
	var busy sync.WaitGroup
	t.Cleanup(busy.Wait)
	for range busyGoroutines {
		busy.Go(func() {
			for ctx := t.Context(); ctx.Err() == nil; runtime.Gosched() {
				for began := time.Now(); time.Since(began) < pass/busyGoroutines; {
					continue
				}
			}
		})
	}
}
