package service

import (
	"context"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/knownfields"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/wire"
)

// FlagService implements hoist.v1.FlagService.
type FlagService struct {
	handler
	ops operations.Items
}

// List returns a page of flags, sorted by key. The page token holds the last key, so concurrent creations and deletions do not shift the
// pages.
func (s FlagService) List(ctx context.Context, r *hoistv1.ListFlagsRequest) (*hoistv1.ListFlagsResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	size, err := rest.PageSize("pageSize", r.GetPageSize())
	if err != nil {
		return nil, err
	}
	records := env.Flags()
	records = records[operations.PageStart(len(records), r.GetPageToken(), func(i int) string { return records[i].Key }):]
	budget := s.ops.NewResponseBudget(ctx)
	if err := budget.AwaitPage(operations.ShownSize, records, size); err != nil {
		return nil, err
	}
	out, encoder := &hoistv1.ListFlagsResponse{Position: s.position(state)}, operations.NewFlagEncoder(state, env)
	for _, record := range records {
		if len(out.Flags) == size {
			out.NextPageToken = operations.PageToken(out.Flags[size-1].GetFlag().GetKey())
			break
		}
		if flag, overrides := record.Flag(), env.Overrides(record.Key); operations.MatchesFlagFilter(r, flag, overrides) {
			if err := budget.Reserve(operations.ShownSize, record.Record); err != nil {
				return nil, err
			}
			out.Flags = append(out.Flags, encoder.Encode(record, flag, overrides))
		}
	}
	return out, nil
}

// Get returns the definition of one flag and its current overrides.
func (s FlagService) Get(ctx context.Context, r *hoistv1.GetFlagRequest) (*hoistv1.GetFlagResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	record, ok := env.Flag(r.GetKey())
	if !ok {
		return nil, operations.KeyNotFound("get flag", model.ObjectFlag, r.GetKey(), env)
	}
	if err := s.ops.NewResponseBudget(ctx).AwaitPage(operations.ShownSize, []*fsm.FlagRecord{record}, 1); err != nil {
		return nil, err
	}
	return &hoistv1.GetFlagResponse{
		State:    operations.NewFlagEncoder(state, env).Encode(record, record.Flag(), env.Overrides(record.Key)),
		Timeline: operations.FlagTimeline(state, env, record.Key),
		Position: s.position(state),
	}, nil
}

// Put creates or replaces the definition of a flag.
func (s FlagService) Put(ctx context.Context, r *hoistv1.PutFlagRequest) (*hoistv1.FlagReceipt, error) {
	definition, err := wire.DecodeFlag(r.GetFlag())
	if err != nil {
		return nil, err
	}
	return s.writeFlag(ctx, r, definition.Key, func(req operations.Request, flag operations.ItemRef) (*hoistv1.Receipt, error) {
		if info, ok := connect.CallInfoForHandlerContext(ctx); ok {
			req.KnowsDisabledRules = knownfields.Has(info.RequestHeader(), knownfields.RuleDisabled)
		}
		req.CopiesMissing, req.IsMerged = r.GetKeepAnonymousTarget(), r.GetMerged()
		return s.ops.PutFlagWithEnds(ctx, req, flag.Scope, definition, r.GetTargetEnds())
	})
}

// Merge applies an edit to a version that was stored meanwhile. It writes nothing.
func (s FlagService) Merge(ctx context.Context, r *hoistv1.MergeFlagRequest) (*hoistv1.MergeFlagResponse, error) {
	if _, _, err := s.readEnvironment(ctx, r.GetEnvironment(), nil); err != nil {
		return nil, err
	}
	return operations.MergeFlag(r)
}

// SetEnabled enables or disables flags by editing their definitions. In an emergency use Kill, which leaves them unchanged.
func (s FlagService) SetEnabled(ctx context.Context, r *hoistv1.SetEnabledRequest) (*hoistv1.FlagReceipt, error) {
	if r.GetResume() && !r.GetEnabled() {
		return nil, operations.FieldProblem("/resume", "flag.resume", "only an enable can resume plans; a disable holds them")
	}
	if len(r.GetKeys()) > 0 {
		return callWrite(ctx, s.handler, r, s.ops.SetAllEnabled)
	}
	return s.writeFlag(ctx, r, r.GetKey(), func(req operations.Request, flag operations.ItemRef) (*hoistv1.Receipt, error) {
		return s.ops.SetEnabled(ctx, req.WithResume(r.GetResume()), flag, new(r.GetEnabled()))
	})
}

// SetArchived archives or unarchives a flag. An archived flag is stored but not served.
func (s FlagService) SetArchived(ctx context.Context, r *hoistv1.SetArchivedRequest) (*hoistv1.FlagReceipt, error) {
	if len(r.GetKeys()) > 0 {
		return callWrite(ctx, s.handler, r, s.ops.SetAllArchived)
	}
	if err := checkNeedsKeys(r.GetConfirmedKeys(), r.GetBaseRevision()); err != nil {
		return nil, err
	}
	return s.writeFlag(ctx, r, r.GetKey(), func(req operations.Request, flag operations.ItemRef) (*hoistv1.Receipt, error) {
		return s.ops.SetArchived(ctx, req, flag.Scope, flag.Key, r.GetArchived())
	})
}

// Kill makes flags serve their off variant immediately, overriding rollouts and schedules, without changing their definitions. It selects
// flags by key, keys, tag or all.
func (s FlagService) Kill(ctx context.Context, r *hoistv1.KillRequest) (*hoistv1.FlagReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	kill := s.ops.Kill
	switch {
	case r.GetUpdate() && r.GetSkipUnkillable():
		return nil, rest.Malformed("skipUnkillable", "cannot be combined with update; omit one of them")
	case r.GetUpdate():
		kill = s.ops.UpdateKill
	case r.GetSkipUnkillable():
		kill = s.ops.KillWherePossible
	}
	out, err := kill(ctx, req, scope, operations.Selection{Key: r.GetKey(), Keys: r.GetKeys(), Tag: r.GetTag(), All: r.GetAll()},
		r.GetReason())
	if err != nil {
		return nil, err
	}
	return s.withState(out, scope, r.GetKey()), nil
}

// Unkill removes the kill override of the selected flags.
func (s FlagService) Unkill(ctx context.Context, r *hoistv1.UnkillRequest) (*hoistv1.FlagReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	flags := operations.Selection{Key: r.GetKey(), Keys: r.GetKeys(), Tag: r.GetTag(), All: r.GetAll()}
	out, err := s.ops.Unkill(ctx, req.WithResume(r.GetResume()), scope, flags)
	if err != nil {
		return nil, err
	}
	return s.withState(out, scope, r.GetKey()), nil
}

// Delete deletes a flag and its overrides. It fails if another object refers to the flag.
func (s FlagService) Delete(ctx context.Context, r *hoistv1.DeleteFlagRequest) (*hoistv1.FlagReceipt, error) {
	if len(r.GetKeys()) > 0 {
		return callWrite(ctx, s.handler, r, s.ops.DeleteAll)
	}
	if err := checkNeedsKeys(r.GetConfirmedKeys(), r.GetBaseRevision()); err != nil {
		return nil, err
	}
	return s.writeFlag(ctx, r, r.GetKey(), func(req operations.Request, flag operations.ItemRef) (*hoistv1.Receipt, error) {
		return s.ops.Delete(ctx, req, flag)
	})
}

// Restore writes an earlier version of the definition as a new version.
func (s FlagService) Restore(ctx context.Context, r *hoistv1.RestoreRequest) (*hoistv1.FlagReceipt, error) {
	return s.writeFlag(ctx, r, r.GetKey(), func(req operations.Request, flag operations.ItemRef) (*hoistv1.Receipt, error) {
		return s.ops.Restore(ctx, req, flag, r.GetRevision())
	})
}

// History lists the versions of a flag, newest first. It also works for deleted flags.
func (s FlagService) History(ctx context.Context, r *hoistv1.HistoryRequest) (*hoistv1.HistoryResponse, error) {
	return itemHistory(ctx, s.handler, s.ops, model.ObjectFlag, r)
}

// EditTags adds tags to and removes tags from several flags atomically.
func (s FlagService) EditTags(ctx context.Context, r *hoistv1.EditTagsRequest) (*hoistv1.FlagReceipt, error) {
	return callWrite(ctx, s.handler, r, s.ops.EditTags)
}

// SetOwner gives several flags one owner atomically.
func (s FlagService) SetOwner(ctx context.Context, r *hoistv1.SetOwnerRequest) (*hoistv1.FlagReceipt, error) {
	return callWrite(ctx, s.handler, r, s.ops.SetOwner)
}

// Stale lists the flags that can probably be removed, with the reasons.
func (s FlagService) Stale(ctx context.Context, r *hoistv1.StaleRequest) (*hoistv1.StaleResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	return s.ops.Stale(ctx, state, env, r)
}

// writeFlag calls an operation on one flag, and returns the flag as of that write.
func (s FlagService) writeFlag(
	ctx context.Context, r scopedWrite, key string, operation func(operations.Request, operations.ItemRef) (*hoistv1.Receipt, error),
) (*hoistv1.FlagReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := operation(req, operations.ItemRef{Scope: scope, Object: model.ObjectFlag, Key: key})
	if err != nil {
		return nil, err
	}
	return s.withState(&hoistv1.FlagReceipt{Receipt: receipt}, scope, key), nil
}

// checkNeedsKeys rejects the options of a bulk removal in a request for one flag, which would ignore them.
func checkNeedsKeys(confirmedKeys []string, baseRevision uint64) error {
	if len(confirmedKeys) > 0 || baseRevision > 0 {
		return rest.Malformed("keys", "confirmedKeys and baseRevision need keys; with key, use write.confirmed and write.expectedRevision")
	}
	return nil
}

// withState adds a flag to the response of its write, and returns the response. The key of a bulk write is empty and adds nothing.
func (s FlagService) withState(out *hoistv1.FlagReceipt, scope model.Scope, key string) *hoistv1.FlagReceipt {
	out.State = s.ops.After(operations.ItemRef{Scope: scope, Object: model.ObjectFlag, Key: key}, out.GetReceipt()).FlagState()
	return out
}

// itemHistory implements History for flags and segments.
func itemHistory(
	ctx context.Context, s handler, items operations.Items, object model.ObjectKind, r *hoistv1.HistoryRequest,
) (*hoistv1.HistoryResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	limit := operations.DefaultVersions
	if r.GetLimit() != 0 {
		if limit, err = rest.PageSize("limit", r.GetLimit()); err != nil {
			return nil, err
		}
	}
	versions, err := items.VersionPage(ctx, env, object, r.GetKey(), r.GetBefore(), limit, false)
	if err != nil {
		return nil, err
	}
	if len(versions) == 0 && r.GetBefore() == 0 {
		return nil, operations.KeyNotFound("read history", object, r.GetKey(), env)
	}
	out := &hoistv1.HistoryResponse{Position: s.position(state)}
	if !operations.OmitsEndDates(ctx) {
		out.RemovedUntil = state.UnversionedEndDates(env, object, r.GetKey())
	}
	for i, effect := range operations.VersionEffects(state, env, object, r.GetKey(), versions) {
		out.Versions = append(out.Versions, wire.EncodeVersion(versions[i]))
		out.Versions[i].Effect = effect
	}
	return out, nil
}
