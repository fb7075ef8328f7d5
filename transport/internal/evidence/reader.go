package evidence

import (
	"iter"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/history"
)

// Reader finds the events that belong to an audit event. It serves one query, and is not safe for concurrent use.
//
// The first error of the archive is kept, and ends all reading. The exported methods return it.
type Reader struct {
	state *fsm.State
	log   *history.Log
	err   error

	events      map[uint64]*model.Written // by sequence number
	records     map[string][]byte         // whole definitions, by digest
	cachedBytes int                       // of events and records
	writes      []*write                  // the last results of writeOf
	requests    map[string]*request       // by target
	flags       map[scopedTarget]string   // the flags of rollouts and experiments

	lastDescribed uint64 // the event of the last call of Of
	readsInOrder  bool   // that event directly follows the one of the call before
}

type scopedTarget struct{ tenant, environment, target string }

func scopedTargetOf(event *model.Audit) scopedTarget {
	return scopedTarget{event.Tenant, event.Environment, event.Target}
}

const (
	maxCachedBytes = 8 << 20
	eventOverhead  = 512 // approximate size of an event without its attachments
	readAhead      = 32
)

// NewReader returns a reader of the events up to the head of a state. archive may be nil.
func NewReader(state *fsm.State, archive history.Archive) (*Reader, error) {
	log, err := history.OpenLog(state, archive)
	return &Reader{
		state: state, log: log, events: map[uint64]*model.Written{}, records: map[string][]byte{},
		requests: map[string]*request{}, flags: map[scopedTarget]string{},
	}, err
}

// reserve empties the caches if they have no capacity for more bytes.
func (r *Reader) reserve(bytes int) {
	r.cachedBytes += bytes
	if r.cachedBytes > maxCachedBytes {
		clear(r.events)
		clear(r.records)
		r.cachedBytes = bytes
	}
}

// eventAt returns the event with a sequence number, or nil if the log does not have it.
func (r *Reader) eventAt(seq uint64) *model.Written { return r.read(seq, readAhead) }

// read is eventAt. If the event is not cached, it reads count events.
func (r *Reader) read(seq uint64, count int) *model.Written {
	if head, _ := r.state.AuditHead(); r.events[seq] != nil || seq == 0 || seq > head || r.err != nil {
		return r.events[seq]
	}
	var events []model.Written
	events, r.err = r.log.Read(seq-1, count)
	bytes := 0
	for i := range events {
		bytes += eventOverhead + len(events[i].Record) + len(events[i].Overrides)
	}
	r.reserve(bytes)
	for i := range events {
		r.events[events[i].Seq] = &events[i]
	}
	return r.events[seq]
}

// find yields the matching events that precede the event before, newest first. A before of 0 starts at the newest event.
func (r *Reader) find(filter model.AuditFilter, before uint64) iter.Seq[*model.Written] {
	firstPage, maxPage := 1, 256
	switch kind, _ := targetOf(&model.Audit{Target: filter.Target}); kind {
	case model.ObjectSegment:
		maxPage = 1 // one version can be many megabytes
	case model.ObjectChange:
		firstPage = 16 // all its events are needed, and each search visits every file of the archive
	default:
	}
	return func(yield func(*model.Written) bool) {
		for size, before := firstPage, before; r.err == nil; size = min(4*size, maxPage) {
			var page []model.Written
			page, r.err = r.log.Find(filter, before, size)
			for i := range page {
				if before = page[i].Seq; !yield(&page[i]) {
					return
				}
			}
			if len(page) < size {
				return
			}
		}
	}
}

// eventsOf returns the filter for the events of a target in the environment of an event.
func eventsOf(event *model.Audit, target string) model.AuditFilter {
	return model.AuditFilter{Tenant: event.Tenant, Environment: event.Environment, Target: target}
}

// findLatest returns the newest event of a target that precedes an event and has one of the verbs, or nil.
func (r *Reader) findLatest(event *model.Audit, target string, verbs ...string) (latest *model.Audit) {
	filter := eventsOf(event, target)
	for _, filter.Verb = range verbs {
		for w := range r.find(filter, event.Seq) {
			if latest == nil || w.Seq > latest.Seq {
				latest = &w.Audit
			}
			break
		}
	}
	return latest
}
