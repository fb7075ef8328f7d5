package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// putSplitOfFlagA returns a write of flag a with one rule that serves a percentage of users the value true.
func putSplitOfFlagA(t testing.TB, rule, variant string, percent int) fsm.Command {
	return putFlagCommand(t, fmt.Sprintf(`{"key":"a","type":"boolean","enabled":true,"off":"off","default":{"variant":"off"},
		"variants":[{"key":%[2]q,"value":true},{"key":"off","value":false}],"rules":[{"id":%[1]q,"then":{"split":{
		"weights":[{"variant":%[2]q,"weight":%[3]d},{"variant":"off","weight":%[4]d}]}}}]}`,
		rule, variant, percent*1000, (100-percent)*1000))
}

// isSuspect applies a guarded write, and reports whether no baseline can excuse it.
func (n *node) isSuspect(c fsm.Command) bool {
	_, g := n.guard(n.applyWithOneMinuteGuard(c))
	return g.Suspect != ""
}

func TestGuardMarks_CompareResults(t *testing.T) {
	bad, deletion := putSplitOfFlagA(t, "r", "on", 50), fsm.DeleteFlag{Scope: dev, Key: "a"}
	segment := func(members string) fsm.Command { return putSegmentCommand(t, `{"key":"s","include":[`+members+`]}`) }
	for name, c := range map[string]struct {
		failed, next fsm.Command
		want         bool
	}{
		"same write":       {bad, bad, true},
		"other names":      {bad, putSplitOfFlagA(t, "renamed", "yes", 50), true},
		"within a batch":   {bad, devBatch(editDescriptionCommand(t, "b", "text"), bad), true},
		"other percentage": {bad, putSplitOfFlagA(t, "r", "on", 5), false},
		"deletion":         {deletion, deletion, true},
		"description":      {editDescriptionCommand(t, "a", "text"), editDescriptionCommand(t, "a", "text"), false},
		"same members":     {segment(`"u","v"`), segment(`"v","u"`), true},
		"other members":    {segment(`"u","v"`), segment(`"u"`), false},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			require.Equal(t, model.GuardReverted, n.failGuard(n.applyWithOneMinuteGuard(c.failed)).Status)
			assert.Equal(t, c.want, n.isSuspect(c.next))
		})
	}
}

func TestGuardMarks_EndAfterServedHour(t *testing.T) {
	for name, c := range map[string]struct {
		minutes        int64
		killed, marked bool
	}{
		"59 minutes": {minutes: 59, marked: true}, "an hour": {minutes: 60}, "killed": {minutes: 120, killed: true, marked: true},
	} {
		t.Run(name, func(t *testing.T) {
			n, bad := nodeWithGuardTemplateAndFlagsAB(t), putSplitOfFlagA(t, "r", "on", 50)
			n.failGuard(n.applyWithOneMinuteGuard(bad))
			n.now += 2 * 3_600_000 // the definition is not served meanwhile
			n.mustApply(bad)
			if c.killed {
				n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
			}
			n.now += c.minutes * 60_000
			n.mustApply(putSplitOfFlagA(t, "r", "on", 40))
			n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
			assert.Equal(t, c.marked, n.isSuspect(bad))
		})
	}
}

func TestGuardMarks_GuardUndo(t *testing.T) {
	for _, byPolicy := range []bool{false, true} {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		failed := n.failGuard(n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50)))
		if byPolicy {
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute)}})
		} else {
			n.mustApply(fsm.DeleteTemplate{Scope: dev, Key: "standard"})
		}
		restore := fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "a", Revision: failed.Revision}
		g := n.failGuard(model.GuardID(n.mustApply(restore).Revision))
		assert.Equal(t, model.GuardReverted, g.Status)
		assert.True(t, strings.HasSuffix(g.Suspect, "has failed guard "+failed.ID), g.Suspect)

		require.NoError(t, n.apply(n.guardedProposal(restore, model.GuardOptions{})).Err)
		restore.Revision = failed.EndRevision
		n.mustApply(restore)
		assert.Empty(t, n.devEnv().RunningGuards(), "neither with the guard off, nor for the healthy definition")
	}
}

func TestGuardMarks_IgnoreOffVariantThatNoUserGets(t *testing.T) {
	for flag, marked := range map[string]bool{flagOffIfAny("a", clauseIsTester): true, flagWithPrerequisites("a", "b"): false} {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		if marked { // the write must do more than reduce exposure
			n.putFlags(flagServingOff("a"))
		}
		n.failGuard(n.applyWithOneMinuteGuard(putFlagCommand(t, flag)))
		assert.Equal(t, marked, n.isSuspect(putFlagCommand(t, withOffVariantOn(flag))), flag)
	}
}

func TestGuardMarks_GuardOnlyUndosThatRaiseExposure(t *testing.T) {
	for _, version := range []int{6, fsm.StateVersion} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			n, bad := guardNodeOfVersion(t, version), putSplitOfFlagA(t, "r", "on", 50)
			failed := n.failGuard(n.applyWithOneMinuteGuard(bad))
			n.mustApply(bad)
			assert.Empty(t, n.devEnv().RunningGuards(), "an ordinary write")

			require.Equal(t, model.GuardReverted, n.failGuard(n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 10))).Status)
			assert.Empty(t, n.devEnv().RunningGuards(), "the revert of a guard")

			n.mustApply(putSplitOfFlagA(t, "r", "on", 90))
			n.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "a", Revision: failed.Revision})
			assert.Empty(t, n.devEnv().RunningGuards(), "an undo that moves users to the off variant")
		})
	}
}

func TestGuardMarks_AreNotSetByCancelledGuard(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50))
	n.measureGuard(id, model.VerdictFailed)
	n.mustApply(fsm.EndGuard{Scope: dev, ID: id, Cancel: true})
	n.mustApply(putSplitOfFlagA(t, "r", "on", 10))
	assert.False(t, n.isSuspect(putSplitOfFlagA(t, "r", "on", 50)))
}

func TestGuardMarks_WriteUpdatesOnlyMarksOfItsObjects(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	bad := devBatch(putSplitOfFlagA(t, "r", "on", 50), putFlagCommand(t, flagOffIfAny("b", clauseIsTester)))
	id := n.failGuard(n.applyWithOneMinuteGuard(bad)).ID
	n.mustApply(bad)
	_, before := n.guard(id)
	n.now += 3_600_000
	n.putFlags(flagServingOn("b", ""))
	_, after := n.guard(id)
	assert.Equal(t, map[string]model.GuardDefinition{"flag/a": before.Definitions["flag/a"]}, after.Definitions)
}

func TestGuardMarks_AreLimitedTo100Objects(t *testing.T) {
	n, batch := nodeWithGuardTemplateAndFlagsAB(t), devBatch()
	for i := range 101 {
		batch.Commands = append(batch.Commands, putSegmentCommand(t, fmt.Sprintf(`{"key":"s%d"}`, i)))
	}
	_, g := n.guard(n.applyWithOneMinuteGuard(batch))
	assert.Len(t, g.Definitions, 100)
}

func TestGuardMarks_RecognizeEditOfLongSegment(t *testing.T) {
	n, add := nodeWithGuardTemplateAndFlagsAB(t), addAndRemoveStaffCommand([]string{"bob"}, nil)
	n.mustApply(putStaffExcludingEveCommand(longKeysInRange(0, 1500)))
	n.failGuard(n.applyWithOneMinuteGuard(add))
	assert.True(t, n.isSuspect(add))
}
