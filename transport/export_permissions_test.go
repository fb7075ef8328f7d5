package transport

import (
	"net/http"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// Verbs returns the required verb of every procedure and route, by pattern.
func (s *Server) Verbs() map[string]string {
	out := map[string]string{}
	for pattern, permission := range s.permissions {
		out[pattern] = permission.Verb
	}
	return out
}

// AuthorizedByApply reports whether a procedure or route leaves authorization to fsm.Apply.
func (s *Server) AuthorizedByApply(pattern string) bool { return s.permissions[pattern].ByApply }

// MountRouteForTest returns the error from mounting a route with the given verb.
func MountRouteForTest(store *fsm.Store, n source.Node, pattern, verb string) error {
	s, err := newServer(Config{Store: store, Node: n}, source.NewLocal(store, n), auth.StateTokens{Store: store})
	if err != nil {
		return err
	}
	return s.mount(func(t *routeTable) {
		t.mountREST(&rest.Adapter{}, rest.Route{Pattern: pattern, Permission: auth.Permission{Verb: verb}})
	})
}

// MountServiceForTest returns the error from mounting a service at path.
func MountServiceForTest(store *fsm.Store, n source.Node, path string) error {
	s, err := newServer(Config{Store: store, Node: n}, source.NewLocal(store, n), auth.StateTokens{Store: store})
	if err != nil {
		return err
	}
	return s.mount(func(t *routeTable) { t.mountService(path, http.NotFoundHandler()) })
}
