package federation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/source"
)

const (
	maxResponseBytes = 16 << 20 // bytes
	// maxInFlight limits concurrent requests to one server. It also breaks a cycle of edges that query each other.
	maxInFlight = 512
)

// remote evaluates flags on an OFREP server. It caches no results, because a cached flag may have been killed since.
type remote struct {
	health
	*Server
	flags    string // URL for bulk evaluation
	header   http.Header
	http     *http.Client
	inFlight atomic.Int32
	known    atomic.Pointer[[]string] // keys of the last bulk response; initially the exact keys in the sources file
}

func openOFREP(s *Server, patterns []string, edge Edge) (provider, error) {
	token, err := readToken(s.BearerTokenFile)
	if err != nil {
		return nil, err
	}
	if err := checkURL(s.URL, (token != "" || len(s.Headers) > 0) && !edge.InsecureToken); err != nil {
		return nil, fmt.Errorf("ofrep.url: %w", err)
	}
	base, _, _ := strings.Cut(strings.TrimRight(s.URL, "/"), "/ofrep/v1")
	r := &remote{health: health{logger: edge.Logger}, Server: s, flags: base + "/ofrep/v1/evaluate/flags",
		header: http.Header{"Content-Type": {"application/json"}}}
	for name, value := range s.Headers {
		r.header.Set(name, value)
	}
	if token != "" {
		r.header.Set("Authorization", "Bearer "+token)
	}
	r.http, err = newHTTPClient(s.CAFile)
	if err != nil {
		return nil, fmt.Errorf("ofrep.ca_file: %w", err)
	}
	// Do not follow redirects: secrets and contexts go only to the configured address.
	r.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	named := slices.DeleteFunc(slices.Clone(patterns), func(p string) bool { return strings.HasSuffix(p, "*") })
	r.known.Store(&named)
	return r, nil
}

// evaluation is the OFREP result for one flag.
type evaluation struct {
	Key, Variant, ErrorDetails string
	Reason                     evaluator.Reason
	ErrorCode                  evaluator.ErrorCode
	Value                      json.RawMessage
	Metadata                   evaluator.Value
}

func (e *evaluation) result() (source.Result, error) {
	a := source.Result{Key: e.Key, Metadata: e.Metadata.Fields(), Result: evaluator.Result{Variant: e.Variant, Reason: e.Reason}}
	switch {
	case e.ErrorCode == evaluator.ErrorFlagNotFound, e.ErrorCode == evaluator.ErrorTargetingKeyMissing:
		a.Result = evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: e.ErrorCode}
	case e.ErrorCode != "":
		a.Result = evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorGeneral,
			Detail: fmt.Sprintf("its source returned %.40q: %.200q", e.ErrorCode, e.ErrorDetails)}
	case len(e.Value) > 0 && string(e.Value) != "null":
		a.HasValue, a.JSON = true, e.Value
		err := json.Unmarshal(e.Value, &a.Value)
		return a, err
	case e.Reason == "":
		return a, errors.New("an evaluation has neither value, reason nor errorCode")
	}
	return a, nil
}

// Evaluate implements source.Provider.
func (r *remote) Evaluate(ctx context.Context, v source.View, key string, about *evaluator.Context) (a source.Result, err error) {
	// The key is caller input and must not allow path traversal on the server.
	if v.Client && !r.ClientVisible || strings.Trim(key, "./") == "" || strings.Contains(key, "..") {
		return source.NotFound(key), nil
	}
	err = r.query(ctx, r.flags+"/"+url.PathEscape(key), about, func(status int, body []byte) (err error) {
		var e evaluation
		if err := json.Unmarshal(body, &e); err != nil {
			return err
		}
		if status != http.StatusOK && e.ErrorCode == "" {
			return errors.New("an error response has no errorCode")
		}
		e.Key = strings.ToValidUTF8(key, "\uFFFD")
		a, err = e.result()
		return err
	})
	return a, err
}

// EvaluateAll implements source.Provider.
func (r *remote) EvaluateAll(ctx context.Context, v source.View, about *evaluator.Context) (all []source.Result, err error) {
	if v.Client && !r.ClientVisible {
		return nil, nil
	}
	var keys []string
	err = r.query(ctx, r.flags, about, func(_ int, body []byte) error {
		var bulk struct{ Flags []evaluation }
		if err := json.Unmarshal(body, &bulk); err != nil {
			return err
		}
		if bulk.Flags == nil {
			return fmt.Errorf("the response has no flags: %.200q", body)
		}
		for i := range bulk.Flags {
			a, err := bulk.Flags[i].result()
			if err != nil {
				return err
			}
			all, keys = append(all, a), append(keys, a.Key)
		}
		return nil
	})
	if err == nil {
		r.known.Store(&keys)
		return all, nil
	}
	all = nil
	for _, key := range *r.known.Load() {
		all = append(all, source.Result{Key: key})
	}
	return all, err
}

// query posts a context and passes any response that can hold evaluation results to read. Its errors are safe to show to callers.
func (r *remote) query(caller context.Context, address string, about *evaluator.Context, read func(status int, body []byte) error) error {
	defer r.inFlight.Add(-1)
	if r.inFlight.Add(1) > maxInFlight {
		return errors.New("too many requests are waiting for its server")
	}
	ctx, cancel := context.WithTimeout(caller, r.timeout)
	defer cancel()
	status, body, err := r.post(ctx, address, about)
	var problem string
	switch {
	case caller.Err() != nil: // not a failure of the server
		return caller.Err()
	case errors.Is(err, context.DeadlineExceeded):
		problem = "its server did not respond within " + r.timeout.String()
	case errors.Is(err, limit.ErrTooLarge):
		problem = "the response of its server is larger than 16 MiB"
	case err != nil:
		problem = "its server cannot be reached"
	case status != http.StatusOK && status != http.StatusBadRequest && status != http.StatusNotFound:
		problem = fmt.Sprintf("its server returned %d %s", status, http.StatusText(status))
	default:
		if err = read(status, body); err == nil {
			r.recordSuccess()
			return nil
		}
		problem = fmt.Sprintf("its server returned %d without an evaluation", status)
	}
	r.recordFailure(problem, err)
	return errors.New(problem)
}

func (r *remote) post(ctx context.Context, address string, about *evaluator.Context) (status int, body []byte, err error) {
	payload := append(about.AppendCanonical([]byte(`{"context":`)), '}')
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(payload))
	if err != nil {
		return 0, nil, err
	}
	request.Header = r.header.Clone()
	request.Header["Idempotency-Key"] = nil // not sent; lets net/http retry when the server has closed an idle connection
	response, err := r.http.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close() //nolint:errcheck // read only: nothing can be lost
	body, err = limit.ReadInto(nil, response.Body, maxResponseBytes)
	return response.StatusCode, body, err
}

// Close closes the connections.
func (r *remote) Close() error {
	r.http.CloseIdleConnections()
	return nil
}
