package transport

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"strconv"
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

// fastEvaluation serves simple Connect calls of EvaluationService.Evaluate without reflection, generated messages or interceptors. It
// produces only successful responses. Any unusual or invalid request falls back to the Connect handler with its body intact and no metrics
// recorded, so errors are built in one place.
type fastEvaluation struct {
	server *Server
	jobs   pool.Pool[*fastJob]

	json, proto, gzip []string // header values shared by all responses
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
	return &fastEvaluation{server: s, json: []string{"application/json"}, proto: []string{"application/proto"}, gzip: []string{"gzip"}}
}

// serve reports whether it handled the call. If not, it has written nothing and has restored the request body.
func (p *fastEvaluation) serve(w http.ResponseWriter, r *http.Request) bool {
	began := time.Now()
	json, ok := fastpath.IsCall(r)
	if !ok {
		return false
	}
	who, err := p.server.auth.CallerOf(r.Header)
	if err != nil {
		return false
	}
	j := p.jobs.Get(newFastJob)
	defer p.jobs.Put(j)
	original := r.Body
	var unread error
	if j.body, unread = limit.ReadInto(j.body, original, maxFastCall); unread != nil || !p.encodeResponse(j, r, who, json) {
		// Copy the body, because the job returns to the pool before the fallback handler reads it.
		r.Body = &restoredBody{io.MultiReader(bytes.NewReader(bytes.Clone(j.body)), original), original}
		return false
	}
	h := w.Header()
	h["Accept-Encoding"], h["Content-Type"] = p.gzip, p.proto
	if json {
		h["Content-Type"] = p.json
	}
	if len(j.out) > ofrep.Chunked {
		h["Content-Length"] = []string{strconv.Itoa(len(j.out))}
	}
	w.Write(j.out) //nolint:errcheck // the client has disconnected
	took := time.Since(began)
	p.server.meters.EvaluateLatency.Observe(took.Seconds())
	interceptor{p.server}.finish(r.Context(), evaluateProcedure, who, nil, nil, nil, took)
	return true
}

// restoredBody is a request body whose consumed prefix has been put back.
type restoredBody struct {
	io.Reader
	io.Closer
}

// encodeResponse evaluates the call and encodes the response into j.out. It returns false, without recording metrics, if the Connect
// handler must take over: for example for an unknown flag, an evaluation error or a missing permission.
func (p *fastEvaluation) encodeResponse(j *fastJob, r *http.Request, who auth.Caller, json bool) (ok bool) {
	defer func() {
		if caught := recover(); caught != nil {
			p.server.logger.Error("panic while serving", slog.String("path", r.URL.Path), slog.Any("panic", caught))
			ok = false
		}
	}()
	read := j.call.ReadProto
	if json {
		read = j.call.ReadJSON
	}
	if !read(j.body) {
		return false
	}
	environment := string(j.call.Environment)
	if who.May(auth.Procedures[evaluateProcedure], environment) != nil {
		return false
	}
	caller := who.View()
	place, err := p.server.places.For(who.Scope(environment), caller.Filter)
	if err != nil || p.server.places.Others[place.Scope] != nil {
		return false
	}
	snapshot, at := p.server.places.Snapshot(place)
	flag, revision, ok := snapshot.Flag(string(j.call.Key))
	if !ok || !caller.Sees(flag) {
		return false
	}
	whole := snapshot.EvaluateCompiled(flag, &j.call.Context)
	result := caller.Shown(whole)
	if result.ErrorCode != "" || !utf8.ValidString(result.Label) {
		return false
	}
	if json {
		j.out = wire.AppendEvaluateJSON(j.out[:0], flag, &result, at)
	} else {
		j.out = wire.AppendEvaluateProto(j.out[:0], flag, &result, at)
	}
	// Charge the rate limit last. The fallback handler charges it too, and one evaluation must not count twice.
	if len(j.out) >= compressFrom && len(r.Header["Accept-Encoding"]) > 0 || who.Meter() != nil {
		return false
	}
	place.Count(metrics.Connect, flag.Key(), &whole)
	p.server.places.Traces.Done(r.Header, place.Scope, flag.Key(), revision, &whole)
	if !who.Person() {
		place.Clients.Evaluated(clients.Connect, who.Record())
		place.RecordUse(usage.ApplicationOf(who.Record(), r.Header), flag, &whole, &j.call.Context)
		p.server.places.Exposed(place, flag.Key(), &whole, &j.call.Context)
	}
	return true
}
