package service

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/wire"
)

// promotionService implements hoist.v1.PromotionService.
type promotionService struct{ *writer }

// findPromotion returns a promotion, if the caller may read its target environment.
func findPromotion(state *fsm.State, who auth.Caller, id string) (*fsm.Environment, *fsm.Change, error) {
	env, c, err := findChange(state, who, id)
	if err == nil && c.Kind != fsm.ChangePromotion {
		err = &model.Error{Kind: model.KindNotFound, Op: "get promotion", Target: id, Detail: "it is a change request, not a promotion; use `hoist change`, or /api/v1/config/approvals"}
	}
	return env, c, err
}

// message encodes a promotion. Describing thousands of items costs more than executing them, so they are included only if items is set.
func (s promotionService) message(who auth.Caller, id string, receipt *hoistv1.Receipt, items bool) (*hoistv1.Promotion, error) {
	state, env, c, err := s.changeAfter(who, id, findPromotion, receipt)
	if err != nil || c == nil {
		return nil, err
	}
	m := wire.EncodePromotion(state, env, c, true)
	m.Blockers = blockersOf(state, env, c, who, receipt)
	for _, i := range lapsedApprovals(state, env, c, receipt) {
		m.Approvals[i].Lapsed = true
	}
	if items {
		m.Items = changedItems(state, env, c)
	}
	return m, nil
}

// openPromotion creates a promotion for Connect and REST. The returned change is nil after a dry run, or if the state no longer holds it.
func (s *writer) openPromotion(ctx context.Context, req request, c fsm.OpenPromotion) (*hoistv1.Receipt, *fsm.Change, error) {
	c.Tenant = req.who.Tenant
	receipt, err := s.write(ctx, req, computed(func(state *fsm.State) (fsm.Command, error) { return c, validateEndpoints(state, req.who, c) }))
	if err != nil || receipt.GetDryRun() {
		return receipt, nil, err
	}
	env, ok := s.store.State().Environment(c.Tenant, c.Environment)
	if !ok {
		return receipt, nil, nil
	}
	opened, ok := env.Opened(receipt.GetRevision())
	if !ok {
		return receipt, nil, nil
	}
	return receipt, opened, nil
}

// validateEndpoints validates the source and target of a promotion. It checks the permission before existence, so that an error does not
// reveal which environments exist.
func validateEndpoints(state *fsm.State, who auth.Caller, c fsm.OpenPromotion) error {
	var problems model.Problems
	for _, end := range []struct{ field, key, verb string }{{"/sourceEnvironment", c.Source, fsm.VerbReadConfig}, {"/targetEnvironment", c.Environment, c.Verb()}} {
		message := ""
		if end.key == "" {
			message = "an environment is required"
		} else if err := who.May(auth.Right{Verb: end.verb}, end.key); err != nil {
			return err
		} else if _, ok := state.Environment(who.Tenant, end.key); !ok {
			message = "tenant " + who.Tenant + " has no environment " + end.key
		}
		if message != "" {
			problems = append(problems, model.Problems{{Field: end.field, Code: "promotion.environment", Message: message}}...)
		}
	}
	if len(problems) > 0 {
		return problems
	}
	return nil
}

// Create implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) Create(ctx context.Context, r *hoistv1.CreatePromotionRequest) (*hoistv1.CreatePromotionResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	c := fsm.OpenPromotion{Scope: model.Scope{Environment: r.GetTargetEnvironment()}, Source: r.GetSourceEnvironment(),
		Type: fsm.PromotionType(strings.ToUpper(r.GetPromotionType())), ConfigIDs: r.GetConfigIds(), FlagIDs: r.GetFlagIds(),
		KeyPatterns: r.GetKeyPatterns(), Notes: r.GetNotes()}
	receipt, opened, err := s.openPromotion(ctx, req, c)
	if err != nil || opened == nil {
		return &hoistv1.CreatePromotionResponse{Receipt: receipt}, err
	}
	if r.GetValidate() {
		// Validation is a separate write. Its request ID is derived from the first, so a retry of the call repeats neither.
		req.opts = &hoistv1.WriteOptions{RequestId: partID(receipt.GetRequestId(), 0), Comment: req.opts.GetComment()}
		if receipt, err = s.writeChangeAction(ctx, req, opened.ID, findPromotion, func(*fsm.Change) fsm.MoveChange {
			return fsm.MoveChange{Move: fsm.ChangeMoveValidate}
		}); err != nil {
			return nil, err
		}
	}
	m, err := s.message(req.who, opened.ID, receipt, true)
	return &hoistv1.CreatePromotionResponse{Promotion: m, Warnings: opened.Promotion.Unused(), Receipt: receipt}, err
}

// Get implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) Get(ctx context.Context, r *hoistv1.GetPromotionRequest) (*hoistv1.GetPromotionResponse, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	m, err := s.message(who, r.GetId(), nil, true)
	if m != nil {
		m.Warnings = s.reviewWarnings(ctx, who.Tenant, r.GetId())
	}
	return &hoistv1.GetPromotionResponse{Promotion: m, Position: s.position(s.store.State())}, err
}

// promotionFilter selects a page of promotions. An empty field matches everything.
type promotionFilter struct {
	status, source, target, createdBy, flag string
	size                                    int
	cursor                                  string // end of the previous page; empty for the first page
}

func (f *promotionFilter) matches(state *fsm.State, w scopedChange) bool {
	c := w.change
	is := func(want, have string) bool { return want == "" || strings.EqualFold(want, have) }
	if c.Kind != fsm.ChangePromotion || !is(f.status, string(c.Status)) || !is(f.source, c.Promotion.Source) || !is(f.target, w.env.Key()) ||
		f.createdBy != "" && f.createdBy != c.Author.ID {
		return false
	}
	return f.flag == "" || slices.Contains(c.Promotion.FlagIDs, f.flag) || slices.Contains(c.Promotion.ConfigIDs, f.flag) ||
		slices.ContainsFunc(state.Items(w.env, c), func(i fsm.ChangeItem) bool { return i.Key == f.flag && i.Kind != fsm.ItemSegment })
}

// listPromotions returns one page of promotions, newest first, and the next cursor.
func listPromotions(state *fsm.State, who auth.Caller, f promotionFilter) (page []scopedChange, next string) {
	for _, w := range changesAfter(listChanges(state, who), f.cursor) {
		if !f.matches(state, w) {
			continue
		}
		if len(page) == f.size {
			return page, pageToken(changeSortKey(page[len(page)-1].change))
		}
		page = append(page, w)
	}
	return page, ""
}

// changeSortKey returns a key that sorts the newest change first. A cursor holds this key instead of an ID, so it stays valid after its
// change is dropped from the state.
func changeSortKey(c *fsm.Change) string {
	return fmt.Sprintf("%020d %s", math.MaxUint64-c.Created, c.ID)
}

func changesAfter(all []scopedChange, token string) []scopedChange {
	return all[pageStart(len(all), token, func(i int) string { return changeSortKey(all[i].change) }):]
}

func sortNewest(list []scopedChange) {
	slices.SortStableFunc(list, func(a, b scopedChange) int {
		return cmp.Or(cmp.Compare(b.change.Created, a.change.Created), cmp.Compare(a.change.ID, b.change.ID))
	})
}

// List implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) List(ctx context.Context, r *hoistv1.ListPromotionsRequest) (*hoistv1.ListPromotionsResponse, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	size, err := rest.PageSize("pageSize", r.GetPageSize())
	if err := cmp.Or(err, checkOneOf("status", r.GetStatus(), promotionStates...)); err != nil {
		return nil, err
	}
	state := s.store.State()
	page, next := listPromotions(state, who, promotionFilter{status: r.GetStatus(), source: r.GetSourceEnvironment(),
		target: r.GetTargetEnvironment(), createdBy: r.GetCreatedBy(), flag: r.GetFlag(), size: size, cursor: r.GetPageToken()})
	out := &hoistv1.ListPromotionsResponse{NextPageToken: next, Position: s.position(state)}
	for _, w := range page {
		m := wire.EncodePromotion(state, w.env, w.change, false)
		m.Blockers = blockersOf(state, w.env, w.change, who, nil)
		for _, i := range lapsedApprovals(state, w.env, w.change, nil) {
			m.Approvals[i].Lapsed = true
		}
		out.Promotions = append(out.Promotions, m)
	}
	return out, nil
}

// parsePromotionAction converts an action name of the API to a ChangeMove.
func parsePromotionAction(name string) fsm.ChangeMove {
	if name == "execute" {
		return fsm.ChangeMoveApply
	}
	return fsm.ChangeMove(name)
}

// Move implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) Move(ctx context.Context, r *hoistv1.MovePromotionRequest) (*hoistv1.MovePromotionResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.writeChangeAction(ctx, req, r.GetId(), findPromotion, func(*fsm.Change) fsm.MoveChange {
		return fsm.MoveChange{Move: parsePromotionAction(r.GetMove()), Comment: r.GetComment(), Force: r.GetForce(), Hash: r.GetDiffHash(),
			At: unixMillis(r.GetScheduledAt()), Zone: r.GetTimezone()}
	})
	if err != nil {
		return nil, err
	}
	m, err := s.message(req.who, r.GetId(), receipt, r.GetMove() == string(fsm.ChangeMoveValidate))
	return &hoistv1.MovePromotionResponse{Promotion: m, Receipt: receipt}, err
}

// compareEnvironments compares two environments, if the caller may read both.
func compareEnvironments(state *fsm.State, who auth.Caller, source, target string) (*fsm.Comparison, error) {
	from, err := findReadableEnvironment(state, who, source)
	if err != nil {
		return nil, err
	}
	to, err := findReadableEnvironment(state, who, target)
	if err != nil {
		return nil, err
	}
	return fsm.Compare(from, to), nil
}

// reserveComparison reserves memory for the entries that pass the filter. Only modified entries and segments need to be decoded.
func (a *responseBudget) reserveComparison(c *fsm.Comparison, kind, pattern string) error {
	for _, e := range c.Entries {
		if !matchesDiffFilter(e, kind, pattern) {
			continue
		}
		size := sentSize
		if e.Change == fsm.ChangeModified || e.Kind == fsm.ItemSegment {
			size = shownSize
		}
		if err := a.reserve(size, e.Source, e.Target); err != nil {
			return err
		}
	}
	return nil
}

// Compare implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) Compare(ctx context.Context, r *hoistv1.ComparePromotionRequest) (*hoistv1.ComparePromotionResponse, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	state := s.store.State()
	c, err := compareEnvironments(state, who, r.GetSourceEnvironment(), r.GetTargetEnvironment())
	if err != nil {
		return nil, err
	}
	if err := s.newResponseBudget(ctx).reserveComparison(c, r.GetKind(), r.GetKeyPattern()); err != nil {
		return nil, err
	}
	out := &hoistv1.ComparePromotionResponse{Unchanged: int32(c.Unchanged), SourceRevision: c.SourceRevision,
		TargetRevision: c.TargetRevision, Position: s.position(state)}
	for _, e := range c.Entries {
		if matchesDiffFilter(e, r.GetKind(), r.GetKeyPattern()) {
			out.Items = append(out.Items, changedItem(fsm.ChangeItem{Kind: e.Kind, Key: e.Key, Change: e.Change, Before: e.Target, After: e.Source}))
		}
	}
	return out, nil
}

func matchesDiffFilter(e fsm.ItemDiff, kind, pattern string) bool {
	return (kind == "" || kind == string(e.Kind)) && (pattern == "" || model.MatchKey(pattern, e.Key))
}

// Drift implements hoistv1connect.PromotionServiceHandler.
func (s promotionService) Drift(ctx context.Context, r *hoistv1.DriftPromotionRequest) (*hoistv1.DriftPromotionResponse, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	state := s.store.State()
	id := r.GetId()
	if id == "" {
		if id, err = s.lastPromotionInto(state, who, r.GetTargetEnvironment()); err != nil {
			return nil, err
		}
	}
	env, c, err := findPromotion(state, who, id)
	if err != nil {
		return nil, err
	}
	items, err := driftedItems(env, c)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.DriftPromotionResponse{Id: id, Position: s.position(state)}
	for _, item := range items {
		out.Items = append(out.Items, changedItem(item))
	}
	return out, nil
}

// driftedItems lists the promoted items that were edited in the target after the promotion was executed.
func driftedItems(env *fsm.Environment, c *fsm.Change) ([]fsm.ChangeItem, error) {
	items, kept := env.Drift(c)
	if !kept {
		return nil, &model.Error{Kind: model.KindState, Op: "read drift", Target: "promotion " + c.ID, State: string(c.Status),
			Detail: "it is " + string(c.Status) + ": drift is known only for executed promotions whose details are still kept"}
	}
	return items, nil
}

// lastPromotionInto returns the ID of the promotion that was executed last in an environment, which is not always the one created last.
func (s promotionService) lastPromotionInto(state *fsm.State, who auth.Caller, target string) (string, error) {
	env, err := findReadableEnvironment(state, who, target)
	if err != nil {
		return "", err
	}
	var last *fsm.Change
	for _, c := range env.Changes() {
		if c.Kind == fsm.ChangePromotion && c.Status == fsm.ChangeCompleted && (last == nil || c.Executed > last.Executed) {
			last = c
		}
	}
	if last != nil {
		return last.ID, nil
	}
	return "", &model.Error{Kind: model.KindNotFound, Op: "read drift", Target: "environment " + env.Key(), Detail: "no promotion into this environment has been executed yet"}
}
