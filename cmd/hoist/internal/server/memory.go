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
)

// What this process asks of Go's runtime. Who sets GOGC, GOMEMLIMIT or GOMAXPROCS has the last word.

// GOGC: how much garbage may gather, in percent of the live heap, before it is collected. A server with few flags has a small heap, which
// Go would otherwise collect many times a second under writes; that was a tenth of a write's cost. An edge makes little garbage, and
// often runs where memory is scarce.
const (
	serverGarbage = 200
	edgeGarbage   = 50
)

// A large heap may hold less garbage than itself, or a server with many flags would take three times their memory.
const (
	leastGarbage = 40
	garbageRoom  = 48 << 20 // bytes of garbage that any server may have
)

// loadingFloor is the size of an allocation that is never touched, so it takes no real memory, but counts as live heap. Without it, Go
// would collect several times while the heap grows through its first megabytes, and delay the first answer.
const loadingFloor = 16 << 20

// leastProcessors is how many goroutines run at once at least, also on a smaller machine, where the system then divides the time. With two,
// two busy goroutines keep an evaluation waiting until Go's scheduler interrupts one of them, after 10 ms or more.
const leastProcessors = 4

// memoryShare is the part of a container's memory that Go may plan with. The rest is for what Go does not count, such as files in memory.
const memoryShare = 0.9

// tune prepares the runtime for serving. It comes before any data is read.
func tune(garbage int, log *slog.Logger) {
	collect(garbage)
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) < leastProcessors {
		runtime.GOMAXPROCS(leastProcessors)
	}
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	limit, err := memlimit.FromCgroup()
	switch {
	case err == nil:
		debug.SetMemoryLimit(int64(min(float64(limit)*memoryShare, math.MaxInt64/2)))
	case errors.Is(err, memlimit.ErrNoLimit), errors.Is(err, memlimit.ErrNoCgroup), errors.Is(err, memlimit.ErrCgroupsNotSupported):
	case log != nil:
		log.Warn("cannot read how much memory this server may use; set GOMEMLIMIT if it is limited", "error", err)
	}
}

// collect sets GOGC, unless the environment does.
func collect(percent int) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

const (
	// settling is how long after its start a server gives back the memory that decoding its state took. At once, that would slow the first
	// answers; and until then the node still reads and writes what no evaluation needs, such as an archive of many rows.
	settling = 3 * time.Second
	// A second in which less is allocated is quiet. Evaluations allocate next to nothing.
	quietBytes = 16 << 20
	// The archive and a snapshot hold on to a large write for some seconds, and allocate too little to be noticed.
	lingering = 4 // quiet seconds
)

// tidy returns to the system what loading and each large write left behind, in the first quiet second after it and once more a little
// later, until ctx ends. Go would keep it for minutes.
func tidy(ctx context.Context) {
	wait := time.NewTimer(settling)
	defer wait.Stop()
	var before usage
	quiet := 0 // seconds in a row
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
		if quiet == 1 || quiet == lingering {
			debug.FreeOSMemory()
			live := max(memoryInUse().live, 1)
			collect(int(min(serverGarbage, max(leastGarbage, 100*garbageRoom/live))))
		}
	}
}

// usage is about the heap, in bytes.
type usage struct {
	allocated uint64 // since the process began
	live      uint64 // at the last collection
}

func memoryInUse() usage {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return usage{allocated: samples[0].Value.Uint64(), live: samples[1].Value.Uint64()}
}
