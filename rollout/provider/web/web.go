// Package web is the metric provider for HTTP endpoints that return JSON or plain text.
//
// Only a 2xx response counts. A JSON path that selects nothing means no data. Redirects are errors, so that a token is never forwarded.
//
//	source := web.New(http.DefaultTransport)
//	answer, err := source.Query(ctx, rollout.Query{Address: "http://127.0.0.1:8080/health", JSONPath: "$.errors.rate"})
//	if err == nil {
//		fmt.Println(answer.Value) // 0.25
//	}
package web

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/internal/rejection"
)

// Source is a rollout.Source, safe for concurrent use.
type Source struct {
	metrics *http.Client // for queries of a named source
	service *http.Client // for other URLs, which may belong to the service under release
}

// New returns a source that sends its requests through next. A query's context is its only timeout.
func New(next http.RoundTripper) *Source {
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Source{
		metrics: &http.Client{Transport: rejection.NewBackoff(next), CheckRedirect: noRedirect},
		service: &http.Client{Transport: rejection.NewServiceBackoff(next), CheckRedirect: noRedirect},
	}
}

// maxResponseBytes is the maximum size of a response body.
const maxResponseBytes = 1 << 20

// Query sends the request and returns the selected value.
func (s *Source) Query(ctx context.Context, q rollout.Query) (rollout.Response, error) {
	request, err := newRequest(ctx, q)
	if err != nil {
		return rollout.Response{}, fmt.Errorf("web: %w", err)
	}
	if !q.StatusOnly {
		request.Header.Set("Accept", "application/json, */*;q=0.8")
	}
	client := s.service
	if request.URL.Scheme == model.SourceScheme {
		client = s.metrics
	}
	raw, err := send(client, request)
	if err != nil || q.StatusOnly {
		return rollout.Response{}, err
	}
	response := rollout.Response{Raw: raw}
	response.Value, err = Read(raw, q.JSONPath)
	if err == nil && !json.Valid(raw) {
		response.Note, response.Partial, err = checkPlainText(q, raw)
	}
	if err != nil {
		return rollout.Response{Raw: raw}, fmt.Errorf("web %s: %w", endpoint(request), err)
	}
	if list, isList := response.Value.([]any); response.Value == nil || isList && len(list) == 0 {
		response.Note = "it was " + rejection.Explanation(raw)
		if text := rejection.Messages(raw); text != "" { // some sources reject a query with status 200
			response.Note = reasons.SourceError + ": " + text
		}
	} else if isDataWithErrors(raw) && strings.HasPrefix(q.JSONPath, "$.data") {
		response.Partial = rejection.Messages(raw)
	}
	return response, nil
}

// isDataWithErrors reports whether a response has the form in which GraphQL and Datadog return the part of a query that succeeded.
func isDataWithErrors(raw []byte) bool {
	var reply struct{ Data, Errors json.RawMessage }
	return json.Unmarshal(raw, &reply) == nil && reply.Data != nil &&
		rejection.Messages(fmt.Appendf(nil, `{"errors":%s}`, reply.Errors)) != ""
}

// endpoint returns the URL of a request for errors. It omits the query, which would displace the source's explanation.
func endpoint(r *http.Request) string {
	address := *r.URL
	address.RawQuery = ""
	return address.Redacted()
}

// queryEscaper encodes characters that are common in query languages and invalid in a URL. net/http would send them as they are.
var queryEscaper = strings.NewReplacer(" ", "%20", `"`, "%22", "<", "%3C", ">", "%3E")

func newRequest(ctx context.Context, q rollout.Query) (*http.Request, error) {
	address := q.Address
	if path, query, ok := strings.Cut(address, "?"); ok {
		address = path + "?" + queryEscaper.Replace(query)
	}
	if !q.Post {
		return http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	}
	if q.Body != "" && q.ContentType == "application/json" && !json.Valid([]byte(q.Body)) {
		return nil, errors.New("the body is not valid JSON after its arguments were substituted; correct it, or set contentType")
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, strings.NewReader(q.Body))
	if err == nil && q.Body != "" {
		request.Header.Set("Content-Type", q.ContentType)
	}
	return request, err
}

// checkPlainText returns a note, the reason for no data, or an error for a plain-text response that the plan cannot have expected.
// Argo Rollouts lets such a response pass if it merely does not match a failureCondition, so that a maintenance page advances a rollout.
func checkPlainText(q rollout.Query, raw []byte) (note, missing string, err error) {
	whole, _ := rollout.Select("", q.JSONPath) // an invalid path selects nothing
	expectsJSON, isEmpty := whole == nil, len(bytes.TrimSpace(raw)) == 0
	isHTML := strings.HasPrefix(http.DetectContentType(raw), "text/html") || bytes.Contains(raw, []byte("<html"))
	switch {
	case expectsJSON && isEmpty:
		return "", "", errors.New("the response is empty, but the metric has a jsonPath")
	case expectsJSON && isHTML:
		return "", "", errors.New("the response is an HTML page, not JSON; check the URL and its credentials")
	case q.FailureOnly && isEmpty:
		return "", "", errors.New("the response is empty, and the metric has no successCondition that could accept it")
	case q.FailureOnly && expectsJSON:
		return "", "", errors.New("the response is not JSON, but the metric has a jsonPath; remove it to evaluate plain text")
	case expectsJSON:
		return reasons.PathIgnored, "", nil
	case q.FailureOnly && isHTML:
		return "", reasons.HTMLEvaluated, nil // like a partial response, it can fail the metric but not pass it
	}
	return "", "", nil
}

// Read returns the value that path selects in a JSON response. As in Argo Rollouts, any other response is returned whole as a string,
// without trimming, and path is ignored.
func Read(raw []byte, path string) (any, error) {
	if !json.Valid(raw) {
		return string(raw), nil
	}
	var value any
	if err := json.Unmarshal(raw, &value); err != nil {
		return nil, fmt.Errorf("invalid JSON response: %w", err)
	}
	return rollout.Select(value, path)
}

func send(client *http.Client, request *http.Request) (raw []byte, err error) {
	response, err := client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("web: %w", err)
	}
	defer func() { err = errors.Join(err, response.Body.Close()) }()
	if response.StatusCode/100 != 2 {
		return nil, fmt.Errorf("web %s: %w", endpoint(request), rejection.Status(response))
	}
	var body bytes.Buffer
	// Read one byte beyond the limit to detect an oversized response.
	if n, err := io.Copy(&body, io.LimitReader(response.Body, maxResponseBytes+1)); err != nil || n > maxResponseBytes {
		return nil, errors.Join(fmt.Errorf("web %s: the response is truncated or larger than 1 MiB", endpoint(request)), err)
	}
	return body.Bytes(), nil
}
