package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/system/backoff"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// unconfirmedJitter is the longest random delay before a subscriber leaves a stream whose flags are unconfirmed. All subscribers of a
// server notice that at the same time, and must not reconnect together.
const unconfirmedJitter = 7 * time.Second

// harmlessAge is the age of the flags below which a broken stream causes no warning. It is below idleTimeout, so a silent stream does.
const harmlessAge = 10 * time.Second

// run keeps one stream open, failing over to each address in turn. It starts at a random address to spread clients across the cluster.
func (r *Replica) run(ctx context.Context) {
	failures, rejections := 0, 0
	for node := rand.IntN(len(r.nodes)); ctx.Err() == nil; {
		timeout := idleTimeout
		if !r.polling.active || r.Status().Connected || failures < len(r.nodes)-1 {
			timeout = firstFrameTimeout
		}
		polled := r.polling.active
		progressed, pause, err := r.follow(ctx, r.nodes[node], timeout)
		if progressed {
			failures = 0
		}
		if errors.Is(err, errReconnect) {
			if r.ownedClient != nil {
				r.ownedClient.CloseIdleConnections() // they may have died while the process was frozen
			}
			continue
		}
		unconfirmed := errors.Is(err, errUnconfirmed)
		if err != nil && !unconfirmed && ctx.Err() == nil {
			pause = backoff.Delay(failures, r.outage.duration())
			if r.start.awaitingFirstResponse() && failures < len(r.nodes)-1 {
				pause = 0 // try every address before the cache wait ends
			}
			r.recordDisconnect(ctx, r.nodes[node], pause, err)
			if connectionRefused(err) {
				rejections++
			}
			if failures++; failures == len(r.nodes) && r.start.awaitingFirstResponse() {
				r.start.failed.open()
				if rejections == failures {
					r.fallBack(slog.LevelWarn, "every address refused the connection")
				}
			}
		}
		select {
		case <-time.After(pause):
		case <-r.reconnect:
		case <-ctx.Done():
		}
		if unconfirmed {
			r.closeIdleConnections() // a load balancer can choose another server only for a new connection
		}
		if !polled || err != nil || r.Position().Age() > idleTimeout { // a poll ends without a reason to leave its server
			node = (node + 1) % len(r.nodes)
		}
	}
}

// closeIdleConnections makes the next request open a new connection, if the HTTP client supports that.
func (r *Replica) closeIdleConnections() {
	if pool, ok := r.httpClient.(interface{ CloseIdleConnections() }); ok {
		pool.CloseIdleConnections()
	}
}

// resume returns the request for the next stream, and an assembly that continues from the served state.
func (r *Replica) resume() (*hoistv1.FollowRequest, *assembly) {
	s, at := r.live.Snapshot(), r.Position()
	a := &assembly{snapshot: s, unread: r.Unreadable(), unverified: r.needsSnapshot}
	if !r.needsSnapshot {
		a.epoch, a.revision = at.Epoch, at.Revision
	}
	request := &hoistv1.FollowRequest{
		Epoch: a.epoch, Revision: at.Revision, ReportsUse: r.use != nil, Form: evaluator.NewestSchemaVersion,
		MemberEdits: true, Client: r.reports.Client(),
		Poll: r.polling.active, Owners: true, HasOwners: s.HasOwners(), SameToken: r.sameToken,
	}
	if at.Epoch != "" {
		request.LastChange = &hoistv1.LastChange{Epoch: at.Epoch, Revision: s.Revision(), ChangedAt: s.ChangedAt()}
	}
	return request, a
}

// publish serves a snapshot that includes all changes up to revision. Evaluations get it first, so that the change is served
// before Live wakes its waiters.
func (r *Replica) publish(s *evaluator.Snapshot, revision uint64, otherHistory bool) {
	if otherHistory {
		warnOfDroppedKills(r.logger, r.kills.live.Snapshot(), s)
	}
	r.kills.advance(s, revision, otherHistory)
	if s != r.live.Snapshot() {
		r.live.Publish(s)
	}
}

// setUnreadable stores the names of the unreadable flags, and logs those that are new.
func (r *Replica) setUnreadable(unread []string) {
	known := r.Unreadable()
	if slices.Equal(known, unread) {
		return
	}
	r.unread.Store(&unread)
	added := slices.DeleteFunc(slices.Clone(unread), func(name string) bool { _, ok := slices.BinarySearch(known, name); return ok })
	if len(added) > 0 {
		r.logger.Warn("some flags require a newer release of the SDK; serving their last known definition or the caller's default",
			slog.Int("count", len(added)), slog.Any("flags", added[:min(len(added), 20)]))
	}
}

// recordDisconnect logs a stream failure and updates the status.
func (r *Replica) recordDisconnect(ctx context.Context, node *Services, pause time.Duration, err error) {
	status := r.Status()
	isHarmless := r.outage.err == nil && status.Connected && status.Age() < harmlessAge // unless the next stream fails too
	status.Connected, status.Err = false, fmt.Errorf("following %s: %w", node.address, err)
	level := slog.LevelDebug
	if isNew := r.outage.recordFailure(status.Err); isNew && isRejection(err) || !r.warned && !isHarmless {
		level, r.warned = slog.LevelWarn, true
	}
	message := "flag stream failed; serving the last known flags"
	if r.Position().Epoch == "" {
		message = "flag stream failed; no flags have arrived yet"
	}
	r.logger.Log(ctx, level, message,
		slog.String("upstream", node.address), slog.Any("error", err), slog.Duration("pause", pause))
	r.setStatus(status)
}

// logMark logs the first progress mark, the first one that shows old flags, and the recovery after a warning.
func (r *Replica) logMark(a *assembly, age time.Duration, isFirst bool) {
	isRecovery := r.warned && r.outage.err == nil && age <= idleTimeout
	if isFirst || isRecovery {
		r.logger.Info("following", slog.String("epoch", a.epoch), slog.Uint64("revision", a.revision))
	}
	if isRecovery {
		r.warned = false
	} else if !r.warned && age > idleTimeout {
		r.warned = true
		r.logger.Warn("the upstream has lost contact with its cluster; serving the last known flags", slog.Duration("age", age))
	}
}

// Backoff returns a jittered retry delay, given the number of earlier consecutive failures. The delay is random up to 0.5 s, 1 s, 2 s and
// so on, capped at 30 s. A Replica uses these delays after the first minute of an outage, and at most 5 s before.
func Backoff(failures int) time.Duration {
	return backoff.Delay(failures, backoff.EarlyPeriod)
}

// follow reads one stream until it ends. A nil error means that the server sent a go-away. Then, and with errUnconfirmed, pause is
// the delay before the next stream. A timer cancels an idle stream, because a half-open connection can persist for hours. timeout
// applies to the first frame, and unless the request is a poll, to every frame up to the first progress mark.
func (r *Replica) follow(ctx context.Context, node *Services, timeout time.Duration) (progressed bool, pause time.Duration, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	began, jitter := time.Now(), rand.N(unconfirmedJitter)
	alarm := time.AfterFunc(timeout, func() { cancel(errIdle) })
	defer alarm.Stop()
	r.upstream.Store(node)
	request, a := r.resume()
	covered, confirmed := r.confirmRequests.Load(), false
	var firstMark time.Time
	failed := func(err error) error {
		if !errors.Is(context.Cause(ctx), errIdle) {
			return err
		}
		r.closeIdleConnections() // they may be half-open too, and the next stream would use one
		if !firstMark.IsZero() {
			return fmt.Errorf("no data received for %s", timeout)
		}
		r.polling.active = true
		return fmt.Errorf("no data received for %s; the server is unreachable, or a proxy may be buffering the stream", timeout)
	}
	stream, err := node.Sync.Follow(ctx, request)
	if err != nil {
		return false, 0, failed(err)
	}
	defer stream.Close() //nolint:errcheck // the stream is over, why is returned
	reports := r.reports.NewStream()
	ahead := &readAhead{kills: r.kills}
	for m, sentAt := range ahead.frames(stream, func() { cancel(nil) }) {
		if firstMark.IsZero() && m.GetProgress() != nil {
			firstMark = sentAt
		}
		if request.GetPoll() {
			sentAt = began // the frame may have waited in a buffer since then
		}
		if request.GetPoll() || !firstMark.IsZero() {
			timeout = idleTimeout
		}
		alarm.Reset(timeout)
		if away := m.GetGoAway(); away != nil {
			if request.GetPoll() {
				r.polling.finish(firstMark, r.logger)
			}
			return progressed, rand.N(max(time.Duration(away.GetRetryWithinMs())*time.Millisecond, time.Millisecond)), nil
		}
		r.reports.Negotiate(m)
		published, err := r.applyFrame(a, m, covered, sentAt)
		if err != nil {
			if gap := (*gapError)(nil); errors.As(err, &gap) {
				r.needsSnapshot = true
			}
			return progressed, 0, err
		}
		if published {
			ahead.published()
		}
		reports.Observe(m, published)
		if published && m.GetProgress() != nil && !confirmed {
			confirmed = true
			go r.reconnectOnRequest(ctx, covered, cancel)
		}
		progressed = progressed || r.Status().Connected // the backoff resets only after a stream has published data
		// The server responds, but has had no leader contact for a long time.
		if time.Since(began) > unconfirmedWait+jitter && r.Position().Age() > idleTimeout+jitter {
			return progressed, Backoff(0), errUnconfirmed // it may be partitioned, so try another
		}
	}
	if errors.Is(context.Cause(ctx), errReconnect) {
		return progressed, 0, errReconnect
	}
	return progressed, 0, failed(cmp.Or(stream.Err(), errEnded))
}

var (
	errIdle        = errors.New("silent")
	errUnconfirmed = errors.New("the server has not confirmed the flags as current")
	errEnded       = errors.New("the stream ended without a go-away")
)

// applyFrame applies one frame and publishes the result, unless it is older than the served state in the same history. covered is the
// number of WaitCurrent calls that preceded the stream, and sentAt is when the server sent the frame.
//
// Histories are unordered. A server with another epoch, or one that sent a Reset, may belong to a cluster that was restored or rolled back,
// or may have missed such an event. Its next progress mark decides: the side that was confirmed current more recently wins.
func (r *Replica) applyFrame(a *assembly, m *hoistv1.FollowResponse, covered uint64, sentAt time.Time) (published bool, err error) {
	served := r.Position()
	known := served.KnownAt // only a progress mark carries the server's age
	switch frame := m.GetFrame().(type) {
	case *hoistv1.FollowResponse_Reset_:
		a.applyReset()
	case *hoistv1.FollowResponse_Snapshot:
		err = a.addSnapshotPart(frame.Snapshot)
	case *hoistv1.FollowResponse_Difference:
		err = a.addDifference(frame.Difference)
	case *hoistv1.FollowResponse_Progress:
		err = a.applyProgress(frame.Progress)
		known = sentAt.Add(-time.Duration(frame.Progress.GetAgeMs()) * time.Millisecond)
	default:
		return false, nil // frame types from later releases are safe to ignore
	}
	if err != nil {
		return false, err
	}
	otherHistory, mark := a.epoch != served.Epoch || a.reset, m.GetProgress() != nil
	switch {
	case a.epoch == "" || len(a.records) > 0 || !otherHistory && a.revision < served.Revision, otherHistory && !mark:
		return false, nil
	case otherHistory && known.Before(served.KnownAt):
		return false, fmt.Errorf("it serves another history (epoch %s) and is less up to date than epoch %s, which is served here",
			a.epoch, served.Epoch)
	case known.Before(served.KnownAt):
		known = served.KnownAt // the earlier confirmation still holds
	}
	if otherHistory && served.Epoch != "" && r.cache != nil {
		since := time.Now()
		r.cache.historySince.Store(&since)
	}
	if a.reset {
		r.logger.Warn("the server could not verify that the served flags are from its history; they were replaced with a snapshot",
			slog.Uint64("from", served.Revision), slog.Uint64("to", a.revision))
		// Readers take the position before the snapshot, and must not pair the old revision with the new content.
		status := r.Status()
		status.Revision = min(served.Revision, a.revision)
		r.setStatus(status)
	}
	a.reset, r.needsSnapshot = false, false
	r.publish(a.snapshot, a.revision, otherHistory)
	r.setUnreadable(a.unread)
	if mark {
		age, isFirst := time.Duration(m.GetProgress().GetAgeMs())*time.Millisecond, !r.start.synced.isOpen()
		if r.outage.isEndedBy(sentAt, age) || isFirst && age <= idleTimeout {
			r.outage = outage{}
		}
		r.logMark(a, age, isFirst)
		r.sameToken = true
		r.confirmed.Store(covered)
	}
	r.setStatus(Status{Position: Position{Epoch: a.epoch, Revision: a.revision, KnownAt: known}, Connected: true})
	if mark && r.start.synced.open() && r.cache == nil {
		r.start.ready.open()
	}
	return true, nil
}
