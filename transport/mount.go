package transport

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/service"
)

// routeTable builds the mux and records the permission that each route requires. All routes must be registered through it.
type routeTable struct {
	server *Server
	mux    *http.ServeMux
	routes map[string]auth.Permission // by pattern
	errs   []error                    // registration errors, returned by build
}

func newRouteTable(s *Server) *routeTable {
	return &routeTable{server: s, mux: http.NewServeMux(), routes: map[string]auth.Permission{}}
}

// mountService mounts a Connect service. Every procedure must have an entry in auth.Procedures.
func (t *routeTable) mountService(path string, h http.Handler) {
	name := protoreflect.FullName(strings.Trim(path, "/"))
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	described, ok := found.(protoreflect.ServiceDescriptor)
	if err != nil || !ok {
		t.errs = append(t.errs, fmt.Errorf("transport: service %s not found in the schema", path))
		return
	}
	for i := range described.Methods().Len() {
		procedure := path + string(described.Methods().Get(i).Name())
		t.record(procedure, auth.Procedures[procedure])
	}
	t.mux.Handle(path, t.server.preauthorize(explainMalformedCalls(h)))
}

// mountProcedure mounts a separate handler for one procedure of a service.
func (t *routeTable) mountProcedure(procedure string, h http.Handler) {
	t.record(procedure, auth.Procedures[procedure])
	t.mux.Handle(procedure, t.server.preauthorize(explainMalformedCalls(h)))
}

// preauthorize rejects callers whose token is invalid, or lacks the permission in every environment, before the body is read. A manifest
// can be 64 MiB, and client tokens are public. The permission for the specific environment is checked after the request is decoded.
func (s *Server) preauthorize(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		permission, known := auth.Procedures[r.URL.Path]
		if !known { // Connect reports the error; caller-chosen paths must not become metric labels
			h.ServeHTTP(w, r)
			return
		}
		p, _ := fsm.PermissionOf(permission.Verb)
		caller, err := s.auth.CallerOf(r.Header)
		if err == nil {
			err = caller.MayAnywhere(permission)
		}
		// A public procedure needs no token, so an invalid token is ignored.
		if err != nil && p.Reach != model.ReachOpen {
			s.auth.Denied(caller, r.URL.Path, err)
			s.recordRejectedCall(r)
			s.meters.Requests.WithLabelValues(r.URL.Path, s.connectError(err).Code().String()).Inc()
			s.reject(w, r, apierror.From(err))
			return
		}
		h.ServeHTTP(w, r)
	})
}

// mountPublic mounts a handler that requires no token.
func (t *routeTable) mountPublic(pattern string, h http.Handler) {
	t.record(pattern, auth.Permission{Verb: auth.Public})
	t.mux.Handle(pattern, h)
}

// mountAuthorized mounts a plain HTTP handler behind a permission check.
func (t *routeTable) mountAuthorized(pattern string, permission auth.Permission, h http.Handler) {
	t.record(pattern, permission)
	t.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		caller, err := t.server.auth.Authorize(r.Header, permission, "")
		if err != nil {
			t.server.auth.Denied(caller, r.URL.Path, err)
			t.server.writeProblem(w, r, apierror.From(err))
			return
		}
		h.ServeHTTP(w, r)
	})
}

// mountREST mounts a REST route.
func (t *routeTable) mountREST(by *rest.Adapter, r rest.Route) {
	t.record(r.Pattern, r.Permission)
	h := by.Handle(r)
	if r.Pattern == "POST "+service.EventsPath { // the only REST route that allows cross-origin requests
		h = t.server.ofrep.WithCORS(t.server.countRejections(*by).Handle(r))
		t.mux.HandleFunc("OPTIONS "+service.EventsPath, t.server.ofrep.Preflight)
	}
	t.mux.HandleFunc(r.Pattern, h)
}

// countRejections returns a copy of the adapter that counts rejected event batches. Applications rarely check those responses, so the loss
// would otherwise go unnoticed.
func (s *Server) countRejections(by rest.Adapter) *rest.Adapter {
	fail := by.Fail
	by.Fail = func(w http.ResponseWriter, r *http.Request, e *model.Error) {
		s.meters.Requests.WithLabelValues(service.EventsPath, s.connectError(e).Code().String()).Inc()
		fail(w, r, e)
	}
	return &by
}

func (t *routeTable) record(pattern string, permission auth.Permission) {
	if _, known := fsm.PermissionOf(permission.Verb); !known && permission.Verb != auth.Public {
		t.errs = append(t.errs, fmt.Errorf("transport: %s declares no permission", pattern))
	}
	t.routes[pattern] = permission
}

// build returns the mux and all registration errors.
func (t *routeTable) build() (*http.ServeMux, error) { return t.mux, errors.Join(t.errs...) }
