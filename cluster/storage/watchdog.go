package storage

import (
	"runtime"
	"sync"
	"time"
)

// watchdog calls onTimeout when an operation takes longer than hangAfter. It counts timer ticks instead of elapsed time, so that a process
// that was stopped or starved of CPU does not blame its disk.
type watchdog struct {
	onTimeout func()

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

func (w *watchdog) tick() {
	runtime.Gosched() // a timer overtakes the goroutines that wait for the CPU, and the watched write may be one of them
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
