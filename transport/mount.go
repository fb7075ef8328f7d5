package transport

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/service"
)

// routeTable is the mux together with what every route on it asks. Nothing gets onto the mux past it.
type routeTable struct {
	server *Server
	mux    *http.ServeMux
	routes map[string]auth.Right // by pattern
	broken []error               // why the server must not be built
}

func newRouteTable(s *Server) *routeTable {
	return &routeTable{server: s, mux: http.NewServeMux(), routes: map[string]auth.Right{}}
}

// service mounts a Connect service, of which every procedure must have a right.
func (d *routeTable) service(path string, h http.Handler) {
	name := protoreflect.FullName(strings.Trim(path, "/"))
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	described, ok := found.(protoreflect.ServiceDescriptor)
	if err != nil || !ok {
		d.broken = append(d.broken, fmt.Errorf("transport: %s is no service of the schema", path))
		return
	}
	for i := range described.Methods().Len() {
		procedure := path + string(described.Methods().Get(i).Name())
		d.record(procedure, auth.Procedures[procedure])
	}
	d.mux.Handle(path, d.server.admitted(h))
}

// procedure mounts a handler of its own for one procedure of a service.
func (d *routeTable) procedure(procedure string, h http.Handler) {
	d.record(procedure, auth.Procedures[procedure])
	d.mux.Handle(procedure, d.server.admitted(h))
}

// admitted turns away who has no token that counts, and whose token never may, before a byte of the body is read: a manifest
// has 64 MiB, and every page shows a client token. Whether it may here is asked when the request is there.
func (s *Server) admitted(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asks, known := auth.Procedures[r.URL.Path]
		if !known { // Connect says so; a name that anybody can invent is not counted
			h.ServeHTTP(w, r)
			return
		}
		p, _ := fsm.PermissionOf(asks.Verb)
		who, err := s.auth.CallerOf(r.Header)
		if err == nil {
			err = who.MayAnywhere(asks)
		}
		// A procedure that is open to all needs no token, so it does not matter what is wrong with one.
		if err != nil && p.Reach != fsm.ReachOpen {
			s.auth.Denied(who, r.URL.Path, err)
			failed := s.connectError(err)
			s.meters.Requests.WithLabelValues(r.URL.Path, failed.Code().String()).Inc()
			if answer := connect.NewErrorWriter(); answer.IsSupported(r) {
				_ = answer.Write(apierror.Unfailing{ResponseWriter: w}, r, failed) // the client may be gone
				return
			}
			s.writeProblem(w, r, apierror.From(err))
			return
		}
		h.ServeHTTP(w, r)
	})
}

// open mounts what needs no token.
func (d *routeTable) open(pattern string, h http.Handler) {
	d.record(pattern, auth.Right{Verb: auth.Public})
	d.mux.Handle(pattern, h)
}

// guarded mounts what answers by itself once the caller may.
func (d *routeTable) guarded(pattern string, asks auth.Right, h http.Handler) {
	d.record(pattern, asks)
	d.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		who, err := d.server.auth.Authorize(r.Header, asks, "")
		if err != nil {
			d.server.auth.Denied(who, r.URL.Path, err)
			d.server.writeProblem(w, r, apierror.From(err))
			return
		}
		h.ServeHTTP(w, r)
	})
}

// rest mounts a route of plain HTTP.
func (d *routeTable) rest(by *rest.Adapter, r rest.Route) {
	d.record(r.Pattern, r.Asks)
	h := by.Handle(r)
	if r.Pattern == "POST "+service.EventsPath { // the one route here that pages of other origins call
		h = d.server.ofrep.Pages(d.server.countingRefusals(*by).Handle(r))
		d.mux.HandleFunc("OPTIONS "+service.EventsPath, d.server.ofrep.Preflight)
	}
	d.mux.HandleFunc(r.Pattern, h)
}

// countingRefusals puts what an adapter refuses into the metrics. Programs send events and look at no answer, so a loss would go unseen.
func (s *Server) countingRefusals(by rest.Adapter) *rest.Adapter {
	fail := by.Fail
	by.Fail = func(w http.ResponseWriter, r *http.Request, e *fsm.Error) {
		s.meters.Requests.WithLabelValues(service.EventsPath, s.connectError(e).Code().String()).Inc()
		fail(w, r, e)
	}
	return &by
}

func (d *routeTable) record(pattern string, asks auth.Right) {
	if _, known := fsm.PermissionOf(asks.Verb); !known && asks.Verb != auth.Public {
		d.broken = append(d.broken, fmt.Errorf("transport: %s declares no permission", pattern))
	}
	d.routes[pattern] = asks
}

// done is the mux, or why the server must not be built.
func (d *routeTable) done() (*http.ServeMux, error) { return d.mux, errors.Join(d.broken...) }
