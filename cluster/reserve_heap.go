package cluster

import (
	"os"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"sync/atomic"
	"time"
)

// reservedFor covers the wait for the other servers, the commit, and its delivery to subscribers.
const reservedFor = 5 * time.Second

// reserveHeap leaves the heap with free memory that the operating system has already mapped, and with the next collection as far away as
// possible. Page faults and a collection would otherwise take more than half of the time of a large commit. It reserves nothing, and
// returns false, if that would use more than half of what the memory limit leaves.
func reserveHeap(bytes int) bool {
	runtime.GC() // the reservation reuses existing garbage instead of adding to it
	live := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	runtimemetrics.Read(live)
	if int64(bytes) > (debug.SetMemoryLimit(-1)-int64(live[0].Value.Uint64()))/2 {
		return false
	}

	const chunkBytes = 8 << 10 // one page of the Go heap, so that the gaps between live objects are mapped too
	chunks := make([][]byte, bytes/chunkBytes)
	for i := range chunks {
		chunks[i] = make([]byte, chunkBytes)
		for at := 0; at < chunkBytes; at += os.Getpagesize() {
			chunks[i][at] = 1
		}
	}
	runtime.KeepAlive(chunks)
	runtime.GC()
	raiseGCPercent(int(200 * uint64(bytes) / max(live[0].Value.Uint64(), 1))) // twice, because a collection starts well before its goal
	return true
}

// gcRaised is set while raiseGCPercent is in effect.
var gcRaised atomic.Bool

// raiseGCPercent sets GOGC to at least percent for reservedFor, so that the heap can grow into a reservation without a collection. The
// memory limit still applies.
func raiseGCPercent(percent int) {
	if !gcRaised.CompareAndSwap(false, true) {
		return
	}
	before := debug.SetGCPercent(-1)
	raised := before
	if before >= 0 {
		raised = max(before, percent)
	}
	debug.SetGCPercent(raised)
	time.AfterFunc(reservedFor, func() {
		if current := debug.SetGCPercent(before); current != raised { // the process has chosen a new value meanwhile
			debug.SetGCPercent(current)
		}
		gcRaised.Store(false)
	})
}
