package peer

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	retryTimeout   = 10 * time.Second // equals the RPC timeout of Raft's transport
	initialBackoff = 10 * time.Millisecond
)

// AppendEntries retries an RPC to an unreachable server. Raft's own exponential backoff grows to ten seconds, so a returning server would
// get no entries for about as long as it was down. The backoff here is short, and ends as soon as the server is seen again.
func (r retryingTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	t := r.transport
	pause := initialBackoff
	t.refreshCommitIndex(req)
	for began := time.Now(); ; {
		back := t.waiters.wait(id) // get the channel before the call, so that no contact is missed
		err := t.sendEntries(id, target, req, resp)
		if err == nil || time.Since(began) >= retryTimeout || !t.leadsTerm(req.Term) {
			return err
		}
		wait := time.NewTimer(pause)
		select {
		case <-back:
		case <-wait.C:
		case <-t.stop:
		}
		wait.Stop()
		pause = min(2*pause, t.LongestPause)
		t.refreshCommitIndex(req)
		// The follower takes a commit index as proof that nothing later is committed, so an outdated one is omitted.
		if req.LeaderCommitIndex < t.commitIndex() {
			req.LeaderCommitIndex = 0
		}
	}
}

// leadsTerm reports whether this node is still the leader of the given term.
func (t *Transport) leadsTerm(term uint64) bool {
	r := t.Raft.Load()
	return r != nil && !t.closed() && !t.leaving.Load() && r.State() == raft.Leader && r.CurrentTerm() == term
}

// Leave stops the retries of AppendEntries. It is called when the node is closing.
func (t *Transport) Leave() {
	t.leaving.Store(true)
	t.waiters.wakeAll()
}

// contactWaiters wakes RPCs that are waiting for a server to become reachable.
type contactWaiters struct {
	mu      sync.Mutex
	waiting map[raft.ServerID]chan struct{}
}

// wait returns a channel that is closed at the next contact with the server.
func (w *contactWaiters) wait(id raft.ServerID) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting[id] == nil {
		w.waiting[id] = make(chan struct{})
	}
	return w.waiting[id]
}

// wake wakes the RPCs that are waiting for one server.
func (w *contactWaiters) wake(id raft.ServerID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c := w.waiting[id]; c != nil {
		close(c)
		delete(w.waiting, id)
	}
}

// wakeAll wakes every waiting RPC.
func (w *contactWaiters) wakeAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, c := range w.waiting {
		close(c)
		delete(w.waiting, id)
	}
}

// RecordContact reports contact with a server, so that pending RPCs to it are retried immediately.
func (t *Transport) RecordContact(id string) { t.waiters.wake(raft.ServerID(id)) }

// retryingTransport is the view of Transport that Raft gets. It retries AppendEntries and hides Close, which Raft would call during an
// in-process restart.
type retryingTransport struct {
	raft.Transport
	raft.WithPreVote
	transport *Transport
}

// ForRaft returns the transport to pass to raft.NewRaft.
func (t *Transport) ForRaft() raft.Transport { return retryingTransport{t, t, t} }
