package server

import (
	"errors"
	"time"

	"github.com/hoistflags/hoist/transport/limit"
)

// maxSnapshotDelay is how long a snapshot waits for large requests to end.
const maxSnapshotDelay = 10 * time.Second

// claimSnapshotMemory implements cluster.Config.ClaimMemory. A snapshot whose verification does not fit is still written and hashed, which
// takes several copies of its largest record. It therefore reserves all free memory, so that it does not run beside a large request.
func claimSnapshotMemory(memory *limit.Memory) (need func(bytes int64) error, release func()) {
	claim := memory.Claim()
	return func(bytes int64) error {
		err := claim.Need(bytes)
		short, isShort := errors.AsType[*limit.MemoryError](err)
		for deadline := time.Now().Add(maxSnapshotDelay); isShort && time.Now().Before(deadline); {
			if short, isShort = errors.AsType[*limit.MemoryError](claim.Need(short.Free)); isShort && short.Busy() {
				time.Sleep(50 * time.Millisecond)
			}
		}
		return err
	}, claim.Release
}
