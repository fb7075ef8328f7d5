package client

import (
	"context"
	"errors"
	"fmt"
)

// errReconnect ends a stream because WaitCurrent needs a new one.
var errReconnect = errors.New("reconnecting")

// WaitCurrent returns when a server has confirmed, after the call, that the client has all its changes, and the data is not stale.
// Call it in a process that may have been frozen, such as at the start of a serverless invocation. It opens a new stream, because
// frames on the old one may have waited in a buffer. When ctx ends first, getters continue with the last known flags.
func (c *Client) WaitCurrent(ctx context.Context) error {
	if c == nil {
		return fmt.Errorf("flags are not current: %w", errNilClient)
	}
	if c.offline() {
		return fmt.Errorf("flags are not current: %w", errOffline)
	}
	r := c.replica
	if r == nil {
		return nil
	}
	request := r.confirmRequests.Add(1)
	select {
	case r.reconnect <- struct{}{}:
	default: // a signal is pending
	}
	for {
		now := r.state.Load()
		if r.confirmed.Load() >= request && !c.stale(r.Status()) {
			return nil
		}
		select {
		case <-now.replaced:
		case <-r.done:
			return errors.New("flags are not current: the client is closed")
		case <-ctx.Done():
			return fmt.Errorf("flags are not current: %w", errors.Join(ctx.Err(), r.Status().Err))
		}
	}
}

// reconnectOnRequest cancels a stream when WaitCurrent is called after it was opened. covered is the number of calls before that. It
// starts with the stream's first progress mark, so that frequent calls cannot prevent every confirmation.
func (r *Replica) reconnectOnRequest(ctx context.Context, covered uint64, cancel context.CancelCauseFunc) {
	for r.confirmRequests.Load() == covered {
		select {
		case <-r.reconnect:
		case <-ctx.Done():
			return
		}
	}
	cancel(errReconnect)
}
