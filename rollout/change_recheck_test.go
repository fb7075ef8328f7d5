package rollout_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// approveLaunch schedules a request that enables f, whose prerequisite base is still disabled.
func (w *world) approveLaunch(at time.Time) (id string) {
	w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
	w.mustApply(putBooleanCommand(w.t, "base", ""))
	w.mustApply(putBooleanCommand(w.t, "f", `,"prerequisites":[{"flag":"base","variants":["on"]}]`))
	w.mustApply(fsm.OpenChange{Scope: dev, Title: "launch", StartAt: at.UnixMilli(), Shown: new(""),
		Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}}})
	id = w.onlyChange().ID
	w.approveAsBob(id)
	return id
}

func (w *world) approveAsBob(id string) {
	_, err := w.tryApplyAs(model.Actor{Kind: "user", ID: "bob"}, fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionApprove},
		nil)
	require.NoError(w.t, err)
}

func (w *world) onlyChange() *fsm.Change {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	return env.Changes()[0]
}

func TestRecheckChanges_TellsTheAuthorWithinSeconds(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		id := w.approveLaunch(w.Now().Add(time.Hour))
		w.mustApply(putBooleanCommand(t, "base", `,"description":"harmless"`))
		w.advanceTime(time.Minute)
		require.Equal(t, fsm.ChangeScheduled, w.onlyChange().Status)

		w.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "base", Action: model.ActionEnable,
			Start: model.Instant(w.Now().Add(24 * time.Hour).UnixMilli())}})
		w.advanceTime(3 * time.Second)
		require.Equal(t, fsm.ChangePending, w.onlyChange().Status)
		require.Contains(t, c.newestNotification(t, "change.approvals_reset").Changes[0].Reason, "on flag f has grown")

		w.approveAsBob(id)
		w.advanceTime(time.Hour)
		require.Equal(t, fsm.ChangeApplied, w.onlyChange().Status)
	})
}

func TestRecheckChanges_AnnouncesAConflictOnce(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.approveLaunch(w.Now().Add(time.Hour))
		w.mustApply(fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true})
		w.mustApply(fsm.SetEnabled{Scope: dev, Key: "f"})
		w.advanceTime(3 * time.Second)
		require.Contains(t, c.newestNotification(t, "change.blocked").Changes[0].Reason, `flag "f" was changed`)
		announced := w.store.State().Index()
		w.advanceTime(10 * time.Minute)
		require.Equal(t, announced, w.store.State().Index())
	})
}

func TestRecheckChanges_RetriesFailedProposal(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.failProposals(isCommand[fsm.TransitionChange], &model.Error{Kind: model.KindNoQuorum})
		w.whileStopped(func() {
			w.approveLaunch(w.Now().Add(time.Hour))
			w.mustApply(fsm.SetEnabled{Scope: dev, Key: "base", Enabled: true})
		})
		w.advanceTime(900 * time.Millisecond)
		require.Len(t, proposedCommands[fsm.TransitionChange](w), 5, "one attempt every 200 ms")
		require.Regexp(t, "level=WARN .*could not be recorded.* change="+w.onlyChange().ID, w.logText())

		w.failProposals(isCommand[fsm.TransitionChange], nil)
		w.advanceTime(200 * time.Millisecond)
		require.Equal(t, fsm.ChangePending, w.onlyChange().Status)
	})
}

func TestRecheckChanges_DoesNotRepeatProposalThatIsStillInFlight(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		const commitTime = 3 * time.Second
		w.whileStopped(func() {
			w.approveLaunch(w.Now().Add(time.Hour))
			w.mustApply(fsm.SetEnabled{Scope: dev, Key: "base", Enabled: true})
			w.fail = func(c fsm.Command) error {
				if isCommand[fsm.TransitionChange](c) {
					time.Sleep(commitTime)
				}
				return nil
			}
		})
		w.advanceTime(time.Second)
		w.createFlagServingOff("other")
		w.advanceTime(2 * commitTime)
		require.Equal(t, fsm.ChangePending, w.onlyChange().Status)
		require.Len(t, proposedCommands[fsm.TransitionChange](w), 1)
	})
}

// The write arrives between two rounds of checks, just before the start time.
func TestScheduledChange_RunsAfterItLostItsApprovalsAtItsTime(t *testing.T) {
	withController(t, func(w *world) {
		const minimalDelay = 100 * time.Millisecond
		id := w.approveLaunch(w.Now().Add(minimalDelay))
		w.advanceTime(minimalDelay / 2)
		w.mustApply(fsm.SetEnabled{Scope: dev, Key: "base", Enabled: true})
		w.advanceTime(minimalDelay)
		require.Equal(t, fsm.ChangePending, w.onlyChange().Status)

		w.approveAsBob(id)
		w.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: w.Now().Add(time.Minute).UnixMilli()})
		w.advanceTime(2 * time.Minute)
		require.Equal(t, fsm.ChangeApplied, w.onlyChange().Status)
	})
}

func TestRecheckChanges_AnnouncesAWeakenedRemoval(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		w.mustApply(putBooleanCommand(t, "f", `,"enabled":true`))
		end := putBooleanCommand(t, "f", `,"enabled":true`)
		end.Flag.Default.Variant = "off"
		w.mustApply(
			fsm.OpenChange{
				Scope:    dev,
				Title:    "end",
				StartAt:  w.Now().Add(time.Hour).UnixMilli(),
				Shown:    new(""),
				Commands: []fsm.Command{end},
			},
		)
		w.approveAsBob(w.onlyChange().ID)
		w.mustApply(putBooleanCommand(t, "f",
			`,"enabled":true,"rules":[{"id":"r","if":[{"attribute":"plan","operator":"in","values":["pro"]}],"then":{"variant":"on"}}]`))
		w.advanceTime(3 * time.Second)
		require.Contains(t, c.newestNotification(t, "change.weakened").Changes[0].Reason, "fewer users")
		require.Equal(t, fsm.ChangeScheduled, w.onlyChange().Status)
	})
}
