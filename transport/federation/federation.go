// Package federation opens the additional flag sources of an edge: other clusters, OFREP servers and files. source.FederatedSources routes
// flag keys to them.
//
// Invariant: a source never serves partial data, and never receives the tokens of the edge's clients.
//
//	cfg, err := federation.Parse(document) // legacy: {keys: ["legacy.*"], ofrep: {url: "https://flags.example.com"}}
//	sources, err := federation.Open(*cfg, federation.Edge{Environments: []string{"production"}, Logger: logger})
//	defer sources.Close()
//	followed.Federated = sources.In("production")
package federation

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/transport/source"
)

// Edge holds the edge settings that sources depend on.
type Edge struct {
	Environments  []string     // the environments that the edge serves
	DataDir       string       // directory for the cache files of other clusters
	InsecureToken bool         // secrets may be sent without TLS beyond loopback
	Logger        *slog.Logger // logs failures and recoveries of sources
}

// Sources holds the open sources of an edge. It implements prometheus.Collector.
type Sources struct {
	providers map[string]provider                           // by name
	patterns  map[string]map[string]*source.FederatedSource // by environment and pattern
}

type provider interface {
	source.Provider
	io.Closer
}

// Open opens all sources, or none if one fails. It reads files but does not wait for servers.
func Open(cfg Config, edge Edge) (*Sources, error) {
	s := &Sources{providers: map[string]provider{}, patterns: map[string]map[string]*source.FederatedSource{}}
	for _, name := range slices.Sorted(maps.Keys(cfg)) {
		if err := s.add(name, cfg[name], edge); err != nil {
			return nil, errors.Join(fmt.Errorf("source %q: %w", name, err), s.Close())
		}
	}
	return s, nil
}

func (s *Sources) add(name string, from *Source, edge Edge) (err error) {
	environment := from.Environment
	if environment == "" && len(edge.Environments) == 1 {
		environment = edge.Environments[0]
	}
	if !slices.Contains(edge.Environments, environment) {
		return fmt.Errorf("environment: name one that this edge follows: %s", strings.Join(edge.Environments, ", "))
	}
	edge.Logger = edge.Logger.With("source", name)
	var p provider
	switch {
	case from.Hoist != nil:
		p, err = openCluster(name, from.Hoist, environment, edge)
	case from.OFREP != nil:
		p, err = openOFREP(from.OFREP, from.Keys, edge)
	case from.File != "":
		p, err = openFile(from.File, edge.Logger)
	}
	if err != nil {
		return err
	}
	var other *source.FederatedSource
	if p != nil {
		s.providers[name], other = p, &source.FederatedSource{Name: name, Provider: p}
	}
	if s.patterns[environment] == nil {
		s.patterns[environment] = map[string]*source.FederatedSource{}
	}
	for _, pattern := range from.Keys {
		if _, taken := s.patterns[environment][pattern]; taken {
			return fmt.Errorf("keys: %q is named twice for %s; give it to one source", pattern, environment)
		}
		s.patterns[environment][pattern] = other
	}
	return nil
}

// In returns the routing table for an environment, or nil if it has only the upstream.
func (s *Sources) In(environment string) *source.FederatedSources {
	if s.patterns[environment] == nil {
		return nil
	}
	return source.NewFederatedSources(s.patterns[environment])
}

// Close closes all sources.
func (s *Sources) Close() (err error) {
	for _, p := range s.providers {
		err = errors.Join(err, p.Close())
	}
	return err
}

var up = prometheus.NewDesc("hoist_edge_source_up",
	"1 while a source of --sources-file is healthy. If it is 0, the edge's log has the reason.", []string{"source"}, nil)

// Describe implements prometheus.Collector.
func (s *Sources) Describe(out chan<- *prometheus.Desc) { out <- up }

// Collect implements prometheus.Collector.
func (s *Sources) Collect(out chan<- prometheus.Metric) {
	for name, p := range s.providers {
		value := 0.0
		if p.LastError() == "" {
			value = 1
		}
		out <- prometheus.MustNewConstMetric(up, prometheus.GaugeValue, value, name)
	}
}

// health tracks a source's last error and logs when it changes.
type health struct {
	logger    *slog.Logger
	lastError atomic.Pointer[string] // nil while the source is healthy
}

// recordFailure records an error. public may be shown to any caller; cause is only logged.
func (h *health) recordFailure(public string, cause error) {
	if was := h.lastError.Swap(&public); was == nil || *was != public {
		h.logger.Warn("a source failed: "+public, "error", cause)
	}
}

func (h *health) recordSuccess() {
	if h.lastError.Swap(nil) != nil {
		h.logger.Info("a source has recovered")
	}
}

// LastError implements source.Provider.
func (h *health) LastError() string {
	if problem := h.lastError.Load(); problem != nil {
		return *problem
	}
	return ""
}
