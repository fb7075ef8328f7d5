package requesthealth

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A process has crashed if it disappears within maxCrashedLifetime of its start, and stays away for reconnectGrace.
	maxCrashedLifetime = 5 * time.Minute
	reconnectGrace     = 10 * time.Second

	// An application is crashing after crashLoopLength crashes one after another within crashLoopPeriod.
	crashLoopLength = 3
	crashLoopPeriod = 5 * time.Minute

	// CrashMemory is how long a crashing application must then run without a crash. Kubernetes delays a restart by up to five minutes.
	CrashMemory = 10 * time.Minute
)

// Crash is a process that lost its stream without closing its client.
type Crash struct {
	Application          string
	StartedAgo, EndedAgo time.Duration
}

// Counts reports whether the loss may be a crash in an attempt of the given age. The processes that a deployment replaces are older.
func (c Crash) Counts(attemptAge time.Duration) bool {
	return c.StartedAgo <= attemptAge && c.StartedAgo-c.EndedAgo <= maxCrashedLifetime && c.EndedAgo <= CrashMemory
}

// IsUnconfirmed reports whether the process may still reconnect.
func (c Crash) IsUnconfirmed() bool { return c.EndedAgo < reconnectGrace }

// CrashingApplication returns an application that keeps crashing, or "". wasCrashing reports whether an earlier call of this attempt has
// returned the application. Processes that ran at the same time count once, because one event, such as the loss of a host, ends them all.
func CrashingApplication(crashes []Crash, wasCrashing func(application string) bool) string {
	type loop struct {
		length   int
		endedAgo time.Duration // of its last crash
	}
	loops := map[string]loop{}
	oldestFirst := func(a, b Crash) int { return cmp.Compare(b.EndedAgo, a.EndedAgo) }
	for _, c := range slices.SortedFunc(slices.Values(crashes), oldestFirst) {
		if c.IsUnconfirmed() {
			break
		}
		if l := loops[c.Application]; c.EndedAgo <= crashLoopPeriod && (l.length == 0 || c.StartedAgo <= l.endedAgo) {
			loops[c.Application] = loop{l.length + 1, c.EndedAgo}
		}
		if loops[c.Application].length >= crashLoopLength || wasCrashing(c.Application) {
			return c.Application
		}
	}
	return ""
}
