package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// putEditedFlag returns a write of flagServingOn("f") with replacements in its JSON.
func putEditedFlag(t *testing.T, oldAndNew ...string) fsm.Command {
	return putFlagCommand(t, strings.NewReplacer(oldAndNew...).Replace(flagServingOn("f", "")))
}

func (n *node) requireKillServesFalse() {
	n.t.Helper()
	for range 2 {
		result := n.evaluateForUser1("f")
		require.True(n.t, model.Killed(n.devEnv().Overrides("f")))
		require.Equal(n.t, "off", result.Variant)
		require.Equal(n.t, "false", string(result.Value.AppendJSON(nil)))
		n.reloadFromSnapshot()
	}
}

func TestKill_DefersEdits(t *testing.T) {
	for name, edit := range map[string]fsm.Command{
		"off variant":     putEditedFlag(t, `"off":"off"`, `"off":"on"`),
		"no off variant":  putEditedFlag(t, `"off":"off",`, ``),
		"off value":       putEditedFlag(t, `"value":false`, `"value":true`, `"value":true`, `"value":false`),
		"renamed variant": putEditedFlag(t, `"key":"off"`, `"key":"no"`, `"off":"off"`, `"off":"no"`),
		"disabled":        putEditedFlag(t, `"off":"off"`, `"off":"on"`, `"enabled":true`, `"enabled":false`),
		"archived":        fsm.SetArchived{Scope: dev, Key: "f", Archived: true},
	} {
		for _, end := range []fsm.Command{fsm.Unkill{Scope: dev, Key: "f"}, fsm.Kill{Scope: dev, Key: "f", Update: true}} {
			t.Run(name+"/"+end.Verb(), func(t *testing.T) {
				n, unprotected := newNode(t), newNode(t)
				n.putFlags(flagServingOn("f", ""))
				n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
				assert.True(t, n.mustApply(edit).Changed)
				assert.False(t, n.mustApply(fsm.Kill{Scope: dev, Key: "f"}).Changed)
				n.requireKillServesFalse()

				unprotected.putFlags(flagServingOn("f", ""))
				unprotected.mustApply(edit)
				unprotected.mustApply(end)
				assert.True(t, n.mustApply(end).Changed)
				want, got := unprotected.evaluateForUser1("f"), n.evaluateForUser1("f")
				want.Revision = got.Revision
				assert.Equal(t, want, got)
				assert.False(t, n.mustApply(end).Changed)
			})
		}
	}
}

func TestKill_FromEarlierVersionIsProtectedAfterUpgrade(t *testing.T) {
	edit, deletion := putEditedFlag(t, `"off":"off"`, `"off":"on"`), fsm.DeleteFlag{Scope: dev, Key: "f"}
	newKilledNode := func() *node {
		n := nodeAtOldestVersion(t)
		n.raiseStateVersion(stateversion.ProtectedKills - 1)
		n.putFlags(flagServingOn("f", ""))
		n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
		return n
	}
	n := newKilledNode()
	n.mustApply(edit)
	assert.Equal(t, "on", n.evaluateForUser1("f").Variant, "the released rule")

	n = newKilledNode()
	n.raiseStateVersion(stateversion.ProtectedKills)
	n.mustApply(edit)
	n.requireKillServesFalse()

	n = newKilledNode()
	n.mustApply(deletion)
	n.raiseStateVersion(stateversion.ProtectedKills)
	n.putFlags(flagServingOn("f", ""))
	n.requireKillServesFalse()
}

func TestKill_RevertOfUnkillServesWhatTheKillServed(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(flagServingOn("f", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
	n.mustApply(putEditedFlag(t, `"off":"off"`, `"off":"on"`))
	require.Equal(t, model.GuardReverted, n.failGuard(n.applyWithOneMinuteGuard(fsm.Unkill{Scope: dev, Key: "f"})).Status)
	n.requireKillServesFalse()
}

func TestKill_OutlastsDeletion(t *testing.T) {
	deletion := fsm.DeleteFlag{Scope: dev, Key: "f"}
	recreation := putEditedFlag(t, `"off":"off"`, `"off":"on"`)
	for name, c := range map[string]struct {
		role   model.Role
		write  fsm.Command
		lifted bool
	}{
		"by an editor":           {model.RoleEditor, deletion, false},
		"in one batch":           {model.RoleEditor, devBatch(deletion, recreation), false},
		"from files":             {model.RoleAdmin, fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{deletion}}, false},
		"by name by an operator": {model.RoleOperator, deletion, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOn("f", ""))
			n.mustApply(fsm.Kill{Scope: dev, Key: "f", Reason: "double charges"})
			p := n.proposalFromAnn(c.write)
			p.Actor = n.createToken("ci", model.Grant{Role: c.role})
			require.NoError(t, n.apply(p).Err)
			n.reloadFromSnapshot()
			n.mustApply(recreation)
			if !c.lifted {
				n.requireKillServesFalse()
				kill := n.devEnv().Overrides("f")[0]
				assert.Equal(t, []string{"ann", "double charges"}, []string{kill.By.ID, kill.Reason})
				n.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
			}
			assert.Equal(t, "on", n.evaluateForUser1("f").Variant)
		})
	}
}

func TestKill_OfDeletedFlagIsKeptFor30Days(t *testing.T) {
	const day = 24 * 3_600_000
	for days, killed := range map[int64]bool{29: true, 31: false} {
		n := newNode(t)
		n.putFlags(flagServingOn("f", ""))
		n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
		n.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{fsm.DeleteFlag{Scope: dev, Key: "f"}}})
		n.now += days * day
		for batch := range 11 { // more deletions than an environment keeps histories for
			var puts, deletions []fsm.Command
			for i := range 1000 {
				key := fmt.Sprintf("s-%d-%d", batch, i)
				puts = append(puts, fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: key}})
				deletions = append(deletions, fsm.DeleteSegment{Scope: dev, Key: key})
			}
			n.mustApply(devBatch(puts...))
			n.mustApply(devBatch(deletions...))
		}
		n.reloadFromSnapshot()
		assert.Empty(t, n.devEnv().History(model.ObjectSegment, "s-0-0"))
		n.putFlags(flagServingOn("f", ""))
		assert.Equal(t, killed, model.Killed(n.devEnv().Overrides("f")), "after %d days", days)
	}
}

func TestKill_OutlastsRecreationWithOtherTypeButNotAsConfig(t *testing.T) {
	for definition, want := range map[string]string{
		`{"key":"f","kind":"config","type":"string","value":"config"}`: "config",
		`{"key":"f","type":"string","enabled":true,"off":"old","default":{"variant":"new"},
			"variants":[{"key":"old","value":"classic"},{"key":"new","value":"express"}]}`: "classic",
	} {
		n := newNode(t)
		n.putFlags(flagServingOn("f", ""))
		n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
		n.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{fsm.DeleteFlag{Key: "f"}}})
		n.putFlags(definition)
		assert.Equal(t, want, n.evaluateForUser1("f").Value.AsString())
		assert.Equal(t, want != "config", model.Killed(n.devEnv().Overrides("f")))
	}
}

func TestKill_EndsWithUnkillBesideEdit(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	n.mustApply(devBatch(fsm.Unkill{Scope: dev, Key: "a"}, editDescriptionCommand(t, "a", "repaired")))
	assert.Equal(t, "on", n.variantOfA())
}

func TestKill_OutlastsDeletionBeforeUpgrade(t *testing.T) {
	n := nodeOfVersion(t, 5)
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "a"})
	n.raiseStateVersion(6)
	n.putFlags(flagServingOn("a", ""))
	assert.Equal(t, "off", n.variantOfA())
}

func TestKill_RequestedDeletionLiftsItOnlyIfAuthorMayUnkill(t *testing.T) {
	for name, c := range map[string]struct {
		author model.Role
		files  bool
		want   string
	}{
		"editor":   {model.RoleEditor, false, "off"},
		"operator": {model.RoleOperator, false, "on"},
		"files":    {model.RoleOperator, true, "off"},
	} {
		n := nodeOfVersion(t, fsm.StateVersion)
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		id := n.openChangeAs(n.createToken("author", model.Grant{Role: c.author}), dev,
			fsm.OpenChange{Scope: dev, Title: "t", Files: c.files, Commands: []fsm.Command{fsm.DeleteFlag{Scope: dev, Key: "a"}}})
		n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
		n.putFlags(flagServingOn("a", ""))
		assert.Equal(t, c.want, n.variantOfA(), name)
	}
}

func TestKill_IsRenewedAgainstOpenUnkillSinceVersion6(t *testing.T) {
	for version, want := range map[int]string{5: "first", 6: "second"} {
		n := nodeOfVersion(t, version)
		n.mustApply(fsm.Kill{Scope: dev, Key: "a", Reason: "first"})
		n.mustApply(fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{fsm.Unkill{Scope: dev, Key: "a"}}})
		n.mustApply(fsm.Kill{Scope: dev, Key: "a", Reason: "second"})
		kill, _ := n.devEnv().KillOf("a")
		assert.Equal(t, want, kill.Reason)
	}
}

func TestKillOf_ReturnsWhatKillServes(t *testing.T) {
	for _, version := range []int{5, 6} {
		n := nodeOfVersion(t, version)
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		_, result := n.devEnv().KillOf("a")
		assert.Equal(t, "off", result.Variant)
		for _, key := range []string{"b", "missing"} {
			kill, _ := n.devEnv().KillOf(key)
			assert.Nil(t, kill, key)
		}
	}
}

func TestKill_ResultIsPartOfDomainHash(t *testing.T) {
	kill, edit := fsm.Kill{Scope: dev, Key: "a"}, putFlagCommand(t, withOffVariantOn(flagServingOn("a", "")))
	hashAfter := func(first, second fsm.Command) string {
		n := nodeOfVersion(t, fsm.StateVersion)
		n.mustApply(first)
		n.mustApply(second)
		return n.store.State().DomainHash()
	}
	assert.NotEqual(t, hashAfter(kill, edit), hashAfter(edit, kill))
}

func TestKill_OfDeletedFlagOutlastsSecondDeletionInBatch(t *testing.T) {
	n, deletion, put := nodeOfVersion(t, fsm.StateVersion), fsm.DeleteFlag{Scope: dev, Key: "a"}, editDescriptionCommand(t, "a", "1")
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	n.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{deletion}})
	n.mustApply(devBatch(put, deletion, put))
	assert.Equal(t, "off", n.variantOfA())
}
