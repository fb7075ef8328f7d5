package fsm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/restore"
)

// restoreKeepingMitigations returns the environment dev of a backup that replaces the node's state.
func (n *node) restoreKeepingMitigations(backup *fsm.State) *fsm.Environment {
	cause := restore.FromSurvivor(time.UnixMilli(backup.Now()))
	restored, err := restore.Amend(backup, n.store.State(), cause, restore.Options{KeepMitigations: true}, n.now)
	require.NoError(n.t, err)
	env, _ := restored.Environment(dev.Tenant, dev.Environment)
	return env
}

func TestAmend_RestartsNoScheduledRequest(t *testing.T) {
	for _, c := range []struct {
		since          fsm.ChangeAction
		enables, stays bool
	}{
		{fsm.ChangeActionComment, true, true},
		{fsm.ChangeActionDue, true, false},
		{fsm.ChangeActionDue, false, true},
		{fsm.ChangeActionCancel, true, false},
		{fsm.ChangeActionCancel, false, false},
		{fsm.ChangeActionReject, true, false},
		{fsm.ChangeActionReturn, true, false},
		{fsm.ChangeActionSchedule, true, false},
	} {
		t.Run(fmt.Sprint(c.since, " enables=", c.enables), func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOn("a", ""))
			n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: !c.enables})
			id, at := n.openEdit(0, fsm.SetEnabled{Scope: dev, Key: "a", Enabled: c.enables}), n.now+time.Hour.Milliseconds()
			n.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: at})
			backup, action := n.store.State(), fsm.TransitionChange{Scope: dev, ID: id, Action: c.since, Comment: "why"}
			if c.since == fsm.ChangeActionSchedule {
				action.At = at + 1
			}
			if c.since == fsm.ChangeActionDue {
				n.now = at
				require.NoError(t, n.apply(n.proposalFrom(model.Actor{Kind: model.ActorSystem}, action)).Err)
			} else {
				n.mustApplyAsUser("bob", action)
			}
			require.Equal(t, c.stays, len(n.restoreKeepingMitigations(backup).ScheduledChanges()) == 1)
			require.Len(t, newNode(t).restoreKeepingMitigations(backup).ScheduledChanges(), 1, "a new cluster has stopped nothing")
		})
	}
}

func TestAmend_RestartsNoSchedule(t *testing.T) {
	launch := model.Schedule{Flag: "a", Action: model.ActionEnable, Start: instantAfterMinutes(10)}
	permanent, window, end := launch, launch, launch
	permanent.Permanent, window.End, end.Action = true, instantAfterMinutes(20), model.ActionDisable
	sale := window
	sale.Action, sale.Variant = model.ActionValue, "on"
	for _, c := range []struct {
		schedule              model.Schedule
		steps, status, serves string
	}{
		{launch, "backup", "waiting", "off"},
		{launch, "backup run", "paused", "off"},
		{launch, "backup pause", "paused", "off"},
		{launch, "backup delete", "paused", "off"},
		{launch, "run backup", "active", "on"},
		{launch, "run backup disable", "ended", "off"},
		{permanent, "backup run disable", "paused", "off"},
		{window, "run backup delete", "paused", "off"},
		{sale, "run backup delete", "held", "off"},
		{window, "run backup pause", "paused", "on"},
		{end, "backup run", "waiting", "on"},
		{end, "backup delete", "paused", "on"},
	} {
		t.Run(string(c.schedule.Action)+" "+c.steps, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOn("a", ""))
			n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: c.schedule.Action == model.ActionDisable})
			if c.schedule.Action == model.ActionValue {
				n.putFlags(flagServingOff("a"))
			}
			id := n.createSchedule(c.schedule)
			var backup *fsm.State
			for step := range strings.FieldsSeq(c.steps) {
				switch step {
				case "backup":
					n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
					backup = n.store.State()
					n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(false)}})
				case "run":
					n.advanceScheduleAtMinute(10, "a", id)
				case "pause":
					n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id})
				case "delete":
					n.mustApply(fsm.DropSchedule{Scope: dev, Flag: "a", ID: id})
				case "disable":
					n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
				}
			}
			env := n.restoreKeepingMitigations(backup)
			require.Equal(t, c.status, env.Overrides("a")[0].ScheduleStatus())
			require.Equal(t, c.serves, env.Snapshot().Evaluate("a", evaluator.NewContext("user")).Variant)
		})
	}
}

func TestAmend_StopsOverdueLaunchesInANewCluster(t *testing.T) {
	const day = 24 * 60 * 60 * 1000
	r := newRelease(newNode(t), 0)
	rollout := r.start(`[{"setWeight":10},{"hold":"1h"},{"setWeight":100},{"hold":"1h"}]`)
	require.NoError(t, r.apply(r.controllerProposal(rollout, model.RolloutActionAdvance, "")).Err)
	for key, action := range map[string]model.Action{"launch": model.ActionEnable, "end": model.ActionDisable} {
		r.putFlags(flagServingOn(key, ""), flagServingOn("requested-"+key, ""))
		enables := action == model.ActionEnable
		r.mustApply(fsm.SetEnabled{Scope: dev, Key: key, Enabled: !enables})
		r.mustApply(fsm.SetEnabled{Scope: dev, Key: "requested-" + key, Enabled: !enables})
		r.createSchedule(model.Schedule{Flag: key, Action: action, Start: instantAfterMinutes(10)})
		id := r.openEdit(0, fsm.SetEnabled{Scope: dev, Key: "requested-" + key, Enabled: enables})
		r.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: r.now + day/2})
	}
	for _, c := range []struct {
		age            int64
		freeze, isHeld bool
	}{{age: 0}, {age: day, isHeld: true}, {age: day, freeze: true}} {
		options := restore.Options{KeepMitigations: true, Freeze: c.freeze}
		restored, err := restore.Amend(r.store.State(), newNode(t).store.State(), restore.FromBackup(time.Time{}, 0), options, r.now+c.age)
		require.NoError(t, err)
		env, _ := restored.Environment(dev.Tenant, dev.Environment)
		require.Equal(t, c.isHeld, env.LiveRollouts()[0].WaitsFor(model.ReasonManual), c)
		require.Equal(t, c.isHeld, env.Overrides("launch")[0].ScheduleStatus() != "waiting", c)
		require.Equal(t, "waiting", env.Overrides("end")[0].ScheduleStatus(), c)
		require.Equal(t, c.isHeld, len(env.ScheduledChanges()) == 1, c)
	}
}

func TestAmend_KeepsTheStopOfASupersedingRollout(t *testing.T) {
	for action, phase := range map[model.RolloutAction]model.Phase{
		model.RolloutActionAbort: model.PhaseAborted, model.RolloutActionPause: model.PhasePaused, "": model.PhaseProgressing,
	} {
		r := newRelease(newNode(t), 0)
		first := r.start(`[{"setWeight":10},{"hold":"1h"}]`)
		backup := r.store.State()
		if second := r.start(`[{"setWeight":10},{"hold":"2h"}]`); action != "" {
			r.transitionRollout(second, action)
		}
		restored, _ := r.restoreKeepingMitigations(backup).Rollout(first)
		require.Equal(t, phase, restored.Phase)
	}
}
