package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func nodeOfVersion(t *testing.T, version int) *node {
	n := bootstrapNode(t, []fsm.Command{fsm.BootstrapCommands("a", clusterID, epoch)[0], fsm.RaiseVersion{Version: version}})
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	return n
}

// The snapshot's hash would differ if the amendment stored anything that its state version lacks.
func TestAmend_KeepsKillOfDeletedFlagInEveryLiveVersion(t *testing.T) {
	for version := fsm.OldestLiveVersion; version <= fsm.StateVersion; version++ {
		n := nodeOfVersion(t, version)
		backup := n.store.State()
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		editor := n.createToken("editor", model.Grant{Kind: model.TokenAdmin, Role: model.RoleEditor, Owner: "ann"})
		require.NoError(t, n.apply(n.proposalFrom(editor, fsm.DeleteFlag{Scope: dev, Key: "a"})).Err)
		_, result := n.devEnv().KillOf("a")
		require.Equal(t, "off", result.Variant)

		amended, outcomes, err := backup.WithNewEpoch("other", clusterID).Amend(fsm.Amendment{
			Actor: model.Actor{Kind: model.ActorSystem, ID: "restore"}, At: backup.Now() + 1, Verb: "cluster.restore",
			Replaced: n.store.State(), Commands: []fsm.Command{fsm.Kill{Scope: dev, Key: "a"}, fsm.Kill{Scope: dev, Key: "missing"}},
		})
		require.NoError(t, err)
		require.NoError(t, outcomes[0].Err)
		require.Error(t, outcomes[1].Err)
		require.Equal(t, version, amended.ClusterVersion())
		require.Equal(t, "cluster.restore", amended.NewEvents()[0].Verb)
		require.Equal(t, n.store.State().Index()+1, amended.Discarded()[0].UntilRevision)
		var saved bytes.Buffer
		require.NoError(t, amended.Save(&saved))
		require.NoError(t, n.store.Load(&saved))
		require.Equal(t, "off", n.evaluateForUser1("a").Variant)
	}
}

// amendAs gives a backup a new epoch and amends it.
func amendAs(t *testing.T, actor string, backup, replaced *fsm.State, commands ...fsm.Command) (*fsm.State, []fsm.Outcome) {
	t.Helper()
	amended, outcomes, err := backup.WithNewEpoch("other", clusterID).Amend(fsm.Amendment{
		Actor: model.Actor{Kind: model.ActorSystem, ID: actor}, At: backup.Now() + 1, Verb: "cluster.restore",
		Replaced: replaced, Commands: commands,
	})
	require.NoError(t, err)
	return amended, outcomes
}

func requireStateLoads(t *testing.T, s *fsm.State) {
	t.Helper()
	var saved bytes.Buffer
	require.NoError(t, s.Save(&saved))
	require.NoError(t, fsm.NewStore().Load(&saved))
}

func TestAmend_DoesNotModifyOtherStates(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	for i := range 3 { // the shared slices have spare capacity at some lengths only
		backup := n.store.State()
		n.putFlags(flagServingOn(fmt.Sprint("later", i), ""))
		_, outcomes := amendAs(t, "restore", backup, n.store.State(), fsm.Kill{Scope: dev, Key: "a"})
		require.NoError(t, outcomes[0].Err)
		requireStateLoads(t, n.store.State())
	}
}

func TestAmend_KillsInEnvironmentThatReplacedStateLacks(t *testing.T) {
	n, qa := newNode(t), model.Scope{Tenant: dev.Tenant, Environment: "qa"}
	replaced := n.store.State()
	n.mustApply(fsm.CreateEnvironment{Tenant: qa.Tenant, Environment: qa.Environment})
	n.putFlagsIn(qa, flagServingOn("a", ""))
	amended, outcomes := amendAs(t, "restore", n.store.State(), replaced, fsm.Kill{Scope: qa, Key: "a"})
	require.NoError(t, outcomes[0].Err)
	env, _ := amended.Environment(qa.Tenant, qa.Environment)
	require.True(t, model.Killed(env.Overrides("a")))
}

func TestAmend_RepeatsOnlyTheRevertOfARunningGuard(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	unknown := n.store.State()
	id := n.applyWithOneMinuteGuard(fsm.SetEnabled{Scope: dev, Key: "a"})
	running := n.store.State()
	require.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	reverted := n.store.State()
	for name, c := range map[string]struct {
		backup, replaced *fsm.State
		repeated         bool
	}{
		"reverted after the backup":     {running, reverted, true},
		"started after the backup":      {unknown, reverted, false},
		"reverted before the backup":    {reverted, reverted, false},
		"unknown to the replaced state": {running, unknown, false},
		"never reverted":                {running, running, false},
	} {
		t.Run(name, func(t *testing.T) {
			amended, outcomes := amendAs(t, "restore", c.backup, c.replaced, fsm.EndGuard{Scope: dev, ID: id})
			if !c.repeated {
				require.ErrorContains(t, outcomes[0].Err, "guard not found")
				require.Equal(t, c.backup.DomainHash(), amended.DomainHash())
				return
			}
			require.NoError(t, outcomes[0].Err)
			require.Equal(t, reverted.DomainHash(), amended.DomainHash())
		})
	}
}

func TestAmend_DisableNeedsNoApprovalButEnableDoes(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "b"})
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	amended, outcomes := amendAs(t, "restore", n.store.State(), n.store.State(),
		fsm.SetEnabled{Scope: dev, Key: "a"}, fsm.SetEnabled{Scope: dev, Key: "b", Enabled: true})
	require.NoError(t, outcomes[0].Err)
	require.Equal(t, model.KindProtected, errorKind(outcomes[1].Err))
	env, _ := amended.Environment(dev.Tenant, dev.Environment)
	for _, key := range []string{"a", "b"} {
		record, _ := env.Flag(key)
		require.False(t, record.Flag().Enabled, key)
	}
}

// After the backup, the flag is created again with another off variant, and is killed.
func TestAmend_KillServesWhatItServesInTheReplacedState(t *testing.T) {
	for name, c := range map[string]struct{ replacement, want string }{
		"same type":    {strings.Replace(flagServingOn("a", ""), `"off":"off"`, `"off":"on"`, 1), "on"},
		"another type": {flagServingRed("a"), "off"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			backup, kill := n.store.State(), fsm.Kill{Scope: dev, Key: "a"}
			n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "a"})
			n.putFlags(c.replacement)
			n.mustApply(kill)
			amended, outcomes := amendAs(t, "restore", backup, n.store.State(), kill)
			require.NoError(t, outcomes[0].Err)
			env, _ := amended.Environment(dev.Tenant, dev.Environment)
			require.Equal(t, c.want, env.Snapshot().Evaluate("a", evaluator.NewContext("user-1")).Variant)
		})
	}
}
