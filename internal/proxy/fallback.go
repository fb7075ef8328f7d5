package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/routetarget"
)

// targetChecker is an Output that can tell which targets its proxy has.
type targetChecker interface {
	// CheckTargets reports for each target of a split whether the proxy has it. It omits the targets for which it cannot tell.
	CheckTargets(ctx context.Context, split *Split) (map[string]bool, error)
}

const (
	targetCheckInterval = 2 * time.Second
	targetCheckTimeout  = time.Second // a kill may wait behind a check
)

// knownTargets is the result of the last check of a route's targets.
type knownTargets struct {
	has       map[string]bool
	checkedAt time.Time
}

// applyWithFallback applies the desired split of a route, and keeps its known targets current. If the flag is turned off and the proxy
// lacks the off variant's target, it changes the split to the first fallback that the proxy has.
//
// A kill uses the last check, and waits for a new one only if that fails.
func (r *reconciler) applyWithFallback(ctx context.Context, w desiredRoute, now *evaluator.Snapshot, had State) (State, error) {
	desired, isOff := *w.split, routetarget.IsTurnedOff(now, w.Flag)
	chooseTarget := func() string {
		*w.split = desired
		if target, ok := routetarget.ForKill(desired.Nobody, w.Fallbacks, r.targets[w.Key].has); isOff && ok && target != desired.Nobody {
			w.split.Nobody, w.split.Pieces = target, []model.RoutePiece{{Target: target}}
			w.split.Note = fmt.Sprintf("the proxy lacks %s, so all requests go to %s", desired.Nobody, target)
		}
		return w.split.Nobody
	}
	tried := chooseTarget()
	state, err := r.apply(ctx, w.split, had)
	if isOff && cmp.Or(err, state.Problem) != nil || time.Since(r.targets[w.Key].checkedAt) >= targetCheckInterval {
		r.checkTargets(ctx, w.split)
	}
	if chooseTarget() != tried {
		state, err = r.apply(ctx, w.split, state)
	}
	if _, hasTarget := routetarget.ForKill(desired.Nobody, w.Fallbacks, r.targets[w.Key].has); isOff && !hasTarget {
		err = errors.Join(err, r.removeMatches(ctx, state.Split, w.split))
	}
	return state, err
}

// removeMatches applies the part of a kill that needs no target: no header or cookie selects a version any more.
func (r *reconciler) removeMatches(ctx context.Context, active, kill *Split) error {
	if active == nil || len(active.Matches) == 0 || active.Epoch != kill.Epoch || active.Revision > kill.Revision {
		return nil
	}
	unmatched := *active
	unmatched.Matches = nil
	_, err := r.write(ctx, &unmatched)
	return err
}

// checkTargets updates the known targets of a route. After an error, the last result stays.
func (r *reconciler) checkTargets(ctx context.Context, split *Split) {
	checker, ok := r.proxy.output.(targetChecker)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, targetCheckTimeout)
	defer cancel()
	has, err := checker.CheckTargets(ctx, split)
	if err != nil {
		r.Logger.Debug("cannot check the targets of a proxy", "proxy", r.proxy.Name, "route", split.Route, "error", err)
		has = r.targets[split.Route].has
	}
	r.targets[split.Route] = knownTargets{has, time.Now()}
}
