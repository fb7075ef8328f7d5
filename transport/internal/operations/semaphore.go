package operations

import (
	"context"
)

// Semaphore limits the number of concurrent holders to its capacity.
type Semaphore chan struct{}

// acquire blocks until a slot is free or ctx ends.
func (s Semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s Semaphore) release() { <-s }
