package service

import (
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
	"github.com/hoistflags/hoist/transport/rest"
)

// approvalPath is the REST path of change requests.

const approvalPath = configPath + "/approvals"

// approvalREST serves change requests over REST. Its list includes promotions.
type approvalREST struct {
	*writer
	flags, configs collection
	calendars      Calendars
}

func (a approvalREST) routes() []rest.Route {
	read := auth.Right{Verb: fsm.VerbReadConfig, ByApply: true}
	return []rest.Route{
		rest.On("GET "+approvalPath, read, a.index),
		rest.On("POST "+approvalPath+"/flags/{key}/toggle", auth.Right{Verb: fsm.OpenChange{}.Verb()}, a.toggle),
		rest.On("GET "+approvalPath+"/{id}", read, a.show),
		rest.On("GET "+approvalPath+"/{id}/impact", read, a.changeImpact(findChange)),
		rest.On("POST "+approvalPath+"/{id}/{move}", auth.Right{Verb: fsm.OpenChange{}.Verb(), ByApply: true}, a.act),
	}
}

// changeBody is a change request. The current and proposed values are set only if it has exactly one command.
type changeBody struct {
	ID                string           `json:"id"`
	RequesterID       string           `json:"requesterId"`
	RequesterEmail    string           `json:"requesterEmail"`
	ChangeType        string           `json:"changeType"`
	TargetID          string           `json:"targetId"`
	Environment       string           `json:"environment"`
	CurrentValue      jsontext.Value   `json:"currentValue"`
	ProposedValue     jsontext.Value   `json:"proposedValue"`
	Status            fsm.ChangeStatus `json:"status"`
	Title             string           `json:"title"`
	Justification     string           `json:"justification"`
	Targets           []string         `json:"targets"`
	Approvals         []approvalBody   `json:"approvals"`
	RequiredApprovals int              `json:"requiredApprovals"`
	BaseRevision      uint64           `json:"baseRevision"` // Revision that the change request is based on.
	DiffHash          string           `json:"diffHash"`     // Identifies the diff that approvals apply to.
	ScheduledAt       *string          `json:"scheduledAt" jsonschema:"format=date-time"`
	CreatedAt         string           `json:"createdAt" jsonschema:"format=date-time"`
	AppliedAt         *string          `json:"appliedAt" jsonschema:"format=date-time"`
	Reason            string           `json:"reason,omitempty"`   // Why it failed or was rejected.
	Blockers          []blockerBody    `json:"blockers,omitempty"` // Why it cannot be applied now or at its scheduled time, apart from missing approvals.
	Warnings          []string         `json:"warnings,omitempty"` // How applying it now would harm clients. Set only when it is read by its ID.
	Guard             *changeGuardBody `json:"guard,omitzero"`
	CorrelationID     string           `json:"correlationId"`
	ObjectRevision    uint64           `json:"objectRevision"` // Revision of its last transition.
	Epoch             string           `json:"epoch,omitempty"`
	Revision          uint64           `json:"revision,omitzero"` // Revision that was read or written.
}

func changeBodyOf(env *fsm.Environment, c *fsm.Change) changeBody {
	b := changeBody{ID: c.ID, RequesterID: c.Author.ID, RequesterEmail: c.Author.Email, Environment: env.Key(), Status: c.Status,
		Title: c.Title, Justification: c.Notes, Targets: []string{}, Approvals: approvalBodies(c.Approvals), RequiredApprovals: c.Required,
		BaseRevision: c.Base, DiffHash: c.Hash, ScheduledAt: instantOrNull(c.NotBefore), CreatedAt: instant(c.CreatedAt),
		AppliedAt: instantOrNull(c.ExecutedAt), Reason: fsm.Reword(c.Cause), CorrelationID: c.Correlation, ObjectRevision: c.Revision,
		CurrentValue: jsontext.Value("null"), ProposedValue: jsontext.Value("null"), ChangeType: strings.ToUpper(string(c.Kind))}
	b.Guard = changeGuardBodyOf(env, c)
	commands := c.Commands()
	for _, command := range commands {
		p := describeProposal(env, c, command)
		b.Targets = append(b.Targets, p.GetKind()+"/"+p.GetKey())
	}
	if len(commands) > 1 {
		b.ChangeType = "BATCH"
	}
	if len(commands) == 1 {
		b.TargetID = describeProposal(env, c, commands[0]).GetKey()
		b.ChangeType, b.CurrentValue, b.ProposedValue = describeSingleCommand(env, c, commands[0])
	}
	return b
}

// switchChangeTypes are the released change types of commands that set a boolean field. Other types are derived from the verb.
var switchChangeTypes = map[string]string{"enabled": "FLAG_TOGGLE", "archived": "FLAG_ARCHIVE"}

// describeSingleCommand returns the change type and the current and proposed values of a command.
func describeSingleCommand(env *fsm.Environment, c *fsm.Change, command fsm.Command) (name string, current, expected jsontext.Value) {
	item := describeProposal(env, c, command)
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
	Items      []changeBody `json:"items"`
	NextCursor string       `json:"nextCursor,omitempty"`
}

// index lists change requests and promotions, newest first. The cursor identifies the last item instead of an offset, so new items do not
// shift the pages.
func (a approvalREST) index(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	q := r.HTTP.URL.Query()
	size, err := rest.Limit(r)
	if err != nil {
		return nil, err
	}
	out := changeList{Items: []changeBody{}}
	last := ""
	for _, w := range changesAfter(listChanges(r.State, r.Caller), q.Get("cursor")) {
		if status := q.Get("status"); status != "" && !strings.EqualFold(status, string(w.change.Status)) ||
			q.Get("environment") != "" && q.Get("environment") != w.env.Key() {
			continue
		}
		if len(out.Items) == size {
			out.NextCursor = pageToken(last)
			break
		}
		last = changeSortKey(w.change)
		b := changeBodyOf(w.env, w.change)
		b.Blockers = blockerBodies(blockersOf(r.State, w.env, w.change, r.Caller, nil))
		for _, i := range lapsedApprovals(r.State, w.env, w.change, nil) {
			b.Approvals[i].Lapsed = true
		}
		out.Items = append(out.Items, b)
	}
	return &rest.Reply{Value: out}, nil
}

func (a approvalREST) show(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	out, err := a.changeReply(r, r.HTTP.PathValue("id"), nil)
	if err != nil {
		return nil, err
	}
	if b, ok := out.Value.(changeBody); ok {
		b.Warnings = a.reviewWarnings(ctx, r.Caller.Tenant, b.ID)
		out.Value = b
	}
	return out, nil
}

// changeReply returns a change request as of the receipt's revision, or its current state if receipt is nil.
func (a approvalREST) changeReply(r *rest.Call, id string, receipt *hoistv1.Receipt) (*rest.Reply, error) {
	state, env, c, err := a.changeAfter(r.Caller, id, findChange, receipt)
	if err != nil {
		return nil, err
	}
	if c == nil {
		return receiptOnly(receipt), nil
	}
	b := changeBodyOf(env, c)
	b.Blockers = blockerBodies(blockersOf(state, env, c, r.Caller, receipt))
	for _, i := range lapsedApprovals(state, env, c, receipt) {
		b.Approvals[i].Lapsed = true
	}
	b.Epoch, b.Revision = state.Epoch(), state.Index()
	if receipt != nil {
		b.Revision = receipt.GetRevision()
	}
	return &rest.Reply{Value: b, Revision: c.Revision, Volatile: receipt == nil, Receipt: receipt}, nil
}

// configChangeRequest proposes a new value for a config.
type configChangeRequest struct {
	ProposedValue jsontext.Value `json:"proposedValue"`
	Justification string         `json:"justification,omitempty"`
}

// config opens a change request for a new value of a config.
func (a approvalREST) config(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in configChangeRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	if in.ProposedValue == nil {
		return nil, model.Problems{{Field: "/proposedValue", Code: "command.required", Message: "is required: give the new value of the config"}}
	}
	if err := r.Caller.May(auth.Right{Verb: fsm.OpenChange{}.Verb()}, r.Scope.Environment); err != nil {
		return nil, err
	}
	var value evaluator.Value
	if err := value.UnmarshalJSON(in.ProposedValue); err != nil {
		return nil, &model.Error{Kind: model.KindMalformed, Op: "read", Target: "proposedValue", Detail: err.Error(), Err: err}
	}
	return a.open(ctx, r, func(state *fsm.State) (fsm.OpenChange, error) {
		env, record, err := a.configs.record(state, r.Scope, r.Key)
		if err != nil {
			return fsm.OpenChange{}, err
		}
		flag := record.Flag()
		flag.Value = &value
		put := fsm.PutFlag{Scope: r.Scope, Flag: flag}
		return fsm.OpenChange{Title: "change " + r.Key, Notes: in.Justification, Since: env.Revision(), Commands: []fsm.Command{put}}, fsm.Check(put)
	})
}

// toggleChangeRequest proposes to toggle a flag.
type toggleChangeRequest struct {
	Justification string `json:"justification,omitempty"`
}

// toggle opens a change request that inverts a flag's enabled state. The target state is fixed now, not at approval.
func (a approvalREST) toggle(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in toggleChangeRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	return a.open(ctx, r, func(state *fsm.State) (fsm.OpenChange, error) {
		_, record, err := a.flags.record(state, r.Scope, r.Key)
		if err != nil {
			return fsm.OpenChange{}, err
		}
		enable, title := !record.Flag().Enabled, "disable "+r.Key
		if enable {
			title = "enable " + r.Key
		}
		return fsm.OpenChange{Title: title, Notes: in.Justification, Commands: []fsm.Command{fsm.SetEnabled{Scope: r.Scope, Key: r.Key, Enabled: enable}}}, nil
	})
}

// open proposes a new change request and returns it with status 201.
func (a approvalREST) open(ctx context.Context, r *rest.Call, change func(*fsm.State) (fsm.OpenChange, error)) (*rest.Reply, error) {
	receipt, err := a.write(ctx, newRESTRequest(r), computed(func(state *fsm.State) (fsm.Command, error) {
		c, err := change(state)
		c.Scope = r.Scope
		return c, err
	}))
	if err != nil {
		return nil, err
	}
	if receipt.GetDryRun() {
		return receiptOnly(receipt), nil
	}
	out, err := a.changeReply(r, receipt.GetChangeId(), receipt)
	if err == nil {
		out.Status = http.StatusCreated
	}
	if id := receipt.GetChangeId(); err == nil && id != "" {
		out.Location = approvalPath + "/" + id
	}
	return out, err
}

// act serves POST /approvals/{id}/{move}. /approvals/config/{key} has the same shape, so it is dispatched here too.
func (a approvalREST) act(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	id, name := r.HTTP.PathValue("id"), r.HTTP.PathValue("move")
	if id == "config" {
		r.Key = name
		return a.config(ctx, r)
	}
	if !slices.Contains([]string{"approve", "reject", "request-changes", "apply", "schedule", "cancel"}, name) {
		return nil, &model.Error{Kind: model.KindNotFound, Detail: "unknown action; use approve, reject, request-changes, apply, schedule or cancel"}
	}
	move, err := decodeChangeAction(a.calendars, r.Body, name)
	if err != nil {
		return nil, err
	}
	move.Move = fsm.ChangeMove(name)
	receipt, err := a.writeChangeAction(ctx, newRESTRequest(r), id, findChange, pinDiffHash(move))
	if err != nil {
		return nil, err
	}
	return a.changeReply(r, id, receipt)
}
