package transport

import (
	"bytes"
	"encoding/binary"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/fastpath"
	"github.com/hoistflags/hoist/transport/internal/pool"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/ofrep"
	"github.com/hoistflags/hoist/transport/wire"
)

const evaluateProcedure = hoistv1connect.EvaluationServiceEvaluateProcedure

// maxFastCall is the largest evaluation request, in bytes, that takes the fast path.
const maxFastCall = 64 << 10

// fastEvaluation serves simple Connect and gRPC calls of EvaluationService.Evaluate without reflection, generated messages or interceptors.
// It produces only successful responses. Any unusual or invalid request falls back to the Connect handler with its body intact and no
// metrics recorded, so errors are built in one place.
type fastEvaluation struct {
	server *Server
	jobs   pool.Pool[*fastJob]

	json, proto, gzip, grpcOK []string // header values shared by all responses
}

// callFormat is the protocol and encoding of a call.
type callFormat int

const (
	connectProto callFormat = iota
	connectJSON
	grpcProto
)

// grpcPrefix is the size of the compression flag and the length before a gRPC message.
const grpcPrefix = 5

// formatOf returns the format of a call whose method and headers qualify for the fast path.
func formatOf(r *http.Request) (_ callFormat, ok bool) {
	switch json, ok := fastpath.IsCall(r); {
	case !ok:
		return grpcProto, fastpath.IsGRPCCall(r)
	case json:
		return connectJSON, true
	}
	return connectProto, true
}

// fastJob holds the buffers of one call. The decoded call is valid until the job returns to the pool.
type fastJob struct {
	body, out []byte // encoded request and response
	call      wire.EvaluateCall
}

func newFastJob() *fastJob { return new(fastJob) }

// Poison implements pool.Buffers.
func (j *fastJob) Poison() {
	pool.Overwrite(j.body)
	pool.Overwrite(j.out)
	pool.Overwrite(j.call.Buffer())
}

func newFastEvaluation(s *Server) *fastEvaluation {
	return &fastEvaluation{
		server: s,
		json:   []string{"application/json"},
		proto:  []string{"application/proto"},
		gzip:   []string{"gzip"},
		grpcOK: []string{"0"},
	}
}

// serve reports whether it handled the call. If not, it has written nothing and has restored the request body.
func (e *fastEvaluation) serve(w http.ResponseWriter, r *http.Request) bool {
	began := time.Now()
	format, ok := formatOf(r)
	if !ok {
		return false
	}
	caller, err := e.server.auth.CallerOf(r.Header)
	if err != nil {
		return false
	}
	j := e.jobs.Get(newFastJob)
	defer e.jobs.Put(j)
	original := r.Body
	var unread error
	j.body, unread = limit.ReadInto(j.body, original, maxFastCall)
	if unread != nil || !e.encodeResponse(j, r, caller, format) {
		// Copy the body, because the job returns to the pool before the fallback handler reads it.
		r.Body = &restoredBody{io.MultiReader(bytes.NewReader(bytes.Clone(j.body)), original), original}
		return false
	}
	e.setHeader(w.Header(), r, format, len(j.out))
	w.Write(j.out) //nolint:errcheck // the client has disconnected
	took := time.Since(began)
	e.server.meters.EvaluateLatency.Observe(took.Seconds())
	interceptor{e.server}.finish(r.Context(), evaluateProcedure, caller, nil, nil, nil, took)
	return true
}

// setHeader sets the headers and trailers that the Connect handler would send with a body of this size.
func (e *fastEvaluation) setHeader(h http.Header, r *http.Request, format callFormat, size int) {
	if format == grpcProto {
		h["Content-Type"], h["Grpc-Accept-Encoding"], h[http.TrailerPrefix+"Grpc-Status"] = r.Header["Content-Type"], e.gzip, e.grpcOK
		h["Content-Length"] = nil // a proxy might end the response at that length, before the trailer
		if grpcAcceptsGzip(r) {
			h["Grpc-Encoding"] = e.gzip // each message still has its own compression flag
		}
		return
	}
	h["Accept-Encoding"], h["Content-Type"] = e.gzip, e.proto
	if format == connectJSON {
		h["Content-Type"] = e.json
	}
	if size > ofrep.Chunked {
		h["Content-Length"] = []string{strconv.Itoa(size)}
	}
}

func grpcAcceptsGzip(r *http.Request) bool {
	isSeparator := func(c rune) bool { return c == ',' || c == ' ' }
	for name := range strings.FieldsFuncSeq(auth.Header(r.Header, "Grpc-Accept-Encoding", ""), isSeparator) {
		if name == "gzip" {
			return true
		}
	}
	return false
}

// decode reads j.body into j.call, and reports whether it is one simple, uncompressed message.
func (j *fastJob) decode(format callFormat) bool {
	switch b := j.body; format {
	case connectJSON:
		return j.call.ReadJSON(b)
	case grpcProto:
		return len(b) >= grpcPrefix && b[0] == 0 && int64(binary.BigEndian.Uint32(b[1:])) == int64(len(b)-grpcPrefix) &&
			j.call.ReadProto(b[grpcPrefix:])
	default:
		return j.call.ReadProto(b)
	}
}

// restoredBody is a request body whose consumed prefix has been put back.
type restoredBody struct {
	io.Reader
	io.Closer
}

// encodeResponse evaluates the call and encodes the response into j.out. It returns false, without recording metrics, if the Connect
// handler must take over: for example for an unknown flag, an evaluation error or a missing permission.
func (e *fastEvaluation) encodeResponse(j *fastJob, r *http.Request, caller auth.Caller, format callFormat) (ok bool) {
	defer func() {
		if caught := recover(); caught != nil {
			e.server.logger.Error("panic while serving", slog.String("path", r.URL.Path), slog.Any("panic", caught))
			ok = false
		}
	}()
	if !j.decode(format) {
		return false
	}
	environment := string(j.call.Environment)
	if caller.May(auth.Procedures[evaluateProcedure], environment) != nil {
		return false
	}
	view := caller.View()
	env, err := e.server.environments.For(caller.Scope(environment), view.Filter)
	if err != nil || e.server.environments.Federated[env.Scope] != nil {
		return false
	}
	snapshot, at := e.server.environments.Snapshot(env)
	flag, revision, ok := snapshot.Flag(string(j.call.Key))
	if !ok || !view.Sees(flag) {
		return false
	}
	whole := snapshot.EvaluateCompiled(flag, &j.call.Context)
	result := view.Shown(whole)
	if result.ErrorCode != "" || !utf8.ValidString(result.Label) {
		return false
	}
	var compressed bool // the Connect handler might compress the response
	switch format {
	case grpcProto:
		j.out = wire.AppendEvaluateProto(append(j.out[:0], make([]byte, grpcPrefix)...), flag, &result, at)
		binary.BigEndian.PutUint32(j.out[1:], uint32(len(j.out)-grpcPrefix))
		compressed = len(j.out) >= limit.CompressFrom && grpcAcceptsGzip(r)
	case connectJSON:
		j.out = wire.AppendEvaluateJSON(j.out[:0], flag, &result, at)
		compressed = len(j.out) >= limit.CompressFrom && len(r.Header["Accept-Encoding"]) > 0
	case connectProto:
		j.out = wire.AppendEvaluateProto(j.out[:0], flag, &result, at)
		compressed = len(j.out) >= limit.CompressFrom && len(r.Header["Accept-Encoding"]) > 0
	}
	// Charge the rate limit last. The fallback handler charges it too, and one evaluation must not count twice.
	if compressed || caller.Meter() != nil {
		return false
	}
	env.Count(metrics.Connect, flag.Key(), &whole)
	e.server.environments.Traces.Done(r.Header, env.Scope, flag.Key(), revision, &whole)
	if !caller.IsOperator() {
		env.Clients.Evaluated(clients.Connect, caller.Record(), usage.ChosenName(caller.Record(), r.Header))
		env.RecordUse(usage.ApplicationOf(caller.Record(), r.Header), flag, &whole, &j.call.Context)
		e.server.environments.Exposed(env, flag.Key(), &whole, &j.call.Context)
	}
	return true
}
