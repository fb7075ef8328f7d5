package operations_test

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func TestEndDates_MigrateFromSchedules(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixtureAtVersion(t, stateversion.TargetEnds)
		withEnd := func(scope model.Scope, flag *evaluator.Flag, key string) []fsm.Command {
			return []fsm.Command{fsm.PutFlag{Scope: scope, Flag: flag}, endSchedule(scope, key, 1)}
		}
		f.apply(fsm.Batch{Scope: dev, Commands: withEnd(dev, excludingFlag(t, enddate.Dates{"acme": ""}), "acme")})
		f.apply(fsm.KillRollouts{Scope: dev})
		suspended := f.listedSchedules()[0].GetId()
		f.apply(fsm.Batch{Scope: staging, Commands: withEnd(staging, trialFlag(t, `"acme"`), "acme")})
		commands := withEnd(staging, trialFlag(t, `"acme","globex"`), "globex")
		f.apply(fsm.OpenChange{Scope: staging, Title: "globex", Commands: commands, Shown: new("")})
		approved := f.env(staging).Changes()[0].ID
		f.moveChange(f.caller("bob", model.RoleApprover), approved, fsm.ChangeActionApprove)

		old, _ := f.env(staging).Flag("trial")
		point := strconv.FormatUint(f.state().Index(), 10)
		f.upgrade()
		diff, err := f.History.DiffRevert(t.Context(), f.admin.Actor, staging, point)
		require.NoError(t, err)
		require.Empty(t, diff.GetChanges())
		f.reloadSnapshot()
		f.moveChange(f.admin, approved, fsm.ChangeActionApply)
		require.Equal(t, map[string]string{"acme": dateIn(1), "globex": dateIn(1)}, f.storedFlag(staging, "trial").Until)
		f.passHours(1)
		item := operations.ItemRef{Scope: staging, Object: model.ObjectFlag, Key: "trial"}
		restored := f.accepted(f.Items.Restore(t.Context(), f.request(f.admin), item, old.Revision))
		require.Len(t, linesWith(restored.GetWarnings(), `leaves out "acme"`), 1)
		for range 2 { // without a record, and with one
			require.Empty(t, f.mustApplyFiles(staging, manifestOfFlags(old.Flag())).GetChanges())
		}
		require.Empty(t, f.storedFlag(staging, "trial").Rules)
		require.False(t, f.servesOn(dev, "trial", "acme"))
		_, err = f.Schedules.Resume(t.Context(), f.request(f.admin), dev, suspended)
		require.NoError(t, err)
		require.True(t, f.servesOn(dev, "trial", "acme"))
	})
}

func TestEndDates_PassedBeforeMigration(t *testing.T) {
	t.Parallel()
	put := func(keys string) fsm.Command { return fsm.PutFlag{Scope: dev, Flag: trialFlag(t, keys)} }
	for name, c := range map[string]struct {
		since    func(*fixture)
		isServed bool
	}{
		"expired":                 {func(f *fixture) { f.passHours(1) }, false},
		"removed before its date": {func(f *fixture) { f.apply(put(`"globex"`)) }, false},
		"expired and deleted":     {func(f *fixture) { f.passHours(1); f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"}) }, false},
		"deleted":                 {func(f *fixture) { f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"}) }, true},
		"expired and added again": {func(f *fixture) { f.passHours(1); f.apply(put(`"acme"`)) }, true},
		"made permanent": {func(f *fixture) {
			f.apply(fsm.DropSchedule{Scope: dev, Flag: "trial", ID: f.listedSchedules()[0].GetId()})
			f.apply(put(`"globex"`))
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, files := newFixtureAtVersion(t, stateversion.TargetEnds), manifestOfFlags(trialFlag(t, `"acme","globex"`))
				f.applyFilesWithoutRecord(trialFlag(t, `"acme","globex"`))
				old, _ := f.env(dev).Flag("trial")
				f.apply(endSchedule(dev, "acme", 1))
				point := strconv.FormatUint(f.state().Index(), 10)
				c.since(f)
				f.passHours(1)
				f.upgrade()
				item := operations.ItemRef{Scope: dev, Object: model.ObjectFlag, Key: "trial"}
				if strings.HasSuffix(name, "deleted") {
					confirmed := &writeOptions{ExpectedRevision: new(f.env(dev).History(item.Object, item.Key)[0].Revision)}
					f.accepted(f.Items.Restore(t.Context(), f.request(f.admin, confirmed), item, old.Revision))
				}
				_, err := f.History.Revert(t.Context(), f.request(f.admin), dev, point)
				require.NoError(t, err)
				require.Equal(t, c.isServed, f.servesOn(dev, "trial", "acme"), "after the revert")
				f.reloadSnapshot()
				restored := f.accepted(f.Items.Restore(t.Context(), f.request(f.admin), item, old.Revision))
				require.Equal(t, c.isServed, f.servesOn(dev, "trial", "acme"), "after the restore")
				require.Equal(t, c.isServed, len(linesWith(restored.GetWarnings(), `leaves out "acme"`)) == 0)
				f.mustApplyFiles(dev, files)
				require.Equal(t, c.isServed, f.servesOn(dev, "trial", "acme"), "after the apply")
				require.True(t, f.servesOn(dev, "trial", "globex"))
			})
		})
	}
}

func TestEndDates_FilesKeepExpiryBeforeMigration(t *testing.T) {
	t.Parallel()
	for first, isServed := range map[string]bool{`"acme","globex","hooli"`: false, `"globex","hooli"`: true} {
		synctest.Test(t, func(t *testing.T) {
			f, flag := newFixtureAtVersion(t, stateversion.TargetEnds), trialFlag(t, `"acme","globex","hooli"`)
			apply := func(description string) {
				flag.Description = description
				f.mustApplyFiles(dev, manifestOfFlags(flag))
				require.Equal(t, isServed, f.servesOn(dev, "trial", "acme"), "files began with %s; edit %q", first, description)
				require.True(t, f.servesOn(dev, "trial", "globex"))
			}
			f.applyFilesWithoutRecord(trialFlag(t, first))
			f.mustPut(dev, flag)
			f.apply(endSchedule(dev, "acme", 1))
			f.apply(endSchedule(dev, "hooli", 2))
			f.passHours(1)
			stored, _ := f.env(dev).Flag("trial")
			proposed := stored.Flag()
			proposed.Description = "proposed"
			put := fsm.PutFlag{Scope: dev, Flag: proposed}
			f.apply(fsm.OpenChange{Scope: dev, Title: "files", Files: true, Commands: []fsm.Command{put}})
			f.upgrade()
			f.moveChange(f.admin, f.env(dev).Changes()[0].ID, fsm.ChangeActionApply)
			f.passHours(1)
			f.reloadSnapshot()
			for _, description := range []string{"proposed", "migrated", "migrated"} {
				apply(description)
				require.False(t, f.servesOn(dev, "trial", "hooli"))
			}
			flag.Until, isServed = enddate.Dates{"acme": evaluator.NoEndDate}, true
			apply("on purpose")
		})
	}
}
