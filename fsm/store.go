package fsm

import (
	"context"
	"errors"
	"io"
	"maps"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/model"
)

// Store owns the current state. It has one writer: Apply and Load must not run concurrently. Readers never lock. Evaluations read a
// per-environment pointer in live instead of the state.
type Store struct {
	current             atomic.Pointer[publishedState]
	live                atomic.Pointer[map[model.Scope]*evaluator.Live]
	deletedEnvironments map[model.Scope]*evaluator.Live // pointers of deleted environments; used only by the writer
}

// publishedState is a published state with a channel that is closed when the state is replaced. They form a linked list for Trail.
type publishedState struct {
	state    *State
	replaced chan struct{}
	next     *publishedState // set before replaced is closed
}

// NewStore returns a store with the initial state: the tenant "default" with dev, staging and production, and no epoch.
func NewStore() *Store {
	s := &Store{deletedEnvironments: map[model.Scope]*evaluator.Live{}}
	s.live.Store(&map[model.Scope]*evaluator.Live{})
	state := freshState()
	s.publishLive(state)
	s.current.Store(&publishedState{state: state, replaced: make(chan struct{})})
	return s
}

// State returns the current state, with one atomic load.
func (s *Store) State() *State { return s.current.Load().state }

// Live returns what an environment serves; the pointer stays the same for the life of the store.
func (s *Store) Live(tenant, env string) (*evaluator.Live, bool) {
	l, ok := (*s.live.Load())[model.Scope{Tenant: tenant, Environment: env}]
	return l, ok
}

// Changed returns a channel that is closed at the next publish. To miss no change, call it before State.
func (s *Store) Changed() <-chan struct{} { return s.current.Load().replaced }

// Wait blocks until the applied index is at least revision. If ctx ends first, it returns an *Error of kind BEHIND that wraps the context's
// error and has the current index. If the epoch changes, it returns an *Error of kind RESTORED.
func (s *Store) Wait(ctx context.Context, revision uint64) error {
	epoch := s.State().epoch
	for {
		g := s.current.Load()
		if epoch != "" && g.state.epoch != epoch {
			return withDetail(&model.Error{Kind: model.KindRestored, Op: "wait", Revision: g.state.index},
				"the cluster was restored and has new revision numbers; read again without a minimum revision")
		}
		if g.state.index >= revision {
			return nil
		}
		select {
		case <-g.replaced:
			// A fresh state getting its first epoch is not a restore.
			epoch = g.state.epoch
		case <-ctx.Done():
			index := s.State().index
			return withDetail(&model.Error{Kind: model.KindBehind, Op: "wait", Revision: index, Err: ctx.Err()},
				textf("this server has applied revision %d, %d was asked for; try again or ask another server", index, revision))
		}
	}
}

// Apply applies entries in order and publishes once: first the live pointers, then the state, then the wake-ups. Entries at or below the
// applied index are ignored and get a zero Outcome. After an *UnsupportedEntryError, that entry and all later ones report it, and the
// process must exit.
func (s *Store) Apply(entries []Entry) []Outcome {
	outcomes := make([]Outcome, len(entries))
	old := s.State()
	start := *old
	// newEvents holds only the events of one publish.
	start.audit.newEvents, start.rolloutLog.newEvents = nil, nil
	if len(entries) > 1 {
		// The states between entries are never published, so they can edit their own index pages in place.
		start.indexOwner = &pmap.Owner{}
		start.audit.newEvents = make([]model.Written, 0, len(entries)) // most entries write one event
	}
	state := &start
	var fatal *model.UnsupportedEntryError
	for i, e := range entries {
		if fatal == nil && e.Index <= state.index {
			continue
		}
		if fatal == nil {
			state, outcomes[i] = apply(state, e)
			errors.As(outcomes[i].Err, &fatal)
		}
		if fatal != nil {
			outcomes[i] = Outcome{Err: fatal}
		}
	}
	// Nothing was applied: all entries were duplicates, or the first new one was fatal.
	if state == &start {
		return outcomes
	}
	state.requests.endBatch() // the state is not published yet
	state.indexOwner = nil
	s.publish(old, state)
	if len(state.audit.newEvents) >= largeWriteEvents {
		// Trail readers get the events from the state just published. Publish it again without them, so that the current state does not pin
		// their memory.
		quiet := *state
		quiet.audit.newEvents, quiet.rolloutLog.newEvents = nil, nil
		s.publish(state, &quiet)
	}
	return outcomes
}

// largeWriteEvents is the number of audit events from which a write counts as large.
const largeWriteEvents = 256

// Load atomically replaces the state with a snapshot and wakes all waiters. On error the old state remains.
func (s *Store) Load(r io.Reader) error { return s.load(r, false) }

// LoadIgnoringHash is Load for a snapshot whose records do not match the hash in its header, because a defect missed an update of that
// hash. The loaded state has the hash of the records. It is only for a recovery: other servers would have another hash.
func (s *Store) LoadIgnoringHash(r io.Reader) error { return s.load(r, true) }

func (s *Store) load(r io.Reader, ignoreHash bool) error {
	state, err := loadSnapshot(r, ignoreHash)
	if err != nil {
		return err
	}
	s.publish(s.State(), state)
	return nil
}

// publish makes a state current. It updates the live pointers, then the state, and then wakes waiters, so a waiter sees both.
func (s *Store) publish(old, state *State) {
	if old == state {
		return
	}
	s.publishLive(state)
	next := &publishedState{state: state, replaced: make(chan struct{})}
	previous := s.current.Swap(next)
	previous.next = next
	close(previous.replaced)
}

// publishLive updates the live pointer of each changed environment. The pointer of a deleted environment serves an empty snapshot. It is
// kept for its holders, in case the environment is recreated.
func (s *Store) publishLive(state *State) {
	live := *s.live.Load()
	if added := s.newLivePointers(live, state); len(added) > 0 {
		live = maps.Clone(live)
		maps.Copy(live, added)
		s.live.Store(&live)
	}
	environments := 0
	for _, t := range state.tenantList {
		environments += len(t.environments)
		for _, e := range t.environments {
			if l := live[model.Scope{Tenant: t.key, Environment: e.key}]; l.Snapshot() != e.snapshot {
				l.Publish(e.snapshot)
			}
		}
	}
	if environments == len(live) {
		return
	}
	left := maps.Clone(live)
	for scope, l := range live {
		if _, ok := state.Environment(scope.Tenant, scope.Environment); !ok {
			gone := Environment{snapshot: evaluator.EmptySnapshot(state.epoch)}
			gone.resetSnapshot(state.index, state.now)
			l.Publish(gone.snapshot)
			s.deletedEnvironments[scope] = l
			delete(left, scope)
		}
	}
	s.live.Store(&left)
}

// newLivePointers returns live pointers for the environments that have none.
func (s *Store) newLivePointers(live map[model.Scope]*evaluator.Live, state *State) map[model.Scope]*evaluator.Live {
	added := map[model.Scope]*evaluator.Live{}
	for _, t := range state.tenantList {
		for _, e := range t.environments {
			scope := model.Scope{Tenant: t.key, Environment: e.key}
			if _, ok := live[scope]; ok {
				continue
			}
			if again, ok := s.deletedEnvironments[scope]; ok {
				added[scope] = again
				delete(s.deletedEnvironments, scope)
			} else {
				added[scope] = evaluator.NewLive(e.snapshot)
			}
		}
	}
	return added
}

// Trail iterates over every published state in order, for readers that must not skip any. Readers that need only the latest state should
// use Store.Changed. A trail keeps all states that it has not visited in memory.
type Trail struct{ position *publishedState }

// Trail returns a trail that starts at the current state.
func (s *Store) Trail() *Trail { return &Trail{s.current.Load()} }

// State returns the state at the trail's position.
func (t *Trail) State() *State { return t.position.state }

// Moved returns a channel that is closed once there is a state after the trail's position.
func (t *Trail) Moved() <-chan struct{} { return t.position.replaced }

// Advance advances to the next state if it has been published. It does not block.
func (t *Trail) Advance() (*State, bool) {
	select {
	case <-t.position.replaced:
		t.position = t.position.next
		return t.position.state, true
	default:
		return nil, false
	}
}
