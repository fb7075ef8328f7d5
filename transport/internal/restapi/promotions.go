package restapi

import (
	"cmp"
	"context"
	"net/http"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/wire"
)

const promotionPath = configPath + "/promotions"

// promotionAPI serves promotions.
type promotionAPI struct{ ops operations.Changes }

// routes returns the promotion routes. The environments of a request follow from its body or ID, so the handlers and fsm.Apply check the
// permissions.
func (p promotionAPI) routes() (out []rest.Route) {
	permissionFor := func(verb string) auth.Permission { return auth.Permission{Verb: verb, ByApply: true} }
	read := permissionFor(fsm.VerbReadConfig)
	// The mux treats paths with and without a trailing slash as different.
	for _, slash := range []string{"", "/{$}"} {
		out = append(out, rest.On("POST "+promotionPath+slash, permissionFor(fsm.OpenPromotion{}.Verb()), p.create),
			rest.On("GET "+promotionPath+slash, read, p.list))
	}
	out = append(out, rest.On("GET "+promotionPath+"/{id}/impact", read, changeImpact(p.ops, operations.FindPromotion)))
	for _, move := range []string{"validate", "approve", "reject", "execute", "schedule", "rollback"} {
		out = append(out, rest.On("POST "+promotionPath+"/{id}/"+move,
			permissionFor(fsm.TransitionChange{Action: operations.ParsePromotionAction(move)}.Verb()), p.act(move)))
	}
	return append(out, []rest.Route{
		rest.On("GET "+promotionPath+"/diff", read, p.diff),
		rest.On("GET "+promotionPath+"/{id}", read, p.get),
		rest.On(
			"DELETE "+promotionPath+"/{id}",
			permissionFor(fsm.TransitionChange{Action: fsm.ChangeActionCancel}.Verb()),
			p.act("cancel"),
		),
		rest.On("GET "+promotionPath+"/{id}/history", read, p.history),
		rest.On("GET "+promotionPath+"/{id}/drift", read, p.drift),
	}...)
}

// REST bodies of promotions.
type (
	operatorBody struct {
		UserID string `json:"userId"`
		Email  string `json:"email"`
	}
	itemBody struct {
		Kind   fsm.ItemKind   `json:"kind"`
		Key    string         `json:"key"`
		Change fsm.ChangeType `json:"change"`
	}
	approvalBody struct {
		operatorBody
		At      string `json:"at" jsonschema:"format=date-time"`
		Comment string `json:"comment"`
		// True if the change request or promotion is still open but this approval is no longer valid, for example because the approver's
		// token was revoked.
		Lapsed bool `json:"lapsed,omitzero"`
	}
	validationBody struct {
		Valid          bool          `json:"valid"`
		At             string        `json:"at" jsonschema:"format=date-time"`
		SourceRevision uint64        `json:"sourceRevision"`
		TargetRevision uint64        `json:"targetRevision"`
		DiffHash       string        `json:"diffHash"`
		Findings       []fsm.Finding `json:"findings"`
	}
	promotionBody struct {
		PromotionID string `json:"promotionId"`
		// Describes which users would get, or got, a different result from the promotion. It is set only when you get a single promotion by
		// its ID.
		Effect            string            `json:"effect,omitempty"`
		Status            fsm.ChangeStatus  `json:"status"`
		SourceEnvironment string            `json:"sourceEnvironment"`
		TargetEnvironment string            `json:"targetEnvironment"`
		PromotionType     fsm.PromotionType `json:"promotionType"`
		// Keys of the configs to promote. FULL takes none.
		ConfigIDs []string `json:"configIds"`
		// Keys of the flags to promote. FULL takes none.
		FlagIDs []string `json:"flagIds"`
		// Glob patterns for the keys to promote, in addition to the listed keys. FULL takes none.
		KeyPatterns []string `json:"keyPatterns"`
		// As in the request that created the promotion.
		KeepSegments *bool `json:"keepSegments,omitzero"`
		// If true, the promotion makes its items equal to those of the source, so that the target loses its own edits.
		Force bool `json:"force,omitzero"`
		// Keys of segments that are copied with all their members, even if `keepSegments` is true.
		ReplaceSegments []string   `json:"replaceSegments,omitempty"`
		Notes           string     `json:"notes"`
		Items           []itemBody `json:"items"`
		// Result of the latest validation, or null if the promotion has not been validated.
		Validation        *validationBody `json:"validation"`
		Approvals         []approvalBody  `json:"approvals"`
		RequiredApprovals int             `json:"requiredApprovals"`
		ScheduledAt       *string         `json:"scheduledAt" jsonschema:"format=date-time"`
		// The time at which the author wants the change to be applied. Approvers review this time together with the diff.
		StartAt    string       `json:"startAt,omitempty" jsonschema:"format=date-time"`
		Timezone   string       `json:"timezone,omitempty"`
		CreatedBy  operatorBody `json:"createdBy"`
		CreatedAt  string       `json:"createdAt" jsonschema:"format=date-time"`
		ExecutedAt *string      `json:"executedAt" jsonschema:"format=date-time"`
		// Always null. A rollback does not create a new promotion, but sets the status of the original promotion to ROLLED_BACK.
		RollbackOf    *string  `json:"rollbackOf"`
		CorrelationID string   `json:"correlationId"`
		Warnings      []string `json:"warnings"`
		// True if the promotion must be validated again, for example because its diff has changed since the last validation, or because its
		// effect on users exceeds what was approved.
		Stale bool `json:"stale,omitzero"`
		// Reasons why the promotion cannot be executed now or at its scheduled time. Missing approvals are not listed.
		Blockers []blockerBody `json:"blockers,omitempty"`
		// Set if the promotion has lost its effect.
		Notice string `json:"notice,omitempty"`
		// The stop that holds it.
		HeldBy string `json:"heldBy,omitempty"`
		// Why the promotion failed or was rejected.
		Reason string `json:"reason,omitempty"`
		// The approvals that a requested rollback of the promotion has received so far.
		RollbackRequests []approvalBody   `json:"rollbackRequests,omitempty"`
		Guard            *changeGuardBody `json:"guard,omitzero"`
		Epoch            string           `json:"epoch,omitempty"`
		Revision         uint64           `json:"revision"`
	}
)

func operatorBodyOf(a model.Actor) operatorBody { return operatorBody{a.ID, a.Email} }

func promotionBodyOf(v *operations.ChangeView) promotionBody {
	state, env, c := v.State, v.Environment, v.Change
	p := c.Promotion
	b := promotionBody{
		PromotionID:       c.ID,
		Status:            c.Status,
		SourceEnvironment: p.Source,
		TargetEnvironment: env.Key(),
		PromotionType:     p.Type,
		ConfigIDs:         p.ConfigIDs,
		FlagIDs:           p.FlagIDs,
		KeyPatterns:       p.KeyPatterns,
		Force:             c.IsForced(),
		ReplaceSegments:   p.ReplaceSegments,
		Notes:             c.Notes,
		Items:             []itemBody{},
		Approvals:         approvalsOf(v),
		RequiredApprovals: c.Required,
		ScheduledAt:       formatTimeOrNull(c.NotBefore),
		Timezone:          c.Zone,
		CreatedBy:         operatorBodyOf(c.Author),
		CreatedAt:         formatTime(c.CreatedAt),

		ExecutedAt:    formatTimeOrNull(c.ExecutedAt),
		CorrelationID: c.Correlation,
		Warnings:      []string{},
		Stale:         state.Stale(env, c),
		Reason:        fsm.Reword(c.Cause),
		Guard: changeGuardBodyOf(env,
			c),
		Revision: c.Revision,
	}
	b.Blockers, b.Notice = blockerBodies(v.Blockers()), v.Change.Notice
	b.HeldBy = wire.EncodeHold(v.Change.Hold).GetReason()
	if c.StartAt != 0 {
		b.StartAt = formatTime(c.StartAt)
	}
	if len(c.Undo) > 0 {
		b.RollbackRequests = approvalBodies(c.Undo)
	}
	for _, item := range state.Items(env, c) {
		b.Items = append(b.Items, itemBody{item.Kind, item.Key, item.Change})
	}
	if p.KeepSegments || p.OverwritesSegments {
		b.KeepSegments = new(p.KeepSegments)
	}
	if v := p.Validation; v != nil {
		b.Validation = &validationBody{
			v.Valid, formatTime(v.At), v.SourceRevision, v.TargetRevision, v.Hash, append([]fsm.Finding{}, v.Findings...),
		}
		for i, f := range v.Findings {
			b.Validation.Findings[i].Message = fsm.Reword(f.Message)
		}
	}
	return b
}

// promotionReply returns a promotion as of the receipt's revision, or its current state if receipt is nil. If that earlier state is no
// longer available, the reply has only the position.
func (p promotionAPI) promotionReply(r *rest.Call, id string, receipt *hoistv1.Receipt) (*rest.Reply, error) {
	v, err := p.ops.View(r.Caller, id, operations.FindPromotion, receipt)
	if err != nil || v == nil {
		return replyReceipt(receipt, err)
	}
	b := promotionBodyOf(v)
	if b.Validation != nil {
		b.Validation.DiffHash, b.Stale = v.ReviewHash(), b.Stale || v.HasUncoveredApprovals()
	}
	b.Epoch, b.Revision = v.State.Epoch(), cmp.Or(receipt.GetRevision(), b.Revision)
	if receipt == nil {
		effect, warnings := p.ops.Review(r.HTTP.Context(), v)
		b.Effect, b.Warnings = effect.GetSummary(), append(b.Warnings, warnings.Strings()...)
	}
	return &rest.Reply{Value: b, Revision: v.Change.Revision, Volatile: receipt == nil, Receipt: receipt}, nil
}

// promotionRequest creates a promotion.
type promotionRequest struct {
	SourceEnvironment string `json:"sourceEnvironment"`
	TargetEnvironment string `json:"targetEnvironment"`
	PromotionType     string `json:"promotionType"`
	// Keys of the configs to promote. FULL takes none.
	ConfigIDs []string `json:"configIds,omitempty"`
	// Keys of the flags to promote. FULL takes none.
	FlagIDs []string `json:"flagIds,omitempty"`
	// Glob patterns for the keys to promote, in addition to the listed keys. FULL takes none.
	KeyPatterns []string `json:"keyPatterns,omitempty"`
	Notes       string   `json:"notes,omitempty"`
	// By default a segment gets what the source has changed, and keeps the target's own members. If true, the target's segments stay as
	// they
	// are. If false, they are copied with all their members.
	KeepSegments *bool `json:"keepSegments,omitzero"`
	// If true, the selected items become equal to those of the source, so that the target loses its own edits.
	Force bool `json:"force,omitzero"`
	// Keys of segments that are copied with all their members, even if `keepSegments` is true.
	ReplaceSegments []string `json:"replaceSegments,omitempty"`
}

// create creates a promotion and returns it with status 201. A retry returns only the position if the state no longer holds the promotion.
func (p promotionAPI) create(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in promotionRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	receipt, v, err := p.ops.OpenPromotion(ctx, newRequest(r), &hoistv1.CreatePromotionRequest{SourceEnvironment: in.SourceEnvironment,
		TargetEnvironment: in.TargetEnvironment, PromotionType: in.PromotionType, ConfigIds: in.ConfigIDs, FlagIds: in.FlagIDs,
		KeyPatterns: in.KeyPatterns, Notes: in.Notes, ReplaceSegments: in.ReplaceSegments, Force: in.Force,
		KeepSegments: in.KeepSegments != nil && *in.KeepSegments, OverwriteSegments: in.KeepSegments != nil && !*in.KeepSegments})
	if err != nil {
		return nil, err
	}
	if v == nil || receipt.GetDryRun() {
		return markCreated(receiptOnly(receipt), ""), nil
	}
	out, err := p.promotionReply(r, v.Change.ID, receipt)
	if err != nil {
		return nil, err
	}
	return markCreated(out, promotionPath+"/"+v.Change.ID), nil
}

// promotionList is a page of promotions.
type promotionList struct {
	Items []promotionBody `json:"items"`
	// Send this value as the parameter `cursor` to get the next page. It is absent on the last page.
	NextCursor string `json:"nextCursor,omitempty"`
}

func (p promotionAPI) list(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	q := r.HTTP.URL.Query()
	size, err := rest.Limit(r)
	if err != nil {
		return nil, err
	}
	page, next, err := operations.ListPromotions(r.State, r.Caller, &hoistv1.ListPromotionsRequest{
		Status:            q.Get("status"),
		SourceEnvironment: q.Get("source"),
		TargetEnvironment: q.Get("target"),
		CreatedBy:         q.Get("createdBy"),
		Flag:              q.Get("flag"),
		PageToken:         q.Get("cursor"),
	}, size)
	out := promotionList{Items: []promotionBody{}, NextCursor: next}
	for _, v := range page {
		out.Items = append(out.Items, promotionBodyOf(v))
	}
	return &rest.Reply{Value: out}, err
}

func (p promotionAPI) get(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	return p.promotionReply(r, r.HTTP.PathValue("id"), nil)
}

// act returns the handler of one action.
func (p promotionAPI) act(name string) func(context.Context, *rest.Call) (*rest.Reply, error) {
	return func(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
		move, err := decodeChangeAction(p.ops, r, name)
		if err != nil {
			return nil, err
		}
		receipt, err := p.ops.Transition(ctx, newRequest(r), operations.FindPromotion, move)
		if err != nil {
			return nil, err
		}
		out, err := p.promotionReply(r, move.ID, receipt)
		if err != nil {
			return nil, err
		}
		if b, ok := out.Value.(promotionBody); ok && name == "rollback" && b.Status == fsm.ChangeCompleted {
			out.Status = http.StatusAccepted // the rollback needs more approvals
		}
		return out, nil
	}
}

// diff compares two environments. The response has the released format, which includes the two revisions but no position.
func (p promotionAPI) diff(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	q := r.HTTP.URL.Query()
	source, target := q.Get("source"), q.Get("target")
	for _, name := range []string{"source", "target"} {
		if q.Get(name) == "" {
			return nil, rest.Malformed(name, "an environment is required, as in ?source=staging&target=production")
		}
	}
	if kind := q.Get("kind"); kind != "" && kind != "flag" && kind != "config" && kind != "segment" {
		return nil, rest.Malformed("kind", "must be flag, config or segment")
	}
	c, err := p.ops.Compare(ctx, r.State, r.Caller, source, target, q.Get("kind"), q.Get("keyPattern"))
	if err != nil {
		return nil, err
	}
	return &rest.Reply{Value: diffBodyOf(c, source, target)}, nil
}

// promotionEvent is one transition of a promotion.
type promotionEvent struct {
	Event    string           `json:"event"`
	Revision uint64           `json:"revision"`
	At       string           `json:"at" jsonschema:"format=date-time"`
	Actor    operatorBody     `json:"actor"`
	From     fsm.ChangeStatus `json:"from"`
	To       fsm.ChangeStatus `json:"to"`
	Comment  string           `json:"comment"`
}

// promotionHistory lists the transitions of a promotion.
type promotionHistory struct {
	Items      []promotionEvent `json:"items"`
	NextCursor string           `json:"nextCursor,omitempty"` // Always absent: the history is a single page.
}

// history lists the transitions of a promotion, oldest first.
func (p promotionAPI) history(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	_, c, err := operations.FindPromotion(r.State, r.Caller, r.HTTP.PathValue("id"))
	if err != nil {
		return nil, err
	}
	out := promotionHistory{Items: []promotionEvent{}}
	for _, e := range c.Events {
		out.Items = append(out.Items, promotionEvent{
			eventName(e), e.Revision, formatTime(e.At), operatorBodyOf(e.Actor), e.From, e.To, e.Comment,
		})
	}
	return &rest.Reply{Value: out, Revision: c.Revision}, nil
}

// eventName returns the public name of a promotion event, such as promotion.approved.
func eventName(e fsm.ChangeEvent) string {
	names := map[fsm.ChangeAction]string{
		fsm.ChangeActionOpen:     "requested",
		fsm.ChangeActionValidate: "validated",
		fsm.ChangeActionApprove:  "approved",
		fsm.ChangeActionReject:   "rejected",
		fsm.ChangeActionSchedule: "scheduled",
		fsm.ChangeActionCancel:   "cancelled",
		fsm.ChangeActionApply:    "completed",
		fsm.ChangeActionDue:      "completed",
		fsm.ChangeActionRollback: "rolled_back",
	}
	name := names[e.Action]
	switch {
	case e.To == fsm.ChangeFailed:
		name = "failed"
	case e.Action == fsm.ChangeActionRollback && e.To == fsm.ChangeCompleted:
		name = "rollback_requested"
	}
	return "promotion." + name
}

// promotionDrift lists the promoted items that were edited afterwards.
type promotionDrift struct {
	PromotionID string     `json:"promotionId"`
	Items       []itemBody `json:"items"`
}

// drift lists what was edited in the target since the promotion was executed.
func (p promotionAPI) drift(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	env, c, err := operations.FindPromotion(r.State, r.Caller, r.HTTP.PathValue("id"))
	if err != nil {
		return nil, err
	}
	items, err := operations.DriftedItems(env, c)
	if err != nil {
		return nil, err
	}
	out := promotionDrift{PromotionID: c.ID, Items: []itemBody{}}
	for _, item := range items {
		out.Items = append(out.Items, itemBody{item.Kind, item.Key, item.Change})
	}
	return &rest.Reply{Value: out, Revision: c.Revision, Volatile: true}, nil
}
