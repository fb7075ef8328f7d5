package service

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/zone"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
)

const promotionPath = configPath + "/promotions"

// promotionREST serves promotions over REST.
type promotionREST struct {
	*writer
	calendars Calendars
}

// routes returns the promotion routes. The environments of a request follow from its body or ID, so the handlers and fsm.Apply check the
// permissions. Every request must specify its tenant.
func (p promotionREST) routes() (out []rest.Route) {
	asks := func(verb string) auth.Right { return auth.Right{Verb: verb, ByApply: true, Tenant: true} }
	read := asks(fsm.VerbReadConfig)
	// The mux treats paths with and without a trailing slash as different.
	for _, slash := range []string{"", "/{$}"} {
		out = append(out, rest.On("POST "+promotionPath+slash, asks(fsm.OpenPromotion{}.Verb()), p.create), rest.On("GET "+promotionPath+slash, read, p.index))
	}
	out = append(out, rest.On("GET "+promotionPath+"/{id}/impact", read, p.changeImpact(findPromotion)))
	for _, move := range []string{"validate", "approve", "reject", "execute", "schedule", "rollback"} {
		out = append(out, rest.On("POST "+promotionPath+"/{id}/"+move, asks(fsm.MoveChange{Move: parsePromotionAction(move)}.Verb()), p.act(move)))
	}
	return append(out, []rest.Route{
		rest.On("GET "+promotionPath+"/diff", read, p.diff),
		rest.On("GET "+promotionPath+"/{id}", read, p.show),
		rest.On("DELETE "+promotionPath+"/{id}", asks(fsm.MoveChange{Move: fsm.ChangeMoveCancel}.Verb()), p.act("cancel")),
		rest.On("GET "+promotionPath+"/{id}/history", read, p.history),
		rest.On("GET "+promotionPath+"/{id}/drift", read, p.drift),
	}...)
}

// REST bodies of promotions.
type (
	personBody struct {
		UserID string `json:"userId"`
		Email  string `json:"email"`
	}
	itemBody struct {
		Kind   fsm.ItemKind   `json:"kind"`
		Key    string         `json:"key"`
		Change fsm.ChangeType `json:"change"`
	}
	approvalBody struct {
		personBody
		At      string `json:"at" jsonschema:"format=date-time"`
		Comment string `json:"comment"`
		Lapsed  bool   `json:"lapsed,omitzero"` // The request is open and this approval no longer counts, for example because its token was revoked.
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
		PromotionID       string            `json:"promotionId"`
		Status            fsm.ChangeStatus  `json:"status"`
		SourceEnvironment string            `json:"sourceEnvironment"`
		TargetEnvironment string            `json:"targetEnvironment"`
		PromotionType     fsm.PromotionType `json:"promotionType"`
		ConfigIDs         []string          `json:"configIds"`
		FlagIDs           []string          `json:"flagIds"`
		KeyPatterns       []string          `json:"keyPatterns"`
		Notes             string            `json:"notes"`
		Items             []itemBody        `json:"items"`
		Validation        *validationBody   `json:"validation"` // Null before the first validation.
		Approvals         []approvalBody    `json:"approvals"`
		RequiredApprovals int               `json:"requiredApprovals"`
		ScheduledAt       *string           `json:"scheduledAt" jsonschema:"format=date-time"`
		Timezone          string            `json:"timezone,omitempty"`
		CreatedBy         personBody        `json:"createdBy"`
		CreatedAt         string            `json:"createdAt" jsonschema:"format=date-time"`
		ExecutedAt        *string           `json:"executedAt" jsonschema:"format=date-time"`
		RollbackOf        *string           `json:"rollbackOf"` // Always null. A rollback sets the status ROLLED_BACK instead.
		CorrelationID     string            `json:"correlationId"`
		Warnings          []string          `json:"warnings"`
		Stale             bool              `json:"stale,omitzero"`             // The source or target changed since the validation.
		Blockers          []blockerBody     `json:"blockers,omitempty"`         // Why it cannot be applied now or at its scheduled time, apart from missing approvals.
		Reason            string            `json:"reason,omitempty"`           // Why it failed or was rejected.
		RollbackRequests  []approvalBody    `json:"rollbackRequests,omitempty"` // Approvals of a rollback that needs more of them.
		Guard             *changeGuardBody  `json:"guard,omitzero"`
		Epoch             string            `json:"epoch,omitempty"`
		Revision          uint64            `json:"revision"`
	}
)

func personBodyOf(a model.Actor) personBody { return personBody{a.ID, a.Email} }

func instant(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }

func instantOrNull(ms int64) *string {
	if ms == 0 {
		return nil
	}
	text := instant(ms)
	return &text
}

func approvalBodies(list []fsm.Consent) []approvalBody {
	out := []approvalBody{}
	for _, a := range list {
		out = append(out, approvalBody{personBodyOf(a.By), instant(a.At), a.Comment, false})
	}
	return out
}

func promotionBodyOf(state *fsm.State, env *fsm.Environment, c *fsm.Change) promotionBody {
	p := c.Promotion
	b := promotionBody{PromotionID: c.ID, Status: c.Status, SourceEnvironment: p.Source, TargetEnvironment: env.Key(), PromotionType: p.Type,
		ConfigIDs: p.ConfigIDs, FlagIDs: p.FlagIDs, KeyPatterns: p.KeyPatterns, Notes: c.Notes, Items: []itemBody{},
		Approvals: approvalBodies(c.Approvals), RequiredApprovals: c.Required, ScheduledAt: instantOrNull(c.NotBefore), Timezone: c.Zone,
		CreatedBy: personBodyOf(c.Author), CreatedAt: instant(c.CreatedAt), ExecutedAt: instantOrNull(c.ExecutedAt), CorrelationID: c.Correlation,
		Warnings: []string{}, Stale: state.Stale(env, c), Reason: fsm.Reword(c.Cause), Guard: changeGuardBodyOf(env, c), Revision: c.Revision}
	if len(c.Undo) > 0 {
		b.RollbackRequests = approvalBodies(c.Undo)
	}
	for _, item := range state.Items(env, c) {
		b.Items = append(b.Items, itemBody{item.Kind, item.Key, item.Change})
	}
	for _, name := range p.Unused() {
		b.Warnings = append(b.Warnings, name+" is not used by "+string(p.Type))
	}
	if v := p.Validation; v != nil {
		b.Validation = &validationBody{v.Valid, instant(v.At), v.SourceRevision, v.TargetRevision, v.Hash, append([]fsm.Finding{}, v.Findings...)}
		for i, f := range v.Findings {
			b.Validation.Findings[i].Message = fsm.Reword(f.Message)
		}
	}
	return b
}

// promotionReply returns a promotion as of the receipt's revision, or its current state if receipt is nil. If that earlier state is no
// longer available, the reply has only the position.
func (p promotionREST) promotionReply(r *rest.Call, id string, receipt *hoistv1.Receipt) (*rest.Reply, fsm.ChangeStatus, error) {
	state, env, c, err := p.changeAfter(r.Caller, id, findPromotion, receipt)
	if err != nil {
		return nil, "", err
	}
	if c == nil {
		return receiptOnly(receipt), "", nil
	}
	b := promotionBodyOf(state, env, c)
	b.Blockers = blockerBodies(blockersOf(state, env, c, r.Caller, receipt))
	for _, i := range lapsedApprovals(state, env, c, receipt) {
		b.Approvals[i].Lapsed = true
	}
	b.Epoch = state.Epoch()
	if receipt != nil {
		b.Revision = receipt.GetRevision()
	}
	return &rest.Reply{Value: b, Revision: c.Revision, Volatile: receipt == nil, Receipt: receipt}, c.Status, nil
}

// waitingBody is the response to a write that waits for approval.
type waitingBody struct {
	ChangeID string `json:"changeId"` // The change request that contains the write.
	rest.Place
}

// receiptOnly returns a write's reply without the object: the epoch and revision, with status 202 and the ID if the write went into a
// change request.
func receiptOnly(receipt *hoistv1.Receipt) *rest.Reply {
	out := &rest.Reply{Receipt: receipt, Revision: receipt.GetObjectRevision(), Value: receiptPosition(receipt)}
	if id := receipt.GetChangeId(); id != "" {
		out.Status, out.Location = http.StatusAccepted, approvalPath+"/"+id
		out.Value = waitingBody{id, receiptPosition(receipt)}
	}
	return out
}

// receiptPosition returns the log position of a write.
func receiptPosition(receipt *hoistv1.Receipt) rest.Place {
	return rest.Place{Epoch: receipt.GetEpoch(), Revision: receipt.GetRevision()}
}

// promotionRequest creates a promotion.
type promotionRequest struct {
	SourceEnvironment string   `json:"sourceEnvironment"`
	TargetEnvironment string   `json:"targetEnvironment"`
	PromotionType     string   `json:"promotionType"`
	ConfigIDs         []string `json:"configIds,omitempty"`   // For SELECTIVE.
	FlagIDs           []string `json:"flagIds,omitempty"`     // For SELECTIVE.
	KeyPatterns       []string `json:"keyPatterns,omitempty"` // For PATTERN.
	Notes             string   `json:"notes,omitempty"`
}

// create creates a promotion and returns it with status 201. A retry returns only the position if the state no longer holds the promotion.
func (p promotionREST) create(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in promotionRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	receipt, opened, err := p.openPromotion(ctx, newRESTRequest(r), fsm.OpenPromotion{Scope: model.Scope{Environment: in.TargetEnvironment}, Source: in.SourceEnvironment,
		Type: fsm.PromotionType(in.PromotionType), ConfigIDs: in.ConfigIDs, FlagIDs: in.FlagIDs, KeyPatterns: in.KeyPatterns, Notes: in.Notes})
	switch {
	case err != nil:
		return nil, err
	case receipt.GetDryRun():
		return receiptOnly(receipt), nil
	case opened == nil:
		out := receiptOnly(receipt)
		out.Status = http.StatusCreated
		return out, nil
	}
	out, _, err := p.promotionReply(r, opened.ID, receipt)
	if err == nil {
		out.Status, out.Location = http.StatusCreated, promotionPath+"/"+opened.ID
	}
	return out, err
}

// promotionList is a page of promotions.
type promotionList struct {
	Items      []promotionBody `json:"items"`
	NextCursor string          `json:"nextCursor,omitempty"`
}

func (p promotionREST) index(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	q := r.HTTP.URL.Query()
	size, err := rest.Limit(r)
	if err := cmp.Or(err, checkOneOf("status", q.Get("status"), promotionStates...)); err != nil {
		return nil, err
	}
	page, next := listPromotions(r.State, r.Caller, promotionFilter{status: q.Get("status"), source: q.Get("source"), target: q.Get("target"),
		createdBy: q.Get("createdBy"), flag: q.Get("flag"), size: size, cursor: q.Get("cursor")})
	out := promotionList{Items: []promotionBody{}, NextCursor: next}
	for _, w := range page {
		b := promotionBodyOf(r.State, w.env, w.change)
		b.Blockers = blockerBodies(blockersOf(r.State, w.env, w.change, r.Caller, nil))
		for _, i := range lapsedApprovals(r.State, w.env, w.change, nil) {
			b.Approvals[i].Lapsed = true
		}
		out.Items = append(out.Items, b)
	}
	return &rest.Reply{Value: out}, nil
}

func (p promotionREST) show(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	out, _, err := p.promotionReply(r, r.HTTP.PathValue("id"), nil)
	if err != nil {
		return nil, err
	}
	if b, ok := out.Value.(promotionBody); ok {
		b.Warnings = append(b.Warnings, p.reviewWarnings(ctx, r.Caller.Tenant, b.PromotionID)...)
		out.Value = b
	}
	return out, nil
}

// act returns the handler of one action. An approval applies to the diff that this server has; see pinDiffHash.
func (p promotionREST) act(name string) func(context.Context, *rest.Call) (*rest.Reply, error) {
	return func(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
		id := r.HTTP.PathValue("id")
		move, err := decodeChangeAction(p.calendars, r.Body, name)
		if err != nil {
			return nil, err
		}
		move.Move = parsePromotionAction(name)
		receipt, err := p.writeChangeAction(ctx, newRESTRequest(r), id, findPromotion, pinDiffHash(move))
		if err != nil {
			return nil, err
		}
		out, status, err := p.promotionReply(r, id, receipt)
		if err == nil && name == "rollback" && status == fsm.ChangeCompleted {
			out.Status = http.StatusAccepted // the rollback needs more approvals
		}
		return out, err
	}
}

// pinDiffHash binds an approval without a diffHash to the diff that this server has now. An edit that commits first then makes it fail.
func pinDiffHash(move fsm.MoveChange) func(*fsm.Change) fsm.MoveChange {
	return func(c *fsm.Change) fsm.MoveChange {
		if move.Move == fsm.ChangeMoveApprove && move.Hash == "" {
			move.Hash = c.Hash
		}
		return move
	}
}

// changeActionFields lists the actions that accept each field of changeActionRequest.
var changeActionFields = map[string]string{"comment": "approve reject rollback request-changes", "force": "rollback", "diffHash": "approve reject apply execute",
	"scheduledAt": "schedule", "timezone": "schedule"}

// changeActionRequest is the body of an action on a change request or promotion.
type changeActionRequest struct {
	Comment     string `json:"comment,omitempty"`
	Force       bool   `json:"force,omitzero"`        // Rolls back even if the items were edited since.
	DiffHash    string `json:"diffHash,omitempty"`    // Hash of the reviewed diff. A different diff is a conflict.
	ScheduledAt string `json:"scheduledAt,omitempty"` // RFC 3339, or a local time together with timezone.
	Timezone    string `json:"timezone,omitempty"`    // IANA time zone.
}

// decodeChangeAction decodes the body of the named action. It rejects fields that the action does not use, because the sender expects them
// to have an effect.
func decodeChangeAction(calendars Calendars, body []byte, name string) (c fsm.MoveChange, err error) {
	var in changeActionRequest
	if err := rest.DecodeBody(body, &in); err != nil {
		return c, err
	}
	given := map[string]jsontext.Value{}
	if len(body) > 0 {
		if err := json.Unmarshal(body, &given); err != nil {
			return c, &model.Error{Kind: model.KindMalformed, Op: "read", Target: "body", Detail: err.Error(), Err: err}
		}
	}
	for member := range given {
		if !strings.Contains(" "+changeActionFields[member]+" ", " "+name+" ") {
			return c, fieldProblem("/"+member, "decode.unknown", name+" does not accept this field; remove it")
		}
	}
	c = fsm.MoveChange{Comment: in.Comment, Force: in.Force, Hash: in.DiffHash, Zone: in.Timezone}
	if name == "schedule" {
		c.At, err = parseScheduledAt(calendars, in.ScheduledAt, in.Timezone)
	}
	return c, err
}

// parseScheduledAt parses an RFC 3339 time, or a local time in the named time zone, into Unix milliseconds.
func parseScheduledAt(calendars Calendars, text, name string) (int64, error) {
	if text == "" {
		return 0, fieldProblem("/scheduledAt", "schedule.time", "a time is required, such as 2026-12-01T06:00:00Z")
	}
	if _, err := zone.Load(name); err != nil {
		return 0, fieldProblem("/timezone", "schedule.time", err.Error())
	}
	at, err := parseTime(calendars, text, name)
	if err != nil {
		return 0, fieldProblem("/scheduledAt", "schedule.time", text+" is not a valid time; use 2026-12-01T06:00:00Z, or a local time together with timezone")
	}
	return at.UnixMilli(), nil
}

// diff compares two environments. The response has the released format, which includes the two revisions but no position.
func (p promotionREST) diff(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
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
	c, err := compareEnvironments(r.State, r.Caller, source, target)
	if err != nil {
		return nil, err
	}
	if err := p.newResponseBudget(ctx).reserveComparison(c, q.Get("kind"), q.Get("keyPattern")); err != nil {
		return nil, err
	}
	return &rest.Reply{Value: diffBodyOf(c, source, target, q.Get("kind"), q.Get("keyPattern"))}, nil
}

// promotionEvent is one transition of a promotion.
type promotionEvent struct {
	Event    string           `json:"event"`
	Revision uint64           `json:"revision"`
	At       string           `json:"at" jsonschema:"format=date-time"`
	Actor    personBody       `json:"actor"`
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
func (p promotionREST) history(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	_, c, err := findPromotion(r.State, r.Caller, r.HTTP.PathValue("id"))
	if err != nil {
		return nil, err
	}
	out := promotionHistory{Items: []promotionEvent{}}
	for _, e := range c.Events {
		out.Items = append(out.Items, promotionEvent{eventName(e), e.Revision, instant(e.At), personBodyOf(e.Actor), e.From, e.To, e.Comment})
	}
	return &rest.Reply{Value: out, Revision: c.Revision}, nil
}

// eventName returns the public name of a promotion event, such as promotion.approved.
func eventName(e fsm.ChangeEvent) string {
	names := map[fsm.ChangeMove]string{fsm.ChangeMoveOpen: "requested", fsm.ChangeMoveValidate: "validated", fsm.ChangeMoveApprove: "approved",
		fsm.ChangeMoveReject: "rejected", fsm.ChangeMoveSchedule: "scheduled", fsm.ChangeMoveCancel: "cancelled",
		fsm.ChangeMoveApply: "completed", fsm.ChangeMoveDue: "completed", fsm.ChangeMoveRollback: "rolled_back"}
	name := names[e.Move]
	switch {
	case e.To == fsm.ChangeFailed:
		name = "failed"
	case e.Move == fsm.ChangeMoveRollback && e.To == fsm.ChangeCompleted:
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
func (p promotionREST) drift(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	env, c, err := findPromotion(r.State, r.Caller, r.HTTP.PathValue("id"))
	if err != nil {
		return nil, err
	}
	items, err := driftedItems(env, c)
	if err != nil {
		return nil, err
	}
	out := promotionDrift{PromotionID: c.ID, Items: []itemBody{}}
	for _, item := range items {
		out.Items = append(out.Items, itemBody{item.Kind, item.Key, item.Change})
	}
	return &rest.Reply{Value: out, Revision: c.Revision, Volatile: true}, nil
}
