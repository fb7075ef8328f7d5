package rollout

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
)

// Cluster is the controller's interface to the replicated log.
type Cluster interface {
	// Leading returns the current term if this node is the leader and has applied all entries of earlier terms.
	Leading() (term uint64, ok bool)
	// Now returns the leader's clock, which timestamps log entries. It is called only on the leader.
	Now() time.Time
	// Changed returns a channel that is closed when leadership changes. Call it before Leading, so that no change is missed.
	Changed() <-chan struct{}
	// Propose blocks until the proposal is applied on this node. Errors are of type *model.Error.
	Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error)
}

// Meters receives the controller's activity for the server's metrics.
type Meters interface {
	Decided(action model.RolloutAction)
	Queried(provider string, err bool)
	Delivered(receiver string, err bool)
}

// Controller drives the rollouts of a cluster while its node is the leader. It reads everything that it needs from the replicated state, so
// a new leader resumes where the previous one stopped.
type Controller struct {
	Store     *fsm.Store
	Cluster   Cluster
	Sources   Sources
	Notifier  notify.Notifier // nil: notifications stay queued until a leader has a Notifier
	Audience  notify.Audience // nil: only notification targets and the receivers that plans name are notified
	Clients   Clients         // nil: delivery gates stay closed
	Starts    StartChecker    // nil: no due change request waits for its metrics
	Meters    Meters          // may be nil
	Logger    *slog.Logger    // may be nil
	PublicURL string          // where browsers reach the API, without a trailing slash; empty: notifications have no links

	sent atomic.Uint64 // counts proposals, for unique request IDs
}

// Rate limits and timeouts of the controller.
const (
	measurementCommitInterval = time.Second           // minimum time between log entries with measurements
	minPassInterval           = 10 * time.Millisecond // minimum time between passes
	proposeTimeout            = 10 * time.Second      // timeout of a proposal
)

// Run drives rollouts until ctx is done, and then returns nil. It returns an error only if a required field is unset.
func (ctl *Controller) Run(ctx context.Context) error {
	if ctl.Store == nil || ctl.Cluster == nil {
		return errors.New("rollout: Controller.Store and Controller.Cluster are required")
	}
	if ctl.Logger == nil {
		ctl.Logger = slog.New(slog.DiscardHandler)
	}
	for ctx.Err() == nil {
		changed := ctl.Cluster.Changed()
		if term, ok := ctl.Cluster.Leading(); ok {
			ctl.runTerm(ctx, term, changed)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// runTerm runs the controller loop for one term. It returns, after its goroutines have ended, when leadership changes or a backup is
// restored. A restore invalidates the revisions and sequence numbers that the session has cached.
func (ctl *Controller) runTerm(ctx context.Context, term uint64, changed <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	work := newSession(ctx, ctl, term)
	defer work.wait()
	defer cancel()
	for {
		// Get the channel before the pass, so that a change during the pass wakes the loop.
		storeChanged := ctl.Store.Changed()
		if ctl.Store.State().Epoch() != work.epoch {
			return
		}
		wake := work.runPass()
		timer := time.NewTimer(wake)
		select {
		case <-storeChanged:
		case <-work.arrived:
		case <-timer.C:
		case <-changed:
			timer.Stop()
			changed = ctl.Cluster.Changed()
			// Leadership may have been lost and regained. Proposals of this term would be rejected in a later one, so the session must end.
			if now, ok := ctl.Cluster.Leading(); !ok || now != term {
				return
			}
			continue
		case <-ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
		select { // limits a constantly changing state to 100 passes per second
		case <-time.After(minPassInterval):
		case <-ctx.Done():
			return
		}
	}
}

// systemActor returns the actor of the controller's proposals. Its ID is the controller's former name, which stored records contain.
func systemActor() model.Actor { return model.Actor{Kind: model.ActorSystem, ID: "pilot"} }

// propose submits a command that is fenced by the term and, unless revision is nil, by that revision.
func (ctl *Controller) propose(ctx context.Context, term uint64, revision *uint64, c fsm.Command) error {
	_, err := ctl.proposeWithID(ctx, "", term, revision, c)
	return err
}
