package rollout

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
	"github.com/hoistflags/hoist/internal/leader/proposal"
	"github.com/hoistflags/hoist/internal/notify"
)

// Measurements alone do not show whether a write is at fault. This file adds whether users get the write, and stores that
// along with the baselines of guard_baseline.go.

// revisionWaiter is an optional interface of Clients. Without it, guards assume that every write is delivered.
type revisionWaiter interface {
	// AwaitRevision waits briefly for the clients to apply a revision, and reports whether most of those that can confirm it still lack it.
	// age is the time since the write.
	AwaitRevision(ctx context.Context, scope model.Scope, revision uint64, age time.Duration) (lagging bool, err error)
}

// deliveryGrace is how long after its end a guard waits for a check of the clients to succeed.
const deliveryGrace = 10 * time.Second

// delivery is the result of a check of the clients.
type delivery struct {
	state   model.GuardDelivery
	lagging string // see notify.LagDescriber
}

// guardWatch is the volatile state for the guards of one environment. The fields after mu are also written by queries in flight.
type guardWatch struct {
	maskRevision    uint64 // of the environment, when the masks were last stored
	resumedRevision uint64 // of the environment, when no guard was left to resume

	mu           sync.Mutex
	baselines    map[string]*templateBaselines // by template
	checking     bool                          // a check of the clients is in flight
	nextDelivery time.Time                     // when the next one may start
	deliveries   map[deliveryKey]delivery
	reverts      revertDelivery

	resuming   bool      // guards are being resumed
	nextResume time.Time // when the next attempt may start
}

// deliveryKey identifies the question that a check of the clients answers. A guard asks again when the clients need a later revision.
type deliveryKey struct {
	guard    string
	revision uint64
}

func deliveryKeyOf(g *model.Guard) deliveryKey {
	revision, _ := g.DeliveryTarget()
	return deliveryKey{guard: g.ID, revision: revision}
}

// guardWatch returns the watch of an environment, and carries it over from the previous pass.
func (s *session) guardWatch(env *fsm.Environment) *guardWatch {
	at := objectKey{tenant: env.Tenant(), environment: env.Key()}
	if s.guardWatches[at] == nil {
		s.guardWatches[at] = s.lastGuardWatches[at]
		if s.guardWatches[at] == nil {
			s.guardWatches[at] = &guardWatch{}
		}
	}
	return s.guardWatches[at]
}

// maxObservations keeps a log entry of observations below the size limit.
const maxObservations = 50

// storeObservations proposes what the running guards do not know yet. If it proposed anything, it returns when to continue, and otherwise
// the zero time.
func (s *session) storeObservations(now time.Time, env *fsm.Environment, guards []*model.Guard) time.Time {
	var observations []fsm.GuardObservation
	w := s.guardWatch(env)
	w.mu.Lock()
	for _, g := range guards {
		d := w.deliveries[deliveryKeyOf(g)]
		x := fsm.GuardObservation{Scope: scopeOfEnvironment(env), ID: g.ID, Delivery: d.state, Revision: g.Exposure.Revision}
		if lagging := safetext.Sanitize(d.lagging, maxGuardReason); guardrule.Applies(g) && lagging != g.Exposure.Lagging {
			x.Lagging = lagging
		}
		w.addBaselines(env, g, &x)
		failure, relapse, dataStopped := guardrule.Alarms(env, g)
		x.Failure, x.Relapse = safetext.Sanitize(failure, maxGuardReason), safetext.Sanitize(relapse, maxGuardReason)
		x.DataStopped = safetext.Sanitize(dataStopped, maxGuardReason)
		mask := g.Exposure.Mask
		if w.maskRevision != env.Revision() {
			mask = env.GuardMask(g.ID)
		}
		isNew := len(x.Baselines)+len(x.Worsened)+len(x.Assessed)+len(x.Lagging)+len(x.Failure)+len(x.Relapse)+len(x.DataStopped) > 0 ||
			g.ObservedAt(env.Revision(), mask, x.Delivery, x.FailingBefore, now.UnixMilli()) != nil
		if isNew && len(observations) < maxObservations {
			observations = append(observations, x)
		}
	}
	w.mu.Unlock()
	if len(observations) == 0 {
		w.maskRevision = env.Revision()
		return time.Time{}
	}
	return s.proposeObservations(now, env, observations)
}

// proposeObservations stores observations, and returns when to continue.
func (s *session) proposeObservations(now time.Time, env *fsm.Environment, observations []fsm.GuardObservation) time.Time {
	if err := s.controller.propose(s.ctx, s.term, nil, fsm.Measured{Observations: observations}); err != nil {
		if !proposal.IsExpectedRejection(err) {
			s.controller.Logger.Warn("cannot record the exposure of guarded writes; trying again", "environment", env.Key(), "error", err)
		}
		return now.Add(proposal.RetryDelay)
	}
	return now
}

// awaitsDelivery reports whether a guard that has not failed must wait for a check of the clients before it ends.
func (s *session) awaitsDelivery(g *model.Guard) bool {
	_, checked := s.controller.Clients.(revisionWaiter)
	return checked && g.StartVersion > 0 && g.Failed == 0 && g.Exposure.Delivery == ""
}

// uncheckedDeliveries is the result of a failed check of the clients. Guards that cannot wait any longer count their write as undelivered.
func uncheckedDeliveries(now time.Time, guards []*model.Guard) map[deliveryKey]delivery {
	found := map[deliveryKey]delivery{}
	for _, g := range guards {
		switch {
		case g.Exposure.Delivery != "" || now.Before(time.UnixMilli(g.Until).Add(deliveryGrace)):
		case g.StartVersion < stateversion.GuardMarks:
			found[deliveryKeyOf(g)] = delivery{state: model.GuardLagging}
		default:
			found[deliveryKeyOf(g)] = delivery{state: model.GuardUnchecked}
		}
	}
	return found
}

// checkGuardDelivery starts a check of the clients for the guards whose write is not known to be delivered, and returns when the next
// check is due.
func (s *session) checkGuardDelivery(now time.Time, env *fsm.Environment, guards []*model.Guard) time.Time {
	clients, ok := s.controller.Clients.(revisionWaiter)
	guards = slices.DeleteFunc(slices.Clone(guards), func(g *model.Guard) bool {
		return g.StartVersion == 0 || g.Exposure.Delivery == model.GuardDelivered
	})
	w := s.guardWatch(env)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !ok || len(guards) == 0 || w.checking {
		return time.Time{}
	}
	if now.Before(w.nextDelivery) {
		return w.nextDelivery
	}
	w.checking = true
	s.working.Go(func() {
		defer s.wake()
		found, err := deliveriesOf(guards, func(g *model.Guard) (delivery, error) {
			revision, since := g.DeliveryTarget()
			return checkClients(s.ctx, clients, scopeOfEnvironment(env), revision, now.Sub(time.UnixMilli(since)))
		})
		if err != nil && s.ctx.Err() == nil {
			found = uncheckedDeliveries(now, guards)
			s.controller.Logger.Warn("cannot check whether clients have a guarded write; trying again",
				"environment", env.Key(), "error", err)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.checking, w.deliveries, w.nextDelivery = false, found, now.Add(deliveryRetry)
	})
	return time.Time{}
}

// checkClients checks once whether the clients have a revision.
func checkClients(
	ctx context.Context,
	clients revisionWaiter,
	scope model.Scope,
	revision uint64,
	age time.Duration,
) (d delivery, err error) {
	var lags bool
	if describer, ok := clients.(notify.LagDescriber); ok {
		d.lagging, err = describer.DescribeLag(ctx, scope, revision, age)
		lags = d.lagging != ""
	} else {
		lags, err = clients.AwaitRevision(ctx, scope, revision, age)
	}
	d.state = model.GuardDelivered
	if lags {
		d.state = model.GuardLagging
	}
	return d, err
}

// deliveriesOf sorts and checks guards. Clients apply writes in order, so a binary search finds the first lagging one.
func deliveriesOf(guards []*model.Guard, check func(*model.Guard) (delivery, error)) (map[deliveryKey]delivery, error) {
	slices.SortStableFunc(guards, func(a, b *model.Guard) int { return cmp.Compare(deliveryKeyOf(a).revision, deliveryKeyOf(b).revision) })
	found := map[deliveryKey]delivery{}
	delivered, lagging := 0, len(guards) // guards[:delivered] are delivered, and guards[lagging:] are lagging
	for at := lagging - 1; delivered < lagging; at = (delivered + lagging) / 2 {
		d, err := check(guards[at])
		if err != nil {
			return nil, err
		}
		decided := guards[at:lagging]
		if d.state == model.GuardLagging {
			lagging = at
		} else {
			decided, delivered = guards[delivered:at+1], at+1
		}
		for _, g := range decided {
			found[deliveryKeyOf(g)] = d
		}
	}
	return found, nil
}
