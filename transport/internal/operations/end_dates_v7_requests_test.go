package operations_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/wire"
)

// openOldRequest opens a request that writes the first version again, as the release of state version 7 does.
func (f upgradeFixture) openOldRequest(kind string) string {
	put := fsm.PutFlag{Scope: dev, Flag: trialFlag(f.t, `"acme","globex"`)}
	f.apply(fsm.OpenChange{Scope: dev, Title: "old", Files: kind == "files", Commands: map[string][]fsm.Command{
		"edit":    {put},
		"files":   {put},
		"restore": {fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "trial", Revision: f.first}},
		"revert":  {put, fsm.Revert{Scope: dev, Base: f.env(dev).DeclaredRevision(), To: f.first}},
	}[kind]})
	return f.env(dev).Changes()[0].ID
}

// applyUnchecked applies a command without the checks of today's leader.
func (f upgradeFixture) applyUnchecked(c fsm.Command) {
	command, err := fsm.EncodeCommand(c)
	require.NoError(f.t, err)
	p := fsm.Proposal{RequestID: "unchecked", Actor: f.admin.Actor, At: time.Now().UnixMilli(), Command: command}
	f.node.index++
	require.NoError(f.t, f.node.store.Apply([]fsm.Entry{{Index: f.node.index, Term: 1, Data: p.Encode()}})[0].Err)
}

func (f upgradeFixture) tryAction(action fsm.TransitionChange) error {
	_, err := f.Changes.Transition(f.t.Context(), f.request(f.admin), operations.FindChange, action)
	return err
}

func TestEndDates_OldRequestMakesNoTrialPermanent(t *testing.T) {
	t.Parallel()
	removals := map[string]func(upgradeFixture){
		"expired":       func(f upgradeFixture) { f.passHours(2); f.mustPut(dev, trialFlag(f.t, `"globex"`)) },
		"removed early": func(f upgradeFixture) { f.mustPut(dev, trialFlag(f.t, `"globex"`)) },
		"deleted":       func(f upgradeFixture) { f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"}) },
		"created again": func(f upgradeFixture) {
			f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"})
			f.putFlags(dev, trialFlag(f.t, `"globex"`))
		},
	}
	runs := map[string]func(f upgradeFixture, id string) error{
		"applied": func(f upgradeFixture, _ string) error { f.upgrade(); return f.applyRequest() },
		"extended": func(f upgradeFixture, id string) error {
			f.upgrade()
			if _, err := f.tryPut(dev, booleanFlag(f.t, "other"), &writeOptions{ChangeId: id}); err != nil {
				return err
			}
			return f.applyRequest()
		},
		"extended in the same flag": func(f upgradeFixture, id string) error {
			f.upgrade()
			if _, err := f.tryPut(dev, trialFlag(f.t, `"acme","globex","hooli"`), &writeOptions{ChangeId: id}); err != nil {
				return err
			}
			return f.applyRequest()
		},
		"scheduled": func(f upgradeFixture, id string) error {
			f.applyUnchecked(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: enddate.Parse(dateIn(1))})
			f.upgrade()
			blockers := f.state().Blockers(f.env(dev), f.storedChange(id), f.admin.Actor)
			f.passHours(1)
			f.applyAsSystem(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionDue})
			require.False(f.t, f.storedChange(id).Open())
			require.Equal(f.t, len(blockers) == 0, f.storedChange(id).Status == fsm.ChangeApplied)
			cause := wire.EncodeChange(f.env(dev), f.storedChange(id), false).GetCause()
			require.Equal(f.t, len(blockers) > 0, strings.Contains(cause, "acme"))
			return nil
		},
	}
	for _, kind := range []string{"edit", "files", "restore", "revert"} {
		for removal, remove := range removals {
			for name, run := range runs {
				for _, isDated := range []bool{true, false} {
					runFromVersion7(t, fmt.Sprint(kind, " ", removal, " ", name, " ", isDated), func(t *testing.T, f upgradeFixture) {
						if isDated {
							f.apply(endSchedule(dev, "acme", 2))
						}
						remove(f)
						err := run(f, f.openOldRequest(kind))
						f.passHours(2)
						require.Equal(t, !isDated || kind == "edit", f.servesOn(dev, "trial", "acme"), "%v", err)
						if err != nil {
							requireRejected(t, err, model.KindConflict, "cancel this request and open a new one")
						}
					})
				}
			}
		}
	}
}

func TestEndDates_RequestsOfVersion7(t *testing.T) {
	t.Parallel()
	runFromVersion7(t, "files with the date none", func(t *testing.T, f upgradeFixture) {
		f.apply(endSchedule(dev, "acme", 1))
		f.passHours(1)
		put := fsm.PutFlag{Scope: dev, Flag: trialFlag(t, `"acme","globex"`)}
		f.apply(
			fsm.OpenChange{
				Scope:    dev,
				Title:    "permanent",
				Files:    true,
				Commands: []fsm.Command{put},
				Named:    []string{"flag/trial/targets/"},
			},
		)
		f.upgrade()
		require.NoError(t, f.applyRequest())
		require.Equal(t, []string{"acme", "globex"}, f.servedKeys())
	})
	runFromVersion7(t, "extended restore", func(t *testing.T, f upgradeFixture) {
		f.apply(endSchedule(dev, "acme", 1))
		f.mustPut(dev, trialFlag(t, `"globex"`))
		f.upgrade()
		id := f.accepted(f.restore(&writeOptions{ChangeTitle: "restore"})).GetChangeId()
		f.mustPut(dev, trialFlag(t, `"acme","globex","hooli"`), &writeOptions{ChangeId: id})
		require.NoError(t, f.applyRequest())
		f.passHours(1)
		require.Equal(t, []string{"globex"}, f.servedKeys())
	})
	for _, kind := range []string{"restore", "revert"} {
		runFromVersion7(t, kind+" of another key", func(t *testing.T, f upgradeFixture) {
			f.apply(endSchedule(dev, "acme", 1))
			f.mustPut(dev, trialFlag(t, `"acme"`))
			id := f.openOldRequest(kind)
			f.upgrade()
			require.Empty(t, linesWith(f.moveChange(f.admin, id, fsm.ChangeActionApply).GetWarnings(), "end date"))
			f.passHours(1)
			require.Equal(t, []string{"globex"}, f.servedKeys())
		})
	}
	runFromVersion7(t, "confirmed restore", func(t *testing.T, f upgradeFixture) {
		f.apply(endSchedule(dev, "acme", 1))
		f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"})
		restore := fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "trial", Revision: f.first}
		f.apply(fsm.OpenChange{Scope: dev, Title: "restore", Commands: []fsm.Command{restore}, Named: []string{"flag/trial/targets/"}})
		f.upgrade()
		require.NoError(t, f.applyRequest())
		require.Equal(t, []string{"acme", "globex"}, f.servedKeys())
	})
	runFromVersion7(t, "files from before the expiry", func(t *testing.T, f upgradeFixture) {
		f.apply(endSchedule(dev, "acme", 1))
		put := fsm.PutFlag{Scope: dev, Flag: trialFlag(t, `"acme","globex","hooli"`)}
		f.apply(fsm.OpenChange{Scope: dev, Title: "old", Files: true, Commands: []fsm.Command{put}})
		f.passHours(1)
		f.upgrade()
		require.NoError(t, f.applyRequest())
		require.Equal(t, []string{"globex"}, f.servedKeys())
		require.True(t, f.servesOn(dev, "trial", "hooli"))
	})
}

func TestEndDates_PromotionsOfVersion7(t *testing.T) {
	t.Parallel()
	noApprovals := fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}}
	runFromVersion7(t, "copy", func(t *testing.T, f upgradeFixture) {
		f.apply(noApprovals)
		f.mustPut(staging, excludingFlag(t, enddate.Dates{"acme": ""}))
		f.apply(endSchedule(dev, "acme", 1))
		f.upgrade()
		err := f.tryAction(fsm.TransitionChange{ID: f.promoteAll(dev, staging), Action: fsm.ChangeActionApply})
		require.NoError(t, err)
		f.passHours(1)
		require.False(t, f.servesOn(staging, "trial", "acme"))
		require.True(t, f.servesOn(staging, "trial", "globex"))
	})
	runFromVersion7(t, "rollback of another key", func(t *testing.T, f upgradeFixture) {
		f.apply(noApprovals)
		f.mustPut(staging, trialFlag(t, `"acme"`))
		f.apply(endSchedule(staging, "acme", 1))
		id := f.promoteAll(dev, staging)
		f.moveChange(f.admin, id, fsm.ChangeActionApply)
		f.upgrade()
		f.moveChange(f.admin, id, fsm.ChangeActionRollback)
		require.True(t, f.servesOn(staging, "trial", "acme"))
		f.passHours(1)
		require.Empty(t, f.storedFlag(staging, "trial").Rules)
	})
	for _, hours := range []int{1, 2} {
		runFromVersion7(t, fmt.Sprint("rollback ", hours), func(t *testing.T, f upgradeFixture) {
			f.apply(noApprovals)
			f.mustPut(staging, trialFlag(t, `"hooli","initech"`))
			f.apply(endSchedule(staging, "hooli", hours))
			id := f.promoteAll(dev, staging)
			f.moveChange(f.admin, id, fsm.ChangeActionApply)
			f.passHours(1)
			f.upgrade()
			err := f.tryAction(fsm.TransitionChange{ID: id, Action: fsm.ChangeActionRollback})
			require.NoError(t, err)
			f.passHours(1)
			require.False(t, f.servesOn(staging, "trial", "hooli"))
			require.True(t, f.servesOn(staging, "trial", "initech"))
		})
	}
}
