package cluster

import (
	"os"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
)

// reserveHeap leaves the heap with free memory that the operating system has already mapped, and with the next collection as far away as
// possible. Page faults and a collection would otherwise take more than half of the time of a large commit. It returns the reserved bytes,
// which are fewer than wanted if that would use more than half of what the memory limit leaves.
func reserveHeap(wanted int) int {
	runtime.GC() // the reservation reuses existing garbage instead of adding to it
	live := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	runtimemetrics.Read(live)
	available := max(debug.SetMemoryLimit(-1)-int64(live[0].Value.Uint64()), 0)

	const chunkBytes = 8 << 10 // one page of the Go heap, so that the gaps between live objects are mapped too
	chunks := make([][]byte, min(int64(wanted), available/2)/chunkBytes)
	for i := range chunks {
		chunks[i] = make([]byte, chunkBytes)
		for at := 0; at < chunkBytes; at += os.Getpagesize() {
			chunks[i][at] = 1
		}
	}
	reserved := len(chunks) * chunkBytes
	runtime.KeepAlive(chunks)
	runtime.GC()
	return reserved
}
