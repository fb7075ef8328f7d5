package warnings

import (
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file names the stops whose end releases more than the author of a write may expect.

// OfReleases returns a warning for each such stop that a command ends. The last one states what users then get.
func OfReleases(state *fsm.State, env *fsm.Environment, by model.Actor, cmd fsm.Command) (warnings problem.List) {
	releases, after := state.Releases(env, by, cmd)
	for i, release := range releases {
		text := release.Reason
		if i == len(releases)-1 {
			if summary := effect.Describe(state, fsm.EffectBetween(env, after), effect.Options{}).Summary; summary != "" {
				text += ". " + strings.TrimSuffix(summary, ".")
			}
		}
		kind, key, _ := strings.Cut(release.Node, "/")
		warning := problem.New(problem.EndsStop, "%s", text).About(model.ObjectKind(kind), key)
		if _, isRestore := cmd.(fsm.Restore); isRestore && release.OwnEdit != 0 {
			warning = warning.WithCommand("to revert your own last edit together with that stop",
				fmt.Sprintf("hoist %s restore %s --revision %d --yes", kind, key, release.OwnEdit))
		}
		warnings = append(warnings, warning)
	}
	return warnings
}
