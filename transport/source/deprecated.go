package source

import "github.com/hoistflags/hoist/transport/metrics"

// Deprecated: use ServedEnvironment.
type Place = ServedEnvironment

// Deprecated: use ServedEnvironments.
type Places = ServedEnvironments

// Deprecated: use NewServedEnvironments.
func NewPlaces(from Source, m *metrics.Set, c *metrics.Cohorts, shown Exposures) *ServedEnvironments {
	return NewServedEnvironments(from, m, c, shown)
}

// Deprecated: use RecentContexts.
type People = RecentContexts

// Deprecated: use Result.
type Answer = Result

// Deprecated: use FederatedSource.
type Other = FederatedSource

// Deprecated: use FederatedSources.
type Others = FederatedSources

// Deprecated: use NewFederatedSources.
func NewOthers(patterns map[string]*FederatedSource) *FederatedSources {
	return NewFederatedSources(patterns)
}

// Deprecated: use NoDefinitionError.
func (s *FederatedSource) Refusal(op, key string) error { return s.NoDefinitionError(op, key) }

// Deprecated: use Problems.
func (s *FederatedSources) Troubles() (all []string) { return s.Problems() }
