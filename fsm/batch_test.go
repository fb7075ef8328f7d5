package fsm_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestBatch_ReasonOfOneKillDoesNotReplaceTheComment(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	p := n.proposalFrom(n.createToken("olga", model.Grant{Role: model.RoleOperator}),
		devBatch(fsm.Kill{Key: "a", Reason: "errors in a"}, fsm.SetEnabled{Key: "b"}))
	p.Comment = "incident 7"
	require.NoError(t, n.apply(p).Err)
	require.Equal(t, "incident 7", n.devEnv().Changes()[0].Notes)
}

func TestBatch_HoldsAtMost100000Commands(t *testing.T) {
	commands := slices.Repeat([]fsm.Command{fsm.Revert{}}, 100_001)
	require.NoError(t, fsm.Check(devBatch(commands[1:]...)))
	require.ErrorContains(t, fsm.Check(devBatch(commands...)), "at most 100000 flags and segments")
}

func TestBatch_KillDoesNotConflictWithLaterEdit(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	since := n.index()
	n.mustApply(editDescriptionCommand(t, "a", "later"))
	n.requireRejected(model.KindConflict, fsm.Batch{Scope: dev, Since: since, Commands: []fsm.Command{fsm.SetEnabled{Key: "a"}}})
	n.mustApply(fsm.Batch{Scope: dev, Since: since, Commands: []fsm.Command{fsm.Kill{Key: "a"}}})
	require.Equal(t, "off", n.evaluateForUser1("a").Variant)
}
