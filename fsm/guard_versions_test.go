package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// Released logs are replayed, so the guards of earlier state versions keep the rules of those versions.

// guardNodeOfVersion is nodeWithGuardTemplateAndFlagsAB at a state version.
func guardNodeOfVersion(t *testing.T, version int) *node {
	n := nodeOfVersion(t, version)
	n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
	return n
}

func TestGuard_KeepsResultsOfItsStateVersion(t *testing.T) {
	edit, kill := putFlagCommand(t, flagOffIfAny("a", clauseIsTester)), fsm.Kill{Scope: dev, Key: "a"}
	withFallback := func(value string) fsm.Command {
		return putFlagCommand(t, `{"key":"c","type":"string","enabled":true,"off":"old",
			"variants":[{"key":"old","value":"old"},{"key":"fallback","value":"`+value+`"}],
			"default":{"split":{"missing":"fallback","weights":[{"variant":"old","weight":100000}]}}}`)
	}
	for name, c := range map[string]struct {
		version       int
		run           func(n *node) *model.Guard
		want, inLater model.GuardStatus // at the version, and at the next one
	}{
		"revert weakens a kill": {4, func(n *node) *model.Guard {
			id := n.applyWithOneMinuteGuard(putFlagCommand(t, flagWithPrerequisites("b", "a")))
			n.mustApply(kill)
			return n.failGuard(id)
		}, model.GuardReverted, model.GuardConflict},
		"one object was changed back": {4, func(n *node) *model.Guard {
			id := n.applyWithOneMinuteGuard(devBatch(edit, editDescriptionCommand(t, "b", "text")))
			n.putFlags(flagServingOn("a", ""))
			return n.failGuard(id)
		}, model.GuardConflict, model.GuardReverted},
		"later write was reverted": {4, func(n *node) *model.Guard {
			id := n.applyWithOneMinuteGuard(edit)
			n.failGuard(n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "text")))
			return n.failGuard(id)
		}, model.GuardReverted, model.GuardReverted},
		"flag was killed before": {5, func(n *node) *model.Guard {
			n.mustApply(kill)
			return n.passGuard(n.applyWithOneMinuteGuard(edit))
		}, model.GuardInconclusive, model.GuardNotMeasured},
		"flag is killed at the end": {5, func(n *node) *model.Guard {
			id := n.applyWithOneMinuteGuard(edit)
			for range 2 {
				n.measureGuard(id, model.VerdictSuccessful)
				n.now += 30_000
			}
			n.mustApply(kill)
			return n.passGuard(id)
		}, model.GuardPassed, model.GuardInconclusive},
		"write serves what the kill serves": {5, func(n *node) *model.Guard {
			n.mustApply(kill)
			return n.passGuard(n.applyWithOneMinuteGuard(putFlagCommand(t, flagServingOff("a"))))
		}, model.GuardInconclusive, model.GuardPassed},
		"flag was disabled and enabled": {5, func(n *node) *model.Guard {
			id := n.applyWithOneMinuteGuard(edit)
			n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
			n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
			return n.failGuard(id)
		}, model.GuardConflict, model.GuardReverted},
		"write was changed back": {4, func(n *node) *model.Guard {
			id := n.applyWithOneMinuteGuard(edit)
			n.putFlags(flagServingOn("a", ""))
			return n.failGuard(id)
		}, model.GuardConflict, model.GuardCancelled},
		"dropped schedule was put back": {4, func(n *node) *model.Guard {
			schedule := fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("b")}
			n.mustApply(schedule)
			id := n.applyWithOneMinuteGuard(devBatch(edit, fsm.DropSchedule{Scope: dev, Flag: "b"}))
			n.mustApply(schedule)
			return n.failGuard(id)
		}, model.GuardConflict, model.GuardReverted},
		"clients lack the value for users without a key": {5, func(n *node) *model.Guard {
			n.mustApply(withFallback("first"))
			id := n.applyWithOneMinuteGuard(withFallback("second"))
			n.observeGuard(fsm.GuardObservation{ID: id, Delivery: model.GuardLagging})
			return n.passGuard(id)
		}, model.GuardPassed, model.GuardInconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			assert.Equal(t, c.want, c.run(guardNodeOfVersion(t, c.version)).Status)
			assert.Equal(t, c.inLater, c.run(guardNodeOfVersion(t, c.version+1)).Status)
		})
	}
}

func TestGuard_OfVersion4NamesLaterWrite(t *testing.T) {
	n := guardNodeOfVersion(t, 4)
	id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	later := n.mustApply(editDescriptionCommand(t, "a", "2")).Revision
	n.failGuard(n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "3")))
	assert.Contains(t, n.failGuard(id).Conflict, fmt.Sprint("changed again at revision ", later))
}

func TestGuardWait_IsAnnouncedSinceVersion5(t *testing.T) {
	for version, announced := range map[int]bool{4: false, 5: true} {
		n := guardNodeOfVersion(t, version)
		id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
		n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "2"))
		n.measureGuard(id, model.VerdictFailed)
		assert.Equal(t, announced, n.devEnv().GuardWait(id) != "", "version %d", version)
	}
}

func TestGuard_StoresBaselinesSinceVersion6(t *testing.T) {
	for version, stored := range map[int]bool{5: false, 6: true} {
		n := guardNodeOfVersion(t, version)
		id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
		n.observeGuard(fsm.GuardObservation{ID: id, Baselines: map[string]model.Measurement{"errors": {Verdict: model.VerdictFailed}}})
		_, g := n.guard(id)
		assert.Equal(t, stored, g.Metrics[0].Before != nil, "version %d", version)
	}
}

func TestResolveGuard_CannotMeasureGuardThatEndedBeforeUpgrade(t *testing.T) {
	n := guardNodeOfVersion(t, 5)
	id := n.endGuardWithoutData(n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1")))
	n.raiseStateVersion(6)
	assert.Contains(t, n.requireRejected(model.KindState, fsm.ResolveGuard{Scope: dev, ID: id}).Detail, "are not retained")
}

func TestGuard_OfVersion6KeepsHealthyWrite(t *testing.T) {
	n := guardNodeOfVersion(t, 6)
	id := n.applyWithOneMinuteGuard(putFlagCommand(t, flagServingOff("a")))
	require.ErrorContains(t, n.applyAsController(fsm.EndGuard{Scope: dev, ID: id}), "no result yet")
	assert.Equal(t, model.GuardPassed, n.passGuard(id).Status)
	assert.Equal(t, "off", n.variantOfA())
}

func TestGuard_OfVersion6WaitsOnlyAfterItsFailure(t *testing.T) {
	n := guardNodeOfVersion(t, 6)
	first := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	later := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "2"))
	assert.Empty(t, n.devEnv().GuardWait(first))
	n.measureGuard(later, model.VerdictFailed)
	assert.Equal(t, model.GuardPassed, n.passGuard(first).Status)
}

func TestGuardCanEnd_BoundsWaitSinceVersion5(t *testing.T) {
	for version, bounded := range map[int]bool{4: false, 5: true} {
		n := guardNodeOfVersion(t, version)
		id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
		n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "2"))
		n.measureGuard(id, model.VerdictFailed)
		assert.Equal(t, bounded, n.devEnv().GuardCanEnd(id, n.now+35_000), "version %d", version)
	}
}

func TestGuard_PolicyDefaultSkipsNewRuleForOffSinceVersion7(t *testing.T) {
	for version, guards := range map[int]int{6: 1, 7: 0} {
		n := guardNodeOfVersion(t, version)
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute)}})
		n.putFlags(flagOffIfAny("a", clauseIsTester))
		assert.Len(t, n.devEnv().Guards(), guards, "version %d", version)
	}
}

func TestGuardMarks_CoverUnkillsSinceVersion7(t *testing.T) {
	for version, covered := range map[int]bool{6: false, 7: true} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			n, bad := guardNodeOfVersion(t, version), putSplitOfFlagA(t, "r", "on", 50)
			n.mustApply(fsm.Kill{Scope: dev, Key: "b"})
			g := n.failGuard(n.applyWithOneMinuteGuard(fsm.Unkill{Scope: dev, Key: "b"}))
			assert.Equal(t, "the write ends the kill of flag b", g.Suspect)
			assert.Equal(t, covered, len(g.Definitions) == 1, "a failed unkill marks the definition")

			n.failGuard(n.applyWithOneMinuteGuard(bad))
			n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
			n.mustApply(bad)
			n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
			assert.Equal(t, covered, len(n.devEnv().RunningGuards()) == 1, "the unkill of a marked definition is guarded")
		})
	}
}

func TestGuardMarks_EndWithCompletedRolloutSinceVersion7(t *testing.T) {
	for version, marked := range map[int]bool{6: true, 7: false} {
		n, release := guardNodeOfVersion(t, version), putFlagCommand(t, flagServingOn("f", ""))
		n.putFlags(flagServingOff("f"))
		n.failGuard(n.applyWithOneMinuteGuard(release))
		n.transitionRollout(n.startRollout(planForFlagF(t, holdAtTenPercent)), model.RolloutActionPromoteFull)
		n.putFlags(flagServingOff("f"))
		assert.Equal(t, marked, n.isSuspect(release), "version %d", version)
	}
}

func TestGuardMarks_OfVersion6NeedHealthyBaseline(t *testing.T) {
	for baseline, marks := range map[model.Verdict]int{model.VerdictSuccessful: 1, model.VerdictFailed: 0} {
		n := guardNodeOfVersion(t, 6)
		id := n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50))
		n.observeGuard(fsm.GuardObservation{ID: id, Baselines: map[string]model.Measurement{"errors": {Verdict: baseline}}})
		assert.Len(t, n.failGuard(id).Definitions, marks, baseline)
	}
}

func TestGuard_OfVersion6AnnouncesExcusedFailure(t *testing.T) {
	n := guardNodeOfVersion(t, 6)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute)}})
	id := model.GuardID(n.mustApply(editDescriptionCommand(t, "a", "1")).Revision)
	n.observeGuard(fsm.GuardObservation{
		ID: id, FailingBefore: []int{0}, Baselines: map[string]model.Measurement{"errors": {Verdict: model.VerdictFailed, Value: "[0.4]"}},
	})
	n.measureGuard(id, model.VerdictFailed)
	receiver, _ := n.store.State().Receiver("on-call")
	require.Len(t, receiver.Waiting(), 2)
	assert.Contains(t, string(receiver.Waiting()[1].Data), "metric errors was already failing before the write ([0.4]) "+
		"and still is ([0.5]); it cannot revert the write until it has recovered")
}

func TestGuard_StoresAssessmentOnlyIfStartedSinceVersion7(t *testing.T) {
	for version, stored := range map[int]bool{6: false, 7: true} {
		n := guardNodeOfVersion(t, version)
		id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
		n.raiseStateVersion(7)
		n.observeGuard(fsm.GuardObservation{ID: id, Assessed: []verdict.Baseline{{Excuses: true}}})
		_, g := n.guard(id)
		assert.Equal(t, stored, g.Metrics[0].FailingBefore, "version %d", version)
	}
}

func TestResolveGuard_RevertsWriteOfVersion6AfterUpgrade(t *testing.T) {
	n := guardNodeOfVersion(t, 6)
	id := n.endGuardWithoutData(n.applyWithOneMinuteGuard(putFlagCommand(t, flagServingOff("a"))))
	n.raiseStateVersion(7)
	n.mustApply(fsm.ResolveGuard{Scope: dev, ID: id})
	assert.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	assert.Equal(t, "on", n.variantOfA())
}

func TestGuardRevert_DoesNotRestoreWhatFailedGuardOfVersion6(t *testing.T) {
	n := guardNodeOfVersion(t, 6)
	n.mustApply(timeoutCommand(t, "30s", ""))
	first := n.applyWithOneMinuteGuard(timeoutCommand(t, "1ms", ""))
	n.raiseStateVersion(7)
	second := n.applyWithOneMinuteGuard(timeoutCommand(t, "2ms", ""))
	n.measureGuard(first, model.VerdictFailed)
	n.now += 36_000
	require.Equal(t, model.GuardConflict, n.reloadAndEndGuard(first).Status)
	assert.Equal(t, "flag timeout: its earlier definition has failed guard "+first, n.failGuard(second).Conflict)
	assert.Equal(t, "2ms", n.servedTimeout())
}
