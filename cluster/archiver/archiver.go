// Package archiver copies audit events and rollout history from the state to archives on disk. The state keeps only the newest events of
// each log. Every server archives all of them, and fetches those that it missed from its peers.
package archiver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Config connects an archive with its node.
type Config struct {
	DataDir string
	Store   *fsm.Store
	Log     *slog.Logger
	Peers   func() []string // returns the IDs of the servers to fetch from
	// SendRequest sends a request to a peer, which handles it with Respond or EncodeResponse.
	SendRequest func(ctx context.Context, server string, question []byte) ([]byte, error)

	Retention time.Duration    // minimum age of events before they are deleted; 0 keeps them forever
	Now       func() time.Time // the wall clock
}

// Archiver maintains the archive of one log. A single goroutine appends the events of each new state. If the node skipped states by
// installing a snapshot, the missing events come from the current state or from peers.
type Archiver struct {
	Archive *archive.Archive

	cfg    Config
	folder string                 // subdirectory of the data directory; also names the log in messages
	ctx    context.Context        // canceled when the node closes
	read   func() error           // loads the archive, whose methods block until then
	logOf  func(*fsm.State) chain // selects the archived log from a state
	// recordless means that the state keeps these events without their records, so missing events are fetched from peers first.
	recordless bool
	trail      *fsm.Trail      // yields every state since before the node replayed its log
	events     []model.Written // events waiting to be written

	appendErrorLoggedAt time.Time // a full disk fails every fetch, which is logged once a minute

	restored bool                        // a restore began the current epoch, and the archive has not caught up since
	status   atomic.Pointer[epochStatus] // never nil; read by other goroutines
}

// OpenAudit opens the archive of audit events.
func OpenAudit(ctx context.Context, cfg Config) (*Archiver, error) {
	return open(ctx, cfg, &Archiver{folder: "audit", logOf: func(s *fsm.State) chain { return s }})
}

// OpenRollouts opens the archive of rollout history.
func OpenRollouts(ctx context.Context, cfg Config) (*Archiver, error) {
	return open(ctx, cfg, &Archiver{folder: "rollouts", logOf: func(s *fsm.State) chain { return s.RolloutLog() }, recordless: true})
}

// open creates the directory. Run loads the events later, because evaluations do not need them.
func open(ctx context.Context, cfg Config, a *Archiver) (_ *Archiver, err error) {
	a.cfg, a.ctx, a.trail = cfg, ctx, cfg.Store.Trail()
	a.status.Store(&epochStatus{})
	kept, read, err := archive.OpenLater(filepath.Join(cfg.DataDir, a.folder))
	if err != nil {
		return nil, err
	}
	a.Archive, a.read = kept, sync.OnceValue(read)
	return a, nil
}

// chain is the state's view of a hash-chained log: its head and its newest events.
type chain interface {
	AuditHead() (seq uint64, hash string)
	AuditBefore() string
	Audit(after uint64, limit int) []model.Audit
	Written(after uint64, limit int) []model.Written
	NewEvents() []model.Written
}

const (
	batchTime         = 50 * time.Millisecond  // events that arrive within this time are written together
	syncEvery         = time.Second            // the Raft log also holds the events, so they need not be durable immediately
	requestTimeout    = 5 * time.Second        // for one fetch request
	retryEvery        = 2 * time.Second        // between rounds of fetch requests
	stuckAfter        = 3 * time.Second        // Secure gives up after this long without progress
	epochRetry        = 100 * time.Millisecond // retry interval for a peer that is still in another epoch
	giveUpAfter       = 30 * time.Second       // missing events are skipped after retrying this long without progress
	maxResponseEvents = 2000                   // per response
	maxResponseBytes  = 700 << 10              // per response; below peer.MaxFrame
	burst             = 250                    // events written between pauses, which leave CPU for serving requests
	burstPause        = 5 * time.Millisecond   // the pause after each burst
)

// After a large write, the archiver pauses while the write is delivered to subscribers, because a kill that follows it waits in the same
// streams.
const (
	deliveryPerEvent = 10 * time.Microsecond
	maxDeliveryPause = stuckAfter / 3
)

// Run fills the archive until the node is closed. An error means that the existing archive cannot be read.
func (a *Archiver) Run() error {
	if err := a.read(); err != nil {
		return err
	}
	for _, what := range a.Archive.Damaged {
		a.cfg.Log.Error("archived events on disk are corrupt; fetching them again from other servers", "log", a.folder, "what", what)
	}
	a.advance()
	synced, failing := time.Now(), false
	var expiring <-chan time.Time
	if a.cfg.Retention > 0 {
		tick := time.NewTicker(a.expireEvery())
		defer tick.Stop()
		expiring = tick.C
	}
	for {
		err := a.archiveState(a.trail.State())
		if err != nil && !failing && !errors.Is(err, archive.ErrClosed) { // logged once, not twenty times a second
			a.cfg.Log.Error("cannot write events to the archive; retrying", "log", a.folder, "error", err)
		}
		if failing = err != nil; !failing && time.Since(synced) >= syncEvery {
			synced = time.Now()
			if err := a.Archive.Sync(); err != nil {
				a.cfg.Log.Error("cannot sync the archive to disk", "log", a.folder, "error", err)
			}
		}
		a.events = nil // unwritten events can be recovered from the state or from peers
		if !a.waitForWork(expiring) {
			return nil
		}
	}
}

// waitForWork waits for new events or a retention tick. It returns false when the node is closed.
func (a *Archiver) waitForWork(expiring <-chan time.Time) bool {
	select {
	case <-a.trail.Moved():
	case <-expiring:
		a.expire(a.trail.State())
	case <-a.ctx.Done():
		return false
	}
	a.pause(batchTime) // let more events accumulate into one batch
	a.advance()
	return true
}

// advance moves to the newest state and collects the events of all states in between. If a restore began a new epoch, the earlier events
// are written first: afterwards they would no longer continue the chain, and nothing else keeps them.
func (a *Archiver) advance() {
	var newEvents [][]model.Written
	for before := a.trail.State(); ; {
		state, ok := a.trail.Advance()
		if !ok {
			a.collect(newEvents)
			return
		}
		if before.Epoch() != "" && state.Epoch() != before.Epoch() {
			a.collect(newEvents)
			if err := a.archiveState(before); err != nil {
				a.cfg.Log.Error("the audit events before a restore could not be archived", "log", a.folder, "error", err)
			}
			a.events, newEvents, a.restored = nil, nil, true
		}
		if events := a.logOf(state).NewEvents(); len(events) > 0 {
			newEvents = append(newEvents, events)
		}
		before = state
	}
}

// collect adds the events of several states to those waiting to be written.
func (a *Archiver) collect(newEvents [][]model.Written) {
	largest := 0
	for _, events := range newEvents {
		largest = max(largest, len(events))
	}
	if largest > burst {
		a.pause(min(time.Duration(largest)*deliveryPerEvent, maxDeliveryPause))
	}
	if len(a.events) == 0 && len(newEvents) == 1 {
		a.events = newEvents[0] // avoid copying the events of a large write
	} else if len(newEvents) > 0 {
		a.events = slices.Concat(slices.Insert(newEvents, 0, a.events)...)
	}
}

func (a *Archiver) head() uint64 {
	seq, _ := a.Archive.Head()
	return seq
}

// archiveState brings the archive up to date with a state.
func (a *Archiver) archiveState(at *fsm.State) error {
	if at.Epoch() != a.status.Load().epoch {
		if err := a.enterEpoch(at); err != nil {
			return fmt.Errorf("set aside the audit events that a restore replaced: %w", err)
		}
	}
	if err := a.appendMissing(a.logOf(at)); err != nil {
		return err
	}
	if !a.status.Load().complete {
		a.restored = false
		a.status.Store(&epochStatus{epoch: at.Epoch(), complete: true})
	}
	return nil
}

// appendMissing appends the collected events, after filling any gap before them from peers or from the state.
func (a *Archiver) appendMissing(state chain) error {
	if err := a.truncateDiverged(state); err != nil {
		return fmt.Errorf("set aside the audit events that a restore replaced: %w", err)
	}
	events := a.events
	head, _ := state.AuditHead()
	if head == a.head() { // nothing is missing
		return nil
	}
	if len(events) == 0 || events[0].Seq > a.head()+1 { // the node received a snapshot
		a.fetchMissing(state, head)
	}
	if at := indexAfter(events, a.head()); at < len(events) && events[at].Seq == a.head()+1 {
		events = events[at:]
	} else {
		events = a.unarchived(state)
	}
	if len(events) > 0 {
		last := events[len(events)-1]
		if now := state.Audit(last.Seq-1, 1); len(now) == 0 || now[0].Hash != last.Hash { // some were collected before a restore
			events = a.unarchived(state)
		}
	}
	return a.appendThrottled(events)
}

// appendThrottled writes events in bursts with pauses in between. It does not pause while the node is closing.
func (a *Archiver) appendThrottled(events []model.Written) error {
	for len(events) > burst {
		if err := a.Archive.Append(events[:burst]); err != nil {
			return err
		}
		events = events[burst:]
		a.pause(burstPause)
	}
	return a.Archive.Append(events)
}

// pause waits for the given time, or until the node closes.
func (a *Archiver) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-a.ctx.Done():
	}
}

// unarchived returns the events in the state that the archive lacks.
func (a *Archiver) unarchived(state chain) []model.Written {
	return state.Written(a.head(), math.MaxInt)
}

// WaitDurable waits until the events of state are archived and synced. It fails if the archive stalls or the node closes.
func (a *Archiver) WaitDurable(state *fsm.State) error {
	want, _ := a.logOf(state).AuditHead()
	// The head means nothing until the archive has entered the epoch of the store.
	entering := func() bool { return a.status.Load().epoch != a.cfg.Store.State().Epoch() }
	for have, since := a.head(), time.Now(); have < want || entering(); {
		select {
		case <-time.After(batchTime):
		case <-a.ctx.Done():
			return a.ctx.Err()
		}
		if now := a.head(); now != have {
			have, since = now, time.Now()
		} else if time.Since(since) > stuckAfter {
			return fmt.Errorf("the archive %q is stalled at event %d of %d", a.folder, have, want)
		}
	}
	return a.Archive.Sync()
}

// Close writes pending events and closes the archive.
func (a *Archiver) Close() error {
	if err := a.read(); err != nil { // the archive is not loaded yet if startup failed
		return err
	}
	a.advance()
	state := a.logOf(a.trail.State())
	if len(a.events) > 0 && a.events[0].Seq <= a.head()+1 || a.canCatchUpLocally(state) {
		return errors.Join(a.archiveState(a.trail.State()), a.Archive.Close())
	}
	return errors.Join(a.truncateDiverged(state), a.Archive.Close())
}

// Abandon closes the archive without writing pending events. It is for use after the state was discarded.
func (a *Archiver) Abandon() error { return errors.Join(a.read(), a.Archive.Close()) }

// canCatchUpLocally reports whether the state holds the archive's next event, so that no peer is needed.
func (a *Archiver) canCatchUpLocally(state chain) bool {
	next := state.Audit(a.head(), 1)
	return !a.recordless && len(next) > 0 && next[0].Seq == a.head()+1
}

// truncateDiverged sets aside the archived events that are not in the state's history. After a restore, events newer than the backup no
// longer belong to the cluster.
func (a *Archiver) truncateDiverged(state chain) error {
	seq, hash := a.Archive.Head()
	common, err := a.lastCommonEvent(state, seq, hash)
	if err != nil || common == seq {
		return err
	}
	aside, err := a.Archive.TruncateAfter(common)
	if err != nil {
		return err
	}
	a.cfg.Log.Warn("a restore replaced newer data; the events written after its backup are set aside",
		"log", a.folder, "after", common, "up_to", seq, "files", aside)
	return nil
}

// lastCommonEvent returns the newest event that the archive and the state share. A hash covers all earlier events, so one match is enough.
// If nothing matches back to the state's oldest event, it returns 0.
//
//	archive  1 2 3 4 5
//	state    1 2 3 4'      a restore replaced event 4, so the result is 3
func (a *Archiver) lastCommonEvent(state chain, seq uint64, hash string) (uint64, error) {
	head, headHash := state.AuditHead()
	oldest, before := head+1, headHash
	if events := state.Audit(0, 1); len(events) > 0 {
		oldest, before = events[0].Seq, state.AuditBefore()
	}
	if seq+1 < oldest {
		return seq, nil // there is a gap; the fetched events will show whether the chain continues
	}
	// Walk back from the newest event that both can have until the hashes match.
	for from := min(seq, head); ; from-- {
		ours, err := a.hashOf(from, seq, hash)
		if err != nil {
			return 0, err
		}
		theirs := before
		if from+1 > oldest {
			theirs = state.Audit(from-1, 1)[0].Hash
		}
		switch {
		case ours == theirs && from == head && !a.restored:
			return seq, nil // the state is behind, as after a crash; its next event will show whether it diverges
		case ours == theirs:
			return from, nil
		case from+1 == oldest:
			return 0, nil
		}
	}
}

// hashOf returns the hash of an archived event, or "" if the archive lacks it.
func (a *Archiver) hashOf(event, head uint64, hash string) (string, error) {
	switch event {
	case head:
		return hash, nil
	case 0:
		return strings.Repeat("0", 64), nil // the hash that precedes the first event
	}
	if expired := a.Archive.Checkpoint().Row; event == expired.Seq {
		return expired.Hash, nil
	}
	events, err := a.Archive.AuditEvents(event-1, 1, 1)
	if err != nil || len(events) == 0 || events[0].Seq != event {
		return "", err
	}
	return events[0].Hash, nil
}

// indexAfter returns the index in rows of the first event after seq.
func indexAfter(events []model.Written, seq uint64) int {
	at, _ := slices.BinarySearchFunc(events, seq+1, func(r model.Written, seq uint64) int {
		if r.Seq < seq {
			return -1
		}
		return 1
	})
	return at
}
