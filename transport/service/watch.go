package service

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/metrics"
)

// watchIdle is the interval after which an idle watch sends an empty message. The heartbeat lets both sides detect a dead connection and
// gives the client the current position.
const watchIdle = 15 * time.Second

// maxWatched is the maximum number of keys in one watch.
const maxWatched = 1000

// sentResult is the last result that was sent for one flag.
type sentResult struct {
	result   evaluator.Result
	metadata []evaluator.Attribute
}

// watch is the state of one Watch stream. It remembers the results sent, because most changes to a flag do not affect a given context.
type watch struct {
	evaluationInput
	keys     []string // nil: all flags
	sent     map[string]sentResult
	epoch    string // epoch of sent; a different epoch invalidates all results
	branch   uint64 // branch of sent; a different branch does too
	revision uint64 // revision of the snapshot that sent reflects
}

// Watch sends the results for one context, first all of them and then those that change. It compares snapshots, so changes in quick
// succession are coalesced.
func (s EvaluationService) Watch(ctx context.Context, r *hoistv1.WatchRequest, out *connect.ServerStream[hoistv1.WatchResponse]) error {
	if len(r.GetKeys()) > maxWatched {
		return &model.Error{
			Kind:   model.KindMalformed,
			Op:     "read",
			Target: "keys",
			Detail: "at most 1000 keys are allowed; omit them to watch all flags",
		}
	}
	input, err := s.prepareEvaluation(ctx, r.GetEnvironment(), r.GetContext(), r.GetRead())
	if err != nil {
		return err
	}
	for _, key := range r.GetKeys() {
		if other := input.federated.Of(key); other != nil {
			return other.NoDefinitionError("watch", key)
		}
	}
	if !input.Trial {
		// the client does not report which of the watched flags it uses
		input.environment.RecordSubscription(input.application, &input.context)
	}
	leave, err := s.Streams.Open("watch", input.Client)
	if err != nil {
		return err
	}
	defer leave()
	ctx, cancel := s.Streams.Bound(ctx)
	defer cancel()
	w := &watch{evaluationInput: input, keys: r.GetKeys()}
	idle := time.Now()
	for {
		snapshot, at := s.Places.Snapshot(input.environment)
		if snapshot.Epoch() == "" {
			return input.environment.NotReady()
		}
		m := w.diff(snapshot)
		if now := time.Now(); !isEmptyUpdate(m) || !now.Before(idle) {
			m.Position = operations.PositionMessage(at)
			if err := out.Send(m); err != nil {
				return apierror.SlowConsumer(ctx, err)
			}
			idle = now.Add(watchIdle)
		}
		if err := w.waitForChange(ctx, snapshot, idle); err != nil {
			if s.Streams.Planned(ctx) {
				return nil
			}
			return err
		}
	}
}

// isEmptyUpdate reports whether a message contains no changes.
func isEmptyUpdate(m *hoistv1.WatchResponse) bool {
	return !m.GetReset_() && len(m.GetEvaluations())+len(m.GetRemoved()) == 0
}

// waitForChange blocks until a watched flag may have changed or the idle deadline passes.
func (w *watch) waitForChange(ctx context.Context, seen *evaluator.Snapshot, idle time.Time) error {
	quiet, cancel := context.WithDeadline(ctx, idle)
	defer cancel()
	for {
		next, err := w.environment.Live.Wait(quiet, seen)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil, w.isAffected(next): // idle, or changed
			return nil
		}
		// No watched flag has changed, so the sent results are valid for this snapshot too.
		seen, w.revision = next, next.Revision()
	}
}

// isAffected reports whether a watched flag or one of its dependencies changed after the last message.
func (w *watch) isAffected(s *evaluator.Snapshot) bool {
	if w.otherHistory(s) {
		return true
	}
	if w.keys == nil {
		return s.Revision() > w.revision
	}
	for _, key := range w.keys {
		_, known := w.sent[key]
		if absent := w.isHidden(s, key); absent == known || !absent && s.ClosureRevision(key) > w.revision {
			return true
		}
	}
	return false
}

// otherHistory reports whether the revisions of s are unrelated to those that were sent.
func (w *watch) otherHistory(s *evaluator.Snapshot) bool {
	return s.Epoch() != w.epoch || s.Branch() != w.branch
}

// isHidden reports whether the flag does not exist or is not visible to the caller.
func (w *watch) isHidden(s *evaluator.Snapshot, key string) bool {
	flag, _, ok := s.Flag(key)
	return !ok || !w.Sees(flag)
}

// diff evaluates the flags that may have changed and returns the differences from the results sent.
func (w *watch) diff(s *evaluator.Snapshot) *hoistv1.WatchResponse {
	m := &hoistv1.WatchResponse{}
	if w.otherHistory(s) {
		// After a restore all sent results are invalid. The client discards them and receives all flags again.
		m.Reset_, w.epoch, w.branch, w.revision, w.sent = true, s.Epoch(), s.Branch(), 0, map[string]sentResult{}
	}
	if w.keys != nil {
		for _, key := range w.keys {
			if flag, _, ok := s.Flag(key); ok && w.Sees(flag) {
				w.updateFlag(s, flag, m)
			}
		}
	} else if m.Reset_ || s.Revision() > w.revision {
		for _, flag := range s.Flags() {
			if w.servesFromSnapshot(flag) {
				w.updateFlag(s, flag, m)
			}
		}
	}
	for key := range w.sent {
		if w.isHidden(s, key) {
			delete(w.sent, key)
			m.Removed = append(m.Removed, key)
		}
	}
	w.revision = s.Revision()
	return m
}

// updateFlag evaluates a flag if it or its dependencies changed, and adds the result to m if it differs from the last one.
func (w *watch) updateFlag(s *evaluator.Snapshot, flag *evaluator.Compiled, m *hoistv1.WatchResponse) {
	last, known := w.sent[flag.Key()]
	if known && s.ClosureRevision(flag.Key()) <= w.revision {
		return
	}
	result := s.EvaluateCompiled(flag, &w.context)
	w.environment.Count(metrics.Watch, flag.Key(), &result)
	result = w.Shown(result)
	now := sentResult{result, flag.Metadata()}
	if known && last.equal(now) {
		return
	}
	w.sent[flag.Key()] = now
	m.Evaluations = append(m.Evaluations, operations.EvaluationMessage(flag, result))
}

// equal compares all fields that the client receives.
func (r sentResult) equal(b sentResult) bool {
	x, y := r.result, b.result
	return x.HasValue == y.HasValue && x.Variant == y.Variant && x.Reason == y.Reason && x.RuleID == y.RuleID &&
		x.Label == y.Label && x.ErrorCode == y.ErrorCode && x.Detail == y.Detail && x.Value.Equal(y.Value) &&
		slices.EqualFunc(r.metadata, b.metadata, func(m, n evaluator.Attribute) bool {
			return m.Name == n.Name && m.Value.Equal(n.Value)
		})
}
