// Package ofrep serves the OpenFeature Remote Evaluation Protocol 0.3.0 with its event stream. It is the hot path of a server.
package ofrep

import (
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/pool"
	"github.com/hoistflags/hoist/transport/internal/reconnect"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/source"
)

const (
	Prefix     = "/ofrep/v1/"
	FlagsPath  = "evaluate/flags"
	streamPath = "stream"

	maxSingleBody = 65 << 10 // the largest context, and the object around it
	MaxBulkBody   = 256 << 10
	agesKept      = 1024    // ms; header values below this age are precomputed
	Chunked       = 2 << 10 // net/http uses chunked encoding above this size unless Content-Length is set
)

// Handler serves the OpenFeature Remote Evaluation Protocol 0.3.0. For speed, it pools request state, shares the slices of repeated header
// values, and appends responses to a buffer instead of marshalling them.
type Handler struct {
	Config
	jobs    pool.Pool[*job]
	outputs pool.Pool[*output] // for the responses that have a reservation
	stamp   atomic.Pointer[stamp]
	fixed   fixedHeaders
	ages    [agesKept][]string // header values of 0 ms, 1 ms, …

	lastSigned atomic.Pointer[signedToken] // the last stream token, which the next response can often reuse
}

// Config holds the handler's dependencies. All fields are required.
type Config struct {
	Auth         *auth.Authenticator
	Environments *source.ServedEnvironments
	Streams      *limit.Streams
	Meters       *metrics.Set
	Prefix       string // path prefix under which a proxy publishes this server; may be empty
	NotFound     http.HandlerFunc
	Logger       *slog.Logger
	Memory       *limit.Memory // admits large responses; nil: no limit

	// PeerMayLag reports whether another server may have missed writes since the last keep-alive. It must not block, and may be nil.
	PeerMayLag func() bool
	// Evictor ends the event streams of a stale server. If it is nil, as on an edge, they end after a minute without contact.
	Evictor *reconnect.Evictor
}

// fixedHeaders holds header values that all responses share. net/http only reads them.
type fixedHeaders struct {
	json, noStore, origin, nosniff, expose, bearer, gzip, originAndEncoding []string
}

// stamp caches the header values for one applied revision.
type stamp struct {
	epochText       string
	number          uint64
	epoch, revision []string
}

// job holds the buffers of one request. The strings of its context point into body and are valid until the job returns to the pool.
type job struct {
	body    []byte // the decompressed request body
	context evaluator.Context
	gzip    gzipBody
	*output // own, or a large one after reserve
	own     output

	memory  *limit.Response // for out; nil: no limit
	release func()          // returns the job to its pool
	isLent  bool            // the response still needs out, and calls release
}

// output holds the buffers of one response.
type output struct {
	out     []byte // the response body
	scratch []byte // the hash input for the ETag, and then the compressed body
}

// Poison implements pool.Buffers.
func (o *output) Poison() {
	pool.Overwrite(o.out)
	pool.Overwrite(o.scratch)
}

// reserve waits for the memory of a response. Large buffers belong to the reservation, because jobs that wait would otherwise hold them.
func (hd *Handler) reserve(r *http.Request, j *job, size source.ResultSize) error {
	cost := size.AsJSON()
	if cost.IsSmall() {
		return nil
	}
	if err := j.memory.Reserve(r.Context(), cost); err != nil {
		return err
	}
	j.output = hd.outputs.Get(func() *output { return new(output) })
	return nil
}

func (hd *Handler) newJob() *job {
	j := &job{memory: hd.Memory.NewResponse()}
	j.output = &j.own
	j.release = func() {
		if j.output != &j.own {
			hd.outputs.Put(j.output)
			j.output = &j.own
		}
		j.isLent = false
		j.memory.Release()
		hd.jobs.Put(j)
	}
	return j
}

// finish ends the handler's use of the job.
func (j *job) finish() {
	if !j.isLent {
		j.release()
	}
}

// Poison implements pool.Buffers.
func (j *job) Poison() {
	pool.Overwrite(j.body)
	j.own.Poison()
}

// New returns an OFREP handler.
func New(cfg Config) *Handler {
	o := &Handler{Config: cfg, fixed: fixedHeaders{
		json: []string{"application/json"}, noStore: []string{"no-store"}, origin: []string{"Origin"},
		nosniff: []string{"nosniff"}, bearer: []string{"Bearer"},
		gzip: []string{"gzip"}, originAndEncoding: []string{"Origin, Accept-Encoding"},
		expose: []string{"ETag, Retry-After, Hoist-Epoch, Hoist-Revision, Hoist-Age-Ms"},
	}}
	for i := range o.ages {
		o.ages[i] = []string{strconv.Itoa(i)}
	}
	return o
}

// ServeHTTP routes on the decoded path without cleaning it. It sets CORS headers before validating the request, because browsers can read
// an error only if it has them.
func (hd *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer hd.recoverPanic(w, r)
	path := r.URL.Path[len(Prefix):]
	methods := "POST, OPTIONS"
	if path == streamPath {
		methods = "GET, OPTIONS"
	} else if rest, ok := strings.CutPrefix(path, FlagsPath); path != usagePath && (!ok || rest != "" && rest[0] != '/') {
		hd.NotFound(w, r)
		return
	}
	if r.Method == http.MethodOptions {
		hd.Preflight(w, r)
		return
	}
	hd.allowOrigin(w.Header(), r)
	key := keyOf(path)
	if takes := methods[:len(methods)-len(", OPTIONS")]; r.Method != takes { // POST or GET
		w.Header().Set("Allow", methods)
		hd.fail(w, model.Scope{}, http.StatusMethodNotAllowed, key, evaluator.ErrorGeneral, r.Method+" is not possible here; send "+takes)
		return
	}
	if path == streamPath {
		hd.serveEvents(w, r)
		return
	}
	if err := source.CaughtUp(r.Context(), hd.Environments.Source); err != nil {
		hd.unavailable(w, model.Scope{}, key, err)
		return
	}
	v, ok := hd.authenticate(w, r, key)
	if !ok {
		return
	}
	hd.recordClient(v, r)
	switch {
	case path == usagePath:
		hd.serveUsage(w, r, v)
	case key == "":
		hd.serveBulk(w, r, v)
	default:
		hd.serveSingle(w, r, v, key)
	}
}

// keyOf returns the flag key in a path relative to Prefix, or "" for bulk evaluation and the event stream.
func keyOf(path string) string {
	_, key, _ := strings.Cut(path, FlagsPath+"/")
	return key
}

// recoverPanic logs a panic in a request and responds with 500.
func (hd *Handler) recoverPanic(w http.ResponseWriter, r *http.Request) {
	caught := recover()
	if caught == nil {
		return
	}
	if caught == http.ErrAbortHandler { //nolint:errorlint // net/http compares it the same way
		panic(caught)
	}
	// The query can hold a stream token and is never logged.
	hd.Logger.Error("panic while serving", slog.String("path", r.URL.Path), slog.Any("panic", caught))
	hd.fail(w, model.Scope{}, http.StatusInternalServerError, keyOf(r.URL.Path[len(Prefix):]), evaluator.ErrorGeneral, "internal error")
}

// stampHeaders sets the headers common to all responses, and is idempotent. Evaluations call it before loading their snapshot, so the
// snapshot is at least as new as the revision in the header.
func (hd *Handler) stampHeaders(h http.Header, scope model.Scope) {
	if h["Hoist-Epoch"] != nil {
		return
	}
	epoch, revision := hd.Environments.Source.At(scope)
	s := hd.stamp.Load()
	if s == nil || s.number != revision || s.epochText != epoch {
		s = &stamp{epochText: epoch, number: revision, epoch: []string{epoch}, revision: []string{source.FormatRevision(revision)}}
		hd.stamp.Store(s)
	}
	h["Hoist-Epoch"] = s.epoch
	h["Hoist-Revision"] = s.revision
	h["Hoist-Age-Ms"] = hd.age(scope)
	h["Cache-Control"] = hd.fixed.noStore
	h["Vary"] = hd.fixed.origin
	h["X-Content-Type-Options"] = hd.fixed.nosniff
}

func (hd *Handler) age(scope model.Scope) []string {
	ms := hd.Environments.Source.Age(scope) / time.Millisecond
	if ms >= 0 && ms < agesKept {
		return hd.ages[ms]
	}
	return []string{strconv.FormatInt(int64(ms), 10)}
}

// writeJSON sends a JSON response.
func (hd *Handler) writeJSON(w http.ResponseWriter, scope model.Scope, status int, body []byte) {
	hd.setJSONHeaders(w.Header(), scope, body)
	if status != http.StatusOK {
		w.WriteHeader(status)
	}
	w.Write(body) //nolint:errcheck // a write error means that the client disconnected
}

// setJSONHeaders sets the headers for a JSON body.
func (hd *Handler) setJSONHeaders(h http.Header, scope model.Scope, body []byte) {
	hd.stampHeaders(h, scope)
	h["Content-Type"] = hd.fixed.json
	if len(body) > Chunked {
		h["Content-Length"] = []string{strconv.Itoa(len(body))}
	}
}

// bodyBorrower is a response that is sent after its handler has returned, as on the fast path.
type bodyBorrower interface {
	Borrow(body []byte, done func())
}

// sendResult compresses j.out, and sends it with status 200.
func (hd *Handler) sendResult(w http.ResponseWriter, r *http.Request, scope model.Scope, j *job) {
	hd.compress(w, r, scope, j)
	j.memory.BeginSending()
	if b, ok := w.(bodyBorrower); ok {
		hd.setJSONHeaders(w.Header(), scope, j.out)
		j.isLent = true
		b.Borrow(j.out, j.release)
		return
	}
	hd.writeJSON(w, scope, http.StatusOK, j.out)
}

// fail sends an error response. Every error needs a body: the Java provider parses it before checking the status, and the JavaScript
// provider needs its key. key is empty for bulk requests. code must be an OFREP error code, which typed clients parse as an enum.
func (hd *Handler) fail(w http.ResponseWriter, scope model.Scope, status int, key string, code evaluator.ErrorCode, detail string) {
	if (status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests) && w.Header()["Retry-After"] == nil {
		w.Header()["Retry-After"] = []string{"1"}
	}
	hd.writeJSON(w, scope, status, appendFailure(nil, key, code, detail))
}

// appendFailure appends {"key","errorCode","errorDetails"}, omitting an empty key.
func appendFailure(dst []byte, key string, code evaluator.ErrorCode, detail string) []byte {
	dst = append(dst, '{')
	if key != "" {
		dst = append(dst, `"key":`...)
		dst = evaluator.String(strings.ToValidUTF8(key, "\uFFFD")).AppendJSON(dst)
		dst = append(dst, ',')
	}
	dst = append(dst, `"errorCode":"`...)
	dst = append(dst, code...)
	dst = append(dst, `","errorDetails":`...)
	dst = evaluator.String(detail).AppendJSON(dst)
	return append(dst, '}')
}
