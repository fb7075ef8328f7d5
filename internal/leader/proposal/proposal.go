// Package proposal has the limits and the timing that all tasks of the rollout controller share when they write to the log.
package proposal

import (
	"context"
	"errors"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

const (
	// IdleInterval is the maximum time between two passes of the controller. A state change starts a pass earlier.
	IdleInterval = time.Minute
	// RetryDelay is the delay after a rejected or lost proposal.
	RetryDelay = 200 * time.Millisecond
)

// MaxPayloadBytes is the payload budget of one log entry. It leaves headroom below the log's limit of 128 KiB.
const MaxPayloadBytes = 96 << 10

// IsExpectedRejection reports whether an error results from a concurrent change, a shutdown or a full disk. Such errors are not logged,
// because the next pass decides again on the new state, and the cluster has already logged the full disk.
func IsExpectedRejection(err error) bool {
	var e *model.Error
	if !errors.As(err, &e) {
		return errors.Is(err, context.Canceled)
	}
	switch e.Kind {
	case model.KindConflict, model.KindFenced, model.KindIllegal, model.KindState, model.KindFrozen, model.KindReadOnlyDisk:
		return true
	}
	return false
}
