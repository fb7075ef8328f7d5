// This file reconnects the streams of long-running commands when their server restarts.

package command

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// FollowRollout calls handle with the current rollout and after each change, until handle returns false, the rollout ends, or ctx ends. It
// reconnects if the server becomes unavailable; the rollout is replicated, so no state is lost. reached means that the server has already
// responded to the caller.
func (a *App) FollowRollout(ctx context.Context, n *remote.Node, id string, reached bool, handle func(*hoistv1.Rollout) bool) error {
	return Streamed(ctx, a, n, reached, func(ctx context.Context) (*connect.ServerStreamForClient[hoistv1.WatchRolloutResponse], error) {
		return n.Rollouts.Watch(ctx, &hoistv1.WatchRolloutRequest{Environment: n.Environment, Id: id})
	}, func(m *hoistv1.WatchRolloutResponse) (bool, error) {
		return handle(m.GetRollout()) && m.GetRollout().GetEndedAt() == nil, nil
	})
}

// Bounds of the backoff between attempts to reach an unavailable server.
const (
	FirstPause   = 200 * time.Millisecond
	longestPause = 3 * time.Second
)

// Streamed passes every message of a stream to handle, until handle returns false or ctx ends. After a transient error of the stream or of
// handle, it calls open again, which must resume at the right position.
//
// If the server has never responded, Streamed fails immediately, because a wrong address is more likely than an outage. reached means that
// the server has already responded to the caller.
func Streamed[M any](ctx context.Context, a *App, n *remote.Node, reached bool,
	open func(context.Context) (*connect.ServerStreamForClient[M], error), handle func(*M) (more bool, err error),
) error {
	outage := Outage{App: a, Node: n, Responded: reached}
	for {
		done, err := receiveMonitored(ctx, &outage, open, handle)
		if done {
			return nil
		}
		if errors.Is(err, remote.ErrServerReplaced) {
			n.CloseIdleConnections()
			continue
		}
		if err := outage.Wait(ctx, err); err != nil {
			return err
		}
	}
}

// receiveMonitored passes the messages of one stream to handle, and reports whether handle needs no more. From the first message on, it
// also ends the stream for the reasons of remote.Node.Monitor, or because its server is stale.
func receiveMonitored[M any](ctx context.Context, outage *Outage,
	open func(context.Context) (*connect.ServerStreamForClient[M], error), handle func(*M) (more bool, err error),
) (done bool, err error) {
	var monitor sync.WaitGroup
	defer monitor.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stream, err := open(ctx)
	if err != nil {
		return false, err
	}
	defer func() { _ = stream.Close() }() // its result is already known
	for first := true; stream.Receive(); first = false {
		if first {
			monitor.Go(func() { cancel(outage.Node.Monitor(ctx)) })
		}
		outage.Reset()
		if more, err := handle(stream.Msg()); err != nil || !more {
			return err == nil, err
		}
		// Behind a load balancer, Monitor may probe another server than the stream's. Waiting for a heartbeat limits the reconnections
		// while no server is current.
		if !first && remote.IsStale(stream.Msg()) {
			return false, remote.ErrServerReplaced
		}
	}
	return false, cmp.Or(context.Cause(ctx), stream.Err())
}

// Outage tracks the backoff of a long-running command whose server is unavailable.
type Outage struct {
	App       *App
	Node      *remote.Node
	Responded bool          // the server has responded before
	pause     time.Duration // last backoff, doubled on each attempt; 0 while the server responds
	tried     int           // servers of the address list that have failed since the last pause
	renewed   bool          // the workload's session was discarded, and the server has not responded since
}

// Reset resets the backoff after a successful response.
func (o *Outage) Reset() { o.Responded, o.pause, o.tried, o.renewed = true, 0, 0, false }

// Wait returns nil when it is time to retry after err, and otherwise the error that ends the command. It tries every server of an address
// list before it pauses, and reports only the first pause of an outage on standard error. A nil err means that the server closed the
// stream.
func (o *Outage) Wait(ctx context.Context, err error) error {
	_, limited := ctx.Deadline()
	addr, _ := o.Node.Current()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case limited && err != nil && connect.CodeOf(err) == connect.CodeDeadlineExceeded: // the server noticed the deadline first
		return context.DeadlineExceeded
	case o.Node.UsesWorkload() && !o.renewed && connect.IsWireError(err) && connect.CodeOf(err) == connect.CodeUnauthenticated:
		o.renewed = true // a stream ends with its session, so the retry signs in again
		o.Node.Workload.Discard()
		return nil
	case err != nil && !isTransient(err):
		return failure.Unreachable(addr, err)
	}
	o.Node.NextServer()
	o.tried++
	if o.tried < o.Node.Servers() {
		return nil
	}
	o.tried = 0
	if err != nil && !o.Responded {
		return failure.Unreachable(addr, err)
	}
	if o.pause == 0 {
		o.App.Notef("%s; retrying until it responds", outageCause(addr, err))
	}
	o.pause = min(max(2*o.pause, FirstPause), longestPause)
	select {
	case <-time.After(o.pause):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func outageCause(addr string, err error) string {
	if err == nil {
		return addr + " closed the stream"
	}
	return failure.From(failure.Unreachable(addr, err)).Message
}

// Uninterrupted returns nil if ctx has ended, and otherwise err. It makes Ctrl-C a success for commands that run until they are
// interrupted.
func Uninterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// isTransient reports whether a call that failed with err is worth retrying.
func isTransient(err error) bool {
	var remote *connect.Error
	if !errors.As(err, &remote) {
		return failure.IsConnectionLost(err)
	}
	switch remote.Code() {
	case connect.CodeUnavailable, connect.CodeUnknown, connect.CodeResourceExhausted, connect.CodeDeadlineExceeded:
		return true
	}
	return failure.IsConnectionLost(err)
}
