// Package flagd serves flagd's OpenFeature providers: flagd.evaluation.v1 and v2 for remote evaluation, and flagd.sync.v1 for in-process
// evaluation.
package flagd

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	flagdv1 "github.com/hoistflags/hoist/transport/api/hoist/flagd/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/bridge"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/source"
)

// Prefix is the path prefix of every flagd procedure.
const Prefix = "/flagd."

const (
	evaluationV1 = Prefix + "evaluation.v1.Service/"
	evaluationV2 = Prefix + "evaluation.v2.Service/"
	syncV1       = Prefix + "sync.v1.FlagSyncService/"
)

// Config holds the handler's dependencies. All fields are required.
type Config struct {
	bridge.Config
	Options []connect.HandlerOption         // limits and compression
	Paced   func(http.Handler) http.Handler // wraps a stream handler with per-write deadlines
	// Done records metrics and logs for a finished call, and converts its error for the caller.
	Done func(ctx context.Context, procedure string, caller auth.Caller, began time.Time, err error) error
}

type handler struct {
	Config
	mux     *http.ServeMux
	catalog *bridge.Catalog
}

// New returns the handler for all paths under Prefix.
func New(cfg Config) http.Handler {
	h := &handler{Config: cfg, mux: http.NewServeMux(), catalog: bridge.NewCatalog(cfg.Config, Protocol)}
	for _, service := range []string{evaluationV1, evaluationV2} {
		mountUnary(h, service+"ResolveBoolean", fsm.VerbEvaluate, (*call).resolveBoolean)
		mountUnary(h, service+"ResolveString", fsm.VerbEvaluate, (*call).resolveString)
		mountUnary(h, service+"ResolveFloat", fsm.VerbEvaluate, (*call).resolveFloat)
		mountUnary(h, service+"ResolveInt", fsm.VerbEvaluate, (*call).resolveInt)
		mountUnary(h, service+"ResolveObject", fsm.VerbEvaluate, (*call).resolveObject)
		mountStream(h, service+"EventStream", (*call).events)
	}
	mountUnary(h, evaluationV1+"ResolveAll", fsm.VerbEvaluate, (*call).resolveAll)
	mountUnary(h, syncV1+"FetchAllFlags", fsm.VerbFollowConfig, (*call).fetch)
	mountStream(h, syncV1+"SyncFlags", (*call).sync)
	// Older providers query which attributes the server adds to contexts. hoist adds none.
	mountUnary(h, syncV1+"GetMetadata", auth.Public, func(*call, context.Context, *emptypb.Empty) (*flagdv1.SyncResponse, error) {
		return syncResponse(""), nil
	})
	return h.mux
}

func mountUnary[In, Out any](h *handler, procedure, verb string, serve func(*call, context.Context, *In) (*Out, error)) {
	h.mux.Handle(procedure,
		connect.NewUnaryHandler(procedure, func(ctx context.Context, r *connect.Request[In]) (*connect.Response[Out], error) {
			var out *Out
			began, c := time.Now(), h.call(r.Header(), r.Peer().Addr, r.Msg)
			err := c.admit(verb)
			if err == nil {
				out, err = serve(c, ctx, r.Msg)
			}
			return connect.NewResponse(out), h.Done(ctx, procedure, c.caller, began, err)
		}, h.Options...))
}

// mountStream registers a streaming procedure. serve must authorize the caller itself.
func mountStream[Out any](h *handler, procedure string, serve func(*call, context.Context, *connect.ServerStream[Out]) error) {
	h.mux.Handle(procedure, h.Paced(connect.NewServerStreamHandler(procedure,
		func(ctx context.Context, r *connect.Request[flagdv1.SyncRequest], out *connect.ServerStream[Out]) error {
			began, c := time.Now(), h.call(r.Header(), r.Peer().Addr, r.Msg)
			err := serve(c, ctx, out)
			return h.Done(ctx, procedure, c.caller, began, err)
		}, h.Options...)))
}

// call holds the state of one request.
type call struct {
	*handler
	header   http.Header
	address  string
	selector string

	// Set by admit.
	caller    auth.Caller
	view      source.View
	env       *source.ServedEnvironment
	federated *source.FederatedSources
}

func (h *handler) call(header http.Header, address string, message any) *call {
	older, _ := message.(*flagdv1.SyncRequest) // older providers send the selector in the request body
	return &call{handler: h, header: header, address: address, selector: auth.Header(header, "Flagd-Selector", older.GetSelector())}
}

// selectorHeaders maps selector fields to request headers. Providers have no token setting, but all of them have a selector.
var selectorHeaders = map[string]string{"token": "X-Api-Key", "environment": auth.HeaderEnvironment, "tenant": auth.HeaderTenant}

// admit authorizes the caller, resolves its environment and applies the token's rate limit.
func (c *call) admit(verb string) (err error) {
	if verb == auth.Public {
		return nil
	}
	for part := range strings.FieldsFuncSeq(c.selector, func(r rune) bool { return r == ',' }) {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		if selectorHeaders[name] == "" { // the error does not quote the selector, which may contain a token
			return &model.Error{Kind: apierror.KindMalformedToken, Op: "read", Target: "selector",
				Detail: "write token=hst_…; only environment=NAME and tenant=NAME may be added, separated by commas"}
		}
		c.header.Set(selectorHeaders[name], value)
	}
	c.caller, err = c.Auth.Authorize(c.header, auth.Permission{Verb: verb}, "")
	if isAnonymous(err) {
		return &model.Error{
			Kind:   apierror.KindNoToken,
			Detail: "authentication required: set the provider's selector to token=hst_… (create a token with `hoist token create`)",
		}
	} else if err != nil {
		rejected := clients.Caller{Protocol: clients.Flagd, Token: c.Auth.EndedToken(c.header), Address: c.address}
		if verb == fsm.VerbEvaluate {
			rejected.Protocol = clients.FlagdRPC
		}
		c.Environments.RecordRejectedRequest(rejected, c.header)
		return err
	}
	if err := c.caller.Meter(); err != nil {
		return err
	}
	c.view, c.federated = c.caller.View(), c.Environments.Federated[c.caller.Scope("")]
	c.env, err = c.Environments.For(c.caller.Scope(""), c.view.Filter)
	if err == nil && verb == fsm.VerbEvaluate && !c.view.Trial {
		c.env.Clients.Evaluated(clients.FlagdRPC, c.caller.Record(), usage.ChosenName(c.caller.Record(), c.header))
	}
	return err
}

func isAnonymous(err error) bool {
	var known *model.Error
	return errors.As(err, &known) && known.Kind == apierror.KindNoToken
}
