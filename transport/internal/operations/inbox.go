package operations

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
)

// This file selects the parts of hoistv1.GetInboxResponse that have ended.

// OwnPromotionsSinceRejection returns the caller's recent promotions, newest first, down to the oldest one that was rejected.
func OwnPromotionsSinceRejection(state *fsm.State, caller auth.Caller) []*ChangeView {
	const recent = 100
	own, _ := PageOfChanges(state, caller, "", recent, func(_ *fsm.Environment, c *fsm.Change) bool {
		return c.Kind == fsm.ChangePromotion && c.Author.ID != "" && c.Author.ID == caller.Actor.ID
	})
	for len(own) > 0 && own[len(own)-1].Change.Status != fsm.ChangeRejected {
		own = own[:len(own)-1]
	}
	return own
}

// LastRollbacks returns the rollouts that were rolled back since a time and are the last of their flags, newest first.
func LastRollbacks(env *fsm.Environment, since time.Time) (list []*hoistv1.Rollout, err error) {
	hasLater := map[string]bool{}
	for _, r := range env.Rollouts() {
		if r.Phase == model.PhaseRolledBack && r.EndedAt >= since.UnixMilli() && !hasLater[r.Flag] {
			m, err := encodeListedRollout(env, r)
			if err != nil {
				return nil, err
			}
			list = append(list, m)
		}
		hasLater[r.Flag] = true
	}
	return list, nil
}

// GuardsToResolve returns the guards that have a next command, and the newer guards of their objects, newest first.
func GuardsToResolve(state *fsm.State, env *fsm.Environment) (list []*hoistv1.Guard) {
	isUnresolved := map[string]bool{}
	for _, g := range slices.Backward(env.Guards()) {
		_, command := guardrule.NextCommand(state, env, g)
		if command != "" {
			for _, object := range g.Objects {
				isUnresolved[object] = true
			}
		}
		if command != "" || slices.ContainsFunc(g.Objects, func(object string) bool { return isUnresolved[object] }) {
			list = append(list, encodeGuard(state, env, g, false))
		}
	}
	slices.Reverse(list)
	return list
}
