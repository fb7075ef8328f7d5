package service

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/wire"
)

// FlagService answers hoist.v1.FlagService.
type FlagService struct{ items }

// List answers with a page of flags, sorted by key. The page token holds the last key, so flags that come or go meanwhile do not
// shift the pages.
func (s FlagService) List(ctx context.Context, r *hoistv1.ListFlagsRequest) (*hoistv1.ListFlagsResponse, error) {
	state, env, err := s.open(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	size, err := rest.PageSize("pageSize", r.GetPageSize())
	if err != nil {
		return nil, err
	}
	records, room := env.Flags(), s.roomFor(ctx)
	out, now := &hoistv1.ListFlagsResponse{Position: s.position(state)}, leaderTime(state)
	for _, record := range records[after(len(records), r.GetPageToken(), func(i int) string { return records[i].Key }):] {
		if len(out.Flags) == size {
			out.NextPageToken = pageToken(out.Flags[size-1].GetFlag().GetKey())
			break
		}
		if flag, exposures := record.Flag(), env.Overrides(record.Key); wanted(r, flag, exposures) {
			if err := room.take(shownSize, record.Record); err != nil {
				return nil, err
			}
			out.Flags = append(out.Flags, wire.EncodeFlagState(record, flag, exposures, now))
		}
	}
	return out, nil
}

// wanted tells whether a flag passes the filter of a list request.
func wanted(r *hoistv1.ListFlagsRequest, f *evaluator.Flag, exposures []fsm.Override) bool {
	kind := f.Kind
	if kind == "" {
		kind = evaluator.KindFlag
	}
	switch {
	case f.Archived && !r.GetIncludeArchived(),
		r.GetOwner() != "" && r.GetOwner() != f.Owner,
		r.GetKind() != "" && r.GetKind() != string(kind),
		r.Enabled != nil && r.GetEnabled() != f.Enabled,
		r.Killed != nil && r.GetKilled() != wire.Killed(exposures),
		!fsm.MatchKey(r.GetKeyPattern(), f.Key),
		!mentions(r.GetQuery(), f.Key, f.Name, f.Description):
		return false
	}
	for _, tag := range r.GetTags() {
		if !slices.Contains(f.Tags, tag) {
			return false
		}
	}
	return true
}

// mentions tells whether any of the texts contains the query, in any case.
func mentions(query string, texts ...string) bool {
	query = strings.ToLower(query)
	for _, text := range texts {
		if strings.Contains(strings.ToLower(text), query) {
			return true
		}
	}
	return false
}

// Get answers with the definition of one flag, and with what overrides it now.
func (s FlagService) Get(ctx context.Context, r *hoistv1.GetFlagRequest) (*hoistv1.GetFlagResponse, error) {
	state, env, err := s.open(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	record, ok := env.Flag(r.GetKey())
	if !ok {
		return nil, missing("get flag", r.GetKey(), env)
	}
	return &hoistv1.GetFlagResponse{
		State: wire.EncodeFlagState(record, record.Flag(), env.Overrides(record.Key), leaderTime(state)), Position: s.position(state),
	}, nil
}

// leaderTime is the cluster's time, which decides when a temporary flag has expired.
func leaderTime(state *fsm.State) time.Time { return time.UnixMilli(state.Now()) }

// missing is the error for a key that an environment does not have.
func missing(op, key string, env *fsm.Environment) *fsm.Error {
	return &fsm.Error{Kind: fsm.KindNotFound, Op: op, Target: key, Detail: "environment " + env.Key() + " has no such key"}
}

// Put creates or replaces the definition of a flag.
func (s FlagService) Put(ctx context.Context, r *hoistv1.PutFlagRequest) (*hoistv1.FlagReceipt, error) {
	flag, err := wire.DecodeFlag(r.GetFlag())
	if err != nil {
		return nil, err
	}
	return s.change(ctx, r, flag.Key, func(scope fsm.Scope) makeCommand { return fixed(fsm.PutFlag{Scope: scope, Flag: flag}) })
}

// SetEnabled turns the targeting of a flag on or off. It changes the definition; Kill does not, and is the one for emergencies.
func (s FlagService) SetEnabled(ctx context.Context, r *hoistv1.SetEnabledRequest) (*hoistv1.FlagReceipt, error) {
	return s.change(ctx, r, r.GetKey(), func(scope fsm.Scope) makeCommand {
		return fixed(fsm.SetEnabled{Scope: scope, Key: r.GetKey(), Enabled: r.GetEnabled()})
	})
}

// SetArchived keeps a flag but stops serving it, or brings it back.
func (s FlagService) SetArchived(ctx context.Context, r *hoistv1.SetArchivedRequest) (*hoistv1.FlagReceipt, error) {
	return s.change(ctx, r, r.GetKey(), func(scope fsm.Scope) makeCommand {
		return fixed(fsm.SetArchived{Scope: scope, Key: r.GetKey(), Archived: r.GetArchived()})
	})
}

// Kill makes flags serve their off variant at once, whatever rollouts and schedules say, and leaves their definitions as they are.
// It takes one flag, or several by keys, tag or all.
func (s FlagService) Kill(ctx context.Context, r *hoistv1.KillRequest) (*hoistv1.FlagReceipt, error) {
	if !auth.Presentable(r.GetReason(), maxComment) {
		return nil, &fsm.Error{Kind: fsm.KindMalformed, Op: "read", Target: "reason", Detail: "must be printable text of at most 512 bytes"}
	}
	if several(r) {
		return s.switchSeveral(ctx, r, false, func(scope fsm.Scope, key string) fsm.Command {
			return fsm.Kill{Scope: scope, Key: key, Reason: r.GetReason()}
		})
	}
	return s.change(ctx, r, r.GetKey(), func(scope fsm.Scope) makeCommand {
		return fixed(fsm.Kill{Scope: scope, Key: r.GetKey(), Reason: r.GetReason()})
	})
}

// Unkill takes the kill switch away again, so that the definitions decide.
func (s FlagService) Unkill(ctx context.Context, r *hoistv1.UnkillRequest) (*hoistv1.FlagReceipt, error) {
	if several(r) {
		return s.switchSeveral(ctx, r, true, func(scope fsm.Scope, key string) fsm.Command { return fsm.Unkill{Scope: scope, Key: key} })
	}
	return s.change(ctx, r, r.GetKey(), func(scope fsm.Scope) makeCommand {
		return fixed(fsm.Unkill{Scope: scope, Key: r.GetKey()})
	})
}

// Delete removes a flag that nothing refers to, with all that overrides it.
func (s FlagService) Delete(ctx context.Context, r *hoistv1.DeleteFlagRequest) (*hoistv1.FlagReceipt, error) {
	return s.change(ctx, r, r.GetKey(), func(scope fsm.Scope) makeCommand {
		return fixed(fsm.DeleteFlag{Scope: scope, Key: r.GetKey()})
	})
}

// Restore writes an older version of the definition again, as a new version.
func (s FlagService) Restore(ctx context.Context, r *hoistv1.RestoreRequest) (*hoistv1.FlagReceipt, error) {
	return s.change(ctx, r, r.GetKey(), func(scope fsm.Scope) makeCommand { return s.restoringOr(scope, fsm.ObjectFlag, r) })
}

// History lists versions of the definition, the newest first, also of a flag that was deleted.
func (s FlagService) History(ctx context.Context, r *hoistv1.HistoryRequest) (*hoistv1.HistoryResponse, error) {
	return s.history(ctx, fsm.ObjectFlag, r)
}

// itemWrite is a message about one item of an environment.
type itemWrite interface {
	WriteRequest
	GetEnvironment() string
}

// change writes one flag and answers with the flag as this write left it, even if others have changed it since. The state is missing
// from the answer when the versions that are kept do not reach back so far, or when the flag was deleted.
func (s FlagService) change(ctx context.Context, r itemWrite, key string, command func(fsm.Scope) makeCommand) (*hoistv1.FlagReceipt, error) {
	ask, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	scope := ask.who.Scope(r.GetEnvironment())
	receipt, err := s.write(ctx, ask, command(scope))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.FlagReceipt{Receipt: receipt}
	state := s.store.State()
	env, ok := state.Environment(scope.Tenant, scope.Environment)
	if !ok || receipt.GetDryRun() {
		return out, nil
	}
	if record, exposures, whole := env.At(fsm.ObjectFlag, key, receipt.GetRevision()); whole {
		out.State = wire.EncodeFlagState(record, state.Decode(record), exposures, leaderTime(state))
	}
	return out, nil
}
