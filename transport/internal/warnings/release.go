package warnings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file names the stops whose end releases more than the author of a write may expect.

// Releases are the stops that one command ends with more effect than its author may expect.
type Releases struct {
	Warnings problem.List

	state         *fsm.State
	before, after *fsm.Environment
}

// ReleasesOf returns those of a command.
func ReleasesOf(state *fsm.State, env *fsm.Environment, by model.Actor, cmd fsm.Command) Releases {
	releases, after := state.Releases(env, by, cmd)
	r := Releases{state: state, before: env, after: after}
	for _, release := range releases {
		kind, key, _ := strings.Cut(release.Node, "/")
		warning := problem.New(problem.EndsStop, "%s", release.Reason).About(model.ObjectKind(kind), key)
		if _, isRestore := cmd.(fsm.Restore); isRestore && release.OwnEdit != 0 {
			warning = warning.WithCommand("to revert your own last edit together with that stop",
				fmt.Sprintf("hoist %s restore %s --revision %d --yes", kind, key, release.OwnEdit))
		}
		r.Warnings = append(r.Warnings, warning)
	}
	return r
}

// WithEffect returns the warnings for an error, which has no effect of its own. The last one also states what users would get.
func (r Releases) WithEffect() problem.List {
	if len(r.Warnings) == 0 {
		return nil
	}
	list := slices.Clone(r.Warnings)
	if summary := effect.Describe(r.state, fsm.EffectBetween(r.before, r.after), effect.Options{}).Summary; summary != "" {
		list[len(list)-1].Message += ". " + strings.TrimSuffix(strings.ReplaceAll(summary, "\n", " "), ".")
	}
	return list
}
