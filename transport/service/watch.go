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
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/source"
)

// watchIdle is the interval after which an idle watch sends an empty message. The heartbeat lets both sides detect a dead connection and
// gives the client the current position.
const watchIdle = 15 * time.Second

// maxWatched is the maximum number of keys in one watch.
const maxWatched = 1000

// watchBytes is the estimated memory of an open stream, without its messages.
const watchBytes = 64 << 10

// shownResult is what a client receives about one flag.
type shownResult struct {
	result   evaluator.Result
	metadata []evaluator.Attribute
}

// watch is the state of one Watch stream. Most changes to a flag do not affect a given context, so it evaluates a changed flag in the
// previous snapshot too. All streams share that snapshot, whereas stored results would take memory for each stream and flag.
type watch struct {
	evaluationInput
	keys     []string            // distinct; nil: all flags
	previous *evaluator.Snapshot // has the results that the client has; nil before the first message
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
	w := &watch{evaluationInput: input, keys: distinctKeys(r.GetKeys())}
	release, ok := s.Memory.ReserveStream(watchBytes)
	if !ok {
		return &model.Error{
			Kind:   model.KindOverloaded,
			Op:     "open stream",
			Target: "watch",
			Detail: "this server has too little free memory for another stream; retry later or on another server, or raise its memory limit",
		}
	}
	defer release()
	idle, response := time.Now(), limit.ResponseOf(ctx)
	for {
		if err := w.awaitMemory(ctx, response); err != nil {
			return s.Streams.End(ctx)
		}
		snapshot, at := s.ServedEnvironments.Snapshot(input.environment)
		if snapshot.Epoch() == "" {
			return input.environment.NotReady()
		}
		m := w.diff(snapshot)
		if now := time.Now(); !isEmptyUpdate(m) || !now.Before(idle) {
			m.Position = operations.PositionMessage(at)
			if err := out.Send(m); err != nil {
				return apierror.SlowConsumer(ctx, err)
			}
			release()
			idle = now.Add(watchIdle)
		}
		response.Release()
		if err := w.waitForChange(ctx, idle); err != nil {
			if s.Streams.Planned(ctx) {
				return nil
			}
			return err
		}
	}
}

// awaitMemory waits for the memory of the next message. A small change, such as the kill of a boolean flag, does not wait.
func (w *watch) awaitMemory(ctx context.Context, response *limit.Response) error {
	if response == nil {
		return nil
	}
	return response.Await(ctx, w.sizeOfNextMessage().AsMessages())
}

func (w *watch) sizeOfNextMessage() (size source.ResultSize) {
	s := w.environment.Live.Snapshot()
	if w.needsReset(s) && w.keys == nil {
		return w.environment.SizeOfAll(w.View, nil)
	}
	if s == w.previous {
		return size
	}
	isReset := w.needsReset(s)
	w.eachWatched(s, func(flag *evaluator.Compiled) {
		if isReset || w.mayDiffer(s, w.findVisible(w.previous, flag.Key()), flag) {
			size.Add(source.SizeOfFlag(flag))
		}
	})
	return size
}

// needsReset reports whether the client must discard its results and receive all flags again, as at the start and after a restore.
func (w *watch) needsReset(s *evaluator.Snapshot) bool {
	return w.previous == nil || !s.SameHistory(w.previous)
}

// distinctKeys removes repeated keys in place, and keeps the order.
func distinctKeys(keys []string) []string {
	seen := make(map[string]bool, len(keys))
	return slices.DeleteFunc(keys, func(key string) bool {
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
}

// isEmptyUpdate reports whether a message contains no changes.
func isEmptyUpdate(m *hoistv1.WatchResponse) bool {
	return !m.GetReset_() && len(m.GetEvaluations())+len(m.GetRemoved()) == 0
}

// waitForChange blocks until a watched flag may have changed or the idle deadline passes.
func (w *watch) waitForChange(ctx context.Context, idle time.Time) error {
	quiet, cancel := context.WithDeadline(ctx, idle)
	defer cancel()
	for {
		next, err := w.environment.Live.Wait(quiet, w.previous)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil, w.isAffected(next): // idle, or changed
			return nil
		}
		// No watched flag has changed, so the sent results are valid for this snapshot too.
		w.previous = next
	}
}

// isAffected reports whether a watched flag or one of its dependencies may have changed after the last message.
func (w *watch) isAffected(s *evaluator.Snapshot) bool {
	return w.keys == nil || !s.SameHistory(w.previous) || slices.ContainsFunc(w.keys, func(key string) bool {
		return w.mayDiffer(s, w.findVisible(w.previous, key), w.findVisible(s, key))
	})
}

// mayDiffer reports whether a flag's result in s may differ from its previous result. An absent or hidden flag is nil.
func (w *watch) mayDiffer(s *evaluator.Snapshot, before, now *evaluator.Compiled) bool {
	return before != now || now != nil && s.ClosureRevision(now.Key()) > w.previous.Revision()
}

// findVisible returns a flag of s, or nil if it does not exist or is not visible to the caller.
func (w *watch) findVisible(s *evaluator.Snapshot, key string) *evaluator.Compiled {
	if flag, _, ok := s.Flag(key); ok && w.Sees(flag) {
		return flag
	}
	return nil
}

// eachWatched calls visit for each watched flag of s that is visible to the caller.
func (w *watch) eachWatched(s *evaluator.Snapshot, visit func(*evaluator.Compiled)) {
	if w.keys == nil {
		for _, flag := range s.Flags() {
			if w.servesFromSnapshot(flag) {
				visit(flag)
			}
		}
	}
	for _, key := range w.keys {
		if flag := w.findVisible(s, key); flag != nil {
			visit(flag)
		}
	}
}

// diff returns the differences between the results of s and the previous results, and makes s the previous snapshot.
func (w *watch) diff(s *evaluator.Snapshot) *hoistv1.WatchResponse {
	m := &hoistv1.WatchResponse{Reset_: w.needsReset(s)}
	if m.Reset_ {
		w.eachWatched(s, func(flag *evaluator.Compiled) { w.addIfChanged(m, s, nil, flag) })
	} else if s != w.previous {
		w.eachWatched(s, func(flag *evaluator.Compiled) { w.addIfChanged(m, s, w.findVisible(w.previous, flag.Key()), flag) })
		w.eachWatched(w.previous, func(flag *evaluator.Compiled) {
			if w.findVisible(s, flag.Key()) == nil {
				m.Removed = append(m.Removed, flag.Key())
			}
		})
	}
	w.previous = s
	return m
}

// addIfChanged adds the result of a flag to m, unless the client has that result. before is nil if the client does not know the flag.
func (w *watch) addIfChanged(m *hoistv1.WatchResponse, s *evaluator.Snapshot, before, flag *evaluator.Compiled) {
	if !w.mayDiffer(s, before, flag) {
		return
	}
	result := s.EvaluateCompiled(flag, &w.context)
	w.environment.Count(metrics.Watch, flag.Key(), &result)
	now := shownResult{w.Shown(result), flag.Metadata()}
	if before == nil || !now.equal(shownResult{w.Shown(w.previous.EvaluateCompiled(before, &w.context)), before.Metadata()}) {
		m.Evaluations = append(m.Evaluations, operations.EvaluationMessage(flag, now.result))
	}
}

// equal compares all fields that the client receives.
func (r shownResult) equal(b shownResult) bool {
	x, y := r.result, b.result
	return x.HasValue == y.HasValue && x.Variant == y.Variant && x.Reason == y.Reason && x.RuleID == y.RuleID &&
		x.Label == y.Label && x.ErrorCode == y.ErrorCode && x.Detail == y.Detail && x.Value.Equal(y.Value) &&
		slices.EqualFunc(r.metadata, b.metadata, func(m, n evaluator.Attribute) bool {
			return m.Name == n.Name && m.Value.Equal(n.Value)
		})
}
