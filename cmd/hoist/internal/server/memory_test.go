package server

import (
	"bytes"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTuningLeavesTheLastWordToTheEnvironment(t *testing.T) {
	processors, limit := runtime.GOMAXPROCS(0), debug.SetMemoryLimit(-1)
	t.Cleanup(func() { runtime.GOMAXPROCS(processors); debug.SetMemoryLimit(limit) })
	runtime.GOMAXPROCS(2)
	debug.SetMemoryLimit(123 << 20)
	t.Setenv("GOMAXPROCS", "2")
	t.Setenv("GOMEMLIMIT", "123MiB")
	tune(serverGarbage, nil)
	require.Equal(t, 2, runtime.GOMAXPROCS(0))
	require.Equal(t, int64(123<<20), debug.SetMemoryLimit(-1))
	t.Setenv("GOMAXPROCS", "")
	tune(serverGarbage, nil)
	require.Equal(t, leastProcessors, runtime.GOMAXPROCS(0))
}

// What a large write leaves behind is returned in the first quiet second after it, and so is what was still in use then.
func TestMemoryIsReturned(t *testing.T) {
	percent := debug.SetGCPercent(serverGarbage)
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	synctest.Test(t, func(t *testing.T) {
		go tidy(t.Context())
		time.Sleep(settling + 2*time.Second)
		synctest.Wait()
		held := func() uint64 {
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			return m.HeapSys - m.HeapReleased
		}
		large, lingers := bytes.Repeat([]byte{1}, 200<<20), bytes.Repeat([]byte{1}, 200<<20)
		used := held()
		runtime.KeepAlive(large)
		require.Greater(t, used, uint64(400<<20))
		time.Sleep(2500 * time.Millisecond)
		synctest.Wait()
		require.Less(t, held(), used-150<<20)
		runtime.KeepAlive(lingers)
		time.Sleep(lingering * time.Second)
		synctest.Wait()
		require.Less(t, held(), used-350<<20)
	})
}
