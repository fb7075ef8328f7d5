package restapi

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// environmentAPI serves environments, their promotion order and their policies.
type environmentAPI struct{ ops operations.Environments }

func (a environmentAPI) routes() []rest.Route {
	const path = configPath + "/environments"
	read := auth.Permission{Verb: fsm.VerbReadTenant}
	return []rest.Route{
		rest.On("GET "+path, read, a.environments),
		rest.On("POST "+path, auth.Permission{Verb: fsm.CreateEnvironment{}.Verb()}, a.createEnvironment),
		rest.On("PUT "+path, auth.Permission{Verb: fsm.OrderEnvironments{}.Verb()}, a.orderEnvironments),
		rest.On("GET "+path+"/{key}", read, a.environment),
		rest.On("DELETE "+path+"/{key}", auth.Permission{Verb: fsm.DeleteEnvironment{}.Verb()}, a.deleteEnvironment),
		rest.On("PUT "+path+"/{key}/policy", auth.Permission{Verb: fsm.SetPolicy{}.Verb(), ByApply: true}, a.setPolicy),
	}
}

// environmentBody is an environment.
type environmentBody struct {
	Key            string `json:"key"`
	Name           string `json:"name"`
	ObjectRevision uint64 `json:"objectRevision"` // Revision of the last change in the environment.
	DeclaredHash   string `json:"declaredHash"`   // Hash of all definitions, for comparing environments.
	// Number of flags in the environment.
	Flags int `json:"flags"`
	// Number of segments in the environment.
	Segments int `json:"segments"`
	// The rules for changing the environment, with the defaults filled in.
	Policy         policyBody `json:"policy"`
	*rest.Position            // nil in a list
}

// policyBody is the effective policy of an environment, including defaults.
type policyBody struct {
	// Environments from which definitions may be promoted to this environment.
	AllowFrom []string `json:"allowFrom"`
	// Groups whose members may approve. If the list is empty, as it is by default, any operator with the permission to approve may do so.
	Approvers []string `json:"approvers"`
	// Largest increase of a variant's percentage of users in one step, in thousandths of a percent.
	MaxStep int `json:"maxStep"`
	// If true, edits need a change request.
	Protected bool `json:"protected"`
	// Number of approvers, other than the author, who must approve a change request or promotion.
	RequiredApprovals int `json:"requiredApprovals"`
	// How rollouts and experiments start. With `direct`, any editor can start them. With `approval`, they need a change request. With
	// `templates`, they need a change request too, except for a rollout that uses a plan template unchanged.
	Rollouts string `json:"rollouts"`
	// If true, a flag with `temporary: true` must have an `owner`.
	TemporaryOwner bool `json:"temporaryOwner"`

	// How long metrics are checked after a write that requests no guard of its own.
	Guard model.Duration `json:"guard,omitzero"`
	// Plan template whose metrics a guard checks if the write names no template. If it is empty, the environment's default template is
	// used.
	GuardTemplate string `json:"guardTemplate,omitempty"`

	// Maps a group of approvers to the flags and segments whose changes that group may approve. By default, a group may approve all
	// changes.
	ApproverScopes map[string]model.Selector `json:"approverScopes,omitempty"`
	// If true, an edit of a segment or prerequisite flag needs an approval from each other team whose flags it affects.
	TeamApproval bool `json:"teamApproval,omitzero"`
	// If true, editors and approvers may kill the flags within the scope of their token. Releasing the kill switch still needs the role
	// `operator`.
	EditorsMayKill bool `json:"editorsMayKill,omitzero"`
}

func environmentBodyOf(state *fsm.State, env *fsm.Environment, at *rest.Position) environmentBody {
	flags, segments := env.Len()
	g, _ := state.Governance(env.Tenant(), env.Key())
	return environmentBody{env.Key(), env.Name(), env.Revision(), env.DeclaredHash(), flags, segments,
		policyBody{
			g.AllowFrom, g.Approvers, g.MaxStep, g.Protected, g.RequiredApprovals, g.Rollouts,
			g.TemporaryOwner, g.Guard.For, g.Guard.Template,
			g.ApproverScopes, g.TeamApproval, g.EditorsMayKill,
		}, at}
}

func environmentList(state *fsm.State, all []*fsm.Environment, at rest.Position) rest.List[environmentBody] {
	out := rest.List[environmentBody]{Position: at}
	for _, env := range all {
		out.Items = append(out.Items, environmentBodyOf(state, env, nil))
	}
	return out
}

func (a environmentAPI) environments(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	selected, next, err := selectPage(r, r.Caller.Environments(r.State), byID((*fsm.Environment).Key))
	if err != nil {
		return nil, err
	}
	out := environmentList(r.State, selected, rest.At(r.State))
	out.NextCursor = next
	return &rest.Reply{Value: out}, nil
}

func (a environmentAPI) environment(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := operations.FindReadableEnvironment(r.State, r.Caller, r.Key)
	if err != nil {
		return nil, err
	}
	at := rest.At(r.State)
	return &rest.Reply{Value: environmentBodyOf(r.State, env, &at), Revision: env.Revision(), Volatile: true}, nil
}

// environmentRequest creates an environment.
type environmentRequest struct {
	Key  string `json:"key"`
	Name string `json:"name,omitempty"`
}

func (a environmentAPI) createEnvironment(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in environmentRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	receipt, err := a.ops.Create(ctx, newRequest(r), in.Key, in.Name)
	if err != nil {
		return nil, err
	}
	out := markCreated(receiptOnly(receipt), configPath+"/environments/"+in.Key)
	if state, env := a.ops.EnvironmentAfter(model.Scope{Tenant: r.Caller.Tenant, Environment: in.Key}, receipt); env != nil {
		at := receiptPosition(receipt)
		out.Value = environmentBodyOf(state, env, &at)
	}
	return out, nil
}

func (a environmentAPI) deleteEnvironment(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	return replyReceipt(a.ops.Delete(ctx, newDeleteRequest(r), r.Key))
}

// setPolicy updates the fields that are present in the body. With ?defaults=true the other fields are reset.
func (a environmentAPI) setPolicy(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var policy model.Policy
	if err := rest.DecodeBody(r.Body, &policy); err != nil {
		return nil, err
	}
	reset, err := rest.Bool(r.HTTP, "defaults")
	if err != nil {
		return nil, err
	}
	scope := model.Scope{Tenant: r.Caller.Tenant, Environment: r.Key}
	receipt, err := a.ops.SetPolicy(ctx, newRequest(r), scope, policy, reset, nil)
	if err != nil {
		return nil, err
	}
	out := receiptOnly(receipt)
	if state, env := a.ops.EnvironmentAfter(scope, receipt); env != nil {
		at := receiptPosition(receipt)
		out.Value, out.Revision = environmentBodyOf(state, env, &at), env.Revision()
	}
	return out, nil
}

// environmentOrder is the promotion order of a tenant.
type environmentOrder struct {
	Environments []string `json:"environments"`
}

// orderEnvironments sets the promotion order.
func (a environmentAPI) orderEnvironments(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in environmentOrder
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	receipt, err := a.ops.Order(ctx, newRequest(r), in.Environments)
	if err != nil {
		return nil, err
	}
	state, all := a.ops.EnvironmentsAfter(r.Caller, receipt)
	if len(all) == 0 {
		return receiptOnly(receipt), nil
	}
	return &rest.Reply{Value: environmentList(state, all, receiptPosition(receipt)), Receipt: receipt}, nil
}
