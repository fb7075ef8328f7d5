package operations

import (
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// warnOfPublicEvents names the outcome metrics with which any visitor could decide the rollout of a flag that pages cannot see.
func (rollouts Rollouts) warnOfPublicEvents(env *fsm.Environment, r *model.Rollout) (list []string) {
	if len(r.Compared) == 0 || isClientVisible(env, r.Flag) || !hasClientToken(rollouts.store.State(), env) {
		return nil
	}
	for _, compared := range r.Compared {
		if m := compared.Metric; m.Key != rolloutrule.PageErrorsKey && m.From != rolloutrule.FromServers {
			list = append(list, fmt.Sprintf("metric %s counts the events of client tokens, which are public, so any visitor can decide "+
				"this rollout; if only servers send %s, define the metric with --from servers before you start", m.Key, m.Event))
		}
	}
	return list
}

func isClientVisible(env *fsm.Environment, key string) bool {
	flag, _, ok := env.Snapshot().Flag(key)
	return ok && flag.ClientVisible()
}

func hasClientToken(state *fsm.State, env *fsm.Environment) (found bool) {
	now := time.Now().UnixMilli()
	state.EachToken(func(t *fsm.Token) {
		found = found || t.Kind == model.TokenClient && t.Tenant == env.Tenant() && t.Covers(env.Key()) && !t.RevokedOrExpired(now)
	})
	return found
}
