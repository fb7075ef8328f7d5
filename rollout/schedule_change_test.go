package rollout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// The leader fails before or after it applies a scheduled change. The change is applied once, on time.
func TestScheduledChange_AppliesOnceAcrossLeaders(t *testing.T) {
	for killAt := range 3 {
		for _, post := range []bool{false, true} {
			t.Run(fmt.Sprintf("killed at %d, after the entry: %v", killAt, post), func(t *testing.T) {
				withController(t, func(w *world) {
					w.createFlagServingOff("f")
					opened := w.mustApply(fsm.OpenChange{
						Scope: dev, Title: "off at noon", Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "f"}},
					})
					env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
					change, ok := env.Opened(opened.Revision)
					require.True(t, ok)
					at := w.Now().Add(10 * time.Minute)
					w.mustApply(fsm.TransitionChange{Scope: dev, ID: change.ID, Action: fsm.ChangeActionSchedule, At: at.UnixMilli()})
					w.mu.Lock()
					w.failAtEntry, w.failAfterCommit = w.controllerEntries+killAt, post
					w.mu.Unlock()
					w.advanceTime(9 * time.Minute)
					env, _ = w.store.State().Environment(dev.Tenant, dev.Environment)
					change, _ = env.Change(change.ID)
					require.Equal(t, fsm.ChangeScheduled, change.Status)
					w.advanceTime(2 * time.Minute)
					env, _ = w.store.State().Environment(dev.Tenant, dev.Environment)
					change, _ = env.Change(change.ID)
					require.Equal(t, fsm.ChangeApplied, change.Status, change.Cause)
					require.Len(t, change.Events, 3, "opened, scheduled, carried out")
					require.GreaterOrEqual(t, change.ExecutedAt, at.UnixMilli())
					f, _ := env.Flag("f")
					require.False(t, f.Flag().Enabled)
				})
			})
		}
	}
}

func TestScheduledChange_RequestIDNamesChangeOrPromotion(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.openPromotionOfF()
		promotion := w.scheduleNewestChange()
		w.advanceTime(2 * time.Second)
		w.mustApply(fsm.OpenChange{Scope: dev, Title: "off", Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "f"}}})
		change := w.scheduleNewestChange()
		w.advanceTime(2 * time.Second)
		require.Equal(t, []string{"promotion/" + promotion + "/execute", "change/" + change + "/apply"},
			w.requestIDs(isCommand[fsm.TransitionChange]))
	})
}

// openPromotionOfF creates the disabled flag f, and returns the ID of a validated promotion that enables it.
func (w *world) openPromotionOfF() string {
	source := putBooleanCommand(w.t, "f", `,"enabled":true`)
	source.Scope = promotionSource
	w.mustApply(source)
	w.mustApply(putBooleanCommand(w.t, "f", ""))
	w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{promotionSource.Environment}}})
	w.mustApply(fsm.OpenPromotion{Scope: dev, Source: promotionSource.Environment, Type: fsm.PromotionFull})
	id := w.devEnvironment().Changes()[0].ID
	w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionValidate})
	return id
}
