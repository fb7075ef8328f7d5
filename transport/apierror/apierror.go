// Package apierror renders errors for API callers, as Connect and gRPC codes or as HTTP statuses with problem details. One table maps both
// the error kinds of package fsm and those specific to the API.
package apierror

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/reconnect"
	"github.com/hoistflags/hoist/transport/wire"
)

// Kinds that only the API has; the others come from fsm.
const (
	KindTooLarge     model.Kind = "TOO_LARGE"      // a body or a message is over its limit
	KindNotReady     model.Kind = "NOT_READY"      // the server has no state yet, or is catching up
	KindFlagNotFound model.Kind = "FLAG_NOT_FOUND" // evaluating an unknown or archived flag
	// evaluator.ErrorInvalidContext: the context is invalid or lacks a split's bucketing attribute
	KindUndecidable   model.Kind = "INVALID_CONTEXT"
	KindKeyMissing    model.Kind = "TARGETING_KEY_MISSING" // as evaluator.ErrorTargetingKeyMissing
	KindSourceFailed  model.Kind = "GENERAL"               // evaluator.ErrorGeneral: an edge's external source cannot evaluate the flag
	KindMethod        model.Kind = "METHOD_NOT_ALLOWED"
	KindUnimplemented model.Kind = "UNIMPLEMENTED"       // for example, a management call on an edge
	KindPrecondition  model.Kind = "PRECONDITION_FAILED" // If-Match or If-None-Match does not hold
	KindSlowConsumer  model.Kind = "SLOW_CONSUMER"       // a stream's reader did not read for 10 s
	KindNodeBehind    model.Kind = "NODE_BEHIND"         // a stream's position is ahead of this server

	KindNoToken        model.Kind = "AUTH_REQUIRED"       // no token was sent
	KindMalformedToken model.Kind = "AUTH_MALFORMED"      // the credential is not a well-formed token
	KindTenantRequired model.Kind = "VAL_TENANT_REQUIRED" // the route requires X-Tenant-ID
	KindRateLimited    model.Kind = "RATE_LIMITED"        // the token's rate limit; OVERLOADED is the server's limit
)

// errorMapping is the API representation of one error kind.
type errorMapping struct {
	code   connect.Code
	status int
	title  string        // human-readable summary, constant for the kind
	retry  time.Duration // suggested retry delay; 0 if retrying alone will not help
}

// failures maps error kinds to their API representation. Clients retry based on the code, so UNAVAILABLE is reserved for requests that may
// succeed on another server or a moment later. The HTTP problem type is "/problems/" followed by the kind in lower case.
var failures = map[model.Kind]errorMapping{
	model.KindInvalid:      {connect.CodeInvalidArgument, http.StatusUnprocessableEntity, "The definition is invalid", 0},
	model.KindMalformed:    {connect.CodeInvalidArgument, http.StatusBadRequest, "The request is malformed", 0},
	model.KindNotFound:     {connect.CodeNotFound, http.StatusNotFound, "Not found", 0},
	model.KindConflict:     {connect.CodeAborted, http.StatusConflict, "Conflict with the current state", 0},
	model.KindExists:       {connect.CodeAlreadyExists, http.StatusConflict, "The object exists already", 0},
	model.KindIllegal:      {connect.CodeFailedPrecondition, http.StatusConflict, "Not allowed in the current phase", 0},
	model.KindFrozen:       {connect.CodeFailedPrecondition, http.StatusLocked, "The environment is frozen", 0},
	model.KindDenied:       {connect.CodePermissionDenied, http.StatusForbidden, "Not allowed", 0},
	model.KindUnknownToken: {connect.CodeUnauthenticated, http.StatusUnauthorized, "The token is not valid", 0},
	KindNoToken:            {connect.CodeUnauthenticated, http.StatusUnauthorized, "Authentication required", 0},
	KindMalformedToken:     {connect.CodeUnauthenticated, http.StatusUnauthorized, "The token is malformed", 0},
	KindTenantRequired:     {connect.CodeInvalidArgument, http.StatusBadRequest, "The tenant is missing", 0},
	KindRateLimited: {connect.CodeResourceExhausted, http.StatusTooManyRequests,
		"The token's rate limit is exceeded", time.Second},
	model.KindState: {connect.CodeFailedPrecondition, http.StatusConflict, "Not allowed in the current state", 0},
	model.KindStale: {connect.CodeFailedPrecondition, http.StatusConflict, "Source or target changed since validation", 0},
	model.KindDrift: {connect.CodeFailedPrecondition, http.StatusConflict, "Items were edited since", 0},
	model.KindPipeline: {connect.CodeInvalidArgument, http.StatusUnprocessableEntity,
		"Promotion between these environments is not allowed", 0},
	model.KindSelfApproval:   {connect.CodePermissionDenied, http.StatusForbidden, "You cannot approve your own request", 0},
	model.KindProtected:      {connect.CodeFailedPrecondition, http.StatusConflict, "The environment is protected", 0},
	model.KindFenced:         {connect.CodeAborted, http.StatusConflict, "Another leader took over", 0},
	model.KindRequestReused:  {connect.CodeInvalidArgument, http.StatusUnprocessableEntity, "The request id belongs to another request", 0},
	model.KindRequestExpired: {connect.CodeInvalidArgument, http.StatusUnprocessableEntity, "The request id is too old", 0},
	model.KindNotLeader:      {connect.CodeUnavailable, http.StatusServiceUnavailable, "No leader accepted the write", time.Second},
	model.KindNoQuorum:       {connect.CodeUnavailable, http.StatusServiceUnavailable, "No quorum; evaluations keep working", time.Second},
	model.KindUnknownOutcome: {connect.CodeUnavailable, http.StatusServiceUnavailable,
		"The write may or may not have happened", time.Second},
	model.KindOverloaded: {connect.CodeResourceExhausted, http.StatusTooManyRequests, "Too many requests", time.Second},
	model.KindRestored:   {connect.CodeAborted, http.StatusServiceUnavailable, "The state was replaced; read it again", 0},
	model.KindReadOnlyDisk: {connect.CodeUnavailable, http.StatusServiceUnavailable,
		"The disk is nearly full; writes are rejected", 10 * time.Second},
	model.KindBehind: {connect.CodeFailedPrecondition, http.StatusServiceUnavailable,
		"This server is behind the requested revision", time.Second},
	model.KindInternal: {connect.CodeInternal, http.StatusInternalServerError, "Internal error", 0},
	KindSlowConsumer: {connect.CodeResourceExhausted, http.StatusTooManyRequests,
		"The client did not read for too long", time.Second},
	KindNodeBehind: {connect.CodeUnavailable, http.StatusServiceUnavailable,
		"This server is behind the position given", time.Second},
	KindTooLarge:      {connect.CodeResourceExhausted, http.StatusRequestEntityTooLarge, "The request is too large", 0},
	KindPrecondition:  {connect.CodeFailedPrecondition, http.StatusPreconditionFailed, "Precondition failed", 0},
	KindNotReady:      {connect.CodeUnavailable, http.StatusServiceUnavailable, "This server is not ready", time.Second},
	KindFlagNotFound:  {connect.CodeNotFound, http.StatusNotFound, "Flag not found", 0},
	KindUndecidable:   {connect.CodeInvalidArgument, http.StatusBadRequest, "The evaluation context is not valid", 0},
	KindKeyMissing:    {connect.CodeInvalidArgument, http.StatusBadRequest, "The context has no bucketing key", 0},
	KindSourceFailed:  {connect.CodeUnknown, http.StatusBadGateway, "The source of the flag cannot evaluate it", 0},
	KindMethod:        {connect.CodeUnimplemented, http.StatusMethodNotAllowed, "Method not allowed", 0},
	KindUnimplemented: {connect.CodeUnimplemented, http.StatusNotImplemented, "Not available on this server", 0},
}

// From converts any error to an *model.Error. Validation problems and invalid evaluation contexts are client errors. An error without a
// kind is a server error: callers see "internal error", and its message appears only in the log.
//
// From returns nil if the request was cancelled or timed out. An model.Error that wraps such an error keeps its kind, because it is matched
// first.
func From(err error) *model.Error {
	var known *model.Error
	var problems evaluator.Problems
	var badContext *evaluator.ContextError
	switch {
	case errors.As(err, &known):
		return limitProblems(known)
	case errors.As(err, &problems):
		return limitProblems(FromProblems(problems))
	case errors.As(err, &badContext):
		return &model.Error{Kind: model.Kind(badContext.Code), Op: "read context", Detail: badContext.Detail, Err: err}
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return nil
	}
	return &model.Error{Kind: model.KindInternal, Detail: "internal error", Err: err}
}

// limitProblems returns e with only its first problems, so that a short request cannot cause a huge response.
func limitProblems(e *model.Error) *model.Error {
	if e == nil || len(e.Problems) <= evaluator.MaxProblems {
		return e
	}
	limited := *e
	limited.Problems = e.Problems[:evaluator.MaxProblems]
	return &limited
}

// FromProblems turns problems into an error: MALFORMED when the body did not decode, otherwise INVALID.
func FromProblems(problems evaluator.Problems) *model.Error {
	kind := model.KindInvalid
	for _, p := range problems {
		if strings.HasPrefix(p.Code, "decode.") {
			kind = model.KindMalformed
		}
	}
	detail := "the definition is invalid"
	if len(problems) > 0 {
		detail = strings.TrimPrefix(problems[0].Field+": "+problems[0].Message, ": ")
	}
	if len(problems) > 1 {
		detail += " (and " + strconv.Itoa(len(problems)-1) + " more)"
	}
	return &model.Error{Kind: kind, Detail: detail, Problems: problems}
}

// lookup returns the mapping for a kind. The evaluator's context error codes are also valid kinds.
func lookup(kind model.Kind) errorMapping {
	if f, ok := failures[kind]; ok {
		return f
	}
	if kind == model.Kind(evaluator.ErrorParse) {
		return failures[model.KindMalformed]
	}
	return failures[model.KindInternal]
}

// Status is the HTTP status of a kind.
func Status(kind model.Kind) int { return lookup(kind).status }

// Connect converts an error for Connect, gRPC and gRPC-Web: a code, a one-line message and an ErrorInfo. epoch and revision are the
// server's position; an error that carries its object's revision reports that instead. A *connect.Error is returned unchanged.
func Connect(err error, epoch string, revision uint64) *connect.Error {
	var ready *connect.Error
	if errors.As(err, &ready) {
		return ready
	}
	var written WriteError
	if w := (*WriteError)(nil); errors.As(err, &w) {
		written = *w
	}
	known := From(err)
	if known == nil { // the caller's own deadline or cancellation
		code := connect.CodeCanceled
		if errors.Is(err, context.DeadlineExceeded) {
			code = connect.CodeDeadlineExceeded
		}
		return connect.NewError(code, err)
	}
	f := lookup(known.Kind)
	out := connect.NewError(f.code, errors.New(formatMessage(known, f)))
	info := &hoistv1.ErrorInfo{
		Code: string(known.Kind), Epoch: epoch, Revision: known.Revision,
		Problems: wire.EncodeProblems(known.Problems), RetryAfterMs: f.retry.Milliseconds(), RequestId: written.RequestID,
		Replayed: known.Replayed, Hint: known.Hint, Detail: problem.EncodeError(known),
	}
	if summary := problem.Summary(known); summary != out.Message() {
		info.Summary = summary
	}
	if info.Revision == 0 {
		info.Revision = revision
	}
	if f.status == http.StatusUnauthorized {
		out.Meta().Set("WWW-Authenticate", "Bearer")
	}
	if detail, err := connect.NewErrorDetail(info); err == nil {
		out.AddDetail(detail)
	}
	return out
}

// formatMessage returns a one-line message with the error's operation, target and cause.
func formatMessage(e *model.Error, f errorMapping) string {
	text := e.Detail
	if text == "" {
		text = f.title
	}
	switch {
	case e.Target == "":
		return text
	case e.Op == "": // the target identifies the failing item of a multi-item write
		return e.Target + ": " + text
	}
	return e.Op + " " + e.Target + ": " + text
}

// Headers for idempotent writes.
const (
	HeaderIdempotency = "Idempotency-Key"
	HeaderReplay      = "Idempotent-Replay" // response header
)

// WriteProblem writes e as application/problem+json (RFC 9457). epoch and revision are the server's position.
func WriteProblem(w http.ResponseWriter, r *http.Request, e *model.Error, epoch string, revision uint64) {
	f := lookup(e.Kind)
	reconnect.After(e.Kind, w.Header())
	// The problem type is part of the API, so the abbreviated code PROM_STALE is expanded to promotion-stale.
	slug := strings.ReplaceAll(strings.ToLower(string(e.Kind)), "_", "-")
	if name, ok := strings.CutPrefix(slug, "prom-"); ok {
		slug = "promotion-" + name
	}
	body := append([]byte(`{"type":"/problems/`), slug...)
	body = append(body, `","title":`...)
	body = evaluator.String(f.title).AppendJSON(body)
	body = append(body, `,"status":`...)
	body = strconv.AppendInt(body, int64(f.status), 10)
	body = append(body, `,"detail":`...)
	body = evaluator.String(formatMessage(e, f)).AppendJSON(body)
	body = append(body, `,"instance":`...)
	body = evaluator.String(strings.ToValidUTF8(r.URL.Path, "\uFFFD")).AppendJSON(body)
	body = append(body, `,"code":`...)
	body = evaluator.String(string(e.Kind)).AppendJSON(body)
	if subcode := string(problem.FromError(e).Code); subcode != string(e.Kind) {
		body = evaluator.String(subcode).AppendJSON(append(body, `,"subcode":`...))
	}
	body = append(body, `,"epoch":`...)
	body = evaluator.String(epoch).AppendJSON(body)
	body = append(body, `,"revision":`...)
	body = strconv.AppendUint(body, revision, 10)
	h := w.Header()
	// Use the response header, which also holds a server-generated key that the caller needs for a retry.
	if key := h.Get(HeaderIdempotency); key != "" {
		body = append(body, `,"requestId":`...)
		body = evaluator.String(key).AppendJSON(body)
	}
	body = appendState(appendProblems(body, e.Problems), e)
	if e.Hint != "" {
		body = evaluator.String(e.Hint).AppendJSON(append(body, `,"hint":`...))
	}
	body = append(body, "}\n"...)
	h.Set("Hoist-Epoch", epoch)
	h.Set("Hoist-Revision", strconv.FormatUint(revision, 10))
	h.Set("Content-Type", "application/problem+json")
	h.Set("Cache-Control", "no-store")
	if f.status == http.StatusUnauthorized {
		h.Set("WWW-Authenticate", "Bearer")
	}
	if e.Replayed {
		h.Set(HeaderReplay, "true")
	}
	// Retry-After has whole seconds, and 0 would mean immediately.
	if f.retry > 0 {
		h.Set("Retry-After", strconv.Itoa(int(max(f.retry/time.Second, 1))))
	}
	w.WriteHeader(f.status)
	w.Write(body) //nolint:errcheck // a write error means that the client disconnected
}

// appendState appends the object's current state and its allowed actions, if the error has them.
func appendState(body []byte, e *model.Error) []byte {
	if e.State == "" {
		return body
	}
	body = evaluator.String(e.State).AppendJSON(append(body, `,"currentState":`...))
	body = append(body, `,"allowed":[`...)
	for i, action := range e.Allowed {
		if i > 0 {
			body = append(body, ',')
		}
		body = evaluator.String(action).AppendJSON(body)
	}
	return append(body, ']')
}

// appendProblems appends the "errors" array, with one object per invalid field.
func appendProblems(body []byte, problems evaluator.Problems) []byte {
	for i, p := range problems {
		if i == 0 {
			body = append(body, `,"errors":[`...)
		} else {
			body = append(body, ',')
		}
		body = append(body, `{"field":`...)
		body = evaluator.String(p.Field).AppendJSON(body)
		body = append(body, `,"code":`...)
		body = evaluator.String(p.Code).AppendJSON(body)
		body = append(body, `,"message":`...)
		body = append(evaluator.String(p.Message).AppendJSON(body), '}')
	}
	if len(problems) > 0 {
		body = append(body, ']')
	}
	return body
}

// WriteError attaches the request ID to the error of a failed write, so that the response can return it for a retry.
type WriteError struct {
	RequestID string
	Err       error // why it failed
}

func (e *WriteError) Error() string { return e.Err.Error() }
func (e *WriteError) Unwrap() error { return e.Err }

// Panic returns an error with the recovered value and the stack trace.
func Panic(caught any) error { return fmt.Errorf("panic: %v\n%s", caught, debug.Stack()) }

// WithCause returns err for logging, with the cause that an internal error hides from the caller.
func WithCause(err error) error {
	var known *model.Error
	if errors.As(err, &known) && known.Kind == model.KindInternal && known.Err != nil {
		return fmt.Errorf("%w: %w", err, known.Err)
	}
	return err
}

// Unfailing is a ResponseWriter that discards write errors. Connect's error writer panics if a write fails, as it does after the client
// disconnects.
type Unfailing struct{ http.ResponseWriter }

func (u Unfailing) Write(b []byte) (int, error) {
	_, _ = u.ResponseWriter.Write(b)
	return len(b), nil
}

// SlowConsumer classifies a failed stream write. A cancelled context means that the client disconnected. Otherwise the write deadline
// expired because the client stopped reading.
func SlowConsumer(ctx context.Context, err error) error {
	if ctx.Err() != nil && !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return ctx.Err()
	}
	return &model.Error{Kind: KindSlowConsumer, Op: "send", Target: "frame", Err: err,
		Detail: "nothing was read for 10 s; reconnect from the last revision that was applied"}
}
