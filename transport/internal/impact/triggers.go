package impact

import (
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// triggerWarnings warns about each flag that a write deletes or archives while a valid trigger token names it. The warnings do not identify
// the tokens, because only admins may list them.
func triggerWarnings(state *fsm.State, w Write, c *changes) problem.List {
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
	for _, key := range slices.Sorted(maps.Keys(effects)) {
		if n := triggers[key]; n > 0 {
			warning := problem.New(problem.Trigger, "flag %s is named by %s; %s", key, english.Plural(n, "trigger token", ""), effects[key])
			out.warnings = append(out.warnings, warning.About(model.ObjectFlag, key).WithCommand("to find them", "hoist token list"))
		}
	}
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
