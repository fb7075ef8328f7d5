// Package source abstracts the data that evaluations read: a server's state or an edge's replicas. It reports how current the data is, and
// waits for revisions.
package source

import (
	"cmp"
	"context"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/history"
)

// Source is the data that evaluations read: a server's state or an edge's replicas. Where it is harmless, methods accept unknown scopes
// without an error. Errors are *model.Error or context errors.
type Source interface {
	// Live returns an environment's live snapshot, or false if the environment is not served here.
	Live(tenant, environment string) (*evaluator.Live, bool)
	// At returns the served position. All changes up to it are applied.
	At(scope model.Scope) (epoch string, revision uint64)
	// Await blocks until all changes up to revision are served.
	Await(ctx context.Context, scope model.Scope, revision uint64) error
	// Past returns a snapshot of a flag and its dependencies at an earlier revision.
	Past(scope model.Scope, flag string, revision uint64) (*evaluator.Snapshot, error)
	// Preview returns an environment's current snapshot and the snapshot that a draft would produce.
	Preview(scope model.Scope, draft Draft) (before, after *evaluator.Snapshot, err error)
	// Age returns the time since the position was confirmed as current.
	Age(scope model.Scope) time.Duration
	// Current blocks until the served data reflects every write acknowledged before the call.
	Current(ctx context.Context) error
	// Missing returns the error for an environment that cannot be evaluated here.
	Missing(scope model.Scope) error
	// Use returns the usage set of a served environment. It is called once per environment.
	Use(scope model.Scope) *client.Use
	// Health reports whether there is data to serve, with a description and the age of the oldest data.
	Health() (ok bool, detail string, age time.Duration)
	// Behind reports whether this server is still catching up with the cluster. It is called for every request and must be cheap.
	Behind() bool
	// CaughtUp blocks until Behind is false, and returns an error if that takes too long.
	CaughtUp(ctx context.Context) error
	// Waiting describes what this server is waiting for before it can serve, or returns "" if nothing is known.
	Waiting() string
}

// Node is the API server's interface to the replicated log. Errors are *model.Error.
type Node interface {
	// Propose returns when the proposal is applied on this node.
	Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error)
	// ReadIndex returns when the local state is at least as new as the call.
	ReadIndex(ctx context.Context) (uint64, error)
	// Age returns the time since this node last confirmed that it was current.
	Age() time.Duration
}

// follower is implemented by a Node that can lag behind the cluster, for example after a restart.
type follower interface {
	// Behind reports whether the node is catching up. It must be cheap.
	Behind() bool
	// CaughtUp blocks until the node has caught up, and returns an error if that takes too long.
	CaughtUp(ctx context.Context) error
	// Waiting describes what the node is waiting for before it can serve, or returns "".
	Waiting() string
}

// Local is the Source backed by a server's own state.
type Local struct {
	Store    *fsm.Store
	node     Node
	follower follower // the same node; nil when it is never behind
}

// NewLocal returns the Source for a node's store.
func NewLocal(store *fsm.Store, node Node) Local {
	f, _ := node.(follower)
	return Local{store, node, f}
}

// Live implements Source.
func (l Local) Live(tenant, environment string) (*evaluator.Live, bool) {
	return l.Store.Live(tenant, environment)
}

// At implements Source. A node has one position for all environments.
func (l Local) At(model.Scope) (epoch string, revision uint64) {
	state := l.Store.State()
	return state.Epoch(), state.Index()
}

// Await implements Source.
func (l Local) Await(ctx context.Context, _ model.Scope, revision uint64) error {
	return l.Store.Wait(ctx, revision)
}

// Use implements Source.
func (l Local) Use(model.Scope) *client.Use { return &client.Use{} }

// Age implements Source.
func (l Local) Age(model.Scope) time.Duration { return l.node.Age() }

// Current implements Source.
func (l Local) Current(ctx context.Context) error {
	_, err := l.node.ReadIndex(ctx)
	return err
}

// Missing implements Source.
func (l Local) Missing(scope model.Scope) error {
	state := l.Store.State()
	if state.Epoch() == "" {
		return NotReadyError(l.Waiting())
	}
	if _, err := FindEnvironment(state, scope); err != nil {
		return err
	}
	return NotReadyError("")
}

// Past implements Source.
func (l Local) Past(scope model.Scope, flag string, revision uint64) (*evaluator.Snapshot, error) {
	state := l.Store.State()
	e, err := FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	if revision > state.Index() {
		return nil, &model.Error{Kind: model.KindBehind, Op: "look back", Revision: state.Index(),
			Detail: "revision " + FormatRevision(revision) + " does not exist yet; the newest on this server is " +
				FormatRevision(state.Index())}
	}
	if err := history.CheckNotDiscarded(state, history.Point{Revision: revision}); err != nil {
		return nil, err
	}
	return e.Past(flag, revision)
}

// Draft is a proposed change to preview. Exactly one field is set.
type Draft struct {
	Flag   *evaluator.Flag
	Change string // id of a change request or a promotion
}

// Preview implements Source.
func (l Local) Preview(scope model.Scope, draft Draft) (before, after *evaluator.Snapshot, err error) {
	state := l.Store.State()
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
func (l Local) Health() (ok bool, detail string, age time.Duration) {
	state := l.Store.State()
	if state.Epoch() == "" || l.Behind() {
		return false, NotReadyError(l.Waiting()).Detail, l.node.Age()
	}
	return true, "epoch " + state.Epoch() + ", revision " + FormatRevision(state.Index()), l.node.Age()
}

// Behind implements Source.
func (l Local) Behind() bool { return l.follower != nil && l.follower.Behind() }

// CaughtUp implements Source.
func (l Local) CaughtUp(ctx context.Context) error {
	if l.follower == nil {
		return nil
	}
	return l.follower.CaughtUp(ctx)
}

// Waiting implements Source.
func (l Local) Waiting() string {
	if l.follower == nil {
		return ""
	}
	return l.follower.Waiting()
}

// NotReadyError returns a NOT_READY error that describes what the server is waiting for, by default its first leader.
func NotReadyError(waiting string) *model.Error {
	return &model.Error{Kind: apierror.KindNotReady, Detail: cmp.Or(waiting, "this server has no state yet; it waits for its first leader")}
}
