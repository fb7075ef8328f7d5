package rollout_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/quota"
)

func TestScheduledChange_AnnouncesWaitForQuotaOnceAndThenRuns(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		isFull := true
		w.failProposals(func(c fsm.Command) bool {
			action, ok := c.(fsm.TransitionChange)
			return ok && action.Action == fsm.ChangeActionDue && isFull
		}, quota.Quota{Bytes: 1, Server: "one"}.CheckRestore(0, 2))
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "launch", StartAt: w.Now().Add(time.Minute).UnixMilli(),
			Commands: []fsm.Command{putBooleanCommand(t, "f", `,"enabled":true`)}})
		w.advanceTime(10 * time.Minute)
		require.Equal(t, fsm.ChangeScheduled, w.onlyChange().Status)
		comments := slices.DeleteFunc(
			slices.Clone(w.onlyChange().Events),
			func(e fsm.ChangeEvent) bool { return e.Action != fsm.ChangeActionComment },
		)
		require.Len(t, comments, 1)
		require.Contains(t, comments[0].Comment, "give every server")

		w.observedMu.Lock()
		isFull = false
		w.observedMu.Unlock()
		w.advanceTime(time.Minute)
		require.Equal(t, fsm.ChangeApplied, w.onlyChange().Status)
	})
}
