// Package prometheus is the metric provider that sends instant queries to a Prometheus server.
//
// Invariant: an error means that there is no result, and an empty vector is a result that means no data. The two are never confused, and a
// non-numeric result is never read as a number. Redirects are errors, because a metric must come from the address in the plan.
//
//	source := prometheus.New(http.DefaultTransport)
//	answer, err := source.Query(ctx, rollout.Query{Address: "http://127.0.0.1:9090", Text: `sum(rate(errors_total[1m]))`})
//	if err == nil {
//		fmt.Println(answer.Value) // []float64{0.25}
//	}
package prometheus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/api"
	apiv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/hoistflags/hoist/internal/leader/querywindow"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/internal/outage"
	"github.com/hoistflags/hoist/rollout/internal/rejection"
	"github.com/hoistflags/hoist/rollout/provider/access"
)

// Source is a rollout.Source, safe for concurrent use.
type Source struct {
	next   http.RoundTripper
	strict sync.Map // the addresses that reject unknown parameters
}

// New returns a source that sends its requests through next. A query's context is its only timeout.
func New(next http.RoundTripper) *Source {
	return &Source{next: noRedirects{rejection.NewBackoff(next)}}
}

// noRedirects turns redirects into errors, because the Prometheus API client would follow them.
type noRedirects struct{ next http.RoundTripper }

func (n noRedirects) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := n.next.RoundTrip(r)
	if err == nil && response.StatusCode/100 == 3 {
		closed := response.Body.Close()
		return nil, errors.Join(fmt.Errorf("the server redirects to %q; use the final address", response.Header.Get("Location")), closed)
	}
	return response, err
}

// Query returns the current value: []float64 for a vector, float64 for a scalar. It sends no timestamp, so that Prometheus uses its own
// clock, which also timestamps its samples.
func (s *Source) Query(ctx context.Context, q rollout.Query) (rollout.Response, error) {
	value, warnings, infos, err := s.instantQuery(ctx, q)
	if err != nil {
		return rollout.Response{}, err
	}
	raw, err := encodeRaw(value, warnings)
	if err != nil {
		return rollout.Response{}, fmt.Errorf("prometheus %s: encode the response: %w", q.Address, err)
	}
	out := rollout.Response{Raw: raw, Partial: strings.Join(warnings, "; "), Note: strings.Join(infos, "; ")}
	out.Value, err = valueOf(value)
	if err != nil {
		err = fmt.Errorf("prometheus %s: %w", q.Address, err)
	}
	return out, err
}

// instantQuery sends one instant query. The warnings indicate missing data, and the infos do not.
func (s *Source) instantQuery(ctx context.Context, q rollout.Query) (value model.Value, warnings, infos []string, err error) {
	plain, err := api.NewClient(api.Config{Address: q.Address, RoundTripper: s.next})
	if err != nil {
		return nil, nil, nil, fmt.Errorf("prometheus %s: %w", q.Address, err)
	}
	client := &queryClient{Client: plain}
	value, warnings, infos, err = s.send(access.ForPrometheus(ctx), client, q)
	if rejected, ok := errors.AsType[*apiv1.Error](err); ok && strings.TrimSpace(rejected.Detail) != "" { // its message omits the body
		err = fmt.Errorf("%w: %s", err, rejection.Explanation([]byte(rejected.Detail)))
	}
	if vector, _ := value.(model.Vector); err == nil && (value == nil || slices.Contains(vector, nil)) {
		err = errors.New("the response has no query result; check that the address is that of a Prometheus API")
	}
	if err != nil && client.isDown {
		err = outage.Error{Err: err}
	} else if err != nil && client.status == http.StatusUnprocessableEntity {
		err = outage.ExecutionError{Err: err}
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("prometheus %s: %w", q.Address, err)
	}
	warnings, notes := splitWarnings(warnings)
	infos = append(infos, notes...)
	if client.isPartial {
		warnings = append(warnings, "isPartial: some storage nodes did not respond")
	}
	return value, warnings, infos, nil
}

// send sends a query, with the parameters that make VictoriaMetrics evaluate it as Prometheus does.
func (s *Source) send(ctx context.Context, client *queryClient, q rollout.Query) (value model.Value, warnings, infos []string, err error) {
	queries := apiv1.NewAPI(client)
	if _, isStrict := s.strict.Load(q.Address); !isStrict {
		client.parameters = url.Values{"nocache": {"1"}} // otherwise VictoriaMetrics evaluates the query 30 s in the past
	}
	value, warnings, infos, err = queries.Query(ctx, q.Text, q.At)
	switch {
	case client.parameters == nil:
	case client.status == http.StatusBadRequest && !client.isVictoriaMetrics: // Google Cloud rejects unknown parameters
		client.parameters = nil
		if value, warnings, infos, err = queries.Query(ctx, q.Text, q.At); err == nil {
			s.strict.Store(q.Address, true)
		}
	case err == nil && client.isVictoriaMetrics && q.ExactRanges && querywindow.HasOnlyRanges(q.Text):
		// VictoriaMetrics widens a short range, and adds the last sample before it. max_lookback prevents both, except in increase. It
		// would also make a selector without a range empty.
		client.parameters.Set("max_lookback", "1ms")
		return queries.Query(ctx, querywindow.IncreaseAsRate(q.Text), q.At)
	}
	return value, warnings, infos, err
}

// valueOf converts a result to the plain numbers that conditions see. The labels of a vector are dropped.
func valueOf(value model.Value) (any, error) {
	switch v := value.(type) {
	case *model.Scalar:
		return float64(v.Value), nil
	case model.Vector:
		list := make([]float64, 0, len(v))
		for _, sample := range v {
			if sample.Histogram != nil {
				return nil, errors.New("the query returns a histogram instead of a number; apply histogram_quantile or histogram_fraction")
			}
			list = append(list, float64(sample.Value))
		}
		return list, nil
	}
	return nil, fmt.Errorf("the query returns a %s; expected a vector or a scalar", value.Type())
}

// partialRecord is the stored form of a partial response. Complete responses are stored as the bare result.
type partialRecord struct {
	Result   json.RawMessage `json:"result"`
	Warnings []string        `json:"warnings"`
}

func encodeRaw(value model.Value, warnings []string) ([]byte, error) {
	raw, err := json.Marshal(value)
	if err != nil || len(warnings) == 0 {
		return raw, err
	}
	return json.Marshal(partialRecord{raw, warnings})
}

// Read returns the value of a Response.Raw from Query. For a partial response it returns a rollout.Response.
func Read(raw []byte) (any, error) {
	var part partialRecord
	if json.Unmarshal(raw, &part) == nil && part.Result != nil {
		value, err := Read(part.Result)
		return rollout.Response{Value: value, Partial: strings.Join(part.Warnings, "; ")}, err
	}
	vector := model.Vector{}
	if json.Unmarshal(raw, &vector) == nil {
		return valueOf(vector)
	}
	scalar := &model.Scalar{}
	if err := json.Unmarshal(raw, scalar); err != nil {
		return nil, fmt.Errorf("this is neither a vector nor a scalar: %w", err)
	}
	return valueOf(scalar)
}
