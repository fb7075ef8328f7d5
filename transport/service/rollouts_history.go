package service

import (
	"context"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// What one answer holds at most, and how long it waits for files that are a moment behind the state.
const (
	historyRows  = 100
	historyBytes = 1 << 20
	historyWait  = 2 * time.Second
)

func (s rolloutService) History(ctx context.Context, r *hoistv1.RolloutHistoryRequest) (*hoistv1.RolloutHistoryResponse, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	return s.history(ctx, who, r)
}

// history reads the steps of a rollout from the files of this node, the newest first. The state keeps only the last ones.
func (s rolloutService) history(ctx context.Context, who auth.Caller, r *hoistv1.RolloutHistoryRequest) (*hoistv1.RolloutHistoryResponse, error) {
	state, scope := s.store.State(), who.Scope(r.GetEnvironment())
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	limit, err := rest.PageSize("limit", r.GetLimit())
	if err != nil {
		return nil, err
	}
	if s.kept == nil {
		return nil, &fsm.Error{Kind: apierror.KindUnimplemented, Op: "rollout.history", Target: r.GetId(),
			Detail: "this server keeps no log of rollouts, because it has no data directory; the newest events are in the rollout itself"}
	}
	s.settle(ctx, state)
	out := &hoistv1.RolloutHistoryResponse{Position: s.position(state)}
	want := fsm.AuditFilter{Tenant: scope.Tenant, Environment: env.Key(), Target: string(fsm.ObjectRollout) + "/" + r.GetId()}
	for before, size := r.GetBefore(), 0; ; {
		chunk := min(historyRows, limit-len(out.Rows))
		rows, err := s.kept.Find(want, before, chunk)
		if err != nil {
			return nil, err
		}
		// Older rows are of a deleted environment with the same key, whose rollouts may have had the same ids.
		rows = slices.DeleteFunc(rows, func(row fsm.Written) bool { return row.Index < env.Created() })
		for _, row := range rows {
			// At least one row is always sent, however large, or the reader would never get past it.
			if size += len(row.Record); size > historyBytes && len(out.Rows) > 0 {
				out.More = true
				return out, nil
			}
			before = row.Seq
			out.Rows = append(out.Rows, &hoistv1.RolloutHistoryRow{Row: wire.EncodeAudit(row.Audit), Record: row.Record})
		}
		// A full chunk may have been the last one. Then the next page is empty.
		if out.More = len(rows) == chunk; !out.More || len(out.Rows) == limit {
			return out, s.known(env, r, out)
		}
	}
}

// known tells an unknown rollout, which is an error, from the empty last page of a history.
func (s rolloutService) known(env *fsm.Environment, r *hoistv1.RolloutHistoryRequest, out *hoistv1.RolloutHistoryResponse) error {
	if _, ok := env.Rollout(r.GetId()); ok || len(out.Rows) > 0 || r.GetBefore() > 0 {
		return nil
	}
	return noRollout(env, r.GetId())
}

// settle waits until the files hold what the state has already seen, for 2 s at most. Rows are written to them after they are
// applied, and a reader who has just seen a move expects to find it.
func (s rolloutService) settle(ctx context.Context, state *fsm.State) {
	seq, _ := state.RolloutLog().AuditHead()
	ctx, cancel := context.WithTimeout(ctx, historyWait)
	defer cancel()
	for {
		if kept, _ := s.kept.Head(); kept >= seq {
			return
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return
		}
	}
}
