package evidence

import (
	"iter"
	"slices"
	"sort"

	"github.com/hoistflags/hoist/fsm/model"
)

// Limits on the events of one write that are examined.
const (
	maxWriteEvents = 4096
	// leadingDefinitions suffices to find the request of a write, whose events precede those of the definitions that it changes.
	leadingDefinitions = 2
)

// write indexes the events that one log entry has in one environment. An apply can have thousands, and each of them needs the others.
type write struct {
	revision            uint64
	tenant, environment string
	maxDefinitions      int                     // the events after that many changed definitions were not examined
	items               map[string]*model.Audit // the first event of each flag and segment, by target
	others              []*model.Audit          // the remaining events, oldest first
}

// writeOf returns the write that an event belongs to, up to at least a number of changed definitions.
func (r *Reader) writeOf(event *model.Audit, maxDefinitions int) *write {
	for _, w := range r.writes {
		if w.includes(event) && w.maxDefinitions >= maxDefinitions {
			return w
		}
	}
	w := &write{revision: event.Index, tenant: event.Tenant, environment: event.Environment, maxDefinitions: maxWriteEvents,
		items: map[string]*model.Audit{}}
	examined, definitions := 0, 0
	for e := range r.eventsOfWrite(event) {
		switch {
		case !w.includes(e):
		case !isItem(e):
			w.others = append(w.others, new(*e))
		case w.items[e.Target] == nil:
			w.items[e.Target] = new(*e)
			if e.Before != e.After {
				definitions++
			}
		}
		examined++
		if examined == maxWriteEvents || definitions == maxDefinitions {
			w.maxDefinitions = maxDefinitions
			break
		}
	}
	const keptWrites = 4 // that of an event, and those that caused it
	r.writes = append([]*write{w}, r.writes[:min(len(r.writes), keptWrites-1)]...)
	return w
}

// isInLargeWrite reports whether the write of an event has changed many definitions.
func (r *Reader) isInLargeWrite(event *model.Audit) bool {
	const many = 16
	return len(r.writeOf(event, many).items) >= many
}

func (w *write) includes(event *model.Audit) bool {
	return event.Index == w.revision && event.Tenant == w.tenant && event.Environment == w.environment
}

// eventsOfWrite yields all events with the revision of an event, oldest first.
func (r *Reader) eventsOfWrite(event *model.Audit) iter.Seq[*model.Audit] {
	isInWrite := func(seq uint64) bool {
		w := r.read(seq, 1)
		return w != nil && w.Index == event.Index
	}
	return func(yield func(*model.Audit) bool) {
		distance := uint64(1)
		for distance < event.Seq && isInWrite(event.Seq-distance) {
			distance *= 2
		}
		outside := event.Seq - min(distance, event.Seq)
		first := outside + uint64(sort.Search(int(event.Seq-outside), func(i int) bool { return isInWrite(outside + uint64(i)) }))
		for seq := first; ; seq++ {
			count := min(int(seq-first)+1, readAhead) // most callers need only the first events, which can be large
			if w := r.read(seq, count); w == nil || w.Index != event.Index || !yield(&w.Audit) {
				return
			}
		}
	}
}

// findRequestEvent returns the first accepted event of a change request, a promotion or a review in the same write, or nil.
func (r *Reader) findRequestEvent(event *model.Audit, accept func(*model.Audit) bool) *model.Audit {
	return r.writeOf(event, leadingDefinitions).find(accept)
}

// find returns the first event that is accepted, or nil. It skips the events of flags and segments.
func (w *write) find(accept func(*model.Audit) bool) *model.Audit {
	if at := slices.IndexFunc(w.others, accept); at >= 0 {
		return w.others[at]
	}
	return nil
}
