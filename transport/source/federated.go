package source

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
)

// Result is a self-contained evaluation result, usable without the flag's definition.
type Result struct {
	evaluator.Result
	Key      string                // the flag's key
	JSON     []byte                // Value in its source's encoding, because typed clients distinguish 1.0 from 1
	Metadata []evaluator.Attribute // the flag's metadata; shared, so it must not be modified
}

// NotFound returns the result for a flag that does not exist or is not visible to the caller.
func NotFound(key string) Result {
	return Result{Key: key, Result: evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorFlagNotFound}}
}

// Provider evaluates flags that are kept outside this cluster. Its errors are shown to callers, so they name no address.
// The strings of a context may point into a pooled request buffer, so a provider must clone any that it keeps after it returns.
type Provider interface {
	// Evaluate evaluates one flag. An error means that the provider is unavailable.
	Evaluate(ctx context.Context, v View, key string, c *evaluator.Context) (Result, error)
	// EvaluateAll evaluates every flag visible to v. On error, the results hold only the keys that the provider last knew.
	EvaluateAll(ctx context.Context, v View, c *evaluator.Context) ([]Result, error)
	// LastError describes the provider's current error, or returns "" if it is healthy.
	LastError() string
}

// FederatedSource is a federated source: a source of an edge other than its upstream.
type FederatedSource struct {
	Name     string   // for messages and metadata
	Provider Provider // evaluates its flags
}

// Evaluate evaluates one flag. The error is NOT_READY and names the source.
func (s *FederatedSource) Evaluate(ctx context.Context, v View, key string, c *evaluator.Context) (Result, error) {
	if !v.Filter.selectsFederated(key) {
		return NotFound(key), nil
	}
	a, err := s.Provider.Evaluate(ctx, v, key, c)
	if err != nil {
		return Result{}, s.unavailable(err)
	}
	return s.withSourceMetadata(a), nil
}

func (s *FederatedSource) unavailable(err error) *model.Error {
	return &model.Error{Kind: apierror.KindNotReady, Detail: `source "` + s.Name + `" of this edge is unavailable: ` + err.Error()}
}

// withSourceMetadata adds the source's name to the metadata. It drops hoist.* entries, which describe another cluster.
func (s *FederatedSource) withSourceMetadata(a Result) Result {
	own := slices.DeleteFunc(slices.Clone(a.Metadata), func(m evaluator.Attribute) bool { return strings.HasPrefix(m.Name, "hoist.") })
	a.Metadata = append(own, evaluator.Attribute{Name: "hoist.source", Value: evaluator.String(s.Name)})
	return a
}

// NoDefinitionError returns the error for a call that needs the definition of one of this source's flags.
func (s *FederatedSource) NoDefinitionError(op, key string) error {
	return &model.Error{Kind: apierror.KindUnimplemented, Op: op, Target: key,
		Detail: `this edge takes the flag from its source "` + s.Name + `" and can only evaluate it; send this request to that source`}
}

// FederatedSources routes the flag keys of one environment to sources. Every key has exactly one source and there is no fallback, because a
// flag that is killed in one source must not be served from another. A nil *FederatedSources routes all keys to the upstream.
type FederatedSources struct {
	keys     map[string]*FederatedSource // nil values, here and in prefixes, mean the upstream
	prefixes []prefixRoute               // the longest first
	all      []*FederatedSource
}

type prefixRoute struct {
	prefix string
	to     *FederatedSource
}

// NewFederatedSources builds the routing table. A pattern is a key, or a prefix followed by *. A nil source is the upstream.
func NewFederatedSources(patterns map[string]*FederatedSource) *FederatedSources {
	o := &FederatedSources{keys: map[string]*FederatedSource{}}
	for _, pattern := range slices.Sorted(maps.Keys(patterns)) {
		to := patterns[pattern]
		if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
			o.prefixes = append(o.prefixes, prefixRoute{prefix, to})
		} else {
			o.keys[pattern] = to
		}
		if to != nil && !slices.Contains(o.all, to) {
			o.all = append(o.all, to)
		}
	}
	slices.SortFunc(o.prefixes, func(a, b prefixRoute) int { return len(b.prefix) - len(a.prefix) })
	return o
}

// Of returns the source of a key, by exact match or else by longest prefix. It returns nil for the upstream.
func (s *FederatedSources) Of(key string) *FederatedSource {
	if s == nil {
		return nil
	}
	if to, ok := s.keys[key]; ok {
		return to
	}
	for _, p := range s.prefixes {
		if strings.HasPrefix(key, p.prefix) {
			return p.to
		}
	}
	return nil
}

// EvaluateAll queries all sources concurrently and returns each source's results for its own keys, sorted by key. If a source fails, each
// of its known keys gets an error result, and its name is added to unavailable.
func (s *FederatedSources) EvaluateAll(ctx context.Context, v View, c *evaluator.Context) (responses []Result, unavailable []string) {
	if s == nil {
		return nil, nil
	}
	got, errs := make([][]Result, len(s.all)), make([]error, len(s.all))
	var wg sync.WaitGroup
	for i, other := range s.all {
		wg.Go(func() { got[i], errs[i] = other.Provider.EvaluateAll(ctx, v, c) })
	}
	wg.Wait()
	for i, other := range s.all {
		if errs[i] != nil {
			unavailable = append(unavailable, other.Name)
		}
		for _, a := range got[i] {
			if s.Of(a.Key) != other || !v.Filter.selectsFederated(a.Key) {
				continue
			}
			if errs[i] != nil {
				a.Result = evaluator.Result{
					Reason:    evaluator.ReasonError,
					ErrorCode: evaluator.ErrorGeneral,
					Detail:    other.unavailable(errs[i]).Detail,
				}
			}
			responses = append(responses, other.withSourceMetadata(a))
		}
	}
	slices.SortFunc(responses, func(a, b Result) int { return cmp.Compare(a.Key, b.Key) })
	return responses, unavailable
}

// Problems returns one message for each unhealthy source.
func (s *FederatedSources) Problems() (all []string) {
	if s == nil {
		return nil
	}
	for _, other := range s.all {
		if problem := other.Provider.LastError(); problem != "" {
			all = append(all, "source "+other.Name+": "+problem)
		}
	}
	return all
}
