package cluster

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/hoistflags/hoist/fsm"
)

const (
	// precomputeGrace is how long the leader waits for the other servers after its own work, in addition to the duration of that work.
	precomputeGrace = 250 * time.Millisecond
	// precomputedFor is how long a server keeps the results for a write that does not reach the log.
	precomputedFor = time.Minute
	// largeCommit is the least fsm.State.CommitMemory for which servers reserve memory: that of 16,384 flags.
	largeCommit = 32 << 20
)

// precomputer keeps large writes from blocking the goroutine that applies the log. Before the leader appends a large segment write or
// the commit of many flags, all servers do its expensive work beside the log; see fsm.State.Precompute.
//
// This is only an optimization. If a server is slow or down, or if half of the caller's time has passed, the write is appended
// anyway.
type precomputer struct {
	node *Node
	// slots orders segment writes on the leader. A light write takes one slot and a heavy write takes all, because another write to the
	// segment would outdate the precomputed results. Other writes, such as kills, take none.
	slots *semaphore.Weighted

	mu     sync.Mutex
	expiry *time.Timer // discards the results; nil before the first write
}

// prepare waits for the turn of a segment write, and precomputes it if it is heavy. The caller must call release after the write has been
// applied. release is nil for a proposal that writes no segment and is not a large commit.
func (pc *precomputer) prepare(ctx context.Context, p *fsm.Proposal) (release func()) {
	load := func() fsm.SegmentLoad {
		state := pc.node.cfg.Store.State()
		if state.CommitMemory(p.Command) >= largeCommit {
			return fsm.SegmentLoadHeavy
		}
		return state.SegmentLoad(p.Command)
	}
	first := load()
	if first == fsm.SegmentLoadNone {
		return nil
	}
	deadline, _ := ctx.Deadline() // Propose and handleForward guarantee a deadline
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	if first == fsm.SegmentLoadLight {
		if pc.slots.Acquire(ctx, 1) != nil {
			return func() {}
		}
		if load() != fsm.SegmentLoadHeavy { // the segment may have grown during the wait
			return func() { pc.slots.Release(1) }
		}
		pc.slots.Release(1)
	}
	if pc.slots.Acquire(ctx, fsm.MaxLightSegmentWrites) != nil {
		return func() {}
	}
	pc.runEverywhere(ctx, *p)
	return func() { pc.slots.Release(fsm.MaxLightSegmentWrites) }
}

// runEverywhere precomputes a proposal on this server and on the responsive other ones. It returns when all have finished, or the others
// are late, or ctx ends.
func (pc *precomputer) runEverywhere(ctx context.Context, p fsm.Proposal) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	deadline, _ := ctx.Deadline()
	start, state := time.Now(), pc.node.cfg.Store.State()
	request := append(binary.AppendUvarint(appendTimeout(nil, time.Until(deadline)), state.Index()), p.Encode()...)
	var others sync.WaitGroup
	for _, server := range pc.node.servers() {
		id := string(server.ID)
		if r := pc.node.peers.reports.get(id); r.healthy(start) && !r.lastPollFailed && r.lag <= maxLag {
			others.Go(func() {
				// on failure that server does the work in Apply
				_, _ = pc.node.network.RequestUntil(ctx, ctx.Done(), id, kindPrecompute, request)
			})
		}
	}
	finished := make(chan struct{})
	if pc.node.spawn(func() { pc.run(state, &p); close(finished) }) {
		select {
		case <-finished:
		case <-ctx.Done():
		}
	}
	late := time.AfterFunc(time.Since(start)+precomputeGrace, cancel)
	defer late.Stop()
	others.Wait()
}

// handle serves kindPrecompute. The request holds a timeout, the leader's applied index and the proposal. The response is empty.
func (pc *precomputer) handle(ctx context.Context, body []byte) []byte {
	left, body, err := parseTimeout(body)
	index, n := binary.Uvarint(body)
	if err != nil || n <= 0 {
		return nil
	}
	p, err := fsm.DecodeProposal(body[n:])
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	if pc.node.awaitApplied(ctx, index) == nil { // the results for an older state would be of no use
		pc.run(pc.node.cfg.Store.State(), p)
	}
	return []byte{}
}

// run prepares this server for a proposal.
func (pc *precomputer) run(state *fsm.State, p *fsm.Proposal) {
	store := pc.node.cfg.Store
	pc.mu.Lock()
	if pc.expiry != nil {
		pc.expiry.Stop()
	}
	pc.expiry = time.AfterFunc(precomputedFor, func() { store.State().DiscardPrecomputed() })
	pc.mu.Unlock()
	state.Precompute(p)
	if bytes := state.CommitMemory(p.Command); bytes >= largeCommit {
		reserveHeap(bytes)
	}
}
