package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func TestRenamedVariants_KeepTheirUsers(t *testing.T) {
	layout := func(classic, compact, first, second string) string {
		return fmt.Sprintf(
			`{"key":"layout","type":"string","enabled":true,"variants":[{"key":%q,"value":"classic"},{"key":%q,"value":"compact"}],
			"default":{"split":{"weights":[{"variant":%q,"weight":50000},{"variant":%q,"weight":50000}]}}}`,
			classic,
			compact,
			first,
			second,
		)
	}
	renamed := layout("old", "new", "new", "old")
	for name, rename := range map[string]func(n *node){
		"write": func(n *node) { n.putFlags(renamed) },
		"promotion": func(n *node) {
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
			n.putFlagsIn(staging, renamed)
			id := n.openChangeAsUser("ann", dev, promotionCommand(staging, dev, fsm.PromotionSelective, "layout"))
			n.mustApply(changeTransition(dev, id, fsm.ChangeActionValidate))
			n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
		},
	} {
		for version, wantMoved := range map[int]int{stateversion.RenamedVariants - 1: 20, stateversion.RenamedVariants: 0} {
			t.Run(fmt.Sprint(name, " at version ", version), func(t *testing.T) {
				n := nodeAtOldestVersion(t)
				n.raiseStateVersion(version)
				n.putFlags(layout("control", "test", "control", "test"))
				before, moved := n.devEnv().Snapshot(), 0
				rename(n)
				for i := range 20 {
					user := &evaluator.Context{TargetingKey: fmt.Sprint("user-", i)}
					if !before.Evaluate("layout", user).Value.Equal(n.devEnv().Snapshot().Evaluate("layout", user).Value) {
						moved++
					}
				}
				require.Equal(t, wantMoved, moved)
			})
		}
	}
}
