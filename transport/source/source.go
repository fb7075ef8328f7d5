// Package source is what answers are read from: the state of a node or the replicas of an edge, how current they are, and how to wait
// for a revision.
package source

import (
	"cmp"
	"context"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/client"
)

// Source is what evaluations read from: the state of a node, or the replicas of an edge. Scopes that it does not
// know are answered like those it does where that is harmless. Errors are *fsm.Error or the context's.
type Source interface {
	// Live is the environment's snapshots; false when it is not served here.
	Live(tenant, environment string) (*evaluator.Live, bool)
	// At is the position of what is served: everything up to it.
	At(scope fsm.Scope) (epoch string, revision uint64)
	// Await returns when everything up to revision is served.
	Await(ctx context.Context, scope fsm.Scope, revision uint64) error
	// Past is what a flag depended on at an older revision.
	Past(scope fsm.Scope, flag string, revision uint64) (*evaluator.Snapshot, error)
	// Preview is what an environment serves now, and what it would serve with a draft.
	Preview(scope fsm.Scope, draft Draft) (before, after *evaluator.Snapshot, err error)
	// Age is how long ago the position was known to be current.
	Age(scope fsm.Scope) time.Duration
	// Current returns when what is served is at least as new as the call.
	Current(ctx context.Context) error
	// Missing says why an environment cannot be evaluated here.
	Missing(scope fsm.Scope) error
	// Use is where to note what is evaluated in an environment that is served here; it is asked for once.
	Use(scope fsm.Scope) *client.Use
	// Health tells whether there is something to serve, with a sentence, and the age of the oldest of it.
	Health() (ok bool, detail string, age time.Duration)
	// Behind tells whether others have what is not served here yet. Every request asks, so it must cost next to nothing.
	Behind() bool
	// CaughtUp returns when that is over, or an error when it takes longer than callers should wait.
	CaughtUp(ctx context.Context) error
	// Waiting says what this node waits for before it answers; empty: nothing, or it is not known.
	Waiting() string
}

// Node is what a server needs from whoever keeps the log. Errors are *fsm.Error.
type Node interface {
	// Propose returns when the proposal is applied on this node.
	Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error)
	// ReadIndex returns when the local state is at least as new as the call.
	ReadIndex(ctx context.Context) (uint64, error)
	// Age is how long ago this node last knew that it was current.
	Age() time.Duration
}

// follower is what a Node implements as well that may lack what the others have, for example after a start.
type follower interface {
	// Behind tells whether it does; it must cost next to nothing.
	Behind() bool
	// CaughtUp returns when it does not, or an error when that takes longer than callers should wait.
	CaughtUp(ctx context.Context) error
	// Waiting says what the node waits for before it answers; empty: nothing.
	Waiting() string
}

// Local is the source of a node that holds the state itself.
type Local struct {
	Store    *fsm.Store
	node     Node
	follower follower // the same node; nil when it is never behind
}

// NewLocal reads the store of a node.
func NewLocal(store *fsm.Store, node Node) Local {
	f, _ := node.(follower)
	return Local{store, node, f}
}

// Live implements Source.
func (c Local) Live(tenant, environment string) (*evaluator.Live, bool) {
	return c.Store.Live(tenant, environment)
}

// At implements Source. A node has one position for all environments.
func (c Local) At(fsm.Scope) (epoch string, revision uint64) {
	state := c.Store.State()
	return state.Epoch(), state.Index()
}

// Await implements Source.
func (c Local) Await(ctx context.Context, _ fsm.Scope, revision uint64) error {
	return c.Store.Wait(ctx, revision)
}

// Use implements Source.
func (c Local) Use(fsm.Scope) *client.Use { return &client.Use{} }

// Age implements Source.
func (c Local) Age(fsm.Scope) time.Duration { return c.node.Age() }

// Current implements Source.
func (c Local) Current(ctx context.Context) error {
	_, err := c.node.ReadIndex(ctx)
	return err
}

// Missing implements Source.
func (c Local) Missing(scope fsm.Scope) error {
	state := c.Store.State()
	if state.Epoch() == "" {
		return NotReadyError(c.Waiting())
	}
	if _, err := FindEnvironment(state, scope); err != nil {
		return err
	}
	return NotReadyError("")
}

// Past implements Source.
func (c Local) Past(scope fsm.Scope, flag string, revision uint64) (*evaluator.Snapshot, error) {
	state := c.Store.State()
	e, err := FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	if revision > state.Index() {
		return nil, &fsm.Error{Kind: fsm.KindBehind, Op: "look back", Revision: state.Index(),
			Detail: "revision " + FormatRevision(revision) + " does not exist yet; the newest on this server is " + FormatRevision(state.Index())}
	}
	return e.Past(flag, revision)
}

// Draft is what has not been written yet: one of the two.
type Draft struct {
	Flag   *evaluator.Flag
	Change string // id of a change request or a promotion
}

// Preview implements Source.
func (c Local) Preview(scope fsm.Scope, draft Draft) (before, after *evaluator.Snapshot, err error) {
	state := c.Store.State()
	e, err := FindEnvironment(state, scope)
	if err != nil {
		return nil, nil, err
	}
	if draft.Flag != nil {
		after, err = e.Preview(draft.Flag)
	} else {
		after, err = fsm.PreviewChange(state, e, draft.Change)
	}
	return e.Snapshot(), after, err
}

// Health implements Source.
func (c Local) Health() (ok bool, detail string, age time.Duration) {
	state := c.Store.State()
	if state.Epoch() == "" || c.Behind() {
		return false, NotReadyError(c.Waiting()).Detail, c.node.Age()
	}
	return true, "epoch " + state.Epoch() + ", revision " + FormatRevision(state.Index()), c.node.Age()
}

// Behind implements Source.
func (c Local) Behind() bool { return c.follower != nil && c.follower.Behind() }

// CaughtUp implements Source.
func (c Local) CaughtUp(ctx context.Context) error {
	if c.follower == nil {
		return nil
	}
	return c.follower.CaughtUp(ctx)
}

// Waiting implements Source.
func (c Local) Waiting() string {
	if c.follower == nil {
		return ""
	}
	return c.follower.Waiting()
}

// NotReadyError says what the node waits for; empty: its first leader.
func NotReadyError(waiting string) *fsm.Error {
	return &fsm.Error{Kind: apierror.KindNotReady, Detail: cmp.Or(waiting, "this server has no state yet; it waits for its first leader")}
}
