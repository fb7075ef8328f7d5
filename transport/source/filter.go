package source

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

// Filter limits a scoped SDK key to the flags in its scope and their dependencies. A nil *Filter is unrestricted.
type Filter struct {
	selector model.Selector
	id       string // equal for equal scopes
}

// NewFilter returns the filter of a token, or nil if the token reads all flags. The scope of an operator's token limits only its writes.
func NewFilter(g *model.Grant) *Filter {
	if len(g.Scope) == 0 || g.Kind == model.TokenAdmin || g.Kind == model.TokenBreakGlass {
		return nil
	}
	return &Filter{selector: g.Scope, id: g.Scope.Canonical()}
}

// selectsFederated reports whether a flag of a federated source is in scope. Its owner is unknown, so only key patterns can select it.
func (f *Filter) selectsFederated(key string) bool { return f == nil || f.selector.Matches(key, "") }

func (f *Filter) readsOwners() bool {
	return slices.ContainsFunc(f.selector, func(term string) bool { return !strings.HasPrefix(term, "key:") })
}

// For is like Get for a caller with a filter. The ServedEnvironment's Live holds only what the caller may read, so a handler that reads
// nothing else cannot reveal another flag. Callers with equal scopes share one ServedEnvironment, and thus its cached responses and its
// stream frames.
func (s *ServedEnvironments) For(scope model.Scope, f *Filter) (*ServedEnvironment, error) {
	p, err := s.Get(scope)
	if f == nil || err != nil {
		return p, err
	}
	p = p.filtered.of(p, f)
	if p.Live.Snapshot().Epoch() == "" {
		return nil, p.NotReady()
	}
	return p, nil
}

// Filtered reports whether e holds only the flags of a scope.
func (e *ServedEnvironment) Filtered() bool { return e.isFiltered }

// NotReady returns the error for a snapshot of e without an epoch. Only a filtered ServedEnvironment loses its epoch, on an edge that fails
// over to an upstream that sends no owners.
func (e *ServedEnvironment) NotReady() error {
	return NotReadyError(
		"this edge does not know the owners of flags yet, which the token's scope needs; it must reach an upstream of this release or a later one",
	)
}

// keepFilteredFor is the minimum time for which the ServedEnvironment of a scope is kept without a request. It exceeds the default age of a
// stream.
const keepFilteredFor = time.Hour

// filteredEnvironments holds the ServedEnvironments of an environment's scopes. Only an authenticated token adds one.
type filteredEnvironments struct {
	byID sync.Map // *filteredEnvironment by Filter.id

	mu      sync.Mutex // guards swept
	sweptAt time.Time
}

type filteredEnvironment struct {
	ServedEnvironment
	used atomic.Bool // since the last sweep
}

// of returns the ServedEnvironment that has the flags of all for a filter.
func (e *filteredEnvironments) of(all *ServedEnvironment, f *Filter) *ServedEnvironment {
	found, ok := e.byID.Load(f.id)
	if !ok {
		e.sweep()
		found, _ = e.byID.LoadOrStore(f.id, &filteredEnvironment{ServedEnvironment: ServedEnvironment{
			Use: all.Use, RecentContexts: all.RecentContexts, Clients: all.Clients, Usage: all.Usage,
			Scope: all.Scope, Counts: all.Counts, Cohort: all.Cohort,
			Live: all.Live.Filter(f.selector.Matches, f.readsOwners()), isFiltered: true, scopeTag: usage.ScopeTag(f.selector),
		}})
	}
	p := found.(*filteredEnvironment)
	if !p.used.Load() {
		p.used.Store(true)
	}
	return &p.ServedEnvironment
}

// sweep drops the ServedEnvironments that no request has used since the previous sweep. A stream that still holds one keeps working.
func (e *filteredEnvironments) sweep() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Since(e.sweptAt) < keepFilteredFor {
		return
	}
	e.sweptAt = time.Now()
	for id, p := range e.byID.Range {
		if !p.(*filteredEnvironment).used.Swap(false) {
			e.byID.Delete(id)
		}
	}
}
