package usage

import (
	"context"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Limits of the batches that an edge sends.
const (
	batchBytes  = 384 << 10 // of the applications; the last record may exceed it
	maxIncludes = 2000
)

// Relay aggregates the usage of one environment on an edge until it is sent upstream. It keeps the names of applications, has the same
// limits as an hour on a server, and stores nothing on disk. It is safe for concurrent use.
type Relay struct {
	live    *evaluator.Live
	forward func(context.Context, *hoistv1.UsageBatch) error
	meter   Meter

	mu       sync.Mutex // guards the fields below
	pending  *block
	sending  *block // the rest of an earlier pending block that did not fit into one batch
	sessions sessions
	includes map[uint64]*hoistv1.UsageBatchId // the newest aggregated batch, by session
}

// NewRelay returns the relay of an environment. forward sends a batch upstream unchanged.
func NewRelay(live *evaluator.Live, forward func(context.Context, *hoistv1.UsageBatch) error) *Relay {
	return &Relay{live: live, forward: forward, pending: newBlock(0, 0, 0), includes: map[uint64]*hoistv1.UsageBatchId{}}
}

// Relays is the Sink of an edge. It must have a Relay for every environment that the edge serves.
type Relays map[model.Scope]*Relay

// Meter implements Sink.
func (relays Relays) Meter(scope model.Scope) *Meter { return &relays[scope].meter }

// Forget implements Sink. An edge's environments are fixed.
func (Relays) Forget(model.Scope) {}

// Accept implements Sink. Only the servers can find out whether a retry was counted elsewhere, so the edge forwards it.
func (relays Relays) Accept(ctx context.Context, scope model.Scope, batch *hoistv1.UsageBatch) error {
	r := relays[scope]
	if r.aggregate(scope, batch) {
		return nil
	}
	if r.forward(ctx, batch) != nil {
		return retryLater("the upstream of this edge cannot accept usage now")
	}
	return nil
}

// aggregate adds a batch to the pending usage, unless it is a duplicate. It returns false for a retry that it does not recognize.
func (r *Relay) aggregate(scope model.Scope, batch *hoistv1.UsageBatch) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if batch.GetId() != nil {
		id := idOf(scope, batch.GetId())
		if r.sessions.isCounted(id) {
			return true
		}
		if batch.GetRetry() {
			r.sessions.claim(id, batch.GetAgeMs())
			return false
		}
		if r.sessions.isSuperseded(id, batch.GetAgeMs()) { // its retry overtook it
			return true
		}
		r.include(scope, batch.GetId())
		for _, included := range batch.GetIncludes() {
			r.include(scope, included)
		}
	}
	for _, u := range batch.GetApplications() {
		r.add(u)
	}
	return true
}

func (r *Relay) include(scope model.Scope, message *hoistv1.UsageBatchId) {
	id := idOf(scope, message)
	r.sessions.markCounted(id)
	if len(message.GetSession()) <= maxName && (len(r.includes) < sessionGeneration || r.includes[id.Session] != nil) {
		r.includes[id.Session] = message
	}
}

// add counts into the pending block. The caller holds r.mu.
func (r *Relay) add(u *hoistv1.ApplicationUsage) {
	snapshot := r.live.Snapshot()
	r.pending.addReport(u, func(key string) (uint64, bool) {
		_, _, ok := snapshot.Flag(key)
		return 0, ok
	}, 0)
}

// Take removes and returns the next batch to send, without an ID, or nil if there is nothing to send. more reports whether usage may
// remain that was pending at the time of the call.
func (r *Relay) Take() (batch *hoistv1.UsageBatch, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	continued := r.sending != nil
	if !continued {
		r.meter.drain(r.add)
		r.sending, r.pending = r.pending, newBlock(0, 0, 0)
	}
	batch = &hoistv1.UsageBatch{Applications: r.sending.takeReports()}
	size := 0
	for session, id := range r.includes {
		if size += proto.Size(id); len(batch.Includes) == maxIncludes || size > batchBytes/4 {
			break
		}
		batch.Includes = append(batch.Includes, id)
		delete(r.includes, session)
	}
	if more = continued || len(r.sending.records)+len(r.includes) > 0; len(r.sending.records) == 0 {
		r.sending = nil
	}
	if len(batch.Applications)+len(batch.Includes) == 0 {
		return nil, false
	}
	return batch, more
}

// takeReports removes about batchBytes of records from a block without slots, and returns them in the format that addReport reads.
func (b *block) takeReports() (reports []*hoistv1.ApplicationUsage) {
	byApplication := map[uint16]*hoistv1.ApplicationUsage{}
	size := 0
	for key, r := range b.records {
		if size >= batchBytes {
			break
		}
		delete(b.records, key)
		for _, c := range r.cells {
			u := byApplication[c.application]
			if u == nil {
				a := b.applications[c.application]
				u = &hoistv1.ApplicationUsage{Application: a.Name, ClientToken: a.ClientToken}
				byApplication[c.application], reports, size = u, append(reports, u), size+len(a.Name)
			}
			name := r.variants[c.variant].name
			size += appendCell(u, key, name, c) * (len(key.name) + len(name) + 16)
		}
	}
	// addReport derives the kind of a truncation from the kind of token.
	if b.truncated[kindFlag] {
		reports = append(reports, &hoistv1.ApplicationUsage{DroppedEvaluations: 1})
	}
	if b.truncated[kindUnknown] {
		reports = append(reports, &hoistv1.ApplicationUsage{DroppedEvaluations: 1, ClientToken: true})
	}
	if b.truncated[kindAttribute] {
		reports = append(reports, &hoistv1.ApplicationUsage{AttributesTruncated: true})
	}
	b.truncated = [kinds]bool{}
	return reports
}

// appendCell adds a cell to a report and returns the number of entries that this took.
func appendCell(u *hoistv1.ApplicationUsage, key recordKey, variantName string, c cell) (entries int) {
	switch {
	case key.kind == kindBulk && key.name != bulkKey:
		u.FlagsWithErrorReports = append(u.FlagsWithErrorReports, key.name)
	case key.kind == kindUnknown:
		u.UnknownKeys = append(u.UnknownKeys, &hoistv1.UnknownKeyCount{Key: key.name, Count: c.count})
	case key.kind == kindAttribute:
		u.Attributes = append(u.Attributes, &hoistv1.ContextAttribute{Name: key.name, Types: []string{variantName}})
	default:
		u.Counts = append(u.Counts, &hoistv1.VariantCount{Flag: key.name, Variant: variantName, Count: c.count})
		if c.uncounted && c.count > 0 {
			u.Counts = append(u.Counts, &hoistv1.VariantCount{Flag: key.name, Variant: variantName})
			return 2
		}
	}
	return 1
}
