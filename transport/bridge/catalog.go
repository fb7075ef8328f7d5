// Package bridge has what the handlers for other systems' clients share. Those clients evaluate by themselves, so flags are translated.
//
// Invariant: a flag goes out with the meaning that it has here, or it is left out and named. One that is off for everybody always goes
// out, whatever its rules say.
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

// Config is what a handler needs of its server. All fields are required.
type Config struct {
	Auth    *auth.Authenticator  // knows the tokens
	Places  *source.Places       // has the flags
	Streams *limit.Streams       // bounds open streams
	LeftOut *prometheus.GaugeVec // by tenant, environment and protocol
	Logger  *slog.Logger         // hears of each flag that is left out
}

// Protocol is how another system writes flags. What its functions return is encoded as JSON.
type Protocol struct {
	// Name is for logs and metrics.
	Name string
	// Room is how many bytes of flags and reasons clients take. They would refuse more as a whole, kills included.
	Room int
	// Companion is the suffix of the key of a second flag that the translation of a flag reads; may be empty.
	Companion string
	// Flag translates one flag; the error says why it is left out. A companion that goes out within its flag gives neither.
	Flag func(*evaluator.Snapshot, *evaluator.Compiled) (any, error)
	// Document joins translations and reasons, both by key.
	Document func(flags map[string]json.RawMessage, leftOut map[string]string) any
}

// Document is an environment in the form of a protocol. It never changes.
type Document struct {
	Snapshot *evaluator.Snapshot // what it was made of
	Text     string              // JSON
	ETag     string              // of Text alone, so all servers and edges agree on it
	flags    map[string]translation
	leftOut  map[string]string
}

// translation is the cached result for one flag. Compiled flags are immutable, so equal pointers and an equal revision mean that it is
// still valid.
type translation struct {
	of, companion *evaluator.Compiled
	revision      uint64 // of both and all they refer to
	text          json.RawMessage
	off           bool   // killed or disabled
	leftOut       string // why there is no text
}

// Catalog makes documents when they are asked for: one per change for all clients, translating only the flags that changed.
type Catalog struct {
	cfg      Config
	protocol Protocol
}

type cached struct {
	sync.Mutex
	document *Document
}

// NewCatalog makes an empty catalog.
func NewCatalog(cfg Config, p Protocol) *Catalog { return &Catalog{cfg: cfg, protocol: p} }

// Of returns the current document of an environment. Concurrent callers wait for one translation and share it.
func (c *Catalog) Of(p *source.Place) (*Document, error) {
	found, _ := p.Cache.LoadOrStore(c, &cached{document: &Document{}})
	held := found.(*cached)
	held.Lock()
	defer held.Unlock()
	old, s := held.document, p.Live.Snapshot()
	if old.Snapshot == s {
		return old, nil
	}
	next := &Document{Snapshot: s, flags: map[string]translation{}}
	for _, flag := range s.Flags() {
		if !flag.Archived() {
			next.flags[flag.Key()] = c.renew(p, s, flag, old.flags[flag.Key()])
		}
	}
	texts, leftOut := fit(next.flags, c.protocol.Room)
	for key, reason := range leftOut {
		if reason != old.leftOut[key] {
			c.cfg.Logger.Warn("a flag is left out for clients of "+c.protocol.Name+": they use the default in their code",
				"tenant", p.Scope.Tenant, "environment", p.Scope.Environment, "flag", key, "reason", reason)
		}
	}
	next.leftOut = leftOut
	text, err := json.Marshal(c.protocol.Document(texts, leftOut))
	if err != nil {
		return nil, err
	}
	next.Text, next.ETag = string(text), fmt.Sprintf(`"%.16x"`, sha256.Sum256(text))
	c.cfg.LeftOut.WithLabelValues(p.Scope.Tenant, p.Scope.Environment, c.protocol.Name).Set(float64(len(leftOut)))
	held.document = next
	return next, nil
}

func (c *Catalog) renew(p *source.Place, s *evaluator.Snapshot, flag *evaluator.Compiled, old translation) translation {
	t := translation{of: flag, revision: s.ClosureRevision(flag.Key())}
	if second, _, ok := s.Flag(flag.Key() + c.protocol.Companion); ok {
		t.companion, t.revision = second, max(t.revision, s.ClosureRevision(second.Key()))
	}
	if t.of == old.of && t.companion == old.companion && t.revision == old.revision {
		return old
	}
	t.off = Off(Constant(s, flag))
	form, err := c.protocol.Flag(s, flag)
	if other := c.cfg.Places.Others[p.Scope].Of(flag.Key()); other != nil {
		err = fmt.Errorf("this edge gets it from its source %q and does not have its rules", other.Name)
	}
	if err == nil && form != nil {
		t.text, err = json.Marshal(form)
	}
	if err != nil {
		t.leftOut = err.Error()
	}
	return t
}

// fit sorts translations into texts and reasons. While they take more than room, the largest is left out, but none that is off.
func fit(flags map[string]translation, room int) (texts map[string]json.RawMessage, leftOut map[string]string) {
	const noRoom, punctuation = "no room", len(`"":"\"\"",`)
	texts, leftOut = map[string]json.RawMessage{}, map[string]string{}
	for key, t := range flags {
		if room -= len(key) + len(t.text) + len(t.leftOut) + punctuation; t.text != nil {
			texts[key] = t.text
		} else if t.leftOut != "" {
			leftOut[key] = t.leftOut
		}
	}
	if room >= 0 {
		return texts, leftOut
	}
	size := func(key string) int { return len(flags[key].text) + len(flags[key].leftOut) }
	for _, key := range slices.SortedFunc(maps.Keys(flags), func(a, b string) int { return cmp.Or(size(b)-size(a), cmp.Compare(a, b)) }) {
		if room < 0 && !flags[key].off && size(key) > len(noRoom) {
			room, leftOut[key] = room+size(key)-len(noRoom), noRoom
			delete(texts, key)
		}
	}
	return texts, leftOut
}
