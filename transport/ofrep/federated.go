package ofrep

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/source"
)

// serveFederatedSingle evaluates a flag that an edge gets from a source other than its upstream.
func (hd *Handler) serveFederatedSingle(
	from *source.FederatedSource, w http.ResponseWriter, r *http.Request, v caller, key string, j *job,
) {
	a, err := from.Evaluate(r.Context(), v.View, key, &j.context)
	if err != nil {
		hd.unavailable(w, v.scope, key, err)
		return
	}
	status := http.StatusBadRequest
	switch a.ErrorCode {
	case "":
		status = http.StatusOK
	case evaluator.ErrorFlagNotFound:
		status = http.StatusNotFound
	}
	j.out = appendFederatedResult(j.out[:0], &a)
	hd.compress(w, r, v.scope, j)
	hd.writeJSON(w, v.scope, status, j.out)
}

// serveFederatedBulk evaluates all flags on an edge with several sources. No revision covers all of them, so the ETag is a hash of the
// response.
func (hd *Handler) serveFederatedBulk(
	others *source.FederatedSources, w http.ResponseWriter, r *http.Request, v caller,
	p *source.ServedEnvironment, token streamToken, format bulkFormat, j *job,
) {
	responses, unavailable := others.EvaluateAll(r.Context(), v.View, &j.context)
	if !hd.reserveBulk(w, r, v, p, responses, j) {
		return
	}
	s := p.Live.Snapshot() // load after the other sources, which may have been slow
	dst, first := append(j.out[:0], `{"flags":[`...), true
	for _, flag := range s.Flags() {
		if v.Sees(flag) && others.Of(flag.Key()) == nil {
			result := s.Outcome(flag, &j.context)
			p.Count(metrics.OFREP, flag.Key(), result)
			dst, first = appendBulkItem(dst, first, flag, result, s, v), false
		}
	}
	for i := range responses {
		if !first {
			dst = append(dst, ',')
		}
		dst, first = appendFederatedResult(dst, &responses[i]), false
	}
	var err error
	j.out, err = format.convert(hd.appendBulkEnd(dst, p, s, v, token, strings.Join(unavailable, ",")))
	if err != nil {
		hd.rejectRequest(w, v.scope, "", err)
		return
	}
	sum := sha256.Sum256(j.out)
	tag := `"` + base64.RawURLEncoding.EncodeToString(sum[:16]) + `"`
	w.Header()["Etag"] = []string{tag}
	if Matches(r.Header["If-None-Match"], tag) {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	hd.sendResult(w, r, v.scope, j)
}

// appendFederatedResult is like appendEvaluation for a result from another source, whose strings may need escaping.
func appendFederatedResult(dst []byte, a *source.Result) []byte {
	if a.ErrorCode != "" {
		return appendFailure(dst, a.Key, a.ErrorCode, source.EvaluationDetail(a.Result))
	}
	dst = evaluator.String(a.Key).AppendJSON(append(dst, `{"key":`...))
	if a.HasValue {
		dst = append(append(dst, `,"value":`...), a.JSON...)
	}
	dst = evaluator.String(string(source.ClientReason(a.Reason))).AppendJSON(append(dst, `,"reason":`...))
	dst = evaluator.String(cmp.Or(a.Variant, placeholderVariant)).AppendJSON(append(dst, `,"variant":`...))
	dst = evaluator.Object(a.Metadata).AppendJSON(append(dst, `,"metadata":`...))
	return append(dst, '}')
}
