package server

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/hoistflags/hoist/internal/admission/quota"
)

// This file tunes the Go runtime. GOGC, GOMEMLIMIT and GOMAXPROCS in the environment take precedence.

// GOGC values. A server with few flags has a small heap, which the default setting would collect many times per second under writes, at a
// tenth of each write's cost. An edge allocates little and often runs with little memory.
const (
	serverGCPercent = 200
	edgeGCPercent   = 50
)

// GOGC is lowered for a large heap, except while it is collected more than once a second. Otherwise a server with many flags would always
// use three times their size.
const (
	minGCPercent     = 40
	garbageAllowance = 48 << 20 // bytes of garbage that are always allowed
)

// loadingBallast is the size of an allocation that is never touched, so it counts as live heap but uses no physical memory. Without it, Go
// would collect several times during the first megabytes of loading and delay the first response.
const loadingBallast = 16 << 20

// minProcs is the minimum GOMAXPROCS, even on a smaller machine, where the OS then time-slices the threads. With only two, two busy
// goroutines would block an evaluation until Go's scheduler preempts one, after 10 ms or more.
const minProcs = 4

// tuneRuntime configures the runtime for serving. Call it before loading any data.
func tuneRuntime(gcPercent int, log *slog.Logger) {
	setGCPercent(gcPercent)
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) < minProcs {
		runtime.GOMAXPROCS(minProcs)
	}
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	limit, _, err := defaultMemoryLimit(memlimit.FromCgroup, memlimit.FromSystem)
	if err != nil && log != nil {
		log.Warn("cannot read how much memory is available; set GOMEMLIMIT", "error", err)
	}
	if limit > 0 {
		debug.SetMemoryLimit(limit)
	}
}

// LimitMemoryToContainer makes any command collect garbage before its container's memory runs out. It does nothing if that is not known.
func LimitMemoryToContainer() {
	noMachine := func() (uint64, error) { return 0, nil }
	if limit, _, _ := defaultMemoryLimit(memlimit.FromCgroup, noMachine); limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
}

// defaultMemoryLimit derives Go's memory limit from the container's memory, or else from the machine's. It returns 0 if both are unknown.
// With an error about the container, it still returns the limit for the machine.
func defaultMemoryLimit(container, machine memlimit.Provider) (limit int64, source quota.Source, err error) {
	bytes, err := container()
	switch {
	case err == nil:
		return int64(min(float64(bytes)*quota.GoLimitFraction, math.MaxInt64/2)), quota.FromContainer, nil
	case errors.Is(err, memlimit.ErrNoLimit), errors.Is(err, memlimit.ErrNoCgroup), errors.Is(err, memlimit.ErrCgroupsNotSupported):
		err = nil
	}
	bytes, machineErr := machine()
	return int64(float64(bytes) * quota.MachineFraction), quota.FromMachine, errors.Join(err, machineErr)
}

// goMemoryLimit returns Go's memory limit in bytes, or 0 if there is none.
func goMemoryLimit() int64 {
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 {
		return limit
	}
	return 0
}

// quotaForMemory returns the state quota that follows from Go's memory limit.
func quotaForMemory() quota.Quota {
	limit := goMemoryLimit()
	switch {
	case limit == 0:
		return quota.Quota{}
	case os.Getenv("GOMEMLIMIT") != "":
		return quota.Quota{Bytes: quota.ForGoLimit(limit), Source: quota.FromGoLimit}
	}
	_, source, _ := defaultMemoryLimit(memlimit.FromCgroup, memlimit.FromSystem) // tuneRuntime has logged the error
	return quota.Quota{Bytes: quota.ForGoLimit(limit), Source: source}
}

// setGCPercent sets GOGC unless it is set in the environment.
func setGCPercent(percent int) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

const (
	// startupReleaseDelay is how long after startup a server releases the memory used to decode its state. Doing so immediately would slow
	// the first responses, and the node is still doing background work, such as loading a large archive.
	startupReleaseDelay = 3 * time.Second
	// A second with less allocation than this counts as quiet. Evaluations allocate almost nothing.
	quietBytes = 16 << 20
	// The archive and snapshots retain a large write for a few seconds while allocating too little to be detected, so memory is released
	// again.
	secondReleaseAfter = 4 // quiet seconds
	// A heap that has grown less than this is kept until the second release, because the next burst of small writes would map it again.
	largeGrowth = 2 * garbageAllowance
)

// releaseIdleMemory returns unused memory to the OS after loading and after each large write, until ctx ends. It does so in the first quiet
// second and again shortly afterwards. Go would otherwise keep the memory for minutes.
func releaseIdleMemory(ctx context.Context) {
	wait := time.NewTimer(startupReleaseDelay)
	defer wait.Stop()
	var before, released heapUsage // a second ago, and after the last release
	quiet := 0                     // consecutive quiet seconds
	for {
		select {
		case <-ctx.Done():
			return
		case <-wait.C:
		}
		wait.Reset(time.Second)
		now := memoryInUse()
		if quiet++; before.allocated == 0 || now.allocated-before.allocated >= quietBytes {
			quiet = 0
		}
		before = now
		if quiet == 1 && (released.mapped == 0 || now.mapped >= released.mapped+largeGrowth) || quiet == secondReleaseAfter {
			debug.FreeOSMemory()
			released = memoryInUse()
			live := max(released.live, 1)
			setGCPercent(int(min(serverGCPercent, max(minGCPercent, 100*garbageAllowance/live))))
		}
	}
}

// limitCollectionRate raises GOGC whenever two collections are less than a second apart, until ctx ends. Each collection marks the whole
// state, so they would otherwise take a quarter of the time of a large request. releaseIdleMemory lowers GOGC again.
func limitCollectionRate(ctx context.Context) {
	var afterCollection func(previous time.Time)
	afterCollection = func(previous time.Time) {
		if ctx.Err() != nil {
			return
		}
		if time.Since(previous) < time.Second {
			setGCPercent(serverGCPercent)
		}
		runtime.AddCleanup(new(*byte), afterCollection, time.Now())
	}
	afterCollection(time.Time{})
}

// heapUsage holds heap statistics in bytes.
type heapUsage struct {
	allocated uint64 // cumulative since process start
	live      uint64 // at the last collection
	mapped    uint64 // objects, including garbage, and free memory that was not released
}

func memoryInUse() heapUsage {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"}}
	metrics.Read(samples)
	return heapUsage{allocated: samples[0].Value.Uint64(), live: samples[1].Value.Uint64(),
		mapped: samples[2].Value.Uint64() + samples[3].Value.Uint64()}
}
