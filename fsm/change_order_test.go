package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const (
	friday = startMillis + 24*3_600_000
	monday = friday + 3*24*3_600_000
)

// putPercentageCommand returns the write of the flag sale that serves on to a percentage of the users.
func putPercentageCommand(t *testing.T, enabled bool, percent int) fsm.Command {
	return putFlagCommand(t, fmt.Sprintf(`{"key":"sale","type":"boolean","enabled":%t,"off":"off",
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"default":{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}}`, enabled, percent*1000, (100-percent)*1000))
}

func TestScheduledChanges_ApplyInOrder(t *testing.T) {
	for name, c := range map[string]struct {
		initial, first, second fsm.Command
		want                   string
	}{
		"sale": {putPercentageCommand(t, false, 100), fsm.SetEnabled{Key: "sale", Enabled: true}, fsm.SetEnabled{Key: "sale"}, "off"},
		"pause": {
			putPercentageCommand(t, true, 100), fsm.SetEnabled{Key: "sale"}, fsm.SetEnabled{Key: "sale", Enabled: true}, "on",
		},
		"ramp": {putPercentageCommand(t, true, 0), putPercentageCommand(t, true, 25), putPercentageCommand(t, true, 100), "on"},
		"launch and ramp": {
			putPercentageCommand(t, false, 100), putPercentageCommand(t, true, 0), putPercentageCommand(t, true, 100), "on",
		},
		"and back": {putPercentageCommand(t, true, 100), putPercentageCommand(t, true, 0), putPercentageCommand(t, true, 100), "on"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeRequiringOneApproval(t)
			n.mustApply(c.initial)
			second, first := n.openAndApprove(monday, c.second), n.openAndApprove(friday, c.first)
			require.Empty(t, n.blockerKinds(dev, second))
			n.runDueChangeAt(friday, first, fsm.ChangeApplied)
			requireSameStateAfterReload(t, n)
			require.Empty(t, n.blockerKinds(dev, second))
			n.runDueChangeAt(monday, second, fsm.ChangeApplied)
			require.Equal(t, c.want, n.evaluateForUser1("sale").Variant)
		})
	}
}

func TestScheduledChanges_KeyEditsApplyInOrder(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.mustApply(putSegmentCommand(t, segmentJSON("beta")))
	n.putFlags(flagServingOffToSegments("f", "beta"))
	add := n.openAndApprove(friday, fsm.EditMembers{Key: "beta", Add: []string{"user-1"}})
	remove := n.openAndApprove(monday, fsm.EditMembers{Key: "beta", Remove: []string{"user-1"}})
	whole := n.openAndApprove(monday+1000, putSegmentCommand(t, `{"key":"beta","include":["other"]}`))
	require.Nil(t, n.store.State().CertainConflict(n.devEnv(), n.changeRequest(dev, remove)))
	require.NotNil(t, n.store.State().CertainConflict(n.devEnv(), n.changeRequest(dev, whole)))
	n.runDueChangeAt(friday, add, fsm.ChangeApplied)
	require.Equal(t, "off", n.evaluateForUser1("f").Variant)
	n.runDueChangeAt(monday, remove, fsm.ChangeApplied)
	require.Equal(t, "on", n.evaluateForUser1("f").Variant)
	n.runDueChangeAt(monday+1000, whole, fsm.ChangeFailed)
}

func TestScheduledChanges_InterruptionBlocksAllButReductions(t *testing.T) {
	for name, interrupt := range map[string]func(n *node, first string){
		"revert": func(n *node, first string) {
			n.runDueChangeAt(friday, first, fsm.ChangeApplied)
			n.mustApply(putPercentageCommand(t, true, 10))
		},
		"failure": func(n *node, first string) {
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}})
			n.runDueChangeAt(friday, first, fsm.ChangeFailed)
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		},
		"earlier edit": func(n *node, first string) {
			n.mustApply(putPercentageCommand(t, true, 11))
			n.runDueChangeAt(friday, first, fsm.ChangeFailed)
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeRequiringOneApproval(t)
			n.mustApply(putPercentageCommand(t, true, 10))
			first := n.openAndApprove(friday, putPercentageCommand(t, true, 25))
			raise, lower := n.openAndApprove(
				monday,
				putPercentageCommand(t, true, 100),
			), n.openAndApprove(
				monday+1000,
				putPercentageCommand(t, true, 5),
			)
			disable := n.openAndApprove(monday+2000, fsm.SetEnabled{Key: "sale"})
			interrupt(n, first)
			require.Contains(t, n.blockerKinds(dev, raise), model.KindConflict)
			events := n.changeRequest(dev, raise).Events
			require.Len(t, events, 3, "the block is announced once")
			require.EqualValues(t, "block", events[2].Move)
			n.runDueChangeAt(monday, raise, fsm.ChangeFailed)
			n.runDueChangeAt(monday+1000, lower, fsm.ChangeApplied)
			n.runDueChangeAt(monday+2000, disable, fsm.ChangeApplied)
			require.Equal(t, "off", n.evaluateForUser1("sale").Variant)
		})
	}
}

func TestScheduleChange_ReportsCertainConflict(t *testing.T) {
	for name, c := range map[string]struct {
		second fsm.Command
		want   string
	}{
		"overwrites the earlier write": {putPercentageCommand(t, false, 100), "would overwrite"},
		"uses the earlier write":       {putFlagCommand(t, flagWithPrerequisites("other", "sale")), "approvals would be lost"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeRequiringOneApproval(t)
			n.mustApply(putPercentageCommand(t, false, 10))
			first, second := n.openAndApprove(friday, fsm.SetEnabled{Key: "sale", Enabled: true}), n.openAndApprove(0, c.second)
			detail := n.requireRejected(model.KindConflict, scheduleChangeInMillisCommand(n, dev, second, monday-n.now)).Detail
			require.Contains(t, detail, first)
			require.Contains(t, detail, c.want)
			require.Equal(t, []model.Kind{model.KindConflict}, n.blockerKinds(dev, n.openAndApprove(monday, c.second)))

			n.mustApply(changeTransition(dev, first, fsm.ChangeActionCancel))
			n.mustApply(scheduleChangeInMillisCommand(n, dev, second, monday-n.now))
		})
	}
}

func TestScheduleChange_ReportsEarlierPermanentSchedule(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.mustApply(putPercentageCommand(t, false, 10))
	n.mustApply(fsm.PutSchedule{
		Scope: dev, Schedule: &model.Schedule{Flag: "sale", Action: model.ActionEnable, Land: true, Start: model.Instant(friday)},
	})
	id := n.openAndApprove(0, putPercentageCommand(t, true, 100))
	require.Contains(t, n.requireRejected(model.KindConflict, scheduleChangeInMillisCommand(n, dev, id, monday-n.now)).Detail, "permanent")
	n.mustApply(scheduleChangeInMillisCommand(n, dev, id, 60_000))
	require.Empty(t, n.blockerKinds(dev, n.openAndApprove(monday, fsm.SetEnabled{Key: "sale"})))
}
