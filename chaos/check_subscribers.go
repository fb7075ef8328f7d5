package chaos

import (
	"maps"
	"slices"
	"time"
)

// adoptWithin is how long after a disk rollback every subscriber must be current again. Their longest backoff is 30 s.
const adoptWithin = 40 * time.Second

// lastRollback returns when the disks were last rolled back, or 0.
func lastRollback(h *History) (at int64) {
	for _, m := range h.Marks() {
		if m.What == MarkRollback {
			at = m.At
		}
	}
	return at
}

// checkCurrent verifies that a subscriber that reports itself current equals the server. It must hold the content that the log defines for
// its revision, and every write that was acknowledged before the time it reports.
func checkCurrent(e Evidence, r *replayed) (out []Violation) {
	rollback := lastRollback(e.History)
	// Writes from before a rollback may be gone.
	newest := newestKnown(slices.DeleteFunc(slices.Clone(e.History.Ops()), func(op Op) bool { return op.Call < rollback }))
	current := map[int]bool{}
	for _, f := range e.History.Frames() {
		current[f.Client] = current[f.Client] || f.KnownAt > rollback
		if f.KnownAt <= rollback {
			continue
		}
		if acknowledged := newest(f.KnownAt-int64(maxMessageDelay), f.Epoch); f.Revision < acknowledged {
			out = append(out, newViolation(CurrentSubscribers, f.At,
				"subscriber %d reports itself current at revision %d, but revision %d was acknowledged earlier",
				f.Client, f.Revision, acknowledged))
		}
		// Without a rollback, checkFrames compares the content of every frame.
		if want := r.digests[envRevision{f.Environment, f.Revision}]; rollback > 0 &&
			want != f.Digest && (want != "" || len(e.Dump.Nodes) > 0) {
			out = append(out, newViolation(CurrentSubscribers, f.At,
				"subscriber %d of %s reports itself current at revision %d, but the servers have other content there",
				f.Client, f.Environment, f.Revision))
		}
	}
	if end := lastTimestamp(e.History); rollback > 0 && end-rollback > int64(adoptWithin) {
		for _, client := range slices.Sorted(maps.Keys(current)) {
			if !current[client] {
				out = append(out,
					newViolation(Recovery, end, "subscriber %d is not current %s after the disks were rolled back", client, adoptWithin))
			}
		}
	}
	return out
}
