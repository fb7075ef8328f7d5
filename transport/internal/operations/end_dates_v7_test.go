package operations_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// upgradeFixture is a cluster at state version 7 in which flag files have given the flag "trial" the targets acme and globex.
type upgradeFixture struct {
	*fixture
	first uint64 // the revision of that apply
}

// runFromVersion7 runs a test with a fake clock. Until it upgrades the cluster, it must write only what servers of that version wrote.
func runFromVersion7(t *testing.T, name string, test func(*testing.T, upgradeFixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := newFixtureAtVersion(t, stateversion.TargetEnds)
			f.applyFilesWithoutRecord(trialFlag(t, `"acme","globex"`))
			test(t, upgradeFixture{f, f.state().Index()})
		})
	})
}

// applyFilesWithoutRecord writes a flag as an apply did up to state version 7.
func (f *fixture) applyFilesWithoutRecord(flag *evaluator.Flag) {
	f.apply(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{fsm.PutFlag{Scope: dev, Flag: flag}}})
}

func (f *fixture) upgrade() { f.applyAsSystem(fsm.RaiseVersion{Version: fsm.OldestLiveVersion}) }

func (f upgradeFixture) servedKeys() (keys []string) {
	for _, key := range []string{"acme", "globex"} {
		if f.servesOn(dev, "trial", key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// restore restores the first version. Like the CLI, it expects the flag's current revision by default.
func (f upgradeFixture) restore(options *writeOptions) (*hoistv1.Receipt, error) {
	if stored, ok := f.env(dev).Flag("trial"); ok && options.ExpectedRevision == nil {
		options.ExpectedRevision = new(stored.Revision)
	}
	item := operations.ItemRef{Scope: dev, Object: model.ObjectFlag, Key: "trial"}
	return f.Items.Restore(f.t.Context(), f.request(f.admin, options), item, f.first)
}

// revert reverts the environment to the first version, and returns the notes and warnings.
func (f upgradeFixture) revert(options *writeOptions) []string {
	out, err := f.History.Revert(f.t.Context(), f.request(f.admin, options), dev, fmt.Sprint(f.first))
	require.NoError(f.t, err)
	texts := out.GetReceipt().GetWarnings()
	for _, note := range out.GetNotes() {
		texts = append(texts, note.GetMessage())
	}
	return texts
}

func (f upgradeFixture) applyRequest() error {
	return f.tryAction(fsm.TransitionChange{ID: f.env(dev).Changes()[0].ID, Action: fsm.ChangeActionApply})
}

func TestEndDates_UndoKeepsDatesOfVersion7(t *testing.T) {
	t.Parallel()
	for name, undo := range map[string]func(upgradeFixture, *writeOptions) []string{
		"restore": func(f upgradeFixture, o *writeOptions) []string { return f.accepted(f.restore(o)).GetWarnings() },
		"revert":  upgradeFixture.revert,
		"files": func(f upgradeFixture, o *writeOptions) (texts []string) {
			for _, w := range f.mustApplyFiles(dev, manifestOfFlags(trialFlag(f.t, `"acme","globex"`)), o).GetWarnings() {
				texts = append(texts, w.GetMessage())
			}
			return texts
		},
	} {
		for _, title := range []string{"", "request"} {
			for state, hours := range map[string]int{"expired": 1, "pending": 2} {
				runFromVersion7(t, name+" "+title+" "+state, func(t *testing.T, f upgradeFixture) {
					f.apply(endSchedule(dev, "acme", hours))
					f.passHours(1)
					f.mustPut(dev, trialFlag(t, `"hooli"`))
					f.upgrade()
					texts := undo(f, &writeOptions{ChangeTitle: title})
					if title != "" {
						require.NoError(t, f.applyRequest())
					}
					require.Equal(t, state == "pending", f.servesOn(dev, "trial", "acme"))
					f.passHours(1)
					require.Equal(t, []string{"globex"}, f.servedKeys())
					require.Equal(t, state == "expired", len(linesWith(texts, `leaves out "acme"`)) == 1, texts)
				})
			}
		}
	}
	runFromVersion7(t, "outdated revision", func(t *testing.T, f upgradeFixture) {
		f.apply(endSchedule(dev, "acme", 1))
		f.mustPut(dev, trialFlag(t, `"hooli"`))
		f.upgrade()
		_, err := f.restore(&writeOptions{ExpectedRevision: new(f.first)})
		requireRejected(t, err, model.KindConflict, "revision")
	})
}

func TestEndDates_LostWithDeletedFlag(t *testing.T) {
	t.Parallel()
	runFromVersion7(t, "had a schedule", func(t *testing.T, f upgradeFixture) {
		f.apply(endSchedule(dev, "acme", 1))
		f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"})
		deletion := f.state().Index()
		f.passHours(1)
		f.upgrade()
		remedy := fmt.Sprintf("--revision %d --if-revision %d", f.first, deletion)
		texts := f.revert(nil)
		_, err := f.restore(&writeOptions{ExpectedRevision: new(uint64)})
		require.Empty(t, f.servedKeys())
		requireRejected(t, err, model.KindConflict, remedy)
		require.Len(t, linesWith(texts, remedy), 1)
		f.accepted(f.restore(&writeOptions{ExpectedRevision: &deletion}))
		require.Equal(t, []string{"acme", "globex"}, f.servedKeys())
	})
	runFromVersion7(t, "created again", func(t *testing.T, f upgradeFixture) {
		f.apply(endSchedule(dev, "acme", 1))
		f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"})
		deletion, recreated := f.state().Index(), f
		recreated.first = f.apply(fsm.PutFlag{Scope: dev, Flag: trialFlag(t, `"globex"`)}).Revision
		f.mustPut(dev, trialFlag(t, `"hooli"`))
		f.upgrade()
		require.Empty(t, f.accepted(recreated.restore(&writeOptions{})).GetWarnings())
		f.revert(nil)
		_, err := f.restore(&writeOptions{})
		require.Equal(t, []string{"globex"}, f.servedKeys())
		requireRejected(t, err, model.KindConflict, fmt.Sprint("--if-revision ", deletion))
		f.accepted(f.restore(&writeOptions{ExpectedRevision: new(deletion)}))
		require.Equal(t, []string{"acme", "globex"}, f.servedKeys())
		_, err = recreated.restore(&writeOptions{ExpectedRevision: new(deletion)})
		requireRejected(t, err, model.KindConflict, "revision")
	})
	for _, isRecreated := range []bool{false, true} {
		runFromVersion7(t, fmt.Sprint("files ", isRecreated), func(t *testing.T, f upgradeFixture) {
			f.apply(endSchedule(dev, "acme", 1))
			f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"})
			if isRecreated {
				f.mustPut(dev, datedFlag(t, nil))
			}
			f.upgrade()
			unchanged := &hoistv1.ApplyRequest{OverwriteDrift: true, Manifest: manifestOfFlags(trialFlag(t, `"acme","globex"`))}
			_, err := f.Manifests.Apply(t.Context(), f.request(f.admin), unchanged)
			require.Empty(t, f.servedKeys())
			requireRejected(t, err, model.KindConflict, "the date none")
			f.mustApplyFiles(dev, manifestOfFlags(datedFlag(t, enddate.Dates{"globex": evaluator.NoEndDate, "hooli": ""})))
			require.Equal(t, []string{"globex"}, f.servedKeys())
			unchanged.Manifest, unchanged.Force = manifestOfFlags(trialFlag(t, `"acme","globex"`)), true
			_, err = f.Manifests.Apply(t.Context(), f.request(f.admin), unchanged)
			require.NoError(t, err)
			require.Equal(t, []string{"acme", "globex"}, f.servedKeys())
		})
	}
	runFromVersion7(t, "put", func(t *testing.T, f upgradeFixture) {
		f.apply(endSchedule(dev, "acme", 1))
		f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"})
		f.upgrade()
		_, err := f.tryPut(dev, trialFlag(t, `"acme","globex"`))
		requireRejected(t, err, model.KindConflict, "create the flag without them")
		f.mustPut(dev, trialFlag(t, `"hooli"`))
		f.mustPut(dev, trialFlag(t, `"globex"`))
		require.Equal(t, []string{"globex"}, f.servedKeys())
	})
	runFromVersion7(t, "had no schedule", func(t *testing.T, f upgradeFixture) {
		f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"})
		f.upgrade()
		f.accepted(f.restore(&writeOptions{DryRun: true}))
		f.revert(nil)
		require.Equal(t, []string{"acme", "globex"}, f.servedKeys())
	})
}
