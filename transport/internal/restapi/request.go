package restapi

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// newRequest returns the request of a write.
func newRequest(c *rest.Call) operations.Request {
	r := c.HTTP
	texts := []string{r.Method, r.URL.Path, c.Scope.Tenant, c.Scope.Environment, canonicalJSON(c.Body)}
	for _, name := range []string{"If-Match", "If-None-Match", auth.HeaderChange, auth.HeaderChangeID} {
		texts = append(texts, r.Header.Get(name))
	}
	if o := c.Options; o.GetGuard()+o.GetGuardTemplate() != "" { // other requests keep their stored fingerprints
		texts = append(texts, o.GetGuard(), o.GetGuardTemplate())
	}
	if at := c.Options.GetStartAt(); at != "" {
		texts = append(texts, auth.HeaderStartAt, at)
	}
	if c.Options.GetAutoApply() {
		texts = append(texts, auth.HeaderAutoApply)
	}
	if c.Options.GetKeepPlans() {
		texts = append(texts, auth.HeaderKeepPlans)
	}
	query := r.URL.Query()
	// environment is in the scope; the others do not identify the write
	for _, name := range []string{"environment", "minRevision", "dryRun"} {
		query.Del(name)
	}
	req := operations.NewRequest(c.Caller, c.Options, append(texts, query.Encode())...)
	req.MustExist = r.Method == http.MethodPut && r.Header.Get("If-Match") == "*"
	req.IdempotencyKey = c.IdempotencyKey
	return req
}

// canonicalJSON normalizes the whitespace and field order of a body. Invalid JSON is returned unchanged.
func canonicalJSON(body []byte) string {
	v := jsontext.Value(slices.Clone(body))
	if len(v) == 0 || v.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false)) != nil {
		return string(body)
	}
	return string(v)
}

// reasonRequest is the body of a kill, and of the writes that call rest.Call.OnlyReason.
type reasonRequest struct {
	// Reason for the action, which is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
}

// parsePositiveInt parses a query parameter between 1 and most. It returns 0 if the parameter is absent.
func parsePositiveInt(q url.Values, name string, most int64) (int32, error) {
	text := q.Get(name)
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n <= 0 || n > most {
		return 0, rest.Malformed(name, "must be between 1 and "+strconv.FormatInt(most, 10))
	}
	return int32(n), nil
}

// unsignedParameter parses a query parameter as an unsigned integer of the given size in bits. An absent parameter is 0.
func unsignedParameter(r *rest.Call, name string, bits int) (uint64, error) {
	text := r.HTTP.URL.Query().Get(name)
	n, err := strconv.ParseUint(cmp.Or(text, "0"), 10, bits)
	if err != nil {
		return 0, rest.Malformed(name, fmt.Sprintf("invalid value %q: expected a non-negative integer", text))
	}
	return n, nil
}

// newDeleteRequest is newRequest for the deletions that accept any body. If the body has a reason, that is the default comment.
func newDeleteRequest(c *rest.Call) operations.Request {
	var in reasonRequest
	if json.Unmarshal(c.Body, &in) == nil {
		c.Options.Comment = cmp.Or(c.Options.GetComment(), in.Reason)
	}
	return newRequest(c)
}
