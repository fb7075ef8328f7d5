package rollout_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
)

// rejectBelow rejects the controller's proposals below a priority, as a leader with a full disk does.
func (w *observedWorld) rejectBelow(level priority.Level) {
	w.failProposals(func(c fsm.Command) bool { return priority.Of(w.store.State(), c) < level }, &model.Error{Kind: model.KindReadOnlyDisk})
}

func TestFullDisk_FailingRolloutIsRolledBack(t *testing.T) {
	for name, c := range map[string]struct {
		lowest    priority.Level
		fullAfter time.Duration // since the start of the rollout, whose first hold takes a minute
	}{
		"within the first half of the reserve": {priority.Supporting, 15 * time.Second},
		"while a success waits":                {priority.Urgent, 15 * time.Second},
		"while an advance waits":               {priority.Urgent, 59 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
				w.createFlagServingOff("f")
				w.setMetricProvider(constantProvider(0.001))
				id := w.startRollout(canaryPlan)
				w.advanceTime(c.fullAfter)
				w.rejectBelow(c.lowest)
				w.advanceTime(30 * time.Second)
				require.EqualValues(t, 10_000, w.rollout(id).Weight)

				w.setMetricProvider(constantProvider(0.5))
				w.advanceTime(time.Minute)
				require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
				otherLines := strings.Replace(w.logText(), `level=WARN msg="rollout rolled back"`, "", 1)
				require.NotEqual(t, w.logText(), otherLines, "the rollback is a warning")
				require.NotContains(t, otherLines, "level=WARN", "the log must not fill the disk")
			})
		})
	}
}

func TestFullDisk_HealthyRolloutAdvancesOnlyWhileItIsMeasured(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.001))
		id := w.startRollout(canaryPlan)
		w.advanceTime(15 * time.Second)
		w.rejectBelow(priority.Urgent)
		w.advanceTime(2 * time.Minute)
		require.EqualValues(t, 10_000, w.rollout(id).Weight)

		w.rejectBelow(priority.Supporting)
		w.advanceTime(4 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
	})
}

func TestFullDisk_GuardRevertsButDoesNotPassUnmeasured(t *testing.T) {
	for name, c := range map[string]struct {
		lowest priority.Level
		errors float64
		status model.GuardStatus
	}{
		"a failure is reverted":    {priority.Urgent, 0.5, model.GuardReverted},
		"unrecorded successes":     {priority.Urgent, 0.001, model.GuardNoData},
		"successes in the reserve": {priority.Supporting, 0.001, model.GuardPassed},
		"a failure in the reserve": {priority.Supporting, 0.5, model.GuardReverted},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
				w.setMetricProvider(constantProvider(0.001))
				w.guardAllWritesForOneMinute()
				w.advanceTime(time.Second)
				w.rejectBelow(c.lowest)
				w.createFlagServingOff("g")
				w.advanceTime(15 * time.Second)
				w.setMetricProvider(constantProvider(c.errors))
				w.advanceTime(11 * time.Minute) // a guard waits ten minutes for its last measurement
				require.Equal(t, c.status, w.guards()[0].Status)
				require.Equal(t, c.status != model.GuardReverted, w.servesFlag("g"))
			})
		})
	}
}
