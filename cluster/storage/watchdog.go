package storage

import (
	"runtime"
	"sync"
	"time"
)

const (
	passesPerTick = 32   // scheduler passes; all ticks together need more of them than any write
	bytesPerPass  = 4096 // a write allocates about one page for each system call
)

// watchdog calls onTimeout when an operation takes longer than hangAfter. It counts ticks instead of elapsed time, and each tick waits for
// the CPU as a write does, so that a process that was stopped or starved of CPU does not blame its disk.
type watchdog struct {
	onTimeout func()
	page      []byte // only keeps the allocations of awaitCPU on the heap

	mu    sync.Mutex
	ticks int // ticks left until onTimeout; 0 once fired or stopped
	timer *time.Timer
}

// startWatchdog starts a watchdog. onTimeout is never called after stop returns.
func startWatchdog(onTimeout func()) *watchdog {
	w := &watchdog{onTimeout: onTimeout, ticks: hangTicks}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(hangAfter/hangTicks, w.tick)
	return w
}

// awaitCPU repeats what delays a write on a working disk: it queues for the scheduler after each system call, and an allocation waits for
// a garbage collector that lags. Timers are subject to neither. With CPU time to spare, this takes microseconds.
func (w *watchdog) awaitCPU() {
	for range passesPerTick {
		w.page = make([]byte, bytesPerPass)
		runtime.Gosched()
	}
}

func (w *watchdog) tick() {
	w.awaitCPU()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ticks == 0 {
		return
	}
	w.ticks--
	if w.ticks == 0 {
		w.onTimeout()
		return
	}
	w.timer.Reset(hangAfter / hangTicks)
}

func (w *watchdog) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ticks = 0
	w.timer.Stop()
}
