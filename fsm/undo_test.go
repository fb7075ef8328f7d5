package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// undoMethods write a flag f and undo that write, each in its own way. The node has a default template.
func undoMethods() map[string]func(n *node, write fsm.Batch) {
	restore := func(revision uint64) fsm.Restore {
		return fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "f", Revision: revision}
	}
	return map[string]func(*node, fsm.Batch){
		"guard": func(n *node, write fsm.Batch) {
			require.Equal(n.t, model.GuardReverted, n.failGuard(n.applyWithOneMinuteGuard(write)).Status)
		},
		"restore": func(n *node, write fsm.Batch) {
			previous, _ := n.devEnv().Flag("f")
			n.mustApply(write)
			n.mustApply(restore(previous.Revision))
		},
		"environment revert": func(n *node, write fsm.Batch) {
			previous, _ := n.devEnv().Flag("f")
			n.mustApply(write)
			n.mustApply(devBatch(fsm.PutFlag{Scope: dev, Flag: previous.Flag()},
				fsm.Revert{Scope: dev, Base: n.devEnv().DeclaredRevision(), To: previous.Revision}))
		},
	}
}

func (n *node) reloadFromSnapshot() {
	require.NoError(n.t, n.store.Load(bytes.NewReader(n.saveSnapshot())))
}

// nodeWithFRolledOutFromV1ToV2 returns a node whose files serve v1, and where a rollout has since completed with v2.
func nodeWithFRolledOutFromV1ToV2(t *testing.T) *node {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.applyFilesAndReportDrift(fileOfFWithDefaultAndRule(t, "v1 v1"), false)
	p := planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)
	p.Target.Variant = "v2"
	n.transitionRollout(n.startRollout(p), model.RolloutActionPromoteFull)
	return n
}

func (n *node) batchOfFWithDefaultAndRule(said string) fsm.Batch {
	return fsm.Batch{Scope: dev, Files: true, Commands: fsm.Diff(dev, n.devEnv(), fileOfFWithDefaultAndRule(n.t, said), false)}
}

func TestUndo_LaterApplyKeepsRolloutResult(t *testing.T) {
	for name, undo := range undoMethods() {
		t.Run(name, func(t *testing.T) {
			n := nodeWithFRolledOutFromV1ToV2(t)
			for range 3 {
				undo(n, n.batchOfFWithDefaultAndRule("v3 v1"))
				n.reloadFromSnapshot()
				assert.Equal(t, "kept default", n.applyFilesAndReportDrift(fileOfFWithDefaultAndRule(t, "v1 v1"), false))
				require.Equal(t, "v2", n.evaluateForUser1("f").Variant)
			}
			n.applyFilesAndReportDrift(fileOfFWithDefaultAndRule(t, "v3 v1"), false)
			assert.Equal(t, "v3", n.evaluateForUser1("f").Variant, "a change of the files still wins")
		})
	}
}

func TestUndo_PromotionRollbackKeepsRolloutResult(t *testing.T) {
	n := nodeWithFRolledOutFromV1ToV2(t)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: fileOfFWithDefaultAndRule(t, "v3 v1").Flags[0]})
	id := n.openApproveAndApplyPromotion(promotionCommand(staging, dev, fsm.PromotionSelective, "f"))
	require.Equal(t, "v3", n.evaluateForUser1("f").Variant)
	n.reloadFromSnapshot()
	n.mustApplyAsUser("ann", changeTransition(dev, id, fsm.ChangeActionRollback))
	n.applyFilesAndReportDrift(fileOfFWithDefaultAndRule(t, "v1 v1"), false)
	assert.Equal(t, "v2", n.evaluateForUser1("f").Variant)
}

func TestUndo_RevertsChainLongerThanHistory(t *testing.T) {
	n := nodeWithFRolledOutFromV1ToV2(t)
	var ids []string
	for i := range 45 {
		ids = append(ids, n.applyWithOneMinuteGuard(n.batchOfFWithDefaultAndRule([]string{"v3 v1", "v3 v2", "v1 v3"}[i%3])))
	}
	for i := len(ids) - 1; i >= 0; i-- {
		require.Equal(t, model.GuardReverted, n.failGuard(ids[i]).Status, "write %d", i)
	}
	assert.Equal(t, "kept default", n.applyFilesAndReportDrift(fileOfFWithDefaultAndRule(t, "v1 v1"), false))
	assert.Equal(t, "v2", n.evaluateForUser1("f").Variant)
}

func TestUndo_IsExemptFromDefaultGuard(t *testing.T) {
	for name, undo := range undoMethods() {
		t.Run(name, func(t *testing.T) {
			n := nodeWithFRolledOutFromV1ToV2(t)
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute)}})
			undo(n, n.batchOfFWithDefaultAndRule("v3 v1"))
			assert.Len(t, n.devEnv().Guards(), 1, "only the write is guarded")
		})
	}
	n := nodeWithFRolledOutFromV1ToV2(t)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute)}})
	supplied := fsm.Restore{
		Scope:    dev,
		Object:   model.ObjectFlag,
		Key:      "f",
		Revision: 1,
		Record:   string(fileOfFWithDefaultAndRule(t, "v3 v3").Flags[0].Canonical()),
	}
	n.mustApply(supplied)
	assert.Equal(t, "v3", n.evaluateForUser1("f").Variant)
	assert.Empty(t, n.devEnv().Guards(), "a version that only the archive has")

	first := n.devEnv().History(model.ObjectFlag, "f")[1]
	n.mustApply(devBatch(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "f", Revision: first.Revision},
		editDescriptionCommand(t, "a", "no undo")))
	assert.Len(t, n.devEnv().Guards(), 1, "an undo does not exempt the rest of its batch")

	supplied.Key = "a"
	assert.ErrorContains(t, fsm.Check(supplied), `expected the definition of flag "a"`)
}

func TestUndo_NeverServesVariantThatKillTurnedOff(t *testing.T) {
	const onIfA = `{"id":"r","if":[{"operator":"prerequisite","attribute":"a","values":["on"]}],"then":{"variant":"on"}}`
	const onIfS = `{"id":"s","if":[{"operator":"segment","values":["s"]}],"then":{"variant":"on"}}`
	offUnless := func(rules ...string) fsm.Command {
		return putFlagCommand(t, strings.Replace(flagServingOn("f", `,"rules":[`+strings.Join(rules, ",")+`]`),
			`"default":{"variant":"on"}`, `"default":{"variant":"off"}`, 1))
	}
	listed, empty := putSegmentCommand(t, `{"key":"s","include":["user-1"]}`), putSegmentCommand(t, `{"key":"s"}`)
	ifA := putSegmentCommand(t, `{"key":"s","rules":[{"if":[{"operator":"prerequisite","attribute":"a","values":["on"]}]}]}`)
	plain := putFlagCommand(t, flagServingOn("f", ""))
	for name, c := range map[string]struct {
		before []fsm.Command
		write  fsm.Command
		risk   string // empty if the revert is safe
	}{
		"prerequisite": {
			[]fsm.Command{plain}, putFlagCommand(t, flagWithPrerequisites("f", "a")), "removes its dependency on killed flag a",
		},
		"through a flag": {
			[]fsm.Command{plain, putFlagCommand(t, flagWithPrerequisites("b", "a"))},
			putFlagCommand(t, flagWithPrerequisites("f", "b")),
			"killed flag a through flag b",
		},
		"of a prerequisite": {
			[]fsm.Command{putFlagCommand(t, flagWithPrerequisites("f", "b"))},
			putFlagCommand(t, flagWithPrerequisites("b", "a")),
			"removes its dependency on killed flag a",
		},
		"in a segment":         {[]fsm.Command{listed, offUnless(onIfS)}, ifA, "the flags that use it"},
		"another rule matches": {[]fsm.Command{listed, offUnless(onIfA, onIfS)}, empty, "after the revert of segment s"},
		"another default": {
			[]fsm.Command{putFlagCommand(t, flagServingOn("f", `,"rules":[`+onIfA+`]`))},
			offUnless(onIfA),
			"after the revert of flag f",
		},
		"prerequisite stays": {
			[]fsm.Command{putFlagCommand(t, flagWithPrerequisites("f", "a"))},
			putFlagCommand(t, flagServingOn("f", `,"prerequisites":[{"flag":"a","variants":["on"]}],"rules":[`+onIfA+`]`)),
			"",
		},
		"unrelated flag": {
			[]fsm.Command{putFlagCommand(t, flagWithPrerequisites("f", "a"))},
			fsm.SetEnabled{Scope: dev, Key: "b"},
			"",
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(devBatch(c.before...))
			target := fsm.TargetOf(c.write)
			restore := fsm.Restore{
				Scope: dev, Object: target.Object, Key: target.Key, Revision: n.devEnv().History(target.Object, target.Key)[0].Revision,
			}
			id := n.applyWithOneMinuteGuard(c.write)
			require.Equal(t, "on", n.evaluateForUser1("f").Variant)
			n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
			require.Equal(t, "off", n.evaluateForUser1("f").Variant)

			manual := fmt.Sprint(n.store.State().UndoRisksOf(restore))
			g := n.failGuard(id)
			assert.Equal(t, "off", n.evaluateForUser1("f").Variant)
			if c.risk == "" {
				assert.Equal(t, model.GuardReverted, g.Status)
				assert.Equal(t, "[]", manual)
				return
			}
			assert.Equal(t, model.GuardConflict, g.Status)
			assert.Contains(t, g.Conflict, c.risk)
			assert.Contains(t, manual, c.risk)
			n.mustApply(restore)
			assert.Equal(t, "on", n.evaluateForUser1("f").Variant, "the warning is true, and a manual undo proceeds")
		})
	}
}

func TestUndo_PromotionRollbackWarnsAboutKills(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(flagServingOn("f", ""))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
	for _, definition := range []string{flagServingOn("a", ""), flagServingOn("new", ""), flagWithPrerequisites("f", "a")} {
		n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, definition)})
	}
	id := n.openApproveAndApplyPromotion(promotionCommand(staging, dev, fsm.PromotionSelective, "f", "new"))
	n.mustApply(devBatch(fsm.Kill{Scope: dev, Key: "a"}, fsm.Kill{Scope: dev, Key: "new"}))
	risks := n.store.State().UndoRisksOf(changeTransition(dev, id, fsm.ChangeActionRollback))
	require.Len(t, risks, 2)
	assert.Contains(t, risks[0].String(), "flag f: the revert removes its dependency on killed flag a")
	assert.Contains(t, risks[1].String(), "flag new: it did not exist then, but deleting it would remove its kill")
}

func TestUndo_GuardOfUndoneWriteRaisesNoAlarm(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	previous, _ := n.devEnv().Flag("a")
	restore := fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "a", Revision: previous.Revision}
	id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	n.mustApply(restore)
	assert.Equal(t, model.GuardCancelled, n.failGuard(id).Status)
	assert.Nil(t, n.devEnv().LastGuard(model.ObjectFlag, "a"))

	n.mustApply(fsm.Kill{Scope: dev, Key: "b"})
	id = n.applyWithOneMinuteGuard(fsm.Unkill{Scope: dev, Key: "b"})
	n.mustApply(fsm.Kill{Scope: dev, Key: "b"})
	assert.Equal(t, model.GuardCancelled, n.passGuard(id).Status, "an undone write does not pass either")

	before := n.devEnv().DeclaredHash()
	id = n.applyWithOneMinuteGuard(devBatch(editDescriptionCommand(t, "a", "2"), editDescriptionCommand(t, "b", "2")))
	n.mustApply(restore)
	assert.Equal(t, model.GuardReverted, n.failGuard(id).Status, "the rest of the write is reverted")
	assert.Equal(t, before, n.devEnv().DeclaredHash())

	id = n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "3"))
	restore.Revision = n.devEnv().Revision()
	n.mustApply(editDescriptionCommand(t, "a", "4"))
	n.mustApply(restore)
	assert.Equal(t, model.GuardReverted, n.failGuard(id).Status, "a later write that was undone is no conflict")
	assert.Equal(t, before, n.devEnv().DeclaredHash())
}

func TestUndo_RecreatesKilledFlagKilled(t *testing.T) {
	for name, undo := range undoMethods() {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.putFlags(flagServingOn("f", ""))
			deletion := devBatch(fsm.DeleteFlag{Scope: dev, Key: "f"})
			n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
			undo(n, deletion)
			assert.Equal(t, "off", n.evaluateForUser1("f").Variant)

			n.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
			undo(n, deletion)
			assert.Equal(t, "on", n.evaluateForUser1("f").Variant)
		})
	}
	n := nodeWithGuardTemplateAndFlagsAB(t)
	previous, _ := n.devEnv().Flag("a")
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "a"})
	n.reloadFromSnapshot()
	n.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "a", Revision: previous.Revision})
	assert.Equal(t, "off", n.evaluateForUser1("a").Variant, "a snapshot keeps the kill of a deleted flag")

	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "a"})
	n.putFlags(flagServingOn("a", ""))
	assert.Equal(t, "on", n.evaluateForUser1("a").Variant, "a deletion by name ends the kill, except for an undo")
}

func TestRestore_UsesSuppliedRecordOfSegment(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, `{"key":"staff","include":["ann"]}`))
	n.putFlags(flagServingOn("f", `,"rules":[{"id":"staff","if":[{"operator":"segment","values":["staff"]}],"then":{"variant":"off"}}]`))
	require.Equal(t, "on", n.evaluateForUser1("f").Variant)
	old := &evaluator.Segment{Key: "staff", Include: []string{"user-1"}}
	n.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectSegment, Key: "staff", Revision: 1, Record: string(old.Canonical())})
	require.Equal(t, "off", n.evaluateForUser1("f").Variant)
}
