package operations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/history"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// History holds the operations on the past of an environment: evaluations and reverts.
type History struct {
	*writer
	audit *AuditLog
}

const (
	// clockSkew is how far in the future a time may be. The caller's clock may be ahead.
	clockSkew = 5 * time.Second
)

// EvaluateAt evaluates one flag or all flags as of an earlier point or a future time. It counts neither as usage nor as an exposure.
func (h History) EvaluateAt(ctx context.Context, scope model.Scope, r *hoistv1.EvaluateAtRequest) (*hoistv1.EvaluateAtResponse, error) {
	if at, err := history.ParsePoint("at", r.GetAt()); err == nil && at.Time.After(changereview.CurrentTime(h.store.State())) {
		return h.evaluateFuture(ctx, scope, r, at)
	}
	at, subject, err := h.parseQuery("at", r.GetAt(), r.GetContext())
	if err != nil {
		return nil, err
	}
	state, err := h.stateAt(ctx, at)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.EvaluateAtResponse{Position: h.Position(state)}
	return out, h.withPast(ctx, state, scope, at, r.GetKey(), history.Load, func(_ *fsm.Environment, past *history.Past) error {
		view, err := past.View()
		if err != nil {
			return err
		}
		out.SelectedRevision = past.Revision
		if key := r.GetKey(); key != "" {
			flag, unknown := view.Served(key)
			if flag == nil {
				return &model.Error{Kind: model.KindNotFound, Op: "evaluate", Target: fmt.Sprintf("flag %q at %s", key, at),
					Detail: cmp.Or(unknown, "it did not exist then, or was archived; check the key and the environment")}
			}
			out.Evaluations = append(out.Evaluations, EvaluationMessage(flag, view.Snapshot.EvaluateCompiled(flag, subject)))
			out.Steps = wire.EncodeExplanation(view.Snapshot.Explain(key, subject))
			return nil
		}
		for _, key := range view.Keys() {
			if flag, unknown := view.Served(key); flag != nil {
				out.Evaluations = append(out.Evaluations, EvaluationMessage(flag, view.Snapshot.EvaluateCompiled(flag, subject)))
			} else if unknown != "" {
				out.Unknown = append(out.Unknown, &hoistv1.UnknownFlag{Key: key, Reason: unknown})
			}
		}
		return nil
	})
}

func (h History) evaluateFuture(
	ctx context.Context, scope model.Scope, r *hoistv1.EvaluateAtRequest, at history.Point,
) (*hoistv1.EvaluateAtResponse, error) {
	subject := &evaluator.Context{}
	if err := wire.DecodeContext(r.GetContext(), subject); err != nil {
		return nil, err
	}
	state, err := h.stateAt(ctx, at)
	if err != nil {
		return nil, err
	}
	out, err := EvaluateFuture(ctx, h.memory, state, scope, r.GetKey(), subject, "at", at.Time)
	if err == nil {
		out.Position = h.Position(state)
	}
	return out, err
}

// Changes lists the flags whose result for a context has changed between a point and the response's position.
// The causes of a change are limited to the audit events that the caller may read.
func (h History) Changes(
	ctx context.Context, caller auth.Caller, scope model.Scope, r *hoistv1.ResultChangesRequest,
) (*hoistv1.ResultChangesResponse, error) {
	isHidden, err := hiddenAuditEvents(caller, model.AuditFilter{Environment: scope.Environment}, true)
	if err != nil {
		return nil, err
	}
	since, subject, err := h.parseQuery("since", r.GetSince(), r.GetContext())
	if err != nil {
		return nil, err
	}
	limit, err := rest.PageSize("limit", r.GetLimit())
	if err != nil {
		return nil, err
	}
	state, err := h.stateAt(ctx, since)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ResultChangesResponse{Position: h.Position(state)}
	return out, h.withPast(ctx, state, scope, since, r.GetKey(), history.LoadSince, func(_ *fsm.Environment, past *history.Past) error {
		changed, unknown, err := past.Changes(ctx, subject, r.GetKey(), limit)
		out.SelectedRevision, out.Notes = past.Revision, past.Notes
		texts := slices.Clone(past.Notes)
		for _, f := range changed {
			out.Flags = append(out.Flags, changedFlagMessage(state, f, isHidden))
		}
		for _, f := range unknown {
			out.Unknown, texts = append(out.Unknown, &hoistv1.UnknownFlag{Key: f.Key, Reason: f.Reason}), append(texts, f.Reason)
		}
		out.Times = problem.NamedTimes(texts...)
		return err
	})
}

// DiffRevert returns the changes that Revert would make now.
func (h History) DiffRevert(ctx context.Context, by model.Actor, scope model.Scope, point string) (*hoistv1.DiffRevertResponse, error) {
	at, err := h.parsePoint("at", point)
	if err != nil {
		return nil, err
	}
	state, err := h.stateAt(ctx, at)
	if err != nil {
		return nil, err
	}
	diff, plan, err := h.planRevert(ctx, state, by, scope, at)
	if err != nil || len(plan.Commands) == 0 {
		return diff, err
	}
	if err := h.reserve(ctx, plan.Batch); err != nil {
		return nil, err
	}
	env, _ := state.Environment(scope.Tenant, scope.Environment)
	if after, err := state.AfterCommands(env, by, plan.Commands); err == nil { // the revert itself reports why it fails
		diff.Effect = describeEffect(state, fsm.EffectBetween(env, after))
	}
	return diff, nil
}

// Revert restores the definitions of an earlier point in one batch.
func (h History) Revert(ctx context.Context, req Request, scope model.Scope, point string) (*hoistv1.RevertResponse, error) {
	at, err := h.parsePoint("at", point)
	if err != nil {
		return nil, err
	}
	req.replaceChangeContent()
	req.changeNotes, req.objects = new(string), allObjects
	var diff *hoistv1.DiffRevertResponse
	receipt, err := h.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		described, plan, err := h.planRevert(ctx, state, req.Caller.Actor, scope, at)
		if err != nil {
			return fsm.Batch{}, err
		}
		diff, *req.changeNotes = described, plan.ReviewNotes(req.Options.GetComment())
		return plan.Batch, nil
	}))
	if err != nil || receipt.GetReplayed() {
		return &hoistv1.RevertResponse{Receipt: receipt}, err
	}
	return &hoistv1.RevertResponse{
		Changes:          diff.GetChanges(),
		Notes:            diff.GetNotes(),
		SelectedRevision: diff.GetSelectedRevision(),
		Receipt:          receipt,
	}, nil
}

// planRevert returns the description of a revert and its plan.
func (h History) planRevert(
	ctx context.Context, state *fsm.State, by model.Actor, scope model.Scope, at history.Point,
) (*hoistv1.DiffRevertResponse, *history.Plan, error) {
	out := &hoistv1.DiffRevertResponse{Position: h.Position(state)}
	var plan *history.Plan
	err := h.withPast(ctx, state, scope, at, "", history.Load, func(env *fsm.Environment, past *history.Past) (err error) {
		checkFlag := func(f *evaluator.Flag) error { return h.audit.checkEndDatesKnown(ctx, state, env, f, past.Revision) }
		if plan, err = past.Revert(ctx, by, checkFlag); err != nil {
			return err
		}
		written := withoutEndedKeys(env, plan.Commands, time.Now().UnixMilli())
		out.Changes, out.SelectedRevision, out.EnvironmentRevision = describeCommands(env, written), past.Revision, env.Revision()
		for _, n := range plan.Notes {
			out.Notes = append(out.Notes, &hoistv1.RevertNote{Kind: n.Kind, Object: string(n.Object), Key: n.Key, Message: n.Message})
		}
		return nil
	})
	return out, plan, err
}

// parsePoint parses a time or a revision, and rejects a time in the future.
func (h History) parsePoint(field, text string) (history.Point, error) {
	p, err := history.ParsePoint(field, text)
	if err == nil && p.Time.After(changereview.CurrentTime(h.store.State()).Add(clockSkew)) {
		err = rest.Malformed(field, fmt.Sprintf("%s is in the future; choose an earlier time, and check its time zone", p))
	}
	return p, err
}

func (h History) parseQuery(field, point string, attributes *structpb.Struct) (history.Point, *evaluator.Context, error) {
	at, err := h.parsePoint(field, point)
	subject := &evaluator.Context{}
	return at, subject, cmp.Or(err, wire.DecodeContext(attributes, subject))
}

// stateAt returns a state that contains every write up to a point. A server that may have missed such a write asks the leader first.
func (h History) stateAt(ctx context.Context, at history.Point) (*fsm.State, error) {
	state := h.store.State()
	if at.Revision <= state.Index() && at.Time.UnixMilli() < state.Now() ||
		at.Revision == 0 && time.Since(at.Time) > h.source.Age(model.Scope{})+clockSkew {
		return state, nil
	}
	err := h.Await(ctx, &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE})
	return h.store.State(), err
}

// loadFunc is the type of history.Load and history.LoadSince.
type loadFunc func(context.Context, *fsm.State, *fsm.Environment, history.Archive, history.Point, string) (*history.Past, error)

// withPast reconstructs an environment of state at a point, or only one flag, and calls use with it. It limits how many calls do so at
// once.
func (h History) withPast(ctx context.Context, state *fsm.State, scope model.Scope, at history.Point, flag string, load loadFunc,
	use func(*fsm.Environment, *history.Past) error) error {
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return err
	}
	if head, _ := state.AuditHead(); h.audit.ledger != nil {
		awaitLedger(ctx, h.audit.ledger, head) // load reports missing events
	}
	if err := h.audit.replays.acquire(ctx); err != nil {
		return err
	}
	defer h.audit.replays.release()
	past, err := load(ctx, state, env, h.audit.ledger, at, flag)
	if err != nil {
		return err
	}
	return use(env, past)
}

func changedFlagMessage(state *fsm.State, f history.ChangedFlag, isHidden func(model.Audit) bool) *hoistv1.ChangedFlag {
	result := func(r history.Result) *hoistv1.Evaluation {
		if r.Flag == nil {
			return nil
		}
		return EvaluationMessage(r.Flag, r.Result)
	}
	out := &hoistv1.ChangedFlag{Key: f.Key, Total: uint32(f.Total), ChangedBack: f.ChangedBack}
	for _, c := range f.Changes {
		m := &hoistv1.ResultChange{
			Revision: c.Revision,
			At:       timestamppb.New(time.UnixMilli(c.At)),
			Before:   result(c.Before),
			After:    result(c.After),
		}
		for _, cause := range c.Causes {
			if !isHidden(cause) {
				m.Causes = append(m.Causes, EncodeAuditEvent(state, cause))
			}
		}
		out.Changes = append(out.Changes, m)
	}
	return out
}
