package operations

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/format/knownfields"
)

// keepingRulesDisabled builds the write of a client that may have dropped the field disabled from the flag that it read. It rejects the
// write if that would enable a rule. Keeping the rule disabled instead would ignore a caller who omitted the field on purpose.
func keepingRulesDisabled(put fsm.PutFlag, builder commandBuilder) commandBuilder {
	return computedCommand(func(state *fsm.State) (fsm.Command, error) {
		if env, ok := state.Environment(put.Tenant, put.Environment); ok {
			if stored, exists := env.Flag(put.Flag.Key); exists {
				if i := firstEnabledRule(stored.Flag(), put.Flag); i >= 0 {
					return nil, droppedDisabledError(i, put.Flag.Rules[i].ID)
				}
			}
		}
		return builder.build(state)
	})
}

// firstEnabledRule returns the index of the first rule that is enabled in after and disabled in before, or -1.
func firstEnabledRule(before, after *evaluator.Flag) int {
	return slices.IndexFunc(after.Rules, func(r evaluator.Rule) bool {
		return !r.Disabled && slices.ContainsFunc(before.Rules, func(old evaluator.Rule) bool { return old.Disabled && old.ID == r.ID })
	})
}

func droppedDisabledError(index int, id string) error {
	return FieldProblem(fmt.Sprintf("/rules/%d/disabled", index), "rule.disabled", fmt.Sprintf(
		"rule %q is disabled, and this write would enable it, perhaps because the client does not know the field; upgrade the client. "+
			"To enable the rule through the API, send the header %s: %s", id, knownfields.Header, knownfields.RuleDisabled))
}
