// Package federation opens the sources that an edge answers from beside its upstream: other clusters, OFREP servers and files.
// source.Others routes keys to them.
//
// Invariant: a source answers whole or not at all, and the tokens of the edge's clients never reach it.
//
//	cfg, err := federation.Parse(document) // legacy: {keys: ["legacy.*"], ofrep: {url: "https://flags.example.com"}}
//	sources, err := federation.Open(*cfg, federation.Edge{Environments: []string{"production"}, Logger: logger})
//	defer sources.Close()
//	followed.Others = sources.In("production")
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

// Edge is what sources need to know of the edge.
type Edge struct {
	Environments  []string     // that it follows
	DataDir       string       // for the copies of other clusters
	InsecureToken bool         // secrets may be sent without TLS beyond loopback
	Logger        *slog.Logger // hears when a source fails, and when it is back
}

// Sources are the open sources of an edge. They are a prometheus.Collector.
type Sources struct {
	providers map[string]provider                 // by name
	patterns  map[string]map[string]*source.Other // by environment and pattern
}

type provider interface {
	source.Provider
	io.Closer
}

// Open opens all sources or none. It reads files, but waits for no server.
func Open(cfg Config, edge Edge) (*Sources, error) {
	s := &Sources{providers: map[string]provider{}, patterns: map[string]map[string]*source.Other{}}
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
	var other *source.Other
	if p != nil {
		s.providers[name], other = p, &source.Other{Name: name, Provider: p}
	}
	if s.patterns[environment] == nil {
		s.patterns[environment] = map[string]*source.Other{}
	}
	for _, pattern := range from.Keys {
		if _, taken := s.patterns[environment][pattern]; taken {
			return fmt.Errorf("keys: %q is named twice for %s; give it to one source", pattern, environment)
		}
		s.patterns[environment][pattern] = other
	}
	return nil
}

// In gives the sources of an environment; nil if it has only the upstream.
func (s *Sources) In(environment string) *source.Others {
	if s.patterns[environment] == nil {
		return nil
	}
	return source.NewOthers(s.patterns[environment])
}

// Close stops following clusters and files.
func (s *Sources) Close() (err error) {
	for _, p := range s.providers {
		err = errors.Join(err, p.Close())
	}
	return err
}

var up = prometheus.NewDesc("hoist_edge_source_up",
	"1 while a source of --sources-file is in order. At 0 the log of the edge says what is wrong with it.", []string{"source"}, nil)

// Describe implements prometheus.Collector.
func (s *Sources) Describe(out chan<- *prometheus.Desc) { out <- up }

// Collect implements prometheus.Collector.
func (s *Sources) Collect(out chan<- prometheus.Metric) {
	for name, p := range s.providers {
		value := 0.0
		if p.Trouble() == "" {
			value = 1
		}
		out <- prometheus.MustNewConstMetric(up, prometheus.GaugeValue, value, name)
	}
}

// health remembers how the last use of a source went, and logs when that changes.
type health struct {
	logger  *slog.Logger
	trouble atomic.Pointer[string] // nil: none
}

// failed notes a failure. Anybody may read public; cause is for the log.
func (h *health) failed(public string, cause error) {
	if was := h.trouble.Swap(&public); was == nil || *was != public {
		h.logger.Warn("a source fails: "+public, "error", cause)
	}
}

func (h *health) worked() {
	if h.trouble.Swap(nil) != nil {
		h.logger.Info("a source has recovered")
	}
}

// Trouble implements source.Provider.
func (h *health) Trouble() string {
	if trouble := h.trouble.Load(); trouble != nil {
		return *trouble
	}
	return ""
}
