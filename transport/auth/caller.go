// Package auth authenticates and authorizes API requests. Tokens come from a server's replicated state, or from the Keyring that an edge
// keeps in sync with its upstream.
package auth

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"
	"unicode"
	"unicode/utf8"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/source"
)

// Request headers that identify the actor and scope. The names are in canonical form, so they can index an http.Header directly.
const (
	HeaderEnvironment = "X-Hoist-Environment"
	HeaderTenant      = "X-Tenant-Id"
	headerUserID      = "X-User-Id"
	headerUserEmail   = "X-User-Email"
	headerCorrelation = "X-Correlation-Id"
	HeaderChange      = "Hoist-Change"     // title of a change request to open instead of writing
	HeaderStartAt     = "Hoist-Start-At"   // start time of the change request or promotion
	HeaderAutoApply   = "Hoist-Auto-Apply" // true: the last approval applies the change request
	HeaderChangeID    = "Hoist-Change-Id"  // ID of an open change request whose content the write replaces

	HeaderGuard         = "Hoist-Guard"          // duration for which the write is guarded, or off
	HeaderGuardTemplate = "Hoist-Guard-Template" // template of that guard
	HeaderConfirm       = "Hoist-Confirm"        // true confirms a write that is otherwise rejected as unconfirmed
	HeaderKeepPlans     = "Hoist-Keep-Plans"     // whether plans continue after a rule is removed or narrowed: true or false
)

const (
	DefaultEnvironment = "dev" // used if the request, headers and token specify no environment
	maxIdentity        = 256   // bytes of a user id or email
	maxCorrelation     = 128   // bytes
)

// Caller is the identity and tenant of a request.
type Caller struct {
	Actor  model.Actor // as recorded in the audit log
	Tenant string
	env    string // from the header; a request's environment field takes precedence
	Token  *Token // nil if authentication is disabled and the identity headers are trusted
	// Correlation is the caller's correlation ID for related requests. It is stored in audit events.
	Correlation string

	store *fsm.Store // for permissions that a policy grants; nil on an edge
}

// CallerOf authenticates a request from its headers. Errors are *model.Error.
//
// The token determines the identity. X-User-ID and X-User-Email may name another user only if the token has act-as. Otherwise they must
// match its owner or the call is rejected, because ignoring them would record the wrong name in the audit log.
//
// The caller with a client token is any visitor, and so is anonymous. It writes nothing, and comparing its headers would reveal the owner.
func (a *Authenticator) CallerOf(h http.Header) (Caller, error) {
	if a.NoAuth {
		return a.Anonymous(h)
	}
	p, err := a.Authenticate(h)
	if err != nil {
		return Caller{}, err
	}
	c := Caller{Token: p, Tenant: Header(h, HeaderTenant, p.Record.Tenant), env: Header(h, HeaderEnvironment, a.defaultEnvironment(p)),
		Correlation: Header(h, headerCorrelation, ""), store: a.store}
	id, email := Header(h, headerUserID, ""), Header(h, headerUserEmail, "")
	if err := validateHeaders(id, email, c); err != nil {
		return Caller{}, err
	}
	if p.Client {
		c.Actor = model.Actor{Kind: model.ActorAnonymous, Token: p.Record.ID}
		return c, nil
	}
	c.Actor = p.Record.Actor(id, email)
	if p.Record.Workload && p.Session != nil {
		c.Actor.ID = p.Session.Name
	}
	if err := p.Record.CheckActAs(cmp.Or(id, p.Record.Owner), cmp.Or(email, p.Record.Email)); err != nil {
		return Caller{}, &model.Error{Kind: model.KindDenied, Op: "read", Target: headerUserID, Detail: err.Error()}
	}
	return c, nil
}

// defaultEnvironment returns the environment for requests that do not specify one.
func (a *Authenticator) defaultEnvironment(p *Token) string {
	switch {
	case p.Scope.Environment != "":
		return p.Scope.Environment
	case a.Defaults != nil:
		return a.Defaults.Environment[0]
	}
	return DefaultEnvironment
}

// Anonymous returns the caller for a request without a token. The identity headers are trusted only if authentication is disabled.
func (a *Authenticator) Anonymous(h http.Header) (Caller, error) {
	c := Caller{
		Actor:  model.Actor{Kind: model.ActorAnonymous},
		Tenant: Header(h, HeaderTenant, fsm.DefaultTenant),
		env:    Header(h, HeaderEnvironment, DefaultEnvironment),

		Correlation: Header(h, headerCorrelation, ""),
	}
	id, email := Header(h, headerUserID, ""), Header(h, headerUserEmail, "")
	if err := validateHeaders(id, email, c); err != nil {
		return Caller{}, err
	}
	// With authentication enabled, this is reached by calls that need no token (model.ReachOpen). Their identity headers are unverified.
	if a.NoAuth && (id != "" || email != "") {
		c.Actor = model.Actor{Kind: model.ActorUser, ID: id, Email: email}
	}
	return c, nil
}

// validateHeaders rejects identity and scope headers that are too long or not printable.
func validateHeaders(id, email string, c Caller) error {
	if !Presentable(c.Correlation, maxCorrelation) {
		return &model.Error{Kind: model.KindMalformed, Op: "read header", Target: headerCorrelation,
			Detail: "must be printable UTF-8 of at most " + strconv.Itoa(maxCorrelation) + " bytes"}
	}
	for _, h := range [...]struct{ name, text string }{
		{headerUserID, id}, {headerUserEmail, email}, {HeaderTenant, c.Tenant}, {HeaderEnvironment, c.env},
	} {
		if !Presentable(h.text, maxIdentity) {
			return &model.Error{Kind: model.KindMalformed, Op: "read header", Target: h.name,
				Detail: "must be printable UTF-8 of at most " + strconv.Itoa(maxIdentity) + " bytes"}
		}
	}
	return nil
}

// CallerFrom returns the caller of a Connect call. The call has already been authorized.
func (a *Authenticator) CallerFrom(ctx context.Context) (Caller, error) {
	if c, ok := ctx.Value(Call{}).(*Call); ok {
		return c.Caller, nil
	}
	info, ok := connect.CallInfoForHandlerContext(ctx)
	if !ok {
		return Caller{}, &model.Error{Kind: model.KindInternal, Detail: "the call has no headers"}
	}
	return a.CallerOf(info.RequestHeader())
}

// Client reports whether the caller is restricted to the results of client-visible flags.
func (c Caller) Client() bool { return c.Token != nil && c.Token.Client }

// View returns which flags and result details the caller may see.
func (c Caller) View() source.View {
	if c.Token == nil {
		return source.View{}
	}
	return source.View{Client: c.Token.Client, Trial: c.IsOperator(), Filter: c.Token.Filter}
}

// IsOperator reports whether the caller is an operator rather than an application. An operator's evaluations count neither as flag usage
// nor as exposures. It returns false if authentication is disabled.
func (c Caller) IsOperator() bool {
	return c.Token != nil && (c.Token.Record.Kind == model.TokenAdmin || c.Token.Record.Kind == model.TokenBreakGlass)
}

// Record returns the record of the caller's token, or nil if authentication is disabled.
func (c Caller) Record() *fsm.Token {
	if c.Token == nil {
		return nil
	}
	return c.Token.Record
}

// Scope returns the caller's tenant with the given environment, or with the caller's default environment if that is empty.
func (c Caller) Scope(environment string) model.Scope {
	if environment == "" {
		environment = c.env
	}
	return model.Scope{Tenant: c.Tenant, Environment: environment}
}

// Header returns the first value of a header, or otherwise if it is missing or empty.
func Header(h http.Header, name, otherwise string) string {
	if v := h[name]; len(v) > 0 && v[0] != "" {
		return v[0]
	}
	return otherwise
}

// Presentable reports whether text is safe to store and display: valid UTF-8 of at most limit bytes, without control characters, which
// could inject terminal commands, and without bidirectional controls, which could disguise the surrounding text.
func Presentable(text string, limit int) bool {
	if len(text) > limit || !utf8.ValidString(text) {
		return false
	}
	for _, r := range text {
		if r < ' ' || r >= 0x7f && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) {
			return false
		}
	}
	return true
}

// Defaults holds an edge's default tenant and environment as header values.
type Defaults struct{ Tenant, Environment []string }

// Apply adds the missing headers to a request. All requests share these slices, so they must not be modified.
func (d *Defaults) Apply(r *http.Request) {
	if len(r.Header[HeaderEnvironment]) == 0 {
		r.Header[HeaderEnvironment] = d.Environment
	}
	if len(r.Header[HeaderTenant]) == 0 {
		r.Header[HeaderTenant] = d.Tenant
	}
}

// EnvironmentOf returns the environment field of a request message, or "" if it has none.
func EnvironmentOf(request any) string {
	if m, ok := request.(interface{ GetEnvironment() string }); ok {
		return m.GetEnvironment()
	}
	return ""
}

// Call holds the caller and procedure of a request that was authorized outside Connect's handlers. Call{} is its context key.
type Call struct {
	Caller    Caller
	Procedure string
}

// Meter charges one evaluation to the token's rate limit, and returns an error if the limit is exceeded.
func (c Caller) Meter() error {
	if c.Token == nil || c.Token.Rate == nil {
		return nil
	}
	if wait, ok := c.Token.Rate.Take(time.Now()); !ok {
		return &model.Error{Kind: apierror.KindRateLimited, Op: "evaluate", Target: "token " + c.Token.Record.ID,
			Detail: "it may evaluate " + strconv.FormatUint(uint64(c.Token.Record.Rate), 10) +
				" times per second here; wait " + strconv.Itoa(wait) + " s"}
	}
	return nil
}

// Environments returns the environments of the caller's tenant that its token covers.
func (c Caller) Environments(state *fsm.State) []*fsm.Environment {
	all := state.Environments(c.Tenant)
	if c.Token == nil {
		return all
	}
	return slices.DeleteFunc(all, func(e *fsm.Environment) bool { return !c.Token.Record.Covers(e.Key()) })
}
