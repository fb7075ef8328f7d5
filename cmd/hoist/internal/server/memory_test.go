package server

import (
	"bytes"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/admission/quota"
)

func TestTuneRuntime_EnvironmentTakesPrecedence(t *testing.T) {
	processors, limit := runtime.GOMAXPROCS(0), debug.SetMemoryLimit(-1)
	t.Cleanup(func() { runtime.GOMAXPROCS(processors); debug.SetMemoryLimit(limit) })
	runtime.GOMAXPROCS(2)
	debug.SetMemoryLimit(123 << 20)
	t.Setenv("GOMAXPROCS", "2")
	t.Setenv("GOMEMLIMIT", "123MiB")
	tuneRuntime(serverGCPercent, nil)
	require.Equal(t, 2, runtime.GOMAXPROCS(0))
	require.Equal(t, int64(123<<20), debug.SetMemoryLimit(-1))
	t.Setenv("GOMAXPROCS", "")
	tuneRuntime(serverGCPercent, nil)
	require.Equal(t, minProcs, runtime.GOMAXPROCS(0))
}

func TestTuneRuntime_SetsALimitAndAQuotaByDefault(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	t.Setenv("GOMEMLIMIT", "off")
	tuneRuntime(serverGCPercent, nil)
	require.Zero(t, quotaForMemory())
	t.Setenv("GOMEMLIMIT", "")
	tuneRuntime(serverGCPercent, nil)
	require.Positive(t, quotaForMemory().Bytes)
}

func TestDefaultMemoryLimit_PrefersTheContainerToTheMachine(t *testing.T) {
	failing := func(err error) memlimit.Provider { return func() (uint64, error) { return 0, err } }
	for name, c := range map[string]struct {
		container memlimit.Provider
		limit     int64
		source    quota.Source
		err       error
	}{
		"container":         {memlimit.Limit(1000), 900, quota.FromContainer, nil},
		"no limit":          {failing(memlimit.ErrNoLimit), 3000, quota.FromMachine, nil},
		"unreadable cgroup": {failing(os.ErrPermission), 3000, quota.FromMachine, os.ErrPermission},
	} {
		limit, source, err := defaultMemoryLimit(c.container, memlimit.Limit(4000))
		require.ErrorIs(t, err, c.err, name)
		require.Equal(t, c.limit, limit, name)
		require.Equal(t, c.source, source, name)
	}
}

func TestLimitCollectionRate_RaisesGOGCForFrequentCollections(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(debug.SetGCPercent(minGCPercent))
	limitCollectionRate(t.Context())
	require.Eventually(t, func() bool {
		runtime.GC()
		percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(percent)
		return percent[0].Value.Uint64() == serverGCPercent
	}, time.Minute, 10*time.Millisecond)
}

// Memory of a large write is released in the first quiet second, and memory that was still in use then is released later.
func TestReleaseIdleMemory_AfterLargeWrite(t *testing.T) {
	percent := debug.SetGCPercent(serverGCPercent)
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	synctest.Test(t, func(t *testing.T) {
		go releaseIdleMemory(t.Context())
		time.Sleep(startupReleaseDelay + 2*time.Second)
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
		time.Sleep(secondReleaseAfter * time.Second)
		synctest.Wait()
		require.Less(t, held(), used-350<<20)
	})
}
