// Package bridge holds the code shared by the handlers for flagd and Unleash clients. Those clients evaluate locally, so flags are
// translated into their formats.
//
// Invariant: a flag is either translated with its exact semantics, or omitted and reported. A flag that is off for all users is always
// included, regardless of its rules.
package bridge

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/source"
)

// Config holds a handler's dependencies. All fields are required.
type Config struct {
	Auth         *auth.Authenticator        // authenticates clients
	Environments *source.ServedEnvironments // provides the environments
	Streams      *limit.Streams             // limits open streams
	LeftOut      *prometheus.GaugeVec       // omitted flags by tenant, environment and protocol
	Logger       *slog.Logger               // logs each omitted flag
}

// Protocol describes another system's flag format. The results of its functions are encoded as JSON.
type Protocol struct {
	// Name is for logs and metrics.
	Name string
	// Capacity is the size limit in bytes for flags and omission reasons. Clients would reject a larger document entirely, including its
	// kills.
	Capacity int
	// Companion is the suffix of the key of a second flag that the translation of a flag reads; may be empty.
	Companion string
	// Flag translates one flag, or returns the reason for omitting it. It returns nil, nil for a companion that is embedded in its main
	// flag.
	Flag func(*evaluator.Snapshot, *evaluator.Compiled) (any, error)
	// Document combines the translations and omission reasons, both keyed by flag.
	Document func(flags map[string]json.RawMessage, leftOut map[string]string) any
}

// Document is an environment encoded for a protocol. It is immutable.
type Document struct {
	Snapshot *evaluator.Snapshot // the source of the translation
	Text     string              // JSON
	ETag     string              // derived from Text alone, so all servers and edges agree on it
	flags    map[string]translation
	leftOut  map[string]string
}

// Cost returns the memory for sending the document to one client.
func (d *Document) Cost() limit.Cost { return limit.CostOf(len(d.Text), 0) }

// Omits reports whether a flag is left out of the document.
func (d *Document) Omits(key string) bool { return d.leftOut[key] != "" }

// Omissions yields each omitted flag with the reason why it cannot be translated. The reason is empty if the flag is omitted only because
// of the size limit.
func (d *Document) Omissions(yield func(key, reason string) bool) {
	for key := range d.leftOut {
		if !yield(key, d.flags[key].leftOut) {
			return
		}
	}
}

// translation is the cached result for one flag. Compiled flags are immutable, so equal pointers and an equal revision mean that it is
// still valid.
type translation struct {
	of, companion *evaluator.Compiled
	revision      uint64 // latest revision of both flags and their dependencies
	text          json.RawMessage
	off           bool   // killed or disabled
	leftOut       string // why the flag is omitted, if text is nil
}

// Catalog builds documents on demand. All clients share one document per change, and only changed flags are translated again.
type Catalog struct {
	cfg      Config
	protocol Protocol
}

type cachedDocument struct {
	sync.Mutex
	document *Document
}

// NewCatalog makes an empty catalog.
func NewCatalog(cfg Config, p Protocol) *Catalog { return &Catalog{cfg: cfg, protocol: p} }

// Of returns the current document of an environment. Concurrent callers wait for one translation and share it.
func (c *Catalog) Of(p *source.ServedEnvironment) (*Document, error) {
	found, _ := p.Cache.LoadOrStore(c, &cachedDocument{document: &Document{}})
	held := found.(*cachedDocument)
	held.Lock()
	defer held.Unlock()
	old, s := held.document, p.Live.Snapshot()
	if s.Epoch() == "" {
		return nil, p.NotReady()
	}
	if old.Snapshot == s {
		return old, nil
	}
	next, texts := c.protocol.translate(s, old, c.cfg.Environments.Federated[p.Scope])
	leftOut := next.leftOut
	for key, reason := range leftOut {
		if reason != old.leftOut[key] {
			c.cfg.Logger.Warn("a flag is left out for clients of "+c.protocol.Name+": they use the default in their code",
				"tenant", p.Scope.Tenant, "environment", p.Scope.Environment, "flag", key, "reason", reason)
		}
	}
	text, err := json.Marshal(c.protocol.Document(texts, leftOut))
	if err != nil {
		return nil, err
	}
	next.Text, next.ETag = string(text), fmt.Sprintf(`"%.16x"`, sha256.Sum256(text))
	if !p.Filtered() { // the gauge describes the whole environment
		c.cfg.LeftOut.WithLabelValues(p.Scope.Tenant, p.Scope.Environment, c.protocol.Name).Set(float64(len(leftOut)))
	}
	held.document = next
	return next, nil
}

// Preview returns the document that a server's catalog would serve for s, without its Text and ETag. It reuses the translations of
// previous, which is nil or a document of the same history.
func (p Protocol) Preview(s *evaluator.Snapshot, previous *Document) *Document {
	document, _ := p.translate(s, cmp.Or(previous, &Document{}), nil)
	return document
}

// translate decides which flags of s clients get, and returns their translations. federated is nil except on an edge with other sources.
func (p Protocol) translate(
	s *evaluator.Snapshot, old *Document, federated *source.FederatedSources,
) (next *Document, included map[string]json.RawMessage) {
	next = &Document{Snapshot: s, flags: make(map[string]translation, len(old.flags))}
	for _, flag := range s.Flags() {
		if !flag.Archived() {
			next.flags[flag.Key()] = p.translateFlag(s, flag, old.flags[flag.Key()], federated)
		}
	}
	included, next.leftOut = fitToLimit(next.flags, p.Capacity)
	return next, included
}

func (p Protocol) translateFlag(
	s *evaluator.Snapshot, flag *evaluator.Compiled, old translation, federated *source.FederatedSources,
) translation {
	t := translation{of: flag, revision: s.ClosureRevision(flag.Key())}
	if second, _, ok := s.Flag(flag.Key() + p.Companion); ok {
		t.companion, t.revision = second, max(t.revision, s.ClosureRevision(second.Key()))
	}
	if t.of == old.of && t.companion == old.companion && t.revision == old.revision {
		return old
	}
	t.off = Off(Constant(s, flag))
	translated, err := p.Flag(s, flag)
	if other := federated.Of(flag.Key()); other != nil {
		err = fmt.Errorf("this edge evaluates it through the source %q and does not have its rules", other.Name)
	}
	if err == nil && translated != nil {
		t.text, err = json.Marshal(translated)
	}
	if err != nil {
		t.leftOut = err.Error()
	}
	return t
}

// fitToLimit splits translations into included flags and omission reasons. While the total exceeds limit it omits the largest flag, but
// never a flag that is off.
func fitToLimit(flags map[string]translation, limit int) (texts map[string]json.RawMessage, leftOut map[string]string) {
	const overLimit, punctuation = "no room", len(`"":"\"\"",`)
	texts, leftOut = map[string]json.RawMessage{}, map[string]string{}
	for key, t := range flags {
		if limit -= len(key) + len(t.text) + len(t.leftOut) + punctuation; t.text != nil {
			texts[key] = t.text
		} else if t.leftOut != "" {
			leftOut[key] = t.leftOut
		}
	}
	if limit >= 0 {
		return texts, leftOut
	}
	size := func(key string) int { return len(flags[key].text) + len(flags[key].leftOut) }
	for _, key := range slices.SortedFunc(maps.Keys(flags), func(a, b string) int { return cmp.Or(size(b)-size(a), cmp.Compare(a, b)) }) {
		if limit < 0 && !flags[key].off && size(key) > len(overLimit) {
			limit, leftOut[key] = limit+size(key)-len(overLimit), overLimit
			delete(texts, key)
		}
	}
	return texts, leftOut
}
