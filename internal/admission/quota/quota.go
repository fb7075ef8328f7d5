// Package quota limits the size of the state, so that a server can snapshot, load, back up and restore whatever it has accepted. The leader
// applies the limit before it logs a write, so a correction needs no state version.
package quota

import (
	"fmt"
	"math"

	"github.com/dustin/go-humanize"

	"github.com/hoistflags/hoist/internal/format/phrase"
)

const (
	// GoLimitFraction is the part of a container's memory that becomes Go's memory limit. The rest is for memory that Go does not track,
	// such as mapped files.
	GoLimitFraction = 0.9
	// MachineFraction is the part of the machine's memory that becomes Go's memory limit if no limit is set. The rest is also for the
	// operating system and other processes.
	MachineFraction = 0.75

	// fixedMemory is for what fsm.State.Size omits: the full request and audit tables of two states (96 MiB), the process with its newest
	// log entries (24 MiB), 1,000 subscribers (16 MiB), and the garbage collector's headroom.
	fixedMemory = 160 << 20
	// memoryPerByte is the memory for each byte of the state's size. A server that installs a snapshot holds the old and the new state,
	// and needs the rest for decoding and for garbage.
	memoryPerByte = 3

	warningPercent = 80
)

// Source is what determines a quota. The values are part of the protocol between servers.
type Source string

// The sources of a quota.
const (
	FromContainer Source = "container"
	FromMachine   Source = "machine"
	FromGoLimit   Source = "GOMEMLIMIT"
	FromSetting   Source = "state_quota"
)

// Quota is the largest size to which ordinary writes may grow the state. The zero value is no quota.
type Quota struct {
	Bytes  int64  `json:"bytes"`
	Source Source `json:"source"`
	Server string `json:"-"` // the name of the server that has this quota
}

// ForGoLimit returns the bytes of state that fit into Go's memory limit. A limit that is too small for full tables still gets a small
// quota, because such a server works for as long as it has few writes and subscribers.
func ForGoLimit(limit int64) int64 {
	const maxSmallQuota = 20 << 20
	return max((limit-fixedMemory)/memoryPerByte, min(limit/2/memoryPerByte, maxSmallQuota), 1)
}

// GoLimitFor returns the memory limit that a state of the given size needs.
func GoLimitFor(size int64) int64 { return fixedMemory + memoryPerByte*size }

// Smaller returns the quota that admits less, or q if both are equal.
func (q Quota) Smaller(other Quota) Quota {
	if other.Bytes > 0 && (q.Bytes == 0 || other.Bytes < q.Bytes) {
		return other
	}
	return q
}

// Accommodating returns the quota for a server that loads a state of the given size. No operator has chosen a quota that follows from the
// machine's memory, so it yields to a larger state, and leaves it as much to grow as after the first warning.
func (q Quota) Accommodating(size int64) Quota {
	if q.Source == FromMachine && q.IsExceededBy(size) {
		q.Bytes = size * 100 / warningPercent
	}
	return q
}

// IsExceededBy reports whether a state of the given size is above the quota.
func (q Quota) IsExceededBy(size int64) bool { return q.Bytes > 0 && size > q.Bytes }

// IsNear reports whether a state of the given size has reached 80 % of the quota, at which operators are warned.
func (q Quota) IsNear(size int64) bool { return q.Bytes > 0 && size >= q.Bytes/100*warningPercent }

// Remedy returns what to change so that a state of the given size is below the warning threshold.
func (q Quota) Remedy(size int64) string {
	const step = 64 // MiB
	wanted := size/warningPercent*100 + 1<<20
	fraction := GoLimitFraction
	if q.Source == FromMachine {
		fraction = MachineFraction
	}
	container := step * int64(math.Ceil(float64(GoLimitFor(wanted))/fraction/(step<<20)))
	memory := fmt.Sprintf("give every server %d %s", container, phrase.MemoryNeeded)
	switch q.Source {
	case FromSetting:
		return fmt.Sprintf("%s, set state_quota to %dMiB, and restart them one at a time", memory, wanted>>20+1)
	case FromGoLimit:
		return fmt.Sprintf("%s, set GOMEMLIMIT to %dMiB, and restart them one at a time", memory, int64(float64(container)*GoLimitFraction))
	}
	return memory + ", and restart them one at a time"
}

// FormatSize returns a size for messages, such as "39.4 MiB".
func FormatSize(bytes int64) string { return humanize.IBytesN(uint64(max(bytes, 0)), 3) }
