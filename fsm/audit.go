package fsm

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// maxAuditEvents is the number of audit events kept in the state. Older events exist only in archives, where the hash chain proves that
// they are complete.
const maxAuditEvents = 8192

// auditTail holds the head of the hash chain and the newest audit events. rows is only appended to and trimmed at the front, so states
// share it.
type auditTail struct {
	seq           uint64 // sequence number of the newest event, starting at 1
	head          digest // hash of the newest event, to which the next one is chained
	events        []model.Audit
	previousHash  digest          // hash of the event before rows[0]
	capacity      int             // number of events to keep; 0 means maxAuditEvents
	skippedEvents int             // reserved events that later ones of the same command would evict; 0 between commands
	newEvents     []model.Written // events written since the previous published state; not saved in snapshots

	attachments     []auditAttachment // of the events in rows; shared like rows, but not saved in snapshots
	unhashedChanges []unhashedChanges // not saved in snapshots
}

func (a *auditTail) append(row model.Audit) { a.write(&row, nil) }

// write assigns the event its sequence number and chained hash, and stores it. record is the definition that the event wrote. It is passed
// to archivers through newEvents, and is not kept in rows.
func (a *auditTail) write(row *model.Audit, record []byte) {
	a.seq++
	row.Seq = a.seq
	a.head = model.Chain(a.head, row)
	row.Hash = a.head.Hex()
	a.newEvents = append(a.newEvents, model.Written{Audit: *row, Record: record})
	if a.skippedEvents > 0 {
		a.skippedEvents, a.previousHash = a.skippedEvents-1, a.head
		return
	}
	a.dropOldest(len(a.events) + 1 - a.maxEvents())
	if len(a.events) == cap(a.events) {
		a.events = slices.Grow(a.events, len(a.events)) // append would add a quarter, and so copy each event four times
	}
	a.events = append(a.events, *row)
}

// reserve allocates capacity for the events of one command. It first drops the old events that these will evict, to avoid copying them.
func (a *auditTail) reserve(rows int) {
	if rows < 2 {
		return // append grows the slice in amortized steps
	}
	a.dropOldest(len(a.events) + rows - a.maxEvents())
	a.skippedEvents = max(rows-a.maxEvents(), 0)
	a.events, a.newEvents = slices.Grow(a.events, rows-a.skippedEvents), slices.Grow(a.newEvents, rows)
}

func (a *auditTail) maxEvents() int { return cmp.Or(a.capacity, maxAuditEvents) }

// dropOldest drops up to the given number of oldest events.
func (a *auditTail) dropOldest(rows int) {
	if rows = min(rows, len(a.events)); rows > 0 {
		a.previousHash = mustDigest(a.events[rows-1].Hash)
		a.events = a.events[rows:]
	}
}

// mustDigest parses a hash that the state machine itself wrote, and panics if it is invalid.
func mustDigest(text string) digest {
	d, err := parseDigest(text)
	if err != nil {
		panic("fsm: invalid hash in an audit event: " + err.Error())
	}
	return d
}

// auditLog provides read access to the audit events in the state.
type auditLog struct{ audit auditTail }

// Audit returns up to limit audit events with Seq > after, oldest first. The state holds only the newest 8,192.
func (a *auditLog) Audit(after uint64, limit int) []model.Audit {
	return a.audit.eventsAfter(after, limit)
}

func (a *auditTail) eventsAfter(after uint64, limit int) []model.Audit {
	rows := a.events
	from, _ := slices.BinarySearchFunc(rows, after+1, func(r model.Audit, seq uint64) int {
		if r.Seq < seq {
			return -1
		}
		return 1
	})
	rows = rows[from:]
	return slices.Clone(rows[:min(max(limit, 0), len(rows))])
}

// UnchangedSince reports whether an environment has not changed after a revision. An empty environment key means the whole tenant. It
// returns false if the audit events in the state do not reach back that far.
func (a *auditLog) UnchangedSince(tenant, environment string, revision uint64) bool {
	rows := a.audit.events
	for i := len(rows) - 1; i >= 0 && rows[i].Index > revision; i-- {
		// Older events were dropped, and they may also be newer than the revision.
		if i == 0 && rows[i].Seq > 1 {
			return false
		}
		if rows[i].Tenant == tenant && (environment == "" || rows[i].Environment == "" || rows[i].Environment == environment) {
			return false
		}
	}
	return true
}

// NewEvents returns all audit events that Apply wrote since the previous published state, oldest first, without a limit on their number.
// See Store.Trail.
func (a *auditLog) NewEvents() []model.Written { return a.audit.newEvents }

// Written returns up to limit audit events with Seq > after, oldest first, with the definitions that they wrote. Record may be nil for
// a version that has left the history. The state holds only the newest 8,192 events.
func (s *State) Written(after uint64, limit int) []model.Written {
	rows := s.Audit(after, limit)
	out := make([]model.Written, 0, len(rows))
	for _, row := range rows {
		kept := s.audit.attachedTo(row.Seq)
		if kept.record == nil {
			kept.record = s.RecordOf(&row)
		}
		out = append(out, model.Written{Audit: row, Record: kept.record, Overrides: kept.overrides})
	}
	return out
}

// RecordOf returns the definition that an audit event wrote, or nil if the state no longer holds that version.
func (s *State) RecordOf(row *model.Audit) []byte {
	kind, key, _ := strings.Cut(row.Target, "/")
	env, ok := s.Environment(row.Tenant, row.Environment)
	if !ok || row.After == "" || !kindNamed(model.ObjectKind(kind)).isItem {
		return nil
	}
	for _, v := range withBase(env.versions(model.ObjectKind(kind), key)) {
		if v.Revision == row.Index && v.digest.Hex() == row.After {
			return v.Record
		}
	}
	return nil
}

// AuditBefore returns the hash of the audit event that precedes the oldest one in the state.
func (a *auditLog) AuditBefore() string { return a.audit.previousHash.Hex() }

// AuditedAt reports whether the state holds an audit event of the log entry with this revision and leader time.
func (a *auditLog) AuditedAt(revision uint64, at int64) bool { return a.AuditedFor("", revision, at) }

// AuditedFor is AuditedAt for the events of one tenant and of the whole cluster. An empty tenant selects all events.
func (a *auditLog) AuditedFor(tenant string, revision uint64, at int64) bool {
	rows := a.audit.events
	for i := sort.Search(len(rows), func(i int) bool { return rows[i].Index >= revision }); i < len(rows) && rows[i].Index == revision; i++ {
		if tenant == "" || rows[i].Tenant == "" || rows[i].Tenant == tenant {
			return rows[i].At == at
		}
	}
	return false
}

// AuditHead returns the sequence number and hash of the newest audit event.
func (a *auditLog) AuditHead() (seq uint64, hash string) { return a.audit.seq, a.audit.head.Hex() }

// ChainAudit numbers audit events from 1 and chains their hashes as the state machine does. It is for code that builds events without a
// state.
func ChainAudit(rows []model.Written) []model.Written { return ChainAuditAfter(0, "", rows) }

// ChainAuditAfter is like ChainAudit, but continues the chain after the event with the given sequence number and hash.
func ChainAuditAfter(seq uint64, hash string, rows []model.Written) []model.Written {
	tail := auditTail{seq: seq}
	if head, err := parseDigest(hash); err == nil {
		tail.head = head
	}
	for _, w := range rows {
		tail.write(&w.Audit, w.Record)
	}
	return tail.newEvents
}
