package operations_test

import (
	"fmt"
	"strconv"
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

func TestEndDates_ExpiryBlocksNoRequest(t *testing.T) {
	t.Parallel()
	approve := func(f *fixture, id string) string {
		f.moveChange(f.caller("bob", model.RoleApprover), id, fsm.ChangeActionApprove)
		return id
	}
	for _, count := range []int{1, 10, 60} { // 60 is more than a history keeps, and than an effect plays
		runWithFakeClock(t, fmt.Sprint("new default after ", count), func(t *testing.T, f *fixture) {
			flag := excludingFlag(t, hourlyTrials(count))
			flag.Default.Variant = "off"
			f.mustPut(staging, flag)
			id := approve(f, f.mustPut(staging, excludingFlag(t, hourlyTrials(count)), &writeOptions{ChangeTitle: "launch"}).GetChangeId())
			f.passHours(count)
			f.moveChange(f.admin, id, fsm.ChangeActionApply)
			require.True(t, f.servesOn(staging, "trial", "customer-1"))
		})
		runWithFakeClock(t, fmt.Sprint("other edits among ", count), func(t *testing.T, f *fixture) {
			f.mustPut(staging, datedFlag(t, hourlyTrials(count+1).With(enddate.Dates{"hooli": ""})))
			f.passHours(1)
			describe := func(text string, options *writeOptions) string {
				flag := f.storedFlag(staging, "trial")
				flag.Description = text
				return f.mustPut(staging, flag, options).GetChangeId()
			}
			added := datedFlag(t, enddate.Dates{"hooli": "", "acme": ""}.With(f.storedFlag(staging, "trial").Until))
			id := approve(f, f.mustPut(staging, added, &writeOptions{ChangeTitle: "acme"}).GetChangeId())
			conflicting := approve(f, describe("Mine", &writeOptions{ChangeTitle: "describe"}))
			f.passHours(count / 3)
			describe("Reports", nil)
			f.passHours(count - count/3)
			f.reloadSnapshot()
			f.moveChange(f.admin, id, fsm.ChangeActionApply)
			require.True(t, f.servesOn(staging, "trial", "acme"))
			require.False(t, f.servesOn(staging, "trial", "customer-2"))
			require.Equal(t, "Reports", f.storedFlag(staging, "trial").Description)
			apply := fsm.TransitionChange{ID: conflicting, Action: fsm.ChangeActionApply}
			_, err := f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange, apply)
			requireRejected(t, err, model.KindConflict, "description")
		})
		runWithFakeClock(t, fmt.Sprint("promotion after ", count), func(t *testing.T, f *fixture) {
			f.mustPut(staging, datedFlag(t, hourlyTrials(count)))
			f.mustPut(dev, datedFlag(t, hourlyTrials(count).With(enddate.Dates{"acme": ""})))
			id := approve(f, f.promoteAll(dev, staging))
			f.passHours(count)
			f.moveChange(f.admin, id, fsm.ChangeActionApply)
			require.True(t, f.servesOn(staging, "trial", "acme"))
			require.False(t, f.servesOn(staging, "trial", "customer-1"))
		})
	}
	runWithFakeClock(t, "unless the request would add the expired key for ever", func(t *testing.T, f *fixture) {
		trials := hourlyTrials(30)
		f.apply(fsm.PutSegment{Scope: staging, Segment: &evaluator.Segment{Key: "trials", Include: trials.Keys(), Until: trials}})
		add := func(key string) string {
			req := f.request(f.admin, &writeOptions{ChangeTitle: key})
			return approve(f, f.accepted(f.editMembers(req, staging, "trials", []string{key, "new-" + key}, nil)).GetChangeId())
		}
		same, other := add("customer-1"), add("acme")
		f.passHours(len(trials))
		apply := fsm.TransitionChange{ID: same, Action: fsm.ChangeActionApply}
		_, err := f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange, apply)
		requireRejected(t, err, model.KindConflict, "trials")
		f.moveChange(f.admin, other, fsm.ChangeActionApply)
	})
	runWithFakeClock(t, "the expiry removes the edited rule", func(t *testing.T, f *fixture) {
		described := func(keys enddate.Dates) *evaluator.Flag {
			flag := datedFlag(t, keys)
			flag.Rules[0].Description = "Trials"
			return flag
		}
		f.mustPut(staging, described(enddate.Dates{"acme": ""}))
		opened := f.mustPut(staging, described(enddate.Dates{"acme": "", "globex": ""}), &writeOptions{ChangeTitle: "globex"})
		id := approve(f, opened.GetChangeId())
		f.mustPut(staging, described(enddate.Dates{"acme": dateIn(1)}))
		f.passHours(1)
		f.moveChange(f.admin, id, fsm.ChangeActionApply)
		require.True(t, f.servesOn(staging, "trial", "globex"))
		require.False(t, f.servesOn(staging, "trial", "acme"))
	})
}

func TestEndDates_OnlyEarlierEndOfFeatureReducesExposure(t *testing.T) {
	t.Parallel()
	soon, later := enddate.Dates{"acme": dateIn(1)}, enddate.Dates{"acme": dateIn(2)}
	never := enddate.Dates{"acme": ""}
	for name, c := range map[string]struct {
		before, after *evaluator.Flag
		reduces       bool
	}{
		"set":                  {datedFlag(t, never), datedFlag(t, soon), true},
		"advanced":             {datedFlag(t, later), datedFlag(t, soon), true},
		"removed with its key": {datedFlag(t, soon), datedFlag(t, nil), true},
		"postponed":            {datedFlag(t, soon), datedFlag(t, later), false},
		"removed":              {datedFlag(t, soon), datedFlag(t, never), false},
		"off target":           {excludingFlag(t, never), excludingFlag(t, soon), false},
		"new off target":       {booleanFlag(t, "trial"), excludingFlag(t, soon), false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.putFlags(dev, c.before)
			require.Equal(t, c.reduces, f.env(dev).AllowsInEmergency(fsm.PutFlag{Scope: dev, Flag: c.after}))
		})
	}
}

func TestEndDates_WarnsIfExpiredKeyReturnsWithoutDate(t *testing.T) {
	t.Parallel()
	writes := map[string]func(*fixture, *evaluator.Flag) []string{
		"put":   func(f *fixture, flag *evaluator.Flag) []string { return f.mustPut(dev, flag).GetWarnings() },
		"files": func(f *fixture, flag *evaluator.Flag) []string { return f.applyKeepingDrift(manifestOfFlags(flag)) },
	}
	runWithFakeClock(t, "promotion", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": ""}))
		f.mustPut(staging, datedFlag(t, enddate.Dates{"acme": dateIn(1)}))
		f.passHours(1)
		approved := f.moveChange(f.caller("bob", model.RoleApprover), f.promoteAll(dev, staging), fsm.ChangeActionApprove)
		require.Len(t, linesWith(approved.GetWarnings(), "has expired"), 1)
	})
	for name, write := range writes {
		for date, count := range map[string]int{"": 1, evaluator.NoEndDate: 0, "2090-01-01T00:00:00Z": 0} {
			runWithFakeClock(t, name+" "+date, func(t *testing.T, f *fixture) {
				write(f, datedFlag(t, enddate.Dates{"acme": dateIn(1)}))
				f.passHours(1)
				warnings := write(f, datedFlag(t, enddate.Dates{"acme": date}))
				if name == "files" && date == "" { // only the date was deleted
					require.False(t, f.servesOn(dev, "trial", "acme"))
					return
				}
				require.Len(t, linesWith(warnings, "has expired"), count)
				require.True(t, f.servesOn(dev, "trial", "acme"))
				require.Empty(t, linesWith(write(f, datedFlag(t, enddate.Dates{"acme": "", "globex": ""})), "has expired"))
			})
		}
	}
}

func TestEndDates_Writes(t *testing.T) {
	t.Parallel()
	runWithFakeClock(t, "invalid", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": dateIn(1)}))
		renamed, mistyped := trialFlag(t, `"acme"`), trialFlag(t, `"acme"`)
		renamed.Rules[0].ID, mistyped.Until = "pilot", enddate.Dates{"acne": dateIn(1)}
		for text, flag := range map[string]*evaluator.Flag{
			`"acme" is not an individual target`: renamed,
			`"acne" is not an individual target`: mistyped,
			"invalid end date":                   datedFlag(t, enddate.Dates{"acme": "2030-01-01"}),
			"at most 1000 keys":                  datedFlag(t, hourlyTrials(1001)),
		} {
			_, err := f.tryPut(dev, flag)
			requireRejected(t, err, model.KindInvalid, text)
		}
		renamed.Until = enddate.Dates{"acme": evaluator.NoEndDate}
		f.mustPut(dev, renamed)
	})
	runWithFakeClock(t, "a client removes a key and sends its date back", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, hourlyTrials(2)))
		edited := datedFlag(t, hourlyTrials(1))
		edited.Until = enddate.Dates{"customer-2": dateIn(2)}
		f.mustPut(dev, edited)
		require.Equal(t, datedFlag(t, hourlyTrials(1)), f.storedFlag(dev, "trial"))
	})
	runWithFakeClock(t, "inherited dates count towards the limit", func(t *testing.T, f *fixture) {
		trials := hourlyTrials(1000)
		f.apply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "trials", Include: trials.Keys(), Until: trials}})
		more := &evaluator.Segment{Key: "trials", Include: append(trials.Keys(), "acme"), Until: enddate.Dates{"acme": dateIn(1)}}
		_, err := f.Items.PutSegment(t.Context(), f.request(f.admin), dev, more)
		requireRejected(t, err, model.KindInvalid, "at most 1000 keys")
	})
	runWithFakeClock(t, "files keep an automatic write from before many expiries", func(t *testing.T, f *fixture) {
		files := manifestOfFlags(datedFlag(t, hourlyTrials(30).With(enddate.Dates{"acme": ""})))
		f.mustApplyFiles(dev, files)
		start := model.Instant(enddate.Parse(dateIn(1)))
		disable := &model.Schedule{Flag: "trial", Action: model.ActionDisable, Start: start, Permanent: true}
		f.apply(fsm.PutSchedule{Scope: dev, Schedule: disable})
		f.passHours(30)
		f.reloadSnapshot()
		f.mustApplyFiles(dev, files)
		require.False(t, f.servesOn(dev, "trial", "acme"))
	})
	runWithFakeClock(t, "warnings", func(t *testing.T, f *fixture) {
		undated := f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": "", "globex": dateIn(-1)}))
		require.Len(t, linesWith(undated.GetWarnings(), `leaves out "globex"`), 1)
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": dateIn(1)}))
		item := operations.ItemRef{Scope: dev, Object: model.ObjectFlag, Key: "trial"}
		restored := f.accepted(f.Items.Restore(t.Context(), f.request(f.admin), item, undated.GetRevision()))
		require.Len(t, linesWith(restored.GetWarnings(), `loses the end date of "acme"`), 1)
	})
	runWithFakeClock(t, "diffs omit the keys that are left out", func(t *testing.T, f *fixture) {
		f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": dateIn(1)}))
		f.apply(fsm.KillRollouts{Scope: dev})
		point := strconv.FormatUint(f.mustPut(staging, datedFlag(t, hourlyTrials(1))).GetRevision(), 10)
		f.passHours(1)
		diff, err := f.History.DiffRevert(t.Context(), f.admin.Actor, staging, point)
		require.NoError(t, err)
		require.Empty(t, diff.GetChanges())
		promotion := f.storedChange(f.promoteAll(dev, staging))
		lines := operations.ChangedItems(f.state(), f.env(staging), promotion)[0].GetLines()
		require.NotEmpty(t, lines)
		require.Empty(t, linesWith(lines, "acme"))
	})
	runWithFakeClock(t, "a thousand dates", func(t *testing.T, f *fixture) {
		f.putFlags(dev, datedFlag(t, hourlyTrials(999)))
		rows := f.mustPut(dev, datedFlag(t, hourlyTrials(1000))).GetEffect().GetRows()
		require.Len(t, rows, 1)
		require.Equal(t, dateIn(1000), enddate.Format(rows[0].GetEnd().AsTime().UnixMilli()))
		require.True(t, f.willServeOn(dev, "trial", "customer-900", 899))
		require.False(t, f.willServeOn(dev, "trial", "customer-900", 900))
		timeline := operations.FlagTimeline(f.state(), f.env(dev), "trial")
		require.True(t, timeline.GetPartial())
		require.Equal(t, "until/flag/trial", timeline.GetUpcoming()[0].GetCause())
		served, _, _ := f.env(dev).Snapshot().Flag("trial")
		require.NotContains(t, string(served.Record()), "until")
	})
	runWithFakeClock(t, "files create a deleted flag with its dates", func(t *testing.T, f *fixture) {
		files := datedFlag(t, hourlyTrials(3))
		files.Until = nil
		f.mustApplyFiles(dev, manifestOfFlags(files))
		f.mustPut(dev, datedFlag(t, hourlyTrials(3)))
		f.passHours(1)
		f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"})
		f.passHours(1)
		f.reloadSnapshot()
		for range 2 {
			f.mustApplyFiles(dev, manifestOfFlags(files))
			require.Equal(t, datedFlag(t, enddate.Dates{"customer-3": dateIn(1)}), f.storedFlag(dev, "trial"))
		}
	})
	runWithFakeClock(t, "no warning about a postponed date", func(t *testing.T, f *fixture) {
		files := datedFlag(t, enddate.Dates{"acme": dateIn(1)})
		f.applyKeepingDrift(manifestOfFlags(files))
		files.Description = "Reports"
		id := f.mustPut(dev, files, &writeOptions{ChangeTitle: "describe"}).GetChangeId()
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": dateIn(2)}))
		f.passHours(1)
		require.Empty(t, linesWith(f.moveChange(f.admin, id, fsm.ChangeActionApply).GetWarnings(), "leaves out"))
		require.Empty(t, linesWith(f.applyKeepingDrift(manifestOfFlags(files)), "leaves out"))
		require.True(t, f.servesOn(dev, "trial", "acme"))
	})
	runWithFakeClock(t, "files keep more expiries than the history", func(t *testing.T, f *fixture) {
		files := datedFlag(t, hourlyTrials(30))
		files.Until = nil
		f.mustApplyFiles(dev, manifestOfFlags(files))
		require.Empty(t, f.mustPut(dev, datedFlag(t, hourlyTrials(30))).GetWarnings())
		f.passHours(30)
		f.reloadSnapshot()
		require.Empty(t, f.mustApplyFiles(dev, manifestOfFlags(files)).GetChanges())
		f.applyKeepingDrift(manifestOfFlags(files))
		require.Empty(t, f.storedFlag(dev, "trial").Rules)
		files.Until = enddate.Dates{"customer-1": dateIn(1), "customer-2": evaluator.NoEndDate}
		f.applyKeepingDrift(manifestOfFlags(files))
		require.Equal(t, datedFlag(t, enddate.Dates{"customer-1": dateIn(1), "customer-2": ""}), f.storedFlag(dev, "trial"))
	})
}

func TestEndDates_FilesKeepDateOfRemovedKey(t *testing.T) {
	t.Parallel()
	for _, version := range []int{stateversion.TargetEnds, stateversion.EndDates} {
		for _, hours := range []int{1, 2} {
			synctest.Test(t, func(t *testing.T) {
				f, files := newFixtureAtVersion(t, version), trialFlag(t, `"acme","globex"`)
				f.applyFilesWithoutRecord(files)
				f.apply(endSchedule(dev, "acme", 2))
				f.mustPut(dev, trialFlag(t, `"hooli"`))
				f.upgrade()
				f.passHours(hours)
				f.reloadSnapshot()
				f.applyKeepingDrift(manifestOfFlags(files))
				require.False(t, f.servesOn(dev, "trial", "acme"), "the removal is drift")
				f.mustApplyFiles(dev, manifestOfFlags(files))
				require.Equal(t, hours == 1, f.servesOn(dev, "trial", "acme"))
				f.passHours(1)
				f.mustApplyFiles(dev, manifestOfFlags(files))
				require.False(t, f.servesOn(dev, "trial", "acme"))
				require.True(t, f.servesOn(dev, "trial", "globex"))
				files.Until = enddate.Dates{"acme": evaluator.NoEndDate}
				f.mustApplyFiles(dev, manifestOfFlags(files))
				require.True(t, f.servesOn(dev, "trial", "acme"))
			})
		}
	}
}

func TestEndDates_FilesKeepRemovalByPastDate(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*trialWorld){
		"direct": func(w *trialWorld) { w.addKey("acme", dateIn(-1), nil) },
		"earlier than the stored date": func(w *trialWorld) {
			w.addKey("acme", dateIn(1), nil)
			w.addKey("acme", dateIn(-1), nil)
		},
		"request": func(w *trialWorld) {
			opened := w.addKey("acme", dateIn(-1), &writeOptions{ChangeTitle: "end"})
			require.Empty(w.t, linesWith(opened.GetWarnings(), "overwrites this write"))
			w.moveChange(w.admin, opened.GetChangeId(), fsm.ChangeActionApply)
		},
		"late request": func(w *trialWorld) {
			id := w.addKey("acme", dateIn(1), &writeOptions{ChangeTitle: "end"}).GetChangeId()
			w.passHours(2)
			w.moveChange(w.admin, id, fsm.ChangeActionApply)
		},
	} {
		for seed := range uint64(8) { // flags, and short and long segments
			runWithFakeClock(t, fmt.Sprint(name, " ", seed), func(t *testing.T, f *fixture) {
				w := newTrialWorld(f, seed)
				w.applyFiles(trialList{"acme": "", "globex": ""})
				end(w)
				w.reloadSnapshot()
				w.applyUnchangedFiles()
				require.False(t, w.servesOn(dev, "trial", "acme"))
				require.True(t, w.servesOn(dev, "trial", "globex"))
				w.applyFiles(trialList{"acme": evaluator.NoEndDate})
				require.True(t, w.servesOn(dev, "trial", "acme"))
			})
		}
	}
}
