package operations

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// OpenPromotion creates a promotion, and validates it if r asks for that. The view is nil after a dry run, or if the state no longer holds
// the promotion.
func (changes Changes) OpenPromotion(
	ctx context.Context, req Request, r *hoistv1.CreatePromotionRequest,
) (*hoistv1.Receipt, *ChangeView, error) {
	c := fsm.OpenPromotion{
		Scope:       model.Scope{Tenant: req.Caller.Tenant, Environment: r.GetTargetEnvironment()},
		Source:      r.GetSourceEnvironment(),
		Type:        fsm.PromotionType(strings.ToUpper(r.GetPromotionType())),
		ConfigIDs:   r.GetConfigIds(),
		FlagIDs:     r.GetFlagIds(),
		KeyPatterns: r.GetKeyPatterns(),
		Notes:       r.GetNotes(),

		KeepSegments:    r.GetKeepSegments(),
		ReplaceSegments: r.GetReplaceSegments(),

		Force:              r.GetForce(),
		OverwritesSegments: r.GetOverwriteSegments(),
	}
	hasKeys, hasPatterns := len(c.ConfigIDs)+len(c.FlagIDs) > 0, len(c.KeyPatterns) > 0
	c.UsesAllLists = hasKeys && c.Type != fsm.PromotionSelective || hasPatterns && c.Type != fsm.PromotionPattern
	receipt, err := changes.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		return c, validateEndpoints(state, req.Caller, c)
	}))
	if err != nil {
		return nil, nil, err
	}
	if receipt.GetDryRun() {
		v, err := changes.previewPromotion(ctx, req.Caller, c)
		return receipt, v, err
	}
	env, ok := changes.store.State().Environment(c.Tenant, c.Environment)
	if !ok {
		return receipt, nil, nil
	}
	opened, ok := env.Opened(receipt.GetRevision())
	if !ok {
		return receipt, nil, nil
	}
	if r.GetValidate() {
		// Validation is a separate write. Its request ID is derived from the first, so a retry of the call repeats neither.
		req.Options = &hoistv1.WriteOptions{RequestId: partID(receipt.GetRequestId(), 0), Comment: req.Options.GetComment(),
			Confirmed: req.Options.GetConfirmed()}
		validate := fsm.TransitionChange{ID: opened.ID, Action: fsm.ChangeActionValidate}
		if receipt, err = changes.Transition(ctx, req, FindPromotion, validate); err != nil {
			return nil, nil, err
		}
	}
	v, err := changes.View(req.Caller, opened.ID, FindPromotion, receipt)
	return receipt, v, err
}

// previewPromotion returns a promotion as it would be after its validation. It stores nothing.
func (changes Changes) previewPromotion(ctx context.Context, caller auth.Caller, c fsm.OpenPromotion) (*ChangeView, error) {
	ctx, cancel := context.WithTimeout(ctx, changereview.ValidationTimeout)
	defer cancel()
	state := changes.store.State()
	simulate := func(cmd fsm.Command) error {
		encoded, err := fsm.EncodeCommand(cmd)
		if err != nil {
			return err
		}
		p := &fsm.Proposal{RequestID: uuid.NewString(), Actor: caller.Actor, At: time.Now().UnixMilli(), Command: encoded}
		state, _, err = changecheck.Simulate(ctx, state, p)
		return err
	}
	if err := simulate(c); err != nil {
		return nil, err
	}
	env, _ := state.Environment(c.Tenant, c.Environment)
	opened, _ := env.Opened(state.Index())
	if err := simulate(fsm.TransitionChange{Scope: c.Scope, ID: opened.ID, Action: fsm.ChangeActionValidate}); err != nil {
		return nil, err
	}
	env, validated, _ := state.Change(c.Tenant, opened.ID)
	return &ChangeView{State: state, Environment: env, Change: validated, caller: caller}, nil
}

// ListPromotions returns one page of the promotions that pass the filters of r, newest first, and the next cursor.
func ListPromotions(
	state *fsm.State, caller auth.Caller, r *hoistv1.ListPromotionsRequest, size int,
) (page []*ChangeView, next string, err error) {
	if err := CheckOneOf("status", r.GetStatus(), PromotionStatuses...); err != nil {
		return nil, "", err
	}
	is := func(filter, value string) bool { return filter == "" || strings.EqualFold(filter, value) }
	page, next = PageOfChanges(state, caller, r.GetPageToken(), size, func(env *fsm.Environment, c *fsm.Change) bool {
		flag := r.GetFlag()
		if c.Kind != fsm.ChangePromotion || !is(r.GetStatus(), string(c.Status)) || !is(r.GetSourceEnvironment(), c.Promotion.Source) ||
			!is(r.GetTargetEnvironment(), env.Key()) || r.GetCreatedBy() != "" && r.GetCreatedBy() != c.Author.ID {
			return false
		}
		return flag == "" || slices.Contains(c.Promotion.FlagIDs, flag) || slices.Contains(c.Promotion.ConfigIDs, flag) ||
			slices.ContainsFunc(state.Items(env, c), func(i fsm.ChangeItem) bool {
				return i.Key == flag && i.Kind != fsm.ItemSegment
			})
	})
	return page, next, nil
}

// Compare compares two environments, if the caller may read both. It returns the entries of a kind and a key pattern, which may be empty,
// and reserves memory for showing them.
func (changes Changes) Compare(
	ctx context.Context, state *fsm.State, caller auth.Caller, source, target, kind, pattern string,
) (*fsm.Comparison, error) {
	from, err := FindReadableEnvironment(state, caller, source)
	if err != nil {
		return nil, err
	}
	to, err := FindReadableEnvironment(state, caller, target)
	if err != nil {
		return nil, err
	}
	c, budget := fsm.Compare(from, to), changes.NewResponseBudget(ctx)
	c.Entries = slices.DeleteFunc(c.Entries, func(e fsm.ItemDiff) bool {
		return kind != "" && kind != string(e.Kind) || pattern != "" && !model.MatchKey(pattern, e.Key)
	})
	for _, e := range c.Entries {
		size := SentSize
		if e.Change == fsm.ChangeModified || e.Kind == fsm.ItemSegment { // only these are decoded
			size = ShownSize
		}
		if err := budget.Reserve(size, e.Source, e.Target); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// FindPromotion returns a promotion, if the caller may read its target environment.
func FindPromotion(state *fsm.State, caller auth.Caller, id string) (*fsm.Environment, *fsm.Change, error) {
	env, c, err := FindChange(state, caller, id)
	if err == nil && c.Kind != fsm.ChangePromotion {
		err = problem.WithAdvice(problem.Lookup("promotion", id, &model.Error{
			Kind:   model.KindNotFound,
			Op:     "get promotion",
			Detail: "it is a change request, not a promotion",
		}), "use `hoist change`, or /api/v1/config/approvals")
	}
	return env, c, err
}

// validateEndpoints validates the source and target of a promotion. It checks the permission before existence, so that an error does not
// reveal which environments exist.
func validateEndpoints(state *fsm.State, caller auth.Caller, c fsm.OpenPromotion) error {
	var problems model.Problems
	ends := []struct{ field, key, verb string }{
		{"/sourceEnvironment", c.Source, fsm.VerbReadConfig},
		{"/targetEnvironment", c.Environment, c.Verb()},
	}
	for _, end := range ends {
		message := ""
		if end.key == "" {
			message = "an environment is required"
		} else if err := caller.May(auth.Permission{Verb: end.verb}, end.key); err != nil {
			return err
		} else if _, ok := state.Environment(caller.Tenant, end.key); !ok {
			message = "tenant " + caller.Tenant + " has no environment " + end.key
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

// ParsePromotionAction converts an action name of the API to a ChangeMove.
func ParsePromotionAction(name string) fsm.ChangeAction {
	if name == "execute" {
		return fsm.ChangeActionApply
	}
	return fsm.ChangeAction(name)
}

// DriftedItems lists the promoted items that were edited in the target after the promotion was executed.
func DriftedItems(env *fsm.Environment, c *fsm.Change) ([]fsm.ChangeItem, error) {
	items, kept := env.Drift(c)
	if !kept {
		return nil, &model.Error{Kind: model.KindState, Op: "read drift", Target: "promotion " + c.ID, State: string(c.Status),
			Detail: "it is " + string(c.Status) + ": drift is known only for executed promotions whose details are still kept"}
	}
	return items, nil
}
