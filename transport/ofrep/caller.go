package ofrep

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/source"
)

// caller is an authenticated OFREP client and its environment. No request field can widen its access.
type caller struct {
	source.View
	scope model.Scope // the token's environment
	token *auth.Token // nil if authentication is disabled
}

// authenticate returns the caller, or writes an error response and returns false. The exact cause of a 401 or 403 appears only in the
// server log. The environment comes from the token; headers select it only if authentication is disabled.
func (hd *Handler) authenticate(w http.ResponseWriter, r *http.Request, key string) (caller, bool) {
	if hd.Auth.NoAuth {
		return caller{scope: model.Scope{
			Tenant:      auth.Header(r.Header, auth.HeaderTenant, fsm.DefaultTenant),
			Environment: auth.Header(r.Header, auth.HeaderEnvironment, auth.DefaultEnvironment),
		}}, true
	}
	p, err := hd.Auth.Authenticate(r.Header)
	if err != nil {
		hd.Auth.Denied(auth.Caller{}, "OFREP", err)
		hd.Environments.RecordRejectedRequest(
			clients.Caller{Protocol: clients.OFREP, Token: hd.Auth.EndedToken(r.Header), Address: r.RemoteAddr}, r.Header)
		if e := (*model.Error)(nil); errors.As(err, &e) && e.Kind == apierror.KindNotReady {
			hd.unavailable(w, model.Scope{}, key, e)
			return caller{}, false
		}
		hd.unauthorized(w, key)
		return caller{}, false
	}
	// From here on, the token's own origin list decides who may read the response, including errors.
	restrictOrigin(w.Header(), p)
	if p.Record.Kind != model.TokenServer && p.Record.Kind != model.TokenClient {
		hd.Auth.Denied(auth.Caller{Actor: p.Record.Actor("", "")}, "OFREP", &model.Error{Kind: model.KindDenied, Op: fsm.VerbEvaluate,
			Target: "OFREP", Detail: p.Record.Kind.DisplayName() + " tokens do not evaluate here; server and client tokens do"})
		hd.fail(w, model.Scope{}, http.StatusForbidden, key, evaluator.ErrorGeneral,
			"this token may not evaluate; server and client tokens may")
		return caller{}, false
	}
	if p.Rate != nil {
		if wait, ok := p.Rate.Take(time.Now()); !ok {
			w.Header()["Retry-After"] = []string{strconv.Itoa(wait)}
			hd.fail(w, p.Scope, http.StatusTooManyRequests, key, evaluator.ErrorGeneral,
				"this token has exceeded its evaluation rate limit; wait "+strconv.Itoa(wait)+" s")
			return caller{}, false
		}
	}
	return caller{scope: p.Scope, token: p, View: auth.Caller{Token: p}.View()}, true
}

// application returns the application under which the caller's evaluations are counted.
func (c caller) application(r *http.Request) usage.Application {
	return usage.ApplicationOf(auth.Caller{Token: c.token}.Record(), r.Header)
}

// recordClient lists the caller among the environment's clients.
func (hd *Handler) recordClient(v caller, r *http.Request) {
	if p := hd.Environments.Find(v.scope); p != nil {
		token := auth.Caller{Token: v.token}.Record()
		p.Clients.Evaluated(clients.OFREP, token, usage.ChosenName(token, r.Header))
	}
}

func (hd *Handler) unauthorized(w http.ResponseWriter, key string) {
	w.Header()["Www-Authenticate"] = hd.fixed.bearer
	hd.fail(w, model.Scope{}, http.StatusUnauthorized, key, evaluator.ErrorGeneral,
		"the request has no valid token; create one with `hoist token create`")
}
