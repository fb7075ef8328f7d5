// Package decision serves the endpoint from which proxies get a request's variant, so that they can route it to the matching version of a
// service. It supports nginx (auth_request), Caddy and Traefik (forward auth), and Envoy (ext_authz).
//
// The proxy calls the endpoint before it forwards a request, and reads the result from response headers. A user gets the same variant as
// from every SDK.
package decision

import (
	"net/http"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/source"
)

// Prefix is the endpoint's path, which is followed by the flag key. Anything after the key is ignored, because Envoy appends the original
// request's path.
const Prefix = "/decision/"

// Request and response headers.
const (
	// Attributes is set by the proxy and maps context attributes to request fields: "targetingKey=cookie:uid, country=X-Country". It is not
	// a query parameter, because Envoy appends the visitor's query.
	Attributes = "Hoist-Attributes"

	Variant = "Hoist-Variant"
	Reason  = "Hoist-Reason"
	Error   = "Hoist-Error" // why there is no variant
)

// maxAttributes is more than a rollout by traffic needs, and keeps a request cheap.
const maxAttributes = 32

// Handler serves the decision endpoint.
type Handler struct {
	Auth         *auth.Authenticator
	Environments *source.ServedEnvironments
	Fail         func(http.ResponseWriter, *http.Request, *model.Error)
}

// ServeHTTP responds with 200 to every valid, authorized request, because any other status makes the proxy reject the visitor's request. An
// unknown flag or a failed evaluation yields no variant, and the proxy uses its default.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	scope, caller, err := h.authenticate(r.Header)
	if err != nil {
		h.Fail(w, r, apierror.From(err))
		return
	}
	about, err := contextOf(r)
	if err != nil {
		h.Fail(w, r, apierror.From(err))
		return
	}
	view := caller.View()
	env, err := h.Environments.For(scope, view.Filter)
	if err != nil {
		h.Fail(w, r, apierror.From(err))
		return
	}
	key, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, Prefix), "/")
	snapshot := env.SnapshotWithEarlyKills()
	flag, revision, found := snapshot.Flag(key)
	// The visitor can set any header, so only the token names the application.
	application := usage.ApplicationOf(caller.Record(), nil)
	result := evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorFlagNotFound}
	if found && view.Sees(flag) {
		result = snapshot.EvaluateCompiled(flag, about)
		env.RecordUse(application, flag, &result, about)
		h.Environments.Exposed(env, key, &result, about)
	} else {
		env.Usage.NotFound(application, key, flag, about)
	}
	env.Count(metrics.Decision, key, &result)
	h.Environments.Traces.Done(r.Header, scope, key, revision, &result)
	writeResultHeaders(w.Header(), view.Shown(result))
	w.WriteHeader(http.StatusOK)
}

func writeResultHeaders(h http.Header, r evaluator.Result) {
	h.Set("Cache-Control", "no-store")
	h.Set(Reason, string(r.Reason))
	if r.Variant != "" {
		h.Set(Variant, r.Variant)
	}
	if r.ErrorCode != "" {
		h.Set(Error, string(r.ErrorCode))
	}
}

// authenticate returns the proxy and the environment of its token. Identity and environment headers come from the visitor, so they are
// ignored unless authentication is disabled.
func (h *Handler) authenticate(header http.Header) (scope model.Scope, caller auth.Caller, err error) {
	if h.Auth.NoAuth {
		return model.Scope{Tenant: auth.Header(header, auth.HeaderTenant, fsm.DefaultTenant),
			Environment: auth.Header(header, auth.HeaderEnvironment, auth.DefaultEnvironment)}, caller, nil
	}
	if own := header["Authorization"]; len(own) > 0 {
		header = http.Header{"Authorization": own} // an additional X-API-Key is the visitor's key for the proxied service
	}
	token, err := h.Auth.Authenticate(header)
	if err != nil {
		return scope, caller, err
	}
	if kind := token.Record.Kind; kind != model.TokenServer && kind != model.TokenClient {
		return scope, caller, &model.Error{
			Kind:   model.KindDenied,
			Op:     fsm.VerbEvaluate,
			Detail: "a proxy needs a token of kind server: hoist token create --kind server",
		}
	}
	caller.Token = token
	return token.Scope, caller, caller.Meter()
}

// contextOf builds the evaluation context from the request fields that the Attributes header lists.
func contextOf(r *http.Request) (*evaluator.Context, error) {
	var about []evaluator.Attribute
	key := ""
	for _, line := range r.Header.Values(Attributes) {
		for one := range strings.SplitSeq(line, ",") {
			name, from, ok := strings.Cut(strings.TrimSpace(one), "=")
			if !ok || name == "" || from == "" || len(about) >= maxAttributes {
				return nil, &model.Error{Kind: model.KindMalformed, Op: "read header", Target: Attributes,
					Detail: `must be a list such as "targetingKey=cookie:uid, country=X-Country", of at most 32 attributes`}
			}
			text, given := valueOf(r, from)
			if !given {
				continue
			}
			text = strings.ToValidUTF8(text, "\uFFFD")
			if name == "targetingKey" {
				key = text
			}
			about = append(about, evaluator.Attribute{Name: name, Value: evaluator.String(text)})
		}
	}
	return evaluator.NewContext(key, about...), nil
}

// valueOf returns a header value, or a cookie value if from starts with "cookie:". A repeated field counts as missing, because proxies and
// services disagree on which occurrence to use and a user must not get two variants.
func valueOf(r *http.Request, from string) (string, bool) {
	if name, ok := strings.CutPrefix(from, "cookie:"); ok {
		return cookieValue(r.Header["Cookie"], name)
	}
	found := r.Header.Values(from)
	if len(found) != 1 {
		return "", false
	}
	return found[0], true
}
