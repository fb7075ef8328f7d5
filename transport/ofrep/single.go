package ofrep

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/reconnect"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/source"
)

// serveSingle evaluates one flag. A flag that is not visible to the caller is reported as not found.
func (hd *Handler) serveSingle(w http.ResponseWriter, r *http.Request, v caller, key string) {
	j := hd.jobs.Get(hd.newJob)
	defer j.finish()
	scope := v.scope
	if err := j.read(r, maxSingleBody); err != nil {
		hd.rejectRequest(w, scope, key, err)
		return
	}
	if other := hd.Environments.Federated[scope].Of(key); other != nil {
		hd.serveFederatedSingle(other, w, r, v, key, j)
		return
	}
	p, err := hd.awaitEnvironment(r, v)
	if err != nil {
		hd.unavailable(w, scope, key, err)
		return
	}
	hd.stampHeaders(w.Header(), scope)
	snapshot := p.SnapshotWithEarlyKills()
	flag, revision, ok := snapshot.Flag(key)
	if !ok || !v.Sees(flag) {
		p.Usage.NotFound(v.application(r), key, flag, &j.context)
		p.Counts[metrics.OFREP].Count("", evaluator.ErrorFlagNotFound)
		hd.fail(w, scope, http.StatusNotFound, key, evaluator.ErrorFlagNotFound, "flag not found")
		return
	}
	result := hd.evaluate(snapshot, flag, &j.context)
	p.RecordUse(v.application(r), flag, &result, &j.context)
	p.Count(metrics.OFREP, key, &result) // count before Shown removes the rollout label
	hd.Environments.Exposed(p, key, &result, &j.context)
	hd.Environments.Traces.Done(r.Header, scope, key, revision, &result)
	result = v.Shown(result)
	if result.ErrorCode != "" {
		hd.fail(w, scope, http.StatusBadRequest, key, result.ErrorCode, source.EvaluationDetail(result))
		return
	}
	if err := hd.reserve(r, j, source.SizeOfResult(key, result.Value, flag.Metadata())); err != nil {
		hd.unavailable(w, scope, key, err)
		return
	}
	j.out = appendEvaluation(j.out[:0], flag, &result, revision)
	hd.sendResult(w, r, scope, j)
}

// evaluate evaluates a flag, timing one call in metrics.SampleEvery.
func (hd *Handler) evaluate(s *evaluator.Snapshot, flag *evaluator.Compiled, c *evaluator.Context) evaluator.Result {
	if rand.Uint32()%metrics.SampleEvery != 0 {
		return s.EvaluateCompiled(flag, c)
	}
	began := time.Now()
	result := s.EvaluateCompiled(flag, c)
	hd.Meters.OFREPDuration.Observe(time.Since(began).Seconds())
	return result
}

// rejectRequest sends the error response for an invalid request body.
func (hd *Handler) rejectRequest(w http.ResponseWriter, scope model.Scope, key string, err error) {
	var known *requestError
	if !errors.As(err, &known) {
		known = &requestError{http.StatusInternalServerError, evaluator.ErrorGeneral, "internal error"}
	}
	hd.fail(w, scope, known.status, key, known.code, known.detail)
}

// awaitEnvironment waits for the request's minimum revision and returns the caller's part of its environment.
func (hd *Handler) awaitEnvironment(r *http.Request, v caller) (*source.ServedEnvironment, error) {
	if demanded := r.Header["Hoist-Min-Revision"]; len(demanded) > 0 {
		if err := hd.awaitMinRevision(r, v.scope, demanded[0]); err != nil {
			return nil, err
		}
	}
	return hd.Environments.For(v.scope, v.Filter)
}

func (hd *Handler) awaitMinRevision(r *http.Request, scope model.Scope, demanded string) error {
	epoch, revision, ok := source.ParsePosition(demanded)
	now, applied := hd.Environments.Source.At(scope)
	switch {
	case !ok:
		return &model.Error{Kind: model.KindMalformed, Detail: "Hoist-Min-Revision must be <epoch>.<revision>"}
	case epoch != now:
		return source.RestoredError(epoch, now, applied)
	}
	return source.AwaitRevision(r.Context(), hd.Environments.Source, scope, revision, source.MinRevisionWait)
}

// unavailable sends the error response for a request that this server cannot evaluate now, or whose environment does not exist.
func (hd *Handler) unavailable(w http.ResponseWriter, scope model.Scope, key string, err error) {
	known := apierror.From(err)
	if known == nil { // the client left
		known = &model.Error{Kind: model.KindBehind, Detail: "the client disconnected, or the request timed out"}
	}
	reconnect.After(known.Kind, w.Header())
	status := apierror.Status(known.Kind)
	switch known.Kind {
	case model.KindNotFound:
		hd.fail(w, scope, http.StatusNotFound, key, evaluator.ErrorFlagNotFound, known.Detail)
	case model.KindMalformed:
		hd.fail(w, scope, status, key, evaluator.ErrorInvalidContext, known.Detail)
	default:
		hd.fail(w, scope, status, key, evaluator.ErrorGeneral, known.Detail)
	}
}

// placeholderVariant is reported for results without a variant: configs, and flags that use the code default. The field is optional in
// OFREP, but the Python provider requires it.
const placeholderVariant = "default"

// appendEvaluation appends {"key","value"?,"reason","variant","metadata"}. For the code default, "value" is omitted rather than null. Bulk
// clients compare these objects to detect changes, so they must not depend on other flags: revision is the flag's own.
func appendEvaluation(dst []byte, flag *evaluator.Compiled, r *evaluator.Result, revision uint64) []byte {
	dst = append(dst, `{"key":"`...) // a stored key needs no escape
	dst = append(dst, flag.Key()...)
	dst = append(dst, '"')
	if r.HasValue {
		dst = append(dst, `,"value":`...)
		dst = flag.AppendValue(dst, r)
	}
	reason := source.ClientReason(r.Reason)
	dst = append(dst, `,"reason":"`...)
	dst = append(dst, reason...)
	dst = append(dst, `","variant":"`...)
	dst = append(dst, cmp.Or(r.Variant, placeholderVariant)...)
	dst = append(dst, `","metadata":{`...)
	for _, member := range flag.Metadata() {
		dst = evaluator.String(member.Name).AppendJSON(dst)
		dst = append(dst, ':')
		dst = member.Value.AppendJSON(dst)
		dst = append(dst, ',')
	}
	dst = append(dst, `"hoist.revision":`...)
	dst = strconv.AppendUint(dst, revision, 10)
	// OpenFeature has no such reason, so server tokens get the exact one as metadata.
	if reason != r.Reason {
		dst = append(dst, `,"hoist.reason":"`...)
		dst = append(dst, r.Reason...)
		dst = append(dst, '"')
	}
	if r.RuleID != "" {
		dst = append(dst, `,"hoist.rule":"`...)
		dst = append(dst, r.RuleID...)
		dst = append(dst, '"')
	}
	if r.Label != "" {
		dst = append(dst, `,"hoist.label":`...)
		dst = evaluator.String(strings.ToValidUTF8(r.Label, "\uFFFD")).AppendJSON(dst)
	}
	return append(dst, "}}"...)
}
