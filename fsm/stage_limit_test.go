package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// applyInParts proposes a large batch as an actor, and returns the first error.
func (n *node) applyInParts(actor model.Actor, batch fsm.Batch, id string) error {
	parts, err := fsm.Split(batch, id)
	require.NoError(n.t, err)
	require.Greater(n.t, len(parts), 2)
	for _, part := range parts {
		if err := n.apply(n.proposalFrom(actor, part)).Err; err != nil {
			return err
		}
	}
	return nil
}

// createFlagsForMassKill creates 200 flags, and returns a kill of them that exceeds a log entry.
func (n *node) createFlagsForMassKill() fsm.Batch {
	create, kill := fsm.Batch{Scope: dev}, fsm.Batch{Scope: dev}
	for i := range 200 {
		key := fmt.Sprint("flag-", i)
		create.Commands = append(create.Commands, putFlagCommand(n.t, flagServingOn(key, "")))
		kill.Commands = append(kill.Commands, fsm.Kill{Scope: dev, Key: key, Reason: strings.Repeat("r", 1000)})
	}
	n.mustApply(create)
	return kill
}

func TestCommit_RejectionFreesParts(t *testing.T) {
	for _, version := range []int{stateversion.ReleasedStages - 1, stateversion.ReleasedStages} {
		n := nodeOfVersion(t, version)
		batch := n.createFlagsForMassKill()
		batch.Commands = append(batch.Commands, fsm.Unkill{Scope: dev, Key: "missing"})
		require.Error(t, n.applyInParts(userActor("ann"), batch, "rejected"))
		require.Equal(t, version == stateversion.ReleasedStages, fsm.StagedBytes(n.store.State()) == 0)
	}
}

func TestStage_KillDisplacesOnlyOneAbandonedWrite(t *testing.T) {
	for _, version := range []int{stateversion.StagedKills - 1, stateversion.StagedKills} {
		n := nodeOfVersion(t, version)
		kill := n.createFlagsForMassKill()
		stage := func(id string, part int, c fsm.Command) fsm.Stage {
			return fsm.Stage{Scope: dev, Change: id, Part: part, Commands: []fsm.Command{c}}
		}
		edit := putFlagCommand(t, flagServingOn("a", ""))
		n.mustApply(stage("other-kill", 0, kill.Commands[0]))
		for i := range 7 {
			n.mustApply(stage(fmt.Sprint("edit-", i), 0, edit))
		}
		n.requireRejected(model.KindConflict, stage("ninth", 0, edit))
		err := n.applyInParts(userActor("ann"), kill, "kill")
		if version < stateversion.StagedKills {
			require.ErrorContains(t, err, "too many large writes")
			continue
		}
		require.NoError(t, err)
		require.True(t, model.Killed(n.devEnv().Overrides("flag-199")))
		n.requireRejected(model.KindConflict, stage("edit-0", 1, edit))
		n.mustApply(stage("edit-1", 1, edit))
		n.mustApply(stage("other-kill", 1, kill.Commands[1]))
	}
}

func TestStage_BreakGlassTokenStagesOnlyKills(t *testing.T) {
	n := newNode(t)
	kill := n.createFlagsForMassKill()
	onCall := n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass, Owner: "ann"})
	require.NoError(t, n.applyInParts(onCall, kill, "kill"))
	require.True(t, model.Killed(n.devEnv().Overrides("flag-199")))
	kill.Commands = append(kill.Commands, fsm.Unkill{Scope: dev, Key: "flag-0"})
	require.Error(t, n.applyInParts(onCall, kill, "mixed"))
	require.True(t, model.Killed(n.devEnv().Overrides("flag-0")))
}
