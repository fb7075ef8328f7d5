package impact

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/message"
)

// triggerPrefix starts the warning that a write removes a flag of a trigger. It is part of the API.
const triggerPrefix = "trigger: "

// triggerWarnings warns about each flag that a write deletes or archives while a valid trigger token names it. The warnings do not identify
// the tokens, because only admins may list them.
func triggerWarnings(state *fsm.State, w Write, c *changes) []string {
	effects := map[string]string{}
	for _, key := range c.deleted {
		effects[key] = "deleting it makes them skip it, and return 404 if they have no other flag"
	}
	for _, f := range c.flags {
		if !f.Archived() {
			continue
		}
		if old, _, ok := c.before.Flag(f.Key()); ok && !old.Archived() {
			effects[f.Key()] = "archiving it leaves them without effect on it"
		}
	}
	if len(effects) == 0 {
		return nil
	}
	triggers := CountTriggers(state, w.Before)
	var out findings
	for key, effect := range effects {
		if n := triggers[key]; n > 0 {
			out.warnings = append(out.warnings, fmt.Sprintf(triggerPrefix+"flag %s is named by %s; %s (see hoist token list)",
				key, message.Counted(n, "trigger token"), effect))
		}
	}
	slices.Sort(out.warnings)
	return mergeFindings([]findings{out})
}

// CountTriggers returns the number of valid trigger tokens that name each flag of an environment.
func CountTriggers(state *fsm.State, env *fsm.Environment) map[string]int {
	triggers := map[string]int{}
	for _, t := range state.Tokens(env.Tenant()) {
		if t.Kind == model.TokenTrigger && t.Covers(env.Key()) && !t.RevokedOrExpired(state.Now()) {
			for _, key := range t.Flags {
				triggers[key]++
			}
		}
	}
	return triggers
}
