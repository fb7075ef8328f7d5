package transport

import (
	"cmp"
	"context"
	"errors"
	"time"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/stream"
)

// upstreamRevision queries an edge's upstream for the cluster's newest revision. An upstream edge passes the query on, so the result
// always comes from a leader. Concurrent callers share one query.
type upstreamRevision struct {
	replica *client.Replica
	lock    chan struct{} // guards the fields below; a channel, so that waiting ends with the caller's context

	queriedAt time.Time // when the last successful query began
	revision  uint64
}

func newUpstreamHead(r *client.Replica) *upstreamRevision {
	return &upstreamRevision{replica: r, lock: make(chan struct{}, 1)}
}

// get returns a revision that is at least as high as every revision committed before the call.
func (r *upstreamRevision) get(ctx context.Context) (uint64, error) {
	called := time.Now()
	select {
	case r.lock <- struct{}{}:
		defer func() { <-r.lock }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if !r.queriedAt.After(called) {
		began := time.Now()
		revision, err := r.query(ctx)
		if err != nil {
			return 0, err
		}
		r.queriedAt, r.revision = began, revision
	}
	return r.revision, nil
}

func (r *upstreamRevision) query(ctx context.Context) (uint64, error) {
	status := r.replica.Status()
	if !status.Connected {
		return 0, errors.New("the edge is not connected to an upstream")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	frames, err := r.replica.Upstream().Sync.Follow(ctx,
		&hoistv1.FollowRequest{Epoch: status.Epoch, Revision: stream.HeadRevision, ReportsUse: true})
	if err != nil {
		return 0, err
	}
	defer frames.Close() //nolint:errcheck // only the first frame matters
	if !frames.Receive() || frames.Msg().GetReset_() == nil {
		return 0, cmp.Or(frames.Err(), errors.New("the upstream did not report the cluster's revision"))
	}
	return frames.Msg().GetReset_().GetHeadRevision(), nil
}
