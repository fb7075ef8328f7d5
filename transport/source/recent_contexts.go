package source

import (
	"bytes"
	"container/list"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/internal/counter"
)

// MaxContexts is the number of recent contexts that an environment keeps from client tokens, and again from all other tokens.
const MaxContexts = 10_000

// Further limits for recent contexts.
const (
	maxContextBytes     = 2 << 10  // larger contexts are not recorded
	contextMemoryBudget = 64 << 20 // bytes for all environments, divided equally so that none evicts another
	maxApplicationBytes = 128
	entryOverhead       = 200       // bytes per entry in addition to its strings
	contextTTL          = time.Hour // an entry expires if it is not evaluated again for this long

	// At most samplesPerWindow evaluations are recorded per sampleWindow. Under load, the rest are skipped.
	sampleWindow     = 100 * time.Millisecond
	samplesPerWindow = 100
)

// Origin identifies the application that evaluated a context.
type Origin struct {
	Application string
	ClientToken bool // the token is public, so anyone may have sent the context
}

// RecentContext is one user's latest context.
type RecentContext struct {
	Origin
	User string // the targeting key, or the JSON if there is none
	JSON []byte // canonical; it is never modified
	Seen int64  // unix nanoseconds
}

func (c *RecentContext) size() int {
	return len(c.Application) + len(c.User) + len(c.JSON) + entryOverhead
}

// RecentContexts holds an environment's most recently evaluated contexts, against which the impact preview evaluates a draft. They are kept
// in memory only, and recording never blocks an evaluation. A nil RecentContexts records nothing.
//
// Client tokens have their own list and sampling rate, so that they cannot evict, replace or crowd out the contexts of other tokens.
type RecentContexts struct {
	trusted, public contextList
	reportedOnly    bool // on an edge that only forwards the samples of SDKs
}

// contextList is an LRU list of contexts.
type contextList struct {
	left atomic.Int32 // samples remaining in the current window

	mu              sync.Mutex
	budget, used    int                      // bytes
	at              map[string]*list.Element // index into last, by user
	last            list.List                // of *RecentContext, most recent at the back
	text            []byte                   // scratch buffer for encoding a context
	skippedAt       time.Time                // when a context was last invalid or too large
	expiryScheduled bool                     // a timer will call expire
}

func newRecentContexts(budget int) *RecentContexts {
	p := &RecentContexts{}
	for _, l := range p.lists() {
		l.at = map[string]*list.Element{}
		l.left.Store(samplesPerWindow)
	}
	p.setBudget(budget)
	return p
}

func (r *RecentContexts) lists() []*contextList {
	if r == nil {
		return nil
	}
	return []*contextList{&r.trusted, &r.public}
}

func (r *RecentContexts) listOf(from Origin) *contextList {
	if from.ClientToken {
		return &r.public
	}
	return &r.trusted
}

// Saw is Record for an unknown application.
func (r *RecentContexts) Saw(c *evaluator.Context) { r.Record(Origin{}, c) }

// Record samples a context that an application evaluated here. It retains no reference to its arguments.
func (r *RecentContexts) Record(from Origin, c *evaluator.Context) {
	if r == nil || r.reportedOnly {
		return
	}
	l := r.listOf(from)
	if l.left.Load() <= 0 {
		return
	}
	switch left := l.left.Add(-1); {
	case left < 0:
		return
	case left == 0:
		time.AfterFunc(sampleWindow, func() { l.left.Store(samplesPerWindow) })
	}
	if l.mu.TryLock() {
		defer l.mu.Unlock()
		l.remember(from, c)
	}
}

// remember stores the latest context of a user, evicting the least recently seen users if necessary. The caller holds l.mu.
func (l *contextList) remember(from Origin, c *evaluator.Context) {
	from.Application = counter.Clip(from.Application, maxApplicationBytes)
	l.text = c.AppendCanonical(l.text[:0])
	if len(l.text) > maxContextBytes {
		l.skippedAt = time.Now()
		return
	}
	user := c.TargetingKey
	if user == "" {
		user = string(l.text)
	}
	e, again := l.at[user]
	if again {
		l.last.MoveToBack(e)
		l.used -= e.Value.(*RecentContext).size()
	} else {
		if !l.expiryScheduled {
			l.expiryScheduled = true
			time.AfterFunc(contextTTL, l.expire)
		}
		e = l.last.PushBack(&RecentContext{User: strings.Clone(user)}) // the key may point into a pooled request buffer
		l.at[e.Value.(*RecentContext).User] = e
	}
	k := e.Value.(*RecentContext)
	k.Seen = time.Now().UnixNano()
	if k.Origin != from {
		k.Origin = Origin{strings.Clone(from.Application), from.ClientToken}
	}
	if !bytes.Equal(k.JSON, l.text) {
		k.JSON = bytes.Clone(l.text)
	}
	l.used += k.size()
	l.evict()
}

// evict removes the oldest entries until the count and size are within their limits.
func (l *contextList) evict() {
	for l.last.Len() > MaxContexts || l.used > l.budget {
		l.forget(l.last.Front())
	}
}

func (l *contextList) forget(e *list.Element) *RecentContext {
	k := l.last.Remove(e).(*RecentContext)
	l.used -= k.size()
	delete(l.at, k.User)
	return k
}

// expire removes expired entries and schedules itself for the next expiry.
func (l *contextList) expire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for e := l.last.Front(); e != nil; e = l.last.Front() {
		if rest := contextTTL - time.Since(time.Unix(0, e.Value.(*RecentContext).Seen)); rest > 0 {
			time.AfterFunc(max(rest, time.Second), l.expire)
			return
		}
		l.forget(e)
	}
	l.expiryScheduled = false
}

// setBudget changes the memory budget, evicting entries if necessary. Each list gets half.
func (r *RecentContexts) setBudget(budget int) {
	for _, l := range r.lists() {
		l.mu.Lock()
		l.budget = budget / 2
		l.evict()
		l.mu.Unlock()
	}
}

// Recent returns the recorded contexts, most recent first and those of client tokens last. skipped reports whether a context was invalid or
// too large within the last hour.
func (r *RecentContexts) Recent() (contexts []RecentContext, skipped bool) {
	for _, l := range r.lists() {
		l.mu.Lock()
		for e := l.last.Back(); e != nil; e = e.Prev() {
			contexts = append(contexts, *e.Value.(*RecentContext))
		}
		skipped = skipped || time.Since(l.skippedAt) < contextTTL
		l.mu.Unlock()
	}
	return contexts, skipped
}

// Contexts returns the JSON of the contexts that Recent returns. The caller must not modify them.
func (r *RecentContexts) Contexts() (all [][]byte) {
	contexts, _ := r.Recent()
	for _, c := range contexts {
		all = append(all, c.JSON)
	}
	return all
}
