package operations

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// limitPruning removes the deletions that are outside the actor's scope or that a kill prevents, and returns warnings about the kills.
// Other commands remain, so that a file that edits another team's item fails the write.
func limitPruning(
	state *fsm.State, env *fsm.Environment, by model.Actor, commands []fsm.Command,
) ([]fsm.Command, []*hoistv1.ManifestWarning) {
	return skipKilledFlags(env, slices.DeleteFunc(commands, func(c fsm.Command) bool { return prunesOutsideScope(state, env, by, c) }))
}

func prunesOutsideScope(state *fsm.State, env *fsm.Environment, by model.Actor, c fsm.Command) bool {
	switch c.(type) {
	case fsm.DeleteFlag, fsm.DeleteSegment, fsm.DeleteTemplate:
		return state.CheckScope(env, by, c) != nil
	}
	return false
}

// ItemsOutsideScope returns the nodes of the flags, segments and templates that the actor's files need not have, because its applies
// never prune them.
func ItemsOutsideScope(state *fsm.State, env *fsm.Environment, by model.Actor) (nodes []string) {
	if token, ok := state.Token(by.Token); !ok || len(token.Scope)+len(token.ScopedRoles) == 0 {
		return nil
	}
	for _, c := range fsm.Diff(model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, env, fsm.Content{StatesTemplates: true}, true) {
		if prunesOutsideScope(state, env, by, c) {
			nodes = append(nodes, targetNode(c))
		}
	}
	return nodes
}
