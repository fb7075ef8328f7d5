// Package rest adapts HTTP requests under /api/v1 to handler functions. It parses requests, writes responses and errors, and builds the
// OpenAPI document. The routes are those of service.Services.Routes.
package rest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/freetext"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/jsonlimit"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/ofrep"
	"github.com/hoistflags/hoist/transport/source"
)

// Adapter turns Routes into HTTP handlers. A handler authorizes the caller, reads the body and preconditions, waits for the requested
// revision, calls the route, and writes the response or error.
type Adapter struct {
	Auth   *auth.Authenticator
	Source source.Source
	Store  *fsm.Store
	Prefix string // path prefix under which a proxy publishes this server
	Logger *slog.Logger
	Fail   func(http.ResponseWriter, *http.Request, *model.Error) // writes an error response

	// Schemas returns the JSON of the OpenAPI document's components.schemas. If it is nil, bodies are described as any JSON value.
	Schemas func() ([]byte, error)
}

// MaxRequestID is the maximum length of a request ID or idempotency key, in bytes.
const MaxRequestID = 64

// Route is a REST endpoint with the permission that it requires.
type Route struct {
	Pattern    string // an http.ServeMux pattern
	Permission auth.Permission
	Serve      func(context.Context, *Call) (*Reply, error)
}

// On returns a Route. It keeps route tables compact.
func On(pattern string, permission auth.Permission, serve func(context.Context, *Call) (*Reply, error)) Route {
	return Route{pattern, permission, serve}
}

// Call is a parsed and authorized request.
type Call struct {
	HTTP    *http.Request
	Caller  auth.Caller
	Scope   model.Scope           // the environment comes from ?environment= or the header
	Key     string                // the {key} path parameter, if any
	Body    []byte                // nil for a trigger, which reads HTTP.Body
	Options *hoistv1.WriteOptions // nil for a read
	State   *fsm.State            // loaded after waiting for the requested revision

	IdempotencyKey string // as sent or generated; empty for a read
}

// Reply is the JSON response of a route.
type Reply struct {
	Status   int    // 0: 200
	Value    any    // encoded as the body if Body is nil
	Body     []byte // the body, already encoded
	Location string
	Revision uint64 // the object's revision, for the ETag; 0: no ETag
	Volatile bool   // the body can change while Revision does not, for example through a kill
	Fresh    bool   // this request created the object
	Receipt  *hoistv1.Receipt
}

// Handle returns the HTTP handler of a route.
func (a *Adapter) Handle(one Route) http.HandlerFunc {
	parameters := sync.OnceValue(func() []string { return readParameters(one.Pattern) })
	return func(w http.ResponseWriter, r *http.Request) {
		r = withQueryToken(r)
		c, err := a.newCall(w, r, one.Permission)
		if err == nil {
			err = checkSpelling(r, parameters)
		}
		var out *Reply
		if err == nil {
			out, err = one.Serve(r.Context(), c)
		}
		if err == nil && out.Body == nil {
			out.Body, err = json.Marshal(out.Value, json.Deterministic(true))
		}
		if err != nil {
			a.writeError(w, r, err)
			return
		}
		a.writeReply(w, r, c.State, out)
	}
}

// newCall parses a request. It authorizes the caller before reading the body. It loads the state last, after waiting for the requested
// revision, so that the route sees one consistent state.
func (a *Adapter) newCall(w http.ResponseWriter, r *http.Request, permission auth.Permission) (*Call, error) {
	caller, err := a.Auth.Authorize(r.Header, permission, r.URL.Query().Get("environment"))
	if err != nil {
		return nil, err
	}
	c := &Call{HTTP: r, Caller: caller, Scope: caller.Scope(r.URL.Query().Get("environment")), Key: r.PathValue("key")}
	if r.URL.Path != TriggerPath { // a trigger streams its body
		c.Body, err = readBody(w, r, limit.MaxManagementBody)
		if err != nil {
			return nil, err
		}
		if err := jsonlimit.Check(c.Body); err != nil {
			return nil, &model.Error{Kind: apierror.KindTooLarge, Op: "read", Target: "body", Detail: err.Error()}
		}
	}
	if !fsm.Reads(permission.Verb) {
		c.Options, err = parseWriteOptions(w, r)
		if err != nil {
			return nil, err
		}
		c.IdempotencyKey = w.Header().Get(apierror.HeaderIdempotency)
	}
	minimum, err := a.minRevision(r, c.Scope)
	if err != nil {
		return nil, err
	}
	if err := source.AwaitRevision(r.Context(), a.Source, c.Scope, minimum, source.MinRevisionWait); err != nil {
		return nil, err
	}
	c.State = a.Store.State()
	return c, nil
}

func readBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		return nil, &model.Error{
			Kind:   apierror.KindTooLarge,
			Op:     "read",
			Target: "body",
			Detail: "at most " + strconv.FormatInt(limit>>20, 10) + " MiB",
		}
	case err != nil:
		return nil, &model.Error{Kind: model.KindMalformed, Op: "read", Target: "body", Detail: "the body is truncated", Err: err}
	}
	return body, nil
}

// minRevision returns the minimum revision that the caller requested, or 0. The header can also specify the epoch, as it does for
// evaluations.
func (a *Adapter) minRevision(r *http.Request, scope model.Scope) (uint64, error) {
	text := r.URL.Query().Get("minRevision")
	if text == "" {
		text = r.Header.Get("Hoist-Min-Revision")
		if epoch, revision, ok := source.ParsePosition(text); ok {
			if now, applied := a.Source.At(scope); epoch != now {
				return 0, source.RestoredError(epoch, now, applied)
			}
			return revision, nil
		}
	}
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, Malformed("minRevision", "must be a revision, such as 42")
	}
	return n, nil
}

// Malformed returns the error for an invalid parameter or header.
func Malformed(name, detail string) error {
	return &model.Error{Kind: model.KindMalformed, Op: "read", Target: name, Detail: detail}
}

// parseWriteOptions reads the preconditions and the idempotency key of a write. The request ID is derived from the method, path and key, so
// one key on two paths identifies two requests. If the caller sends no key, one is generated and returned in a header for retries.
func parseWriteOptions(w http.ResponseWriter, r *http.Request) (*hoistv1.WriteOptions, error) {
	if err := checkWriteQuery(r); err != nil {
		return nil, err
	}
	dryRun, err := Bool(r, "dryRun")
	if err != nil {
		return nil, err
	}
	opts := &hoistv1.WriteOptions{
		Comment:       r.Header.Get("Hoist-Comment"),
		DryRun:        dryRun,
		ChangeTitle:   r.Header.Get(auth.HeaderChange),
		ChangeId:      r.Header.Get(auth.HeaderChangeID),
		StartAt:       r.Header.Get(auth.HeaderStartAt),
		AutoApply:     r.Header.Get(auth.HeaderAutoApply) == "true",
		Guard:         r.Header.Get(auth.HeaderGuard),
		GuardTemplate: r.Header.Get(auth.HeaderGuardTemplate),
		Confirmed:     r.Header.Get(auth.HeaderConfirm) == "true",
	}
	switch choice := r.Header.Get(auth.HeaderKeepPlans); choice {
	case "":
	case "true", "false":
		opts.KeepPlans = new(choice == "true")
	default:
		return nil, Malformed(auth.HeaderKeepPlans, "expected true or false")
	}
	key := r.Header.Get(apierror.HeaderIdempotency)
	if key == "" {
		key = uuid.NewString()
	}
	if !auth.Presentable(key, MaxRequestID) {
		return nil, &model.Error{
			Kind:   model.KindMalformed,
			Op:     "read",
			Target: apierror.HeaderIdempotency,
			Detail: "must be printable text of at most 64 bytes",
		}
	}
	w.Header().Set(apierror.HeaderIdempotency, key)
	sum := sha256.Sum256([]byte(r.Method + "\x00" + r.URL.Path + "\x00" + key))
	opts.RequestId = "rest-" + hex.EncodeToString(sum[:16])
	switch match, none := r.Header.Get("If-Match"), r.Header.Get("If-None-Match"); {
	case none == "*" && match == "":
		// Revision 0 means that the object must not exist.
		opts.ExpectedRevision = new(uint64)
	case none != "":
		return nil, Malformed("If-None-Match", "only * is supported, which requires that the object does not exist")
	case match != "" && match != "*": // * needs no check here: writes to a missing object fail anyway, and PUT checks it itself
		n, err := parseETagRevision(match)
		if err != nil {
			return nil, Malformed("If-Match", `must be the ETag of the object, such as "42"`)
		}
		opts.ExpectedRevision = &n
	}
	return opts, nil
}

// tag returns the ETag of a response: the object's revision and a hash of the body. The revision alone does not identify content,
// because a cluster whose disks were rolled back uses revisions again. at is left out of the hash unless the response is volatile, so
// that writes to other objects do not change the tag.
func (r *Reply) tag(at Position) string {
	if r.Revision == 0 {
		return ""
	}
	before, after := r.Body, []byte(nil)
	position := fmt.Appendf(nil, `"epoch":%q,"revision":%d`, at.Epoch, at.Revision)
	if i := bytes.LastIndex(r.Body, position); i >= 0 && !r.Volatile {
		before, after = r.Body[:i], r.Body[i+len(position):]
	}
	h := sha256.New()
	h.Write(before)
	h.Write(after)
	return fmt.Sprintf(`"%d-%x"`, r.Revision, h.Sum(nil)[:8])
}

// parseETagRevision returns the revision in an ETag. It ignores the rest, which writes do not depend on and compressing proxies modify.
func parseETagRevision(tag string) (uint64, error) {
	number, _, _ := strings.Cut(strings.Trim(strings.TrimPrefix(tag, "W/"), `"`), "-")
	return strconv.ParseUint(number, 10, 64)
}

// writeReply sends a route's reply. state is the state that the route read.
func (a *Adapter) writeReply(w http.ResponseWriter, r *http.Request, state *fsm.State, out *Reply) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	// A read reports the state's position. A write reports its own, which stays the same when the request is replayed.
	epoch, revision := state.Epoch(), state.Index()
	if out.Receipt != nil {
		epoch, revision = out.Receipt.GetEpoch(), out.Receipt.GetRevision()
		if out.Receipt.GetReplayed() {
			h.Set(apierror.HeaderReplay, "true")
		}
		if id := out.Receipt.GetGuardId(); id != "" {
			h.Set("Hoist-Guard-Id", id)
		}
		if ids := out.Receipt.GetEarlierGuardIds(); len(ids) > 0 {
			h.Set("Hoist-Earlier-Guard-Ids", strings.Join(ids, ", "))
		}
		if summary := out.Receipt.GetEffect().GetSummary(); summary != "" {
			h.Set("Hoist-Effect", effectHeader(summary))
		}
		for _, warning := range out.Receipt.GetWarnings() {
			h.Add("Hoist-Warning", strconv.QuoteToASCII(warning)) // it can contain any user text
		}
	}
	h.Set("Hoist-Epoch", epoch)
	h.Set("Hoist-Revision", strconv.FormatUint(revision, 10))
	if tag := out.tag(Position{epoch, revision}); tag != "" {
		h.Set("ETag", tag)
		if isRead(r) && ofrep.Matches(r.Header["If-None-Match"], tag) {
			w.WriteHeader(http.StatusNotModified)
			return
		}
	}
	h.Set("Content-Type", "application/json")
	if out.Location != "" {
		h.Set("Location", a.Prefix+out.Location)
	}
	if out.Status == 0 {
		out.Status = http.StatusOK
	}
	w.WriteHeader(out.Status)
	w.Write(append(out.Body, '\n')) //nolint:errcheck // the client has disconnected
}

// effectHeader quotes the summary of an effect as one line. A proxy rejects a response with large headers, so a long summary is replaced.
func effectHeader(summary string) string {
	const maxBytes = 1024
	if quoted := strconv.QuoteToASCII(strings.ReplaceAll(summary, "\n", " ")); len(quoted) <= maxBytes {
		return quoted
	}
	return `"Results change; the effect is too long for a header."`
}

// writeError sends err as a problem. A conflict is 412 if the request has a precondition header, and otherwise 409.
func (a *Adapter) writeError(w http.ResponseWriter, r *http.Request, err error) {
	known := apierror.From(err)
	if known == nil { // the client disconnected, or the deadline passed
		known = &model.Error{
			Kind:   model.KindUnknownOutcome,
			Detail: "the request was canceled or timed out; read the object to see whether it changed",
		}
	}
	if known.Kind == model.KindInternal {
		a.Logger.Error("request", slog.String("method", r.Method), slog.String("path", r.URL.Path),
			slog.Any("error", apierror.WithCause(err)))
	}
	// fsm reports a revision mismatch as an ordinary conflict, but HTTP has a separate status for it.
	conditional := r.Header.Get("If-Match") != "" || r.Header.Get("If-None-Match") != ""
	if conditional && (known.Kind == model.KindConflict || known.Kind == model.KindExists) {
		copied := *known
		copied.Kind = apierror.KindPrecondition
		known = &copied
	}
	a.Fail(w, r, known)
}

// isRead reports whether the method is GET or HEAD.
func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// Position is the log position that a response reflects.
type Position struct {
	// ID that changes when the cluster is restored from a backup. Revisions are comparable only within one epoch.
	Epoch string `json:"epoch"`
	// Revision of the state that the request read, or of the write that it made.
	Revision uint64 `json:"revision"`
}

// At returns the position of a state.
func At(state *fsm.State) Position { return Position{state.Epoch(), state.Index()} }

// List is a page of items.
type List[T any] struct {
	Items []T `json:"items"`
	Position
	// Send this value as the parameter `cursor` to get the next page. It is absent on the last page.
	NextCursor string `json:"nextCursor,omitempty"`
}

// Extend appends the fields of members to the JSON object definition. Both must be non-empty objects.
func Extend(definition []byte, members any) jsontext.Value {
	more, err := json.Marshal(members, json.Deterministic(true))
	if err != nil {
		panic("transport: cannot encode the response: " + err.Error()) // a programming error
	}
	return slices.Concat(definition[:len(definition)-1], []byte{','}, more[1:])
}

// DecodeBody is DecodeObject for an optional body. An empty body leaves into unchanged. A damaged character in a reason or comment is
// not an error.
func DecodeBody(body []byte, into any) error {
	if len(body) == 0 {
		return nil
	}
	body, _ = freetext.RepairJSON(body)
	return DecodeObject(body, into)
}

// OnlyReason parses the optional body of a write that takes no arguments. It accepts only a reason, which becomes the audit comment, and
// rejects other fields because they would have no effect.
func (c *Call) OnlyReason() error {
	in := struct {
		Reason string `json:"reason"`
	}{}
	err := DecodeBody(c.Body, &in)
	c.Options.Comment = cmp.Or(c.Options.GetComment(), in.Reason)
	return err
}

// DecodeObject decodes a JSON object and rejects unknown fields. Unlike most JSON libraries it also rejects null, which usually indicates a
// bug in the sender.
func DecodeObject(body []byte, into any) error {
	if jsontext.Value(body).Kind() == 'n' {
		return evaluator.Problems{{Code: "decode.type", Message: "expected a JSON object, got null; send at least {}"}}
	}
	return evaluator.Decode(body, into)
}
