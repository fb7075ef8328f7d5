package restapi

import (
	"cmp"
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// resource serves the objects of an environment that are stored by key: routes, experiments, metrics and templates. It owns the key in the
// path, preconditions, statuses and locations. D is the definition in a request, and B is the body of a response.
type resource[D, B any] struct {
	path                string
	putVerb, deleteVerb string

	list   func(r *rest.Call, env *fsm.Environment) (rest.List[B], error)
	get    func(r *rest.Call, env *fsm.Environment, at *rest.Position) (*rest.Reply, error)
	decode func(body []byte) (*D, error) // nil: the body is the JSON of D
	key    func(*D) *string
	put    func(context.Context, operations.Request, model.Scope, *D) (*rest.Reply, error)
	remove func(context.Context, operations.Request, *rest.Call) (*hoistv1.Receipt, error)
}

// routes returns the routes that list, read, replace and delete the objects.
func (res resource[D, B]) routes() []rest.Route {
	read := auth.Permission{Verb: fsm.VerbReadConfig}
	return []rest.Route{
		rest.On("GET "+res.path, read, res.serveList),
		rest.On("GET "+res.path+"/{key}", read, res.serveGet),
		rest.On("PUT "+res.path+"/{key}", auth.Permission{Verb: res.putVerb}, res.servePut),
		rest.On("DELETE "+res.path+"/{key}", auth.Permission{Verb: res.deleteVerb}, res.serveDelete),
	}
}

// createRoute returns the route that creates an object, and for which an existing key is a conflict.
func (res resource[D, B]) createRoute() rest.Route {
	return rest.On("POST "+res.path, auth.Permission{Verb: res.putVerb}, res.serveCreate)
}

func (res resource[D, B]) serveList(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	list, err := res.list(r, env)
	return &rest.Reply{Value: list}, err
}

func (res resource[D, B]) serveGet(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	return res.get(r, env, new(rest.At(r.State)))
}

func (res resource[D, B]) serveCreate(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	definition, err := res.decodeBody(r.Body)
	if err != nil {
		return nil, err
	}
	r.Options.ExpectedRevision = new(uint64) // revision 0: the object must not exist
	out, err := res.put(ctx, newRequest(r), r.Scope, definition)
	if err != nil {
		return nil, err
	}
	return markCreated(out, res.path+"/"+*res.key(definition)), nil
}

func (res resource[D, B]) servePut(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	definition, err := res.decodeBody(r.Body)
	if err != nil {
		return nil, err
	}
	key := res.key(definition)
	if *key = cmp.Or(*key, r.Key); *key != r.Key {
		return nil, operations.FieldProblem("/key", "key.path", "differs from the key in the path; omit it")
	}
	return res.put(ctx, newRequest(r), r.Scope, definition)
}

func (res resource[D, B]) serveDelete(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.OnlyReason(); err != nil {
		return nil, err
	}
	return replyReceipt(res.remove(ctx, newRequest(r), r))
}

func (res resource[D, B]) decodeBody(body []byte) (*D, error) {
	if res.decode != nil {
		return res.decode(body)
	}
	definition := new(D)
	return definition, rest.DecodeObject(body, definition)
}
