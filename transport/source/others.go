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

// Answer is a self-contained evaluation result, usable without the flag's definition.
type Answer struct {
	evaluator.Result
	Key      string                // the flag's key
	JSON     []byte                // Value in its source's encoding, because typed clients distinguish 1.0 from 1
	Metadata []evaluator.Attribute // the flag's metadata; shared, so it must not be modified
}

// NotFound returns the result for a flag that does not exist or is not visible to the caller.
func NotFound(key string) Answer {
	return Answer{Key: key, Result: evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorFlagNotFound}}
}

// Provider evaluates flags that are kept outside this cluster. Its errors are shown to callers, so they name no address.
// The strings of a context may point into a pooled request buffer, so a provider must clone any that it keeps after it returns.
type Provider interface {
	// Evaluate evaluates one flag. An error means that the provider is unavailable.
	Evaluate(ctx context.Context, v View, key string, c *evaluator.Context) (Answer, error)
	// EvaluateAll evaluates every flag visible to v. On error, the results hold only the keys that the provider last knew.
	EvaluateAll(ctx context.Context, v View, c *evaluator.Context) ([]Answer, error)
	// Trouble describes the provider's current error, or returns "" if it is healthy.
	Trouble() string
}

// Other is a federated source: a source of an edge other than its upstream.
type Other struct {
	Name     string   // for messages and metadata
	Provider Provider // evaluates its flags
}

// Evaluate evaluates one flag. The error is NOT_READY and names the source.
func (o *Other) Evaluate(ctx context.Context, v View, key string, c *evaluator.Context) (Answer, error) {
	if !v.Filter.selectsFederated(key) {
		return NotFound(key), nil
	}
	a, err := o.Provider.Evaluate(ctx, v, key, c)
	if err != nil {
		return Answer{}, o.unavailable(err)
	}
	return o.withSourceMetadata(a), nil
}

func (o *Other) unavailable(err error) *model.Error {
	return &model.Error{Kind: apierror.KindNotReady, Detail: `source "` + o.Name + `" of this edge is unavailable: ` + err.Error()}
}

// withSourceMetadata adds the source's name to the metadata. It drops hoist.* entries, which describe another cluster.
func (o *Other) withSourceMetadata(a Answer) Answer {
	own := slices.DeleteFunc(slices.Clone(a.Metadata), func(m evaluator.Attribute) bool { return strings.HasPrefix(m.Name, "hoist.") })
	a.Metadata = append(own, evaluator.Attribute{Name: "hoist.source", Value: evaluator.String(o.Name)})
	return a
}

// Refusal returns the error for a call that needs the definition of one of this source's flags.
func (o *Other) Refusal(op, key string) error {
	return &model.Error{Kind: apierror.KindUnimplemented, Op: op, Target: key,
		Detail: `this edge takes the flag from its source "` + o.Name + `" and can only evaluate it; send this request to that source`}
}

// Others routes the flag keys of one environment to sources. Every key has exactly one source and there is no fallback, because a flag that
// is killed in one source must not be served from another. A nil *Others routes all keys to the upstream.
type Others struct {
	keys     map[string]*Other // nil values, here and in prefixes, mean the upstream
	prefixes []prefixRoute     // the longest first
	all      []*Other
}

type prefixRoute struct {
	prefix string
	to     *Other
}

// NewOthers builds the routing table. A pattern is a key, or a prefix followed by *. A nil source is the upstream.
func NewOthers(patterns map[string]*Other) *Others {
	o := &Others{keys: map[string]*Other{}}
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
func (o *Others) Of(key string) *Other {
	if o == nil {
		return nil
	}
	if to, ok := o.keys[key]; ok {
		return to
	}
	for _, p := range o.prefixes {
		if strings.HasPrefix(key, p.prefix) {
			return p.to
		}
	}
	return nil
}

// EvaluateAll queries all sources concurrently and returns each source's results for its own keys, sorted by key. If a source fails, each
// of its known keys gets an error result, and its name is added to unavailable.
func (o *Others) EvaluateAll(ctx context.Context, v View, c *evaluator.Context) (answers []Answer, unavailable []string) {
	if o == nil {
		return nil, nil
	}
	got, errs := make([][]Answer, len(o.all)), make([]error, len(o.all))
	var wg sync.WaitGroup
	for i, other := range o.all {
		wg.Go(func() { got[i], errs[i] = other.Provider.EvaluateAll(ctx, v, c) })
	}
	wg.Wait()
	for i, other := range o.all {
		if errs[i] != nil {
			unavailable = append(unavailable, other.Name)
		}
		for _, a := range got[i] {
			if o.Of(a.Key) != other || !v.Filter.selectsFederated(a.Key) {
				continue
			}
			if errs[i] != nil {
				a.Result = evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorGeneral, Detail: other.unavailable(errs[i]).Detail}
			}
			answers = append(answers, other.withSourceMetadata(a))
		}
	}
	slices.SortFunc(answers, func(a, b Answer) int { return cmp.Compare(a.Key, b.Key) })
	return answers, unavailable
}

// Troubles returns one message for each unhealthy source.
func (o *Others) Troubles() (all []string) {
	if o == nil {
		return nil
	}
	for _, other := range o.all {
		if problem := other.Provider.Trouble(); problem != "" {
			all = append(all, "source "+other.Name+": "+problem)
		}
	}
	return all
}
