// This file holds the retry loop of all calls. A round tries each address once. A single address may be a load balancer, so its round
// consists of several connections.

package remote

import (
	"context"
	"errors"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/transport/client"
)

const (
	connectionsPerRound = 3                      // to a single address
	connectionsToLeader = 8                      // to a single address, for a call that needs a server with a leader
	hedgeDelay          = 200 * time.Millisecond // the silence after which a hedged call is also sent on another connection
	lateHedgeDelay      = 3 * time.Second        // the same once every server has had its turn, so that a slow cluster gets few copies
	firstRoundPause     = 50 * time.Millisecond
	longestRoundPause   = 500 * time.Millisecond
	shortestAttempt     = 100 * time.Millisecond
)

// Retries makes calls start further rounds until their deadline, during a leader change and while the outcome of a write is unknown.
type Retries struct {
	AwaitCluster bool              // also retry while no server is reachable, or there is no quorum
	OnWait       func(cause error) // called before the second round; may be nil
}

type retriesKey struct{}

// WithRetries applies r to the calls that use the returned context. Other calls end after one round.
func WithRetries(ctx context.Context, r Retries) context.Context {
	return context.WithValue(ctx, retriesKey{}, &r)
}

// callPolicy specifies how a call may be repeated.
type callPolicy struct {
	kind        callKind
	needsLeader bool
	hedged      bool // a silent attempt continues while the next one starts, so the call must be safe for concurrent use
}

// attemptResult is the result of one attempt.
type attemptResult struct {
	number int // from 1
	server int // index in the pool
	took   time.Duration
	err    error
}

// retryLoop is the state of one call. Only the goroutine of pool.try uses its fields, apart from results.
type retryLoop struct {
	callPolicy
	pool    *pool
	call    func(context.Context) error
	retries *Retries // nil: one round
	results chan attemptResult

	first    int // index of the first server
	started  int // attempts in all rounds
	inRound  int // attempts in this round
	running  int
	pause    time.Duration // before this round; 0 in the first
	failures callFailures
}

// try repeats call until a server returns a result that no other attempt would improve on. A call that may have taken effect is repeated
// only if it is idempotent. No attempt is running when try returns.
func (p *pool) try(ctx context.Context, policy callPolicy, call func(context.Context) error) error {
	l := &retryLoop{callPolicy: policy, pool: p, call: call, first: int(p.current.Load()), results: make(chan attemptResult, 1)}
	l.retries, _ = ctx.Value(retriesKey{}).(*Retries)
	if policy.hedged { // other calls may return a response body, which needs its context
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer func() {
			for cancel(); l.running > 0; l.running-- {
				<-l.results
			}
		}()
	}
	err := l.run(ctx)
	if l.failures.badToken != nil && !isTokenRejected(err) && p.onTokenRejected != nil {
		p.onTokenRejected(l.failures.badTokenAddr, l.failures.badToken)
	}
	return err
}

func (l *retryLoop) run(ctx context.Context) error {
	done := ctx.Done()
	for next := l.startAttempt(ctx); next != nil || l.running > 0; {
		select {
		case <-done: // the running attempts report how far they got
			next, done = nil, nil
		case <-next:
			next = l.startAttempt(ctx)
		case r := <-l.results:
			l.running--
			if r.err == nil {
				if r.number > 1 {
					l.pool.current.Store(int32(r.server))
				}
				return nil
			}
			addr := l.pool.servers[r.server].addr
			r.err = failure.Unreachable(addr, r.err)
			if decidesEarlierAttempts(r.err) {
				return r.err
			}
			l.failures.record(addr, r.err, l.kind != readCall)
			if dependsOnServer(r.err) {
				l.pool.skip(r.server)
			}
			if r.number == l.started { // an earlier attempt already has a successor
				next = l.scheduleAttempt(ctx, r)
			}
		}
	}
	return l.failures.explain()
}

// startAttempt sends the call to the next server. It returns a channel that fires when the attempt is to be hedged, or nil.
func (l *retryLoop) startAttempt(ctx context.Context) <-chan time.Time {
	if l.started > 0 {
		if ctx.Err() != nil {
			return nil
		}
		l.pool.closeIdleConnections()
	}
	if l.inRound == 0 {
		l.failures.startRound()
	}
	servers := len(l.pool.servers)
	r := attemptResult{number: l.started + 1, server: (l.first + l.started) % servers}
	l.started, l.inRound, l.running = l.started+1, l.inRound+1, l.running+1
	ctx = context.WithValue(ctx, attempt{}, attempt{index: r.server, last: l.inRound >= servers})
	send := func() {
		began := time.Now()
		r.err = l.call(ctx)
		r.took = time.Since(began)
		l.results <- r
	}
	if !l.hedged {
		send()
		return nil
	}
	go send()
	if l.running >= max(servers, connectionsToLeader) {
		return nil
	}
	delay, turns := lateHedgeDelay, max(servers, connectionsPerRound)
	if l.running < turns {
		delay = hedgeDelay
	}
	if l.pool.timeout > 0 { // every server gets a turn within the timeout
		delay = min(delay, l.pool.timeout/time.Duration(turns))
	}
	return time.After(delay)
}

// scheduleAttempt returns a channel that fires when the attempt after a failed one is due, or nil if there is none.
func (l *retryLoop) scheduleAttempt(ctx context.Context, failed attemptResult) <-chan time.Time {
	isUnresolved := l.failures.isResponseLost || l.running > 0
	// An attempt that the deadline interrupts would turn a known cause into an unknown outcome.
	fitsAfter := func(pause time.Duration) bool {
		deadline, limited := ctx.Deadline()
		return isUnresolved || !limited || time.Until(deadline) >= pause+max(2*failed.took, shortestAttempt)
	}
	switch {
	case ctx.Err() != nil, !dependsOnServer(failed.err), l.kind == unrepeatableCall && l.failures.uncertain != nil:
		return nil
	case l.inRound < len(l.pool.servers), len(l.pool.servers) == 1 && l.allowsConnection(failed.err) && fitsAfter(0):
		return time.After(0)
	case l.retries == nil, isTokenRejected(l.failures.ofRound()): // the write may have revoked its own token
		return nil
	}
	cause := l.failures.mostRelevant()
	isAwaited := l.retries.AwaitCluster && failure.From(cause).Code == failure.ExitUnavailable
	pause := min(max(2*l.pause, firstRoundPause), longestRoundPause)
	if !isUnresolved && !isAwaited && !IsTemporary(cause) || !fitsAfter(pause) {
		return nil
	}
	if l.pause == 0 && l.retries.OnWait != nil {
		l.retries.OnWait(cause)
	}
	l.pause, l.inRound = pause, 0
	return time.After(pause)
}

// allowsConnection reports whether the round of a single address continues on a new connection after err.
func (l *retryLoop) allowsConnection(err error) bool {
	switch client.Info(err).GetCode() {
	case "NO_QUORUM", "NOT_LEADER", "NOT_READY":
		return l.needsLeader && l.inRound < connectionsToLeader
	case "":
		return (errors.Is(err, errStale) || mayHaveCommitted(err)) && l.inRound < connectionsPerRound
	}
	return isTokenRejected(err) && l.failures.tokenRejections < connectionsPerRound
}
