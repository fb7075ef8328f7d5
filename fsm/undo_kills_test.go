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
)

func earlierFlag(t *testing.T, definition string) fsm.EarlierDefinition {
	f := decodeFlag(t, definition)
	return fsm.EarlierDefinition{Object: model.ObjectFlag, Key: f.Key, Record: f.Canonical()}
}

func TestUndoRisks_ReportOnlyWhatKillTurnedOff(t *testing.T) {
	needsA := flagWithPrerequisites("f", "a")
	archived := func(flag string) string { return `{"archived":true,` + flag[1:] }
	withoutOff := func(flag string) string { return strings.Replace(flag, `"off":"off",`, "", 1) }
	for name, c := range map[string]struct {
		now           []string
		earlier       string
		killedEarlier bool   // the kill of flag a precedes the restored revision
		risk          string // empty if the undo is safe
	}{
		"prerequisite removed":   {now: []string{needsA}, earlier: flagServingOn("f", ""), risk: "removes its dependency on killed flag a"},
		"prerequisite stays":     {now: []string{needsA}, earlier: withDefaultOff(needsA)},
		"no off variant":         {now: []string{withoutOff(needsA)}, earlier: withoutOff(withDefaultOff(needsA))},
		"another off variant":    {now: []string{needsA}, earlier: withOffVariantOn(needsA), risk: "it depends on killed flag a"},
		"archived flag":          {now: []string{archived(needsA)}, earlier: flagServingOn("f", "")},
		"the killed flag itself": {now: []string{flagOffIfAny("f", clauseAIsOn)}, earlier: flagServingOff("a")},
		"other reference removed": {
			now: []string{flagOffIfAny("f", clauseAIsOn, clauseBIsOn)}, earlier: flagOffIfAny("f", clauseAIsOn), killedEarlier: true,
		},
		"cycle of archived flags": {
			now: []string{
				archived(flagWithPrerequisites("f", "g", "a")), archived(flagWithPrerequisites("g", "f")),
			},
			earlier: archived(withDefaultOff(flagWithPrerequisites("f", "g", "a"))),
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			n.putFlags(c.now...)
			revision := n.index()
			n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
			if c.killedEarlier {
				revision = n.index() + 1
			}
			risks := n.devEnv().UndoRisks([]fsm.EarlierDefinition{earlierFlag(t, c.earlier)}, revision)
			if c.risk == "" {
				assert.Empty(t, risks)
				return
			}
			require.Len(t, risks, 1)
			assert.Contains(t, risks[0].Detail, c.risk)
		})
	}
}

func TestUndoRisks_ReportOffVariantOfKillFromVersion5(t *testing.T) {
	for version, want := range map[int]string{
		5: "[flag a: it is killed, and its earlier definition would change what the kill serves]", 6: "[]",
	} {
		n := nodeOfVersion(t, version)
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		earlier := []fsm.EarlierDefinition{earlierFlag(t, withOffVariantOn(flagServingOn("a", "")))}
		assert.Equal(t, want, fmt.Sprint(n.devEnv().UndoRisks(earlier, 1)))
	}
}

func TestUndoRisks_NameFlagInsteadOfItsDeletedSegment(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(putSegmentCommand(t, segmentMatchingAny("", clauseAIsOn)))
	n.putFlags(flagOffIfAny("b", clauseInS))
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	risks := n.devEnv().
		UndoRisks([]fsm.EarlierDefinition{{Object: model.ObjectSegment, Key: "s"}, earlierFlag(t, flagServingOn("b", ""))}, 1)
	require.Len(t, risks, 1)
	assert.Contains(t, risks[0].String(), "flag b: the revert removes its dependency on killed flag a through segment s")
}

func TestUndoRisksOf_CoversValidUndosAndTheirRequests(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	restore := fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "b", Revision: n.index()}
	n.putFlags(flagWithPrerequisites("b", "a"))
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	id := n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{restore}})
	for name, c := range map[string]struct {
		command fsm.Command
		risks   int
	}{
		"restore":         {restore, 1},
		"approval":        {changeTransition(dev, id, fsm.ChangeActionApprove), 1},
		"rejection":       {changeTransition(dev, id, fsm.ChangeActionReject), 0},
		"unknown request": {changeTransition(dev, "unknown", fsm.ChangeActionApply), 0},
		"invalid restore": {fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "b", Record: flagServingOn("b", "")}, 0},
		"failing batch":   {devBatch(restore, fsm.DeleteFlag{Scope: dev, Key: "missing"}), 0},
	} {
		assert.Len(t, n.store.State().UndoRisksOf(c.command), c.risks, name)
	}
}

func TestUndoRisksOf_CoversRequestedRollback(t *testing.T) {
	p, editor := newCompletedPromotion(t)
	require.False(t, p.requestRollback(editor, false))
	p.mustApply(fsm.Kill{Scope: staging, Key: "a"})
	risks := p.store.State().UndoRisksOf(changeTransition(staging, p.revertRequest().ID, fsm.ChangeActionApprove))
	assert.Contains(t, fmt.Sprint(risks), "deleting it would remove its kill")
}

func TestUndoRisksOf_IsEmptyOnceDetailsOfPromotionAreEvicted(t *testing.T) {
	p, _ := newCompletedPromotion(t)
	p.mustApply(fsm.Kill{Scope: staging, Key: "a"})
	rollback := p.transitionCommand(fsm.ChangeActionRollback)
	require.Len(t, p.store.State().UndoRisksOf(rollback), 1)
	p.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
	for i := range 33 {
		write := fsm.OpenChange{Scope: staging, Title: "t", Commands: []fsm.Command{
			fsm.PutSegment{Scope: staging, Segment: &evaluator.Segment{Key: fmt.Sprint("s", i)}},
		}}
		p.mustApplyAsUser("ann", changeTransition(staging, p.openChangeAsUser("ann", staging, write), fsm.ChangeActionApply))
	}
	assert.Empty(t, p.store.State().UndoRisksOf(rollback))
}

// Without the flag, applications use their own default, which the kill does not control.
func TestUndoRisks_ReportDeletionOfFlagThatKillTurnedOff(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.putFlags(flagWithPrerequisites("f", "a"))
	creation := n.index()
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	assert.Equal(t, []fsm.UndoRisk{{
		Object: model.ObjectFlag, Key: "f",
		Detail: "the revert removes its dependency on killed flag a, so the kill may no longer turn off it and its dependents",
	}}, n.devEnv().UndoRisks([]fsm.EarlierDefinition{{Object: model.ObjectFlag, Key: "f"}}, creation))
}
