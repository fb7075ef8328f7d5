// Package unleash serves the Unleash client API, from which Unleash's server-side SDKs fetch flags for local evaluation.
package unleash

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/bridge"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/ofrep"
	"github.com/hoistflags/hoist/transport/source"
)

// Prefix is the path prefix of the client API.
const Prefix = "/api/client/"

type handler struct {
	bridge.Config
	catalog *bridge.Catalog
}

// call is an authorized request.
type call struct {
	*http.Request
	caller auth.Caller
	env    *source.ServedEnvironment
}

var routes = map[string]struct {
	method, verb string
	serve        func(*handler, http.ResponseWriter, call) error
}{
	"features": {http.MethodGet, fsm.VerbFollowConfig, (*handler).features},
	"register": {http.MethodPost, fsm.VerbFollowConfig, (*handler).register},
	"metrics":  {http.MethodPost, fsm.VerbReportUse, (*handler).metrics},
}

// New returns the handler for all paths under Prefix. fail writes an error response.
func New(cfg bridge.Config, fail func(http.ResponseWriter, *http.Request, *model.Error)) http.Handler {
	h := &handler{Config: cfg, catalog: bridge.NewCatalog(cfg, Protocol)}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := h.serve(w, r); err != nil {
			fail(w, r, apierror.From(err))
		}
	})
}

func (h *handler) serve(w http.ResponseWriter, r *http.Request) error {
	route, known := routes[strings.TrimPrefix(r.URL.Path, Prefix)]
	if !known {
		return &model.Error{
			Kind:   model.KindNotFound,
			Detail: "hoist serves only features, register and metrics of Unleash's client API; set the SDK to polling",
		}
	}
	if r.Method != route.method {
		w.Header().Set("Allow", route.method)
		return &model.Error{Kind: apierror.KindMethod, Detail: r.Method + " is not possible here; send " + route.method}
	}
	// Unleash SDKs send the token without a scheme
	if token := r.Header["Authorization"]; len(token) == 1 && !strings.Contains(token[0], " ") {
		r.Header.Set("Authorization", "Bearer "+token[0])
	}
	caller, err := h.Auth.Authorize(r.Header, auth.Permission{Verb: route.verb}, "")
	if err != nil {
		h.Environments.RecordRejectedRequest(
			clients.Caller{Protocol: clients.Unleash, Token: h.Auth.EndedToken(r.Header), Address: r.RemoteAddr}, r.Header)
		return err
	}
	if err := caller.Meter(); err != nil {
		return err
	}
	env, err := h.Environments.For(caller.Scope(""), caller.View().Filter)
	if err != nil {
		return err
	}
	return route.serve(h, w, call{r, caller, env})
}

// features returns all flags of the environment. Query filters are ignored, because they only reduce the response size.
func (h *handler) features(w http.ResponseWriter, c call) error {
	d, err := h.catalog.Of(c.env)
	if err != nil {
		return err
	}
	if !c.caller.IsOperator() {
		c.env.RecordBulkRead(c.application(""), usage.ReportingSubscription, nil)
	}
	sdk, version, _ := strings.Cut(c.Header.Get("Unleash-Sdk"), ":")
	c.env.Clients.Polled(clients.Caller{Protocol: clients.Unleash, Token: c.caller.Record(), Address: c.RemoteAddr},
		&hoistv1.ClientInfo{
			Application: cmp.Or(c.Header.Get("Unleash-Appname"), usage.ChosenName(c.caller.Record(), c.Header)),
			Instance:    c.Header.Get("Unleash-Instanceid"),
			Sdk:         sdk,
			SdkVersion:  version,
		})
	w.Header().Set("ETag", d.ETag)
	w.Header().Set("Cache-Control", "no-store")
	if ofrep.Matches(c.Header["If-None-Match"], d.ETag) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	if err := limit.ResponseOf(c.Context()).Reserve(c.Context(), d.Cost()); err != nil {
		w.Header().Del("ETag")
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	io.WriteString(w, d.Text) //nolint:errcheck // a write error means that the client disconnected
	return nil
}

// register logs which applications still use an Unleash SDK.
func (h *handler) register(w http.ResponseWriter, c call) error {
	var body struct{ AppName, SDKVersion string }
	if err := c.read(&body); err != nil {
		return err
	}
	if body.AppName == "" || !auth.Presentable(body.AppName+body.SDKVersion, 512) {
		return &model.Error{
			Kind:   model.KindMalformed,
			Op:     "read",
			Target: "appName",
			Detail: "must be printable text of at most 512 bytes, including sdkVersion",
		}
	}
	h.Logger.Info("an Unleash client registered", "app", body.AppName, "sdk", body.SDKVersion,
		"tenant", c.env.Scope.Tenant, "environment", c.env.Scope.Environment)
	w.WriteHeader(http.StatusAccepted)
	return nil
}

func (c call) read(into any) error {
	body, err := limit.ReadInto(nil, c.Body, limit.MaxManagementBody)
	if errors.Is(err, limit.ErrTooLarge) {
		return &model.Error{Kind: apierror.KindTooLarge, Detail: "the body is larger than 1 MiB"}
	}
	if err != nil || json.Unmarshal(body, into) != nil {
		return &model.Error{Kind: model.KindMalformed, Op: "read", Target: "body", Detail: "the body is not a valid Unleash client request"}
	}
	return nil
}
