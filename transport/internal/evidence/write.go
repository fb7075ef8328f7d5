package evidence

import (
	"iter"
	"sort"

	"github.com/hoistflags/hoist/fsm/model"
)

// maxWriteEvents limits the events of one write that are examined. Those of its request, rollouts and guards come first.
const maxWriteEvents = 4096

// write indexes the events that one log entry has in one environment. An apply can have thousands, and each of them needs the others.
type write struct {
	revision            uint64
	tenant, environment string
	items               map[string]*model.Audit // the first event of each flag and segment, by target
	others              []*model.Audit          // the remaining events, oldest first
}

// writeOf returns the write that an event belongs to.
func (r *Reader) writeOf(event *model.Audit) *write {
	if r.write != nil && r.write.includes(event) {
		return r.write
	}
	w := &write{revision: event.Index, tenant: event.Tenant, environment: event.Environment, items: map[string]*model.Audit{}}
	examined := 0
	for e := range r.eventsOfWrite(event) {
		switch {
		case !w.includes(e):
		case !isItem(e):
			w.others = append(w.others, new(*e))
		case w.items[e.Target] == nil:
			w.items[e.Target] = new(*e)
		}
		examined++
		if examined == maxWriteEvents {
			break
		}
	}
	r.write = w
	return w
}

func (w *write) includes(event *model.Audit) bool {
	return event.Index == w.revision && event.Tenant == w.tenant && event.Environment == w.environment
}

// eventsOfWrite yields all events with the revision of an event, oldest first.
func (r *Reader) eventsOfWrite(event *model.Audit) iter.Seq[*model.Audit] {
	isInWrite := func(seq uint64) bool {
		w := r.eventAt(seq)
		return w != nil && w.Index == event.Index
	}
	return func(yield func(*model.Audit) bool) {
		distance := uint64(1)
		for distance < event.Seq && isInWrite(event.Seq-distance) {
			distance *= 2
		}
		outside := event.Seq - min(distance, event.Seq)
		first := outside + uint64(sort.Search(int(event.Seq-outside), func(i int) bool { return isInWrite(outside + uint64(i)) }))
		for seq := first; isInWrite(seq); seq++ {
			if !yield(&r.eventAt(seq).Audit) {
				return
			}
		}
	}
}

// findInWrite returns the first event of the same write that is accepted, or nil. It skips the events of flags and segments.
func (r *Reader) findInWrite(event *model.Audit, accept func(*model.Audit) bool) *model.Audit {
	for _, w := range r.writeOf(event).others {
		if accept(w) {
			return w
		}
	}
	return nil
}
