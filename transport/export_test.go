package transport

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/source"
)

// Feeds returns the number of running feeds, so that tests can check that unused feeds stop.
func (s *Server) Feeds() int { return s.hub.Feeds() }

// Patterns returns the patterns of all routes under /api/v1.
func (s *Server) Patterns() []string {
	var out []string
	for pattern := range s.permissions {
		if strings.Contains(pattern, " /api/v1/") {
			out = append(out, pattern)
		}
	}
	return out
}

// PatternOf returns the pattern of the route that serves an operation, or "".
func (s *Server) PatternOf(method, path string) string {
	r, err := http.NewRequest(method, regexp.MustCompile(`\{[^}]+\}`).ReplaceAllString(path, "x"), nil)
	if err != nil {
		return ""
	}
	_, pattern := s.mux.Handler(r)
	return pattern
}

// ServeFastEvaluation reports whether the fast path for evaluations handled the request.
func (s *Server) ServeFastEvaluation(w http.ResponseWriter, r *http.Request) bool {
	return s.evaluate.serve(w, r)
}

// BeforePositionRead calls happen whenever the server is about to read its position.
func (s *Server) BeforePositionRead(happen func()) {
	s.environments.Source = hookedSource{s.source, happen}
}

type hookedSource struct {
	source.Source
	beforeRead func()
}

func (s hookedSource) At(scope model.Scope) (epoch string, revision uint64) {
	s.beforeRead()
	return s.Source.At(scope)
}

// RecentContexts returns the contexts that the server keeps in memory for previews.
func (s *Server) RecentContexts(scope model.Scope) [][]byte {
	return s.environments.Find(scope).RecentContexts.Contexts()
}
