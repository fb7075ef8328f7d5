package restapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/wire"
)

// approvalPath is the REST path of change requests.

const approvalPath = configPath + "/approvals"

// changeAPI serves change requests. Its list includes promotions.
type changeAPI struct{ ops operations.Changes }

func (a changeAPI) routes() []rest.Route {
	read := auth.Permission{Verb: fsm.VerbReadConfig, ByApply: true}
	return []rest.Route{
		rest.On("GET "+approvalPath, read, a.list),
		rest.On("POST "+approvalPath+"/flags/{key}/toggle", auth.Permission{Verb: fsm.OpenChange{}.Verb()}, a.toggle),
		rest.On("GET "+approvalPath+"/{id}", read, a.get),
		rest.On("GET "+approvalPath+"/{id}/impact", read, changeImpact(a.ops, operations.FindChange)),
		rest.On("POST "+approvalPath+"/{id}/{move}", auth.Permission{Verb: fsm.OpenChange{}.Verb(), ByApply: true}, a.act),
	}
}

// changeBody is a change request. The current and proposed values are set only if it has exactly one command.
type changeBody struct {
	ID string `json:"id"`
	// Describes which users would get, or got, a different result from the change. It is set only when you get a single change request by
	// its ID.
	Effect         string `json:"effect,omitempty"`
	RequesterID    string `json:"requesterId"`
	RequesterEmail string `json:"requesterEmail"`
	// The kind of write, such as FLAG_TOGGLE, FLAG_UPDATE or CONFIG_UPDATE. It is BATCH if the change request has several writes.
	ChangeType string `json:"changeType"`
	// Key of the changed object, if the change request has exactly one write.
	TargetID    string `json:"targetId"`
	Environment string `json:"environment"`
	// The value or definition before the change. It is null unless the change request has exactly one write.
	CurrentValue jsontext.Value `json:"currentValue"`
	// The value or definition after the change. It is null unless the change request has exactly one write.
	ProposedValue jsontext.Value   `json:"proposedValue"`
	Status        fsm.ChangeStatus `json:"status"`
	Title         string           `json:"title"`
	Justification string           `json:"justification"`
	// The objects that the change request writes, such as flag/checkout.
	Targets           []string       `json:"targets"`
	Approvals         []approvalBody `json:"approvals"`
	RequiredApprovals int            `json:"requiredApprovals"`
	BaseRevision      uint64         `json:"baseRevision"` // Revision that the change request is based on.
	// Hash of the proposed changes. Send it with an approval to make sure that you approve the changes that you reviewed.
	DiffHash    string  `json:"diffHash"`
	ScheduledAt *string `json:"scheduledAt" jsonschema:"format=date-time"`
	// If true, the last approval applies the change.
	AutoApply bool `json:"autoApply,omitzero"`
	// The time at which the author wants the change to be applied. Approvers review this time together with the diff.
	StartAt   string  `json:"startAt,omitempty" jsonschema:"format=date-time"`
	CreatedAt string  `json:"createdAt" jsonschema:"format=date-time"`
	AppliedAt *string `json:"appliedAt" jsonschema:"format=date-time"`
	// Why the change request failed or was rejected.
	Reason string `json:"reason,omitempty"`
	// Reasons why the change request cannot be applied now or at its scheduled time. Missing approvals are not listed.
	Blockers []blockerBody `json:"blockers,omitempty"`
	// Why the change request does less than its author was shown: a part is overtaken, or it has lost its effect.
	Notice string `json:"notice,omitempty"`
	// The stop that holds it.
	HeldBy string `json:"heldBy,omitempty"`
	// Problems that applying the change now would cause for clients. They are set only when you get a single change request by its ID.
	Warnings      []string         `json:"warnings,omitempty"`
	Guard         *changeGuardBody `json:"guard,omitzero"`
	CorrelationID string           `json:"correlationId"`
	// Revision at which the change request itself last changed.
	ObjectRevision uint64 `json:"objectRevision"`
	Epoch          string `json:"epoch,omitempty"`
	// Revision of the state that the request read, or of the write that it made.
	Revision uint64 `json:"revision,omitzero"`
}

func changeBodyOf(v *operations.ChangeView) changeBody {
	env, c := v.Environment, v.Change
	b := changeBody{ID: c.ID, RequesterID: c.Author.ID, RequesterEmail: c.Author.Email, Environment: env.Key(), Status: c.Status,
		Title: c.Title, Justification: c.Notes, Targets: []string{}, Approvals: approvalsOf(v), RequiredApprovals: c.Required,
		BaseRevision: c.Base, DiffHash: c.Hash, ScheduledAt: formatTimeOrNull(c.NotBefore), CreatedAt: formatTime(c.CreatedAt),
		AppliedAt: formatTimeOrNull(c.ExecutedAt), Reason: fsm.Reword(c.Cause), CorrelationID: c.Correlation, ObjectRevision: c.Revision,
		CurrentValue: jsontext.Value("null"), ProposedValue: jsontext.Value("null"), ChangeType: strings.ToUpper(string(c.Kind))}
	b.Guard, b.Blockers, b.Notice = changeGuardBodyOf(env, c), blockerBodies(v.Blockers()), c.Notice
	b.HeldBy, b.AutoApply = wire.EncodeHold(c.Hold).GetReason(), c.AutoApply
	if c.StartAt != 0 {
		b.StartAt = formatTime(c.StartAt)
	}
	commands := c.Commands()
	for _, command := range commands {
		p := operations.DescribeProposal(env, c, command)
		b.Targets = append(b.Targets, p.GetKind()+"/"+p.GetKey())
	}
	if len(commands) > 1 {
		b.ChangeType = "BATCH"
	}
	if len(commands) == 1 {
		b.TargetID = operations.DescribeProposal(env, c, commands[0]).GetKey()
		b.ChangeType, b.CurrentValue, b.ProposedValue = describeSingleCommand(env, c, commands[0])
	}
	return b
}

// switchChangeTypes are the released change types of commands that set a boolean field. Other types are derived from the verb.
var switchChangeTypes = map[string]string{"enabled": "FLAG_TOGGLE", "archived": "FLAG_ARCHIVE"}

// describeSingleCommand returns the change type and the current and proposed values of a command.
func describeSingleCommand(env *fsm.Environment, c *fsm.Change, command fsm.Command) (name string, current, expected jsontext.Value) {
	item := operations.DescribeProposal(env, c, command)
	value := func(record []byte) jsontext.Value {
		if record == nil {
			return jsontext.Value("null")
		}
		return record
	}
	current, expected = value(item.GetBefore()), value(item.GetAfter())
	if d := fsm.DiffCommand(env, command, c.Base); switchChangeTypes[d.Switch] != "" {
		return switchChangeTypes[d.Switch], jsonBoolField(current, d.Switch), evaluator.Bool(d.On).AppendJSON(nil)
	}
	if item.GetKind() == string(fsm.ItemConfig) {
		return "CONFIG_UPDATE", jsonField(current, "value"), jsonField(expected, "value")
	}
	if command.Verb() == (fsm.PutFlag{}).Verb() {
		return "FLAG_UPDATE", current, expected
	}
	return strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(command.Verb())), current, expected
}

// jsonBoolField returns a boolean field of a record. Canonical JSON omits false.
func jsonBoolField(record jsontext.Value, name string) jsontext.Value {
	if string(jsonField(record, name)) == "true" {
		return jsontext.Value("true")
	}
	return jsontext.Value("false")
}

func jsonField(record jsontext.Value, name string) jsontext.Value {
	for _, m := range splitJSON(record) {
		if m.name == name {
			return m.value
		}
	}
	return jsontext.Value("null")
}

// changeList is a page of change requests.
type changeList struct {
	Items []changeBody `json:"items"`
	// Send this value as the parameter `cursor` to get the next page. It is absent on the last page.
	NextCursor string `json:"nextCursor,omitempty"`
}

// list lists change requests and promotions, newest first. The cursor identifies the last item instead of an offset, so new items do not
// shift the pages.
func (a changeAPI) list(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	q := r.HTTP.URL.Query()
	size, err := rest.Limit(r)
	if err != nil {
		return nil, err
	}
	status, environment := q.Get("status"), q.Get("environment")
	page, next := operations.PageOfChanges(r.State, r.Caller, q.Get("cursor"), size, func(env *fsm.Environment, c *fsm.Change) bool {
		return (status == "" || strings.EqualFold(status, string(c.Status))) && (environment == "" || environment == env.Key())
	})
	out := changeList{Items: []changeBody{}, NextCursor: next}
	for _, v := range page {
		out.Items = append(out.Items, changeBodyOf(v))
	}
	return &rest.Reply{Value: out}, nil
}

func (a changeAPI) get(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	return a.changeReply(r, r.HTTP.PathValue("id"), nil)
}

// changeReply returns a change request as of the receipt's revision, or its current state if receipt is nil.
func (a changeAPI) changeReply(r *rest.Call, id string, receipt *hoistv1.Receipt) (*rest.Reply, error) {
	v, err := a.ops.View(r.Caller, id, operations.FindChange, receipt)
	if err != nil || v == nil {
		return replyReceipt(receipt, err)
	}
	b := changeBodyOf(v)
	b.DiffHash = v.ReviewHash()
	b.Epoch, b.Revision = v.State.Epoch(), cmp.Or(receipt.GetRevision(), v.State.Index())
	if receipt == nil {
		effect, warnings := a.ops.Review(r.HTTP.Context(), v)
		b.Effect, b.Warnings = effect.GetSummary(), warnings.Strings()
	}
	return &rest.Reply{Value: b, Revision: v.Change.Revision, Volatile: receipt == nil, Receipt: receipt}, nil
}

// configChangeRequest proposes a new value for a config.
type configChangeRequest struct {
	ProposedValue jsontext.Value `json:"proposedValue"`
	Justification string         `json:"justification,omitempty"`
}

// config opens a change request for a new value of a config.
func (a changeAPI) config(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in configChangeRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	if in.ProposedValue == nil {
		return nil, operations.FieldProblem("/proposedValue", "command.required", "is required: give the new value of the config")
	}
	var value evaluator.Value
	if err := value.UnmarshalJSON(in.ProposedValue); err != nil {
		return nil, &model.Error{Kind: model.KindMalformed, Op: "read", Target: "proposedValue", Detail: err.Error(), Err: err}
	}
	receipt, err := a.ops.ProposeValue(ctx, newRequest(r), r.Scope, r.Key, value, in.Justification)
	return a.replyOpened(r, receipt, err)
}

// toggleChangeRequest proposes to toggle a flag.
type toggleChangeRequest struct {
	Justification string `json:"justification,omitempty"`
}

// toggle opens a change request that inverts a flag's enabled state.
func (a changeAPI) toggle(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in toggleChangeRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	receipt, err := a.ops.ProposeToggle(ctx, newRequest(r), r.Scope, r.Key, in.Justification)
	return a.replyOpened(r, receipt, err)
}

// act serves POST /approvals/{id}/{move}. /approvals/config/{key} has the same shape, so it is dispatched here too.
func (a changeAPI) act(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	id, name := r.HTTP.PathValue("id"), r.HTTP.PathValue("move")
	if id == "config" {
		r.Key = name
		return a.config(ctx, r)
	}
	if !slices.Contains([]string{"approve", "reject", "request-changes", "apply", "schedule", "cancel"}, name) {
		return nil, &model.Error{
			Kind:   model.KindNotFound,
			Detail: "unknown action; use approve, reject, request-changes, apply, schedule or cancel",
		}
	}
	move, err := decodeChangeAction(a.ops, r, name)
	if err != nil {
		return nil, err
	}
	receipt, err := a.ops.Transition(ctx, newRequest(r), operations.FindChange, move)
	if err != nil {
		return nil, err
	}
	return a.changeReply(r, id, receipt)
}

// blockerBody is a blocker in REST responses.
type blockerBody struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

func blockerBodies(list []*hoistv1.ChangeBlocker) (out []blockerBody) {
	for _, b := range list {
		out = append(out, blockerBody{b.GetCode(), b.GetMessage()})
	}
	return out
}

// changeGuardBody is the guard that a change request or promotion has requested or started.
type changeGuardBody struct {
	// How long metrics are checked after the change is applied, such as 15m0s. The value `off` means that the change is not guarded.
	Duration string `json:"duration"`
	// Plan template whose metrics the guard checks.
	Template string `json:"template,omitempty"`
	// ID of the guard. It is set once the guard has started.
	ID string `json:"id,omitempty"`
	// Status of the guard. It is set once the guard has started.
	Status string `json:"status,omitempty"`
}

func changeGuardBodyOf(env *fsm.Environment, c *fsm.Change) *changeGuardBody {
	m := wire.EncodeChangeGuard(env, c)
	if m == nil {
		return nil
	}
	return &changeGuardBody{m.GetDuration(), m.GetTemplate(), m.GetId(), m.GetStatus()}
}

func approvalBodies(list []fsm.ChangeApproval) []approvalBody {
	out := []approvalBody{}
	for _, a := range list {
		out = append(out, approvalBody{operatorBodyOf(a.By), formatTime(a.At), a.Comment, false})
	}
	return out
}

// approvalsOf returns the approvals of a change request or promotion, and marks those that have lapsed.
func approvalsOf(v *operations.ChangeView) []approvalBody {
	out := approvalBodies(v.Change.Approvals)
	for _, i := range v.LapsedApprovals() {
		out[i].Lapsed = true
	}
	return out
}

// replyOpened returns the change request that a write has opened, with status 201.
func (a changeAPI) replyOpened(r *rest.Call, receipt *hoistv1.Receipt, err error) (*rest.Reply, error) {
	if err != nil || receipt.GetDryRun() {
		return replyReceipt(receipt, err)
	}
	id := receipt.GetChangeId()
	out, err := a.changeReply(r, id, receipt)
	if err != nil {
		return nil, err
	}
	out.Status = http.StatusCreated
	if id != "" {
		out.Location = approvalPath + "/" + id
	}
	return out, nil
}
