package usage

import (
	"cmp"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/counter"
)

// idleTally is how long an application keeps its tally, and its place within the limit, after its last use.
const idleTally = 10 * time.Minute

// Meter counts the evaluations that a server or edge performs in one environment. It is safe for concurrent use. The zero value is ready
// to use, and a nil Meter records nothing.
type Meter struct {
	tallies atomic.Pointer[tallies] // copy-on-write
	mu      sync.Mutex              // serializes updates of tallies

	draining sync.Mutex // guards retired and tally.lastActiveAt; a query waits for a drain in progress
	retired  []*tally   // removed by the last drain; a request may still hold one
}

type tallies struct {
	server, client map[string]*tally // by application name
}

func (t *tallies) of(clientToken bool) map[string]*tally {
	switch {
	case t == nil:
		return nil
	case clientToken:
		return t.client
	}
	return t.server
}

// tally counts for one application. It must not be kept beyond a request.
type tally struct {
	counter.Counter
	application  Application
	requests     atomic.Uint64
	subscribed   atomic.Bool
	lastActiveAt time.Time

	withErrorReports flagSet
}

// HeaderApplication is the request header in which a caller names its application.
const HeaderApplication = "Hoist-Application"

// ApplicationOf returns the application of a request: its ChosenName, or else the name of its token. token is nil if authentication is
// disabled. The name may point into the request's buffer.
func ApplicationOf(token *fsm.Token, h http.Header) Application {
	var a Application
	if token != nil {
		a = Application{cmp.Or(token.Name, token.ID), token.Kind == model.TokenClient}
	}
	a.Name = EscapeName(cmp.Or(ChosenName(token, h), a.Name))
	return a
}

// ChosenName returns the application name in the header of a request, or "". A client token is public, so its requests cannot choose a
// name. The name may point into the request's buffer.
func ChosenName(token *fsm.Token, h http.Header) string {
	if named := h[HeaderApplication]; len(named) > 0 && (token == nil || token.Kind != model.TokenClient) {
		return named[0]
	}
	return ""
}

// EscapeName quotes an application name that could be taken for a built-in label: "(other)", "(unnamed)" or "NAME [client token]". It is
// idempotent, and does not allocate for other names.
func EscapeName(name string) string {
	if !strings.HasPrefix(name, `"`) && (strings.HasPrefix(strings.TrimSpace(name), "(") || strings.Contains(name, "[client")) {
		return `"` + name + `"`
	}
	return name
}

// Evaluated counts an evaluation that served a variant, which is empty if it served none. Like the methods below, it retains none of its
// arguments. It takes no lock and does not allocate if the application has evaluated the variant recently.
func (m *Meter) Evaluated(a Application, flag *evaluator.Compiled, variant string, about *evaluator.Context) {
	if m != nil {
		m.tallyOf(a).Evaluated(flag, variant, about)
	}
}

// NotFound counts an evaluation that failed because the application cannot see the flag, which is nil if it does not exist. An archived
// flag is still in use. A flag that is hidden from a client token is not, or anyone could make it appear to be.
func (m *Meter) NotFound(a Application, key string, flag *evaluator.Compiled, about *evaluator.Context) {
	switch {
	case m == nil:
	case flag != nil && (!a.ClientToken || flag.ClientVisible()):
		m.tallyOf(a).Evaluated(flag, "", about)
	default:
		m.tallyOf(a).Unknown(key, about)
	}
}

// Add counts n evaluations that the application performed itself. The key need not exist.
func (m *Meter) Add(a Application, key, variant string, n uint64) {
	if m != nil && n > 0 && key != bulkKey {
		m.tallyOf(a).Add(key, variant, n)
	}
}

// Bulk counts a read of all flags that a token receives. It does not count for each flag, which would make every flag appear to be in use.
// scopeTag is the ScopeTag of the token. about may be nil.
func (m *Meter) Bulk(a Application, read BulkRead, scopeTag string, about *evaluator.Context) {
	if m == nil {
		return
	}
	t := m.tallyOf(a)
	switch {
	case read == Request && scopeTag == "":
		t.requests.Add(1)
	case read == Subscription && scopeTag == "":
		if !t.subscribed.Load() {
			t.subscribed.Store(true)
		}
	default:
		t.Add(bulkKey, string(read)+scopeTag, 1)
	}
	if about != nil {
		t.Context(about)
	}
}

// CountBulk is Meter.Bulk for the counter of a subscription.
func CountBulk(c *counter.Counter, about *evaluator.Context) {
	c.Add(bulkKey, variantRequest, 1)
	c.Context(about)
}

func (m *Meter) tallyOf(a Application) *tally {
	a.Name = a.Name[:min(len(a.Name), maxName)]
	known := m.tallies.Load().of(a.ClientToken)
	if t := known[a.Name]; t != nil {
		return t
	}
	if len(known) >= a.limits().applications {
		a.Name = other
		if known[other] != nil {
			return known[other]
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.tallies.Load().of(a.ClientToken)[a.Name]; t != nil {
		return t
	}
	t := &tally{application: Application{strings.Clone(a.Name), a.ClientToken}, lastActiveAt: time.Now()}
	next := m.cloneTallies()
	next.of(a.ClientToken)[t.application.Name] = t
	m.tallies.Store(next)
	return t
}

func (m *Meter) cloneTallies() *tallies {
	next := &tallies{map[string]*tally{}, map[string]*tally{}}
	maps.Copy(next.server, m.tallies.Load().of(false))
	maps.Copy(next.client, m.tallies.Load().of(true))
	return next
}

// drain passes everything that was counted since the last call to add, and frees idle applications.
func (m *Meter) drain(add func(*hoistv1.ApplicationUsage)) {
	m.draining.Lock()
	defer m.draining.Unlock()
	for _, t := range m.retired {
		t.drain(add)
	}
	m.retired = nil
	for _, clientToken := range []bool{false, true} {
		for _, t := range m.tallies.Load().of(clientToken) {
			if t.drain(add); time.Since(t.lastActiveAt) >= idleTally {
				m.retired = append(m.retired, t)
			}
		}
	}
	if len(m.retired) == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	next := m.cloneTallies()
	for _, t := range m.retired {
		delete(next.of(t.application.ClientToken), t.application.Name)
	}
	m.tallies.Store(next)
}

func (t *tally) drain(add func(*hoistv1.ApplicationUsage)) {
	emit := func(u *hoistv1.ApplicationUsage) {
		u.Application, u.ClientToken, t.lastActiveAt = cmp.Or(t.application.Name, unnamed), t.application.ClientToken, time.Now()
		add(u)
	}
	for more := true; more; {
		var u *hoistv1.ApplicationUsage
		if u, more = t.Take(); u != nil {
			emit(u)
		}
	}
	var bulk []*hoistv1.VariantCount
	if n := t.requests.Swap(0); n > 0 {
		bulk = append(bulk, &hoistv1.VariantCount{Flag: bulkKey, Variant: variantRequest, Count: n})
	}
	if t.subscribed.Swap(false) {
		bulk = append(bulk, &hoistv1.VariantCount{Flag: bulkKey, Variant: variantSubscription})
	}
	if flags := t.withErrorReports.take(); len(bulk)+len(flags) > 0 {
		emit(&hoistv1.ApplicationUsage{Counts: bulk, FlagsWithErrorReports: flags})
	}
}
