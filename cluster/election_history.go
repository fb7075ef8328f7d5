package cluster

import (
	"slices"
	"sync"
	"time"
)

// electionWindow is the period that Status.RecentElections covers.
const electionWindow = 10 * time.Minute

// electionHistory records when this server learned of a new leader. The first leader after the start is not counted.
type electionHistory struct {
	mu    sync.Mutex
	term  uint64 // the latest term with a known leader
	times []time.Time
}

// record notes that the given term has a leader.
func (h *electionHistory) record(term uint64, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.term > 0 && term > h.term {
		h.times = append(h.recentLocked(now), now)
	}
	h.term = max(h.term, term)
}

// count returns the number of elections within electionWindow.
func (h *electionHistory) count(now time.Time) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.recentLocked(now))
}

// recentLocked drops the elections before electionWindow and returns the others. h.mu must be held.
func (h *electionHistory) recentLocked(now time.Time) []time.Time {
	h.times = slices.DeleteFunc(h.times, func(at time.Time) bool { return now.Sub(at) > electionWindow })
	return h.times
}
