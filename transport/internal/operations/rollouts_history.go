package operations

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/measurement"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// Events per ledger query, and the size limit of a response.
const (
	historyEventsPerQuery = 100
	maxHistoryBytes       = 1 << 20
)

// History reads the events of a rollout from the ledger, newest first. The state keeps only the most recent ones.
func (rollouts Rollouts) History(
	ctx context.Context, caller auth.Caller, r *hoistv1.RolloutHistoryRequest,
) (*hoistv1.RolloutHistoryResponse, error) {
	state, scope := rollouts.store.State(), caller.Scope(r.GetEnvironment())
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	limit, err := rest.PageSize("limit", r.GetLimit())
	if err != nil {
		return nil, err
	}
	if rollouts.ledger == nil {
		return nil, problem.Lookup(model.ObjectRollout, r.GetId(), &model.Error{Kind: apierror.KindUnimplemented, Op: "rollout.history",
			Detail: "this server has no data directory and therefore no rollout history; the rollout itself has its most recent events"})
	}
	head, _ := state.RolloutLog().AuditHead()
	awaitLedger(ctx, rollouts.ledger, head) // a caller that has just seen a transition expects to find it
	out := &hoistv1.RolloutHistoryResponse{Position: rollouts.Position(state)}
	filter := model.AuditFilter{Tenant: scope.Tenant, Environment: env.Key(), Target: string(model.ObjectRollout) + "/" + r.GetId()}
	for before, size := r.GetBefore(), 0; ; {
		chunk := min(historyEventsPerQuery, limit-len(out.Rows))
		rows, err := rollouts.ledger.Find(filter, before, chunk)
		if err != nil {
			return nil, err
		}
		// Older events belong to a deleted environment with the same key, whose rollouts may have had the same IDs.
		rows = slices.DeleteFunc(rows, func(row model.Written) bool { return row.Index < env.Created() })
		for _, row := range rows {
			// Always send at least one event, however large, so that pagination makes progress.
			if size += len(row.Record); size > maxHistoryBytes && len(out.Rows) > 0 {
				out.More = true
				return out, nil
			}
			before = row.Seq
			encoded := &hoistv1.RolloutHistoryRow{Row: wire.EncodeAudit(row.Audit), Record: row.Record}
			if rollout, ok := env.Rollout(r.GetId()); ok && len(row.Record) > 0 {
				// A record that this release cannot decode is still returned as it is, so that its hash can be verified.
				encoded.Measurements, _ = measurement.EncodeRecord(rollout, row.Record)
			}
			out.Rows = append(out.Rows, encoded)
		}
		// A full chunk may have been the last one. Then the next page is empty.
		out.More = len(rows) == chunk
		if !out.More || len(out.Rows) == limit {
			return out, rollouts.checkRolloutExists(env, r, out)
		}
	}
}

// checkRolloutExists distinguishes an unknown rollout, which is an error, from the empty last page of a history.
func (rollouts Rollouts) checkRolloutExists(
	env *fsm.Environment, r *hoistv1.RolloutHistoryRequest, out *hoistv1.RolloutHistoryResponse,
) error {
	if _, ok := env.Rollout(r.GetId()); ok || len(out.Rows) > 0 || r.GetBefore() > 0 {
		return nil
	}
	return rolloutNotFound(env, r.GetId())
}
