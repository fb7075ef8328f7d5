package transport

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/internal/reconnect"
	"github.com/hoistflags/hoist/transport/rest"
)

// currentWithin is the maximum age of data that counts as current.
const currentWithin = reconnect.StaleAfter

// check is the result of one readiness check.
type check struct {
	name   string
	ok     bool
	detail string
}

// replicatedNode is implemented by a node whose part in the write path can fail while the rest of its cluster works.
type replicatedNode interface {
	// AppendError returns an error while the node misses committed writes because it cannot store them.
	AppendError() error
	// ForwardError returns an error while the node cannot connect to a leader that is running.
	ForwardError() error
}

// checks runs the readiness checks. By default only data is required, because a server that has data can serve it without a leader.
func (s *Server) checks(withNames bool) (data, current check) {
	ok, detail, age := s.source.Health()
	if e, isEdge := s.source.(*edge); isEdge && !withNames {
		detail = e.describeWithoutNames()
	}
	var appendErr, forwardErr error
	if node, replicated := s.cfg.Node.(replicatedNode); replicated {
		appendErr, forwardErr = node.AppendError(), node.ForwardError()
	}
	if appendErr != nil {
		ok, detail = false, appendErr.Error()
	}
	if s.cfg.Loaded != nil && !s.cfg.Loaded.Load() {
		ok, detail = false, "the flags are being loaded"
	}
	if s.draining.Load() {
		ok, detail = false, "shutting down"
	}
	data = check{"data", ok, detail}
	current = check{
		"current", data.ok && age <= currentWithin, "last confirmed as current " + strconv.FormatInt(age.Milliseconds(), 10) + " ms ago",
	}
	if forwardErr != nil {
		current.ok, current.detail = false, "this server cannot connect to the leader, so writes through it fail"
	}
	return data, current
}

// healthz is the liveness probe. It always succeeds, because a server must not be restarted for lacking a leader.
func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, "ok\n") }

// readyz is the readiness probe. It succeeds if the server has data, stores committed writes, and is not draining. With ?current the data
// must also be current, and writes must reach the leader. ?verbose returns the individual checks as JSON.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	data, current := s.checks(s.mayReadNames(r.Header))
	query := r.URL.Query()
	status, ok := http.StatusOK, data.ok && (!rest.Has(query, "current") || current.ok)
	if !ok {
		status = http.StatusServiceUnavailable
	}
	if !rest.Has(query, "verbose") {
		writeText(w, status, map[bool]string{true: "ready\n", false: "not ready\n"}[ok])
		return
	}
	body := strconv.AppendBool([]byte(`{"ready":`), ok)
	body = append(body, `,"checks":[`...)
	for i, c := range []check{data, current} {
		if i > 0 {
			body = append(body, ',')
		}
		body = append(body, `{"name":"`+c.name+`","ok":`...)
		body = strconv.AppendBool(body, c.ok)
		body = append(body, `,"detail":`...)
		body = append(evaluator.String(c.detail).AppendJSON(body), '}')
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	w.Write(append(body, "]}\n"...)) //nolint:errcheck // the client has disconnected
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	w.Write([]byte(text)) //nolint:errcheck // the client has disconnected
}

// checker implements the gRPC health protocol. SERVING means ready.
type checker struct {
	*Server
	services []string // service names that a check may specify
}

// Check implements grpchealth.Checker. All services of a server have the same status.
func (c checker) Check(_ context.Context, r *grpchealth.CheckRequest) (*grpchealth.CheckResponse, error) {
	if r.Service != "" && !slices.Contains(c.services, r.Service) {
		return nil, connect.NewError(connect.CodeNotFound, nil)
	}
	if data, _ := c.checks(false); !data.ok {
		return &grpchealth.CheckResponse{Status: grpchealth.StatusNotServing}, nil
	}
	return &grpchealth.CheckResponse{Status: grpchealth.StatusServing}, nil
}
