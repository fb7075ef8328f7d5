package peer

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// RaftTransport is a Raft transport that supports pre-vote. Without pre-vote, Raft only logs a warning, and a returning server disrupts the
// leader.
type RaftTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// followerProgress is the leader's view of one follower.
type followerProgress struct {
	stored     uint64    // its log matches the leader's up to this index
	commitSent uint64    // highest commit index that it has received
	sentAt     time.Time // send time of the latest message that it acknowledged
	ackedAt    time.Time // arrival time of its latest acknowledgement, in any term
}

// Transport wraps Raft's network transport. It observes the leader's commit index in incoming messages, and tracks each follower's progress
// from outgoing ones.
//
// It also makes followers apply entries sooner. A Raft message carries the commit index from the time it was built, and a follower
// processes that index only after syncing the message's entries. Under load, this would delay a write through a follower by up to two
// batches.
type Transport struct {
	RaftTransport
	consumer        chan raft.RPC                    // incoming messages on their way to raft
	onAppendEntries func(*raft.AppendEntriesRequest) // called for each incoming AppendEntries request
	Installed       func()                           // called after Raft installs a snapshot, before the leader gets the response
	Raft            atomic.Pointer[raft.Raft]        // the running Raft instance; nil until it starts

	mu        sync.Mutex
	followers map[raft.ServerID]followerProgress // guarded by mu
	Behind    func()                             // called when a follower may hold entries that it does not know to be committed

	Followed func() // called when a follower acknowledges a message

	// LeaderDown, if set, reports whether there is evidence that this follower's leader is down. See releaseVote.
	LeaderDown func() bool

	waiters      contactWaiters // RPCs that are waiting for unreachable servers
	leaving      atomic.Bool
	LongestPause time.Duration // maximum backoff between attempts to reach such a server

	stop chan struct{} // closed by Close: nothing is sent or passed on after that
	done chan struct{} // closed when relay has ended
	once sync.Once

	watching sync.WaitGroup // goroutines of watchInstall
}

// NewTransport wraps inner. heard is called for each incoming AppendEntries request.
func NewTransport(inner RaftTransport, heard func(*raft.AppendEntriesRequest)) *Transport {
	t := &Transport{RaftTransport: inner, consumer: make(chan raft.RPC), onAppendEntries: heard,
		followers: map[raft.ServerID]followerProgress{}, waiters: contactWaiters{waiting: map[raft.ServerID]chan struct{}{}},
		Behind: func() {}, Followed: func() {}, Installed: func() {}, stop: make(chan struct{}), done: make(chan struct{})}
	go t.relay()
	return t
}

// relay passes incoming messages to raft.
func (t *Transport) relay() {
	defer close(t.done)
	for {
		select {
		case rpc := <-t.RaftTransport.Consumer():
			if a, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
				t.onAppendEntries(a)
				if first, ok := t.splitCommit(a); ok && !t.deliver(first) {
					rpc.Respond(nil, raft.ErrTransportShutdown)
					return
				}
			}
			t.releaseVote(rpc)
			if _, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
				rpc = t.watchInstall(rpc)
			}
			if !t.deliver(rpc) {
				rpc.Respond(nil, raft.ErrTransportShutdown)
				return
			}
		case <-t.stop:
			return
		}
	}
}

// releaseVote lets a follower whose leader is down vote before its own timeout expires. Raft rejects every candidate while it knows a
// leader, with one exception for each kind of request, which is selected here. All checks of the term and the log remain.
func (t *Transport) releaseVote(rpc raft.RPC) {
	leaderDown := func() bool { return t.Raft.Load() != nil && t.LeaderDown != nil && t.LeaderDown() }
	switch request := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		if leaderDown() { // Raft identifies the candidate by its ID, and stores nothing for a pre-vote
			address, _ := t.Raft.Load().LeaderWithID()
			request.Addr = []byte(address)
		}
	case *raft.RequestVoteRequest:
		request.LeadershipTransfer = request.LeadershipTransfer || leaderDown()
	}
}

// watchInstall intercepts Raft's response to a snapshot, and calls Installed before passing it to the leader.
func (t *Transport) watchInstall(rpc raft.RPC) raft.RPC {
	response := make(chan raft.RPCResponse, 1)
	leader := rpc.RespChan
	rpc.RespChan = response
	t.watching.Go(func() {
		select {
		case a := <-response:
			t.Installed()
			leader <- a
		case <-t.stop:
			leader <- raft.RPCResponse{Error: raft.ErrTransportShutdown}
		}
	})
	return rpc
}

// deliver passes an RPC to Raft. It returns false if the transport is closed first.
func (t *Transport) deliver(rpc raft.RPC) bool {
	select {
	case t.consumer <- rpc:
		return true
	case <-t.stop:
		return false
	}
}

// commitIndex returns the local commit index.
func (t *Transport) commitIndex() uint64 {
	if r := t.Raft.Load(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

// refreshCommitIndex raises the commit index of an outgoing request, up to the last entry that the request covers. The term is read after
// the index: if it still equals the request's term, the index was committed in this log.
func (t *Transport) refreshCommitIndex(req *raft.AppendEntriesRequest) {
	last := req.PrevLogEntry + uint64(len(req.Entries))
	r := t.Raft.Load()
	if last == 0 || r == nil { // last is 0 for a heartbeat
		return
	}
	commit := min(r.CommitIndex(), last)
	if commit > req.LeaderCommitIndex && r.CurrentTerm() == req.Term {
		req.LeaderCommitIndex = commit
	}
}

// splitCommit derives an empty request that carries only the commit index of a, so that Raft applies committed entries before it syncs the
// new ones. The derived request claims nothing that the original does not.
//
//	from the leader   entries 101 to 110, committed up to 100
//	first to Raft     no entries, committed up to 100: applied immediately
//	then to Raft      the original request, whose entries are synced to disk
func (t *Transport) splitCommit(a *raft.AppendEntriesRequest) (raft.RPC, bool) {
	commit := min(a.LeaderCommitIndex, a.PrevLogEntry)
	if len(a.Entries) == 0 || t.Raft.Load() == nil || commit <= t.commitIndex() {
		return raft.RPC{}, false
	}
	first := *a
	first.Entries, first.LeaderCommitIndex = nil, commit
	return raft.RPC{Command: &first, RespChan: make(chan raft.RPCResponse, 1)}, true // the response is discarded
}

// mainLoopWait is how long a heartbeat waits for Raft's main loop.
const mainLoopWait = 20 * time.Millisecond

// SetHeartbeatHandler restricts Raft's heartbeat fast path, which runs concurrently with the main loop. A heartbeat with a newer term turns
// a previously frozen leader into a follower, while its main loop, still acting as leader, could append an entry under the new term. Two
// different entries would then share an index and a term, which Raft never detects. Heartbeats therefore go through the main loop. They
// take the fast path only if the loop is busy, as with a slow disk, and they change neither term nor role.
func (t *Transport) SetHeartbeatHandler(fastPath func(raft.RPC)) {
	t.RaftTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		a, ok := rpc.Command.(*raft.AppendEntriesRequest)
		if ok {
			t.onAppendEntries(a)
		}
		wait := time.NewTimer(mainLoopWait)
		defer wait.Stop()
		select {
		case t.consumer <- rpc:
			return
		case <-wait.C:
		case <-t.stop:
		}
		if r := t.Raft.Load(); ok && r != nil && r.State() == raft.Follower && r.CurrentTerm() == a.Term {
			fastPath(rpc)
		} else if !t.deliver(rpc) {
			rpc.Respond(nil, raft.ErrTransportShutdown)
		}
	})
}

// Campaign makes the local Raft start an election at once and without a pre-vote, as in a leadership transfer. It returns false and has
// no effect if Raft's main loop is busy, because the reason for the election may no longer hold afterwards.
func (t *Transport) Campaign() bool {
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	select {
	case t.consumer <- raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}:
		return true
	default:
		return false
	}
}

// Consumer returns the incoming messages for raft.
func (t *Transport) Consumer() <-chan raft.RPC { return t.consumer }

// AppendEntries sends a request with the latest commit index, and records the follower's progress.
func (t *Transport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	t.refreshCommitIndex(req)
	return t.sendEntries(id, target, req, resp)
}

// sendEntries sends a request unchanged, and records the follower's progress.
func (t *Transport) sendEntries(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if t.closed() {
		return raft.ErrTransportShutdown
	}
	requested := time.Now()
	err := t.RaftTransport.AppendEntries(id, target, req, resp)
	if err != nil || !resp.Success {
		return err
	}
	t.mu.Lock()
	k := t.followers[id]
	k.ackedAt = time.Now()
	if requested.After(k.sentAt) {
		k.sentAt = requested
	}
	if req.PrevLogEntry > 0 || len(req.Entries) > 0 { // not a heartbeat
		k.stored = req.PrevLogEntry + uint64(len(req.Entries))
		k.commitSent = max(k.commitSent, min(req.LeaderCommitIndex, k.stored))
	}
	t.followers[id] = k
	t.mu.Unlock()
	t.Followed()
	if len(req.Entries) > 0 {
		t.Behind()
	}
	return nil
}

// RequestVote and RequestPreVote fail once the transport is closed. A node that was isolated because of a hung disk must not be elected,
// and Raft's transport would still dial after its Close.
func (t *Transport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if t.closed() {
		return raft.ErrTransportShutdown
	}
	return t.RaftTransport.RequestVote(id, target, req, resp)
}

// RequestPreVote is like RequestVote.
func (t *Transport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if t.closed() {
		return raft.ErrTransportShutdown
	}
	return t.RaftTransport.RequestPreVote(id, target, req, resp)
}

func (t *Transport) closed() bool {
	select {
	case <-t.stop:
		return true
	default:
		return false
	}
}

// NeedsCommitIndex reports whether the follower has the entry at index but does not know that it is committed.
func (t *Transport) NeedsCommitIndex(id raft.ServerID, index uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.followers[id]
	return k.stored >= index && k.commitSent < index
}

// Acknowledged returns the index up to which a follower has stored this leader's log, and when the latest message that it has acknowledged
// was sent.
func (t *Transport) Acknowledged(id raft.ServerID) (stored uint64, sentAt time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.followers[id].stored, t.followers[id].sentAt
}

// FollowedSince returns the latest time T such that a quorum of voters has acknowledged a message that this leader sent at or after T.
func (t *Transport) FollowedSince(self string, servers []raft.Server) time.Time {
	return t.quorumTime(self, servers, func(p followerProgress) time.Time { return p.sentAt })
}

// QuorumContact returns the latest time T such that acknowledgements of a quorum of voters have arrived at or after T. Unlike
// FollowedSince, it does not prove leadership, because an acknowledgement may have been delayed.
func (t *Transport) QuorumContact(self string, servers []raft.Server) time.Time {
	return t.quorumTime(self, servers, func(p followerProgress) time.Time { return p.ackedAt })
}

// quorumTime returns the latest time that a quorum of voters has reached. The time of this server is the present.
func (t *Transport) quorumTime(self string, servers []raft.Server, timeOf func(followerProgress) time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	var times []time.Time
	for _, s := range servers {
		switch {
		case s.Suffrage != raft.Voter:
		case string(s.ID) == self:
			times = append(times, time.Now())
		default:
			times = append(times, timeOf(t.followers[s.ID]))
		}
	}
	if len(times) == 0 {
		return time.Time{}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times[(len(times)-1)/2] // a majority of the times is at least this recent
}

// Forget resets the followers' progress at the start of a term.
func (t *Transport) Forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, p := range t.followers {
		t.followers[id] = followerProgress{ackedAt: p.ackedAt}
	}
}

// Close closes the wrapped transport and stops relaying messages.
func (t *Transport) Close() error {
	t.once.Do(func() { close(t.stop) })
	err := t.RaftTransport.Close()
	<-t.done
	t.watching.Wait()
	return err
}
