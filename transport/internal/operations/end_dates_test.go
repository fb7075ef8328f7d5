package operations_test

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/restore"
	"github.com/hoistflags/hoist/internal/replay/enddate"
	"github.com/hoistflags/hoist/internal/replay/stateversion"
	"github.com/hoistflags/hoist/internal/schedules/due"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// runWithFakeClock runs a subtest in which fixture.passHours takes no time.
func runWithFakeClock(t *testing.T, name string, test func(*testing.T, *fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f, _ := newGuardedFixture(t)
			test(t, f)
		})
	})
}

// passHours advances the fake clock, and runs the due steps after each hour, as the controller does.
func (f *fixture) passHours(hours int) {
	for range hours {
		time.Sleep(time.Hour)
		for _, scope := range []model.Scope{dev, staging} {
			steps, _ := due.List(f.env(scope), time.Now().UnixMilli())
			for _, s := range steps {
				if s.Schedule != nil {
					f.applyAsSystem(fsm.AdvanceSchedule{Scope: scope, Flag: s.Schedule.Flag, ID: s.Schedule.Schedule.ID})
				} else {
					require.True(f.t, f.applyAsSystem(fsm.ExpireKeys{Scope: scope, Node: s.Expiry}).Changed)
				}
			}
		}
	}
}

func dateIn(hours int) string {
	return enddate.Format(time.Now().Add(time.Duration(hours) * time.Hour).UnixMilli())
}

// datedFlag returns the flag "trial", which serves "on" only to the keys. A key with an empty date has none.
func datedFlag(t *testing.T, keys enddate.Dates) *evaluator.Flag {
	flag := trialFlag(t, `"`+strings.Join(keys.Keys(), `","`)+`"`)
	if flag.Until = keys.Filter(func(key string) bool { return keys[key] != "" }); len(keys) == 0 {
		flag.Rules = nil
	}
	return flag
}

// excludingFlag is datedFlag for a flag that serves "on" to all other users.
func excludingFlag(t *testing.T, keys enddate.Dates) *evaluator.Flag {
	flag := datedFlag(t, keys)
	flag.Rules[0].ID, flag.Rules[0].Then.Variant, flag.Default.Variant = "targets-off", "off", "on"
	return flag
}

func (f *fixture) servesOn(scope model.Scope, flag, key string) bool {
	return f.env(scope).Snapshot().Evaluate(flag, evaluator.NewContext(key)).Variant == "on"
}

func (f *fixture) willServeOn(scope model.Scope, flag, key string, hours int) bool {
	at := time.Now().Add(time.Duration(hours) * time.Hour)
	out, err := operations.EvaluateFuture(f.t.Context(), nil, f.state(), scope, flag, evaluator.NewContext(key), "at", at)
	require.NoError(f.t, err)
	return out.GetEvaluations()[0].GetVariant() == "on"
}

func (f *fixture) listedSchedules() []*hoistv1.Schedule {
	list, err := operations.ListSchedules(f.env(dev), "", "")
	require.NoError(f.t, err)
	return list
}

// hourlyTrials returns keys of which one ends in each of the next hours.
func hourlyTrials(count int) enddate.Dates {
	keys := enddate.Dates{}
	for i := 1; i <= count; i++ {
		keys[fmt.Sprint("customer-", i)] = dateIn(i)
	}
	return keys
}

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
			apply := fsm.TransitionChange{ID: conflicting, Move: fsm.ChangeActionApply}
			_, err := f.Changes.Move(t.Context(), f.request(f.admin), operations.FindChange, apply)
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
		apply := fsm.TransitionChange{ID: same, Move: fsm.ChangeActionApply}
		_, err := f.Changes.Move(t.Context(), f.request(f.admin), operations.FindChange, apply)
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

func TestEndDates_KillsAndSchedules(t *testing.T) {
	t.Parallel()
	for _, kill := range []fsm.Command{fsm.Kill{Scope: dev, Key: "trial"}, fsm.KillRollouts{Scope: dev}} {
		runWithFakeClock(t, kill.Verb()+" suspends the end of an exclusion", func(t *testing.T, f *fixture) {
			f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": dateIn(1)}))
			f.apply(kill)
			f.apply(fsm.Unkill{Scope: dev, Key: "trial"})
			f.passHours(2)
			f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": "", "globex": dateIn(1)}))
			f.passHours(1)
			require.False(t, f.servesOn(dev, "trial", "acme"))
			require.True(t, f.servesOn(dev, "trial", "globex"))
			require.Equal(t, "suspended", f.listedSchedules()[0].GetStatus())
			_, err := f.Schedules.Resume(t.Context(), f.request(f.admin), dev, f.listedSchedules()[0].GetId())
			require.NoError(t, err)
			require.True(t, f.servesOn(dev, "trial", "acme"))
			require.Empty(t, f.listedSchedules())
		})
	}
	runWithFakeClock(t, "a restore that keeps mitigations pauses a removed end of an exclusion", func(t *testing.T, f *fixture) {
		f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": dateIn(1), "globex": dateIn(1)}))
		backup, now := f.state(), time.Now()
		f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": evaluator.NoEndDate, "globex": ""}))
		restored, err := restore.Amend(backup, f.state(), restore.FromSurvivor(now), restore.Options{KeepMitigations: true},
			now.UnixMilli())
		require.NoError(t, err)
		env, _ := restored.Environment(dev.Tenant, dev.Environment)
		require.Equal(t, []string{"globex"}, env.PendingEndDates("flag/trial").Keys())
	})
	runWithFakeClock(t, "a suspension ends when the target gets the feature", func(t *testing.T, f *fixture) {
		f.mustPut(dev, excludingFlag(t, enddate.Dates{"acme": dateIn(1)}))
		f.apply(fsm.KillRollouts{Scope: dev})
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": ""}))
		f.passHours(1)
		require.False(t, f.servesOn(dev, "trial", "acme"))
	})
	runWithFakeClock(t, "a trial ends during a kill", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": dateIn(1)}))
		f.apply(fsm.Kill{Scope: dev, Key: "trial"})
		f.passHours(1)
		f.apply(fsm.Unkill{Scope: dev, Key: "trial"})
		require.False(t, f.servesOn(dev, "trial", "acme"))
	})
	runWithFakeClock(t, "pause, resume and delete", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": dateIn(1)}))
		id := f.listedSchedules()[0].GetId()
		for i, action := range []operations.ScheduleAction{f.Schedules.Pause, f.Schedules.Resume, f.Schedules.Delete} {
			out, err := action(t.Context(), f.request(f.admin), dev, id)
			require.NoError(t, err)
			require.Equal(t, []string{"paused", "waiting", ""}[i], out.GetSchedule().GetStatus())
			require.Equal(t, i != 1, f.willServeOn(dev, "trial", "acme", 2))
		}
		require.Empty(t, f.storedFlag(dev, "trial").Until)
	})
}

func TestEndDates_MigrateFromSchedules(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixtureAtVersion(t, stateversion.TargetEnds)
		put := func(scope model.Scope, flag *evaluator.Flag, key string, options *writeOptions) string {
			ends := []*hoistv1.TargetEnd{{Key: key, At: timestamppb.New(time.Now().Add(time.Hour))}}
			return f.accepted(f.Items.PutFlagWithEnds(t.Context(), f.request(f.admin, options), scope, flag, ends)).GetChangeId()
		}
		_, err := f.tryPut(dev, datedFlag(t, hourlyTrials(1)))
		require.ErrorContains(t, err, "needs cluster version 8")
		put(dev, excludingFlag(t, enddate.Dates{"acme": ""}), "acme", nil)
		f.apply(fsm.KillRollouts{Scope: dev})
		suspended := f.listedSchedules()[0].GetId()
		put(staging, trialFlag(t, `"acme"`), "acme", nil)
		approved := put(staging, trialFlag(t, `"acme","globex"`), "globex", &writeOptions{ChangeTitle: "globex"})
		f.moveChange(f.caller("bob", model.RoleApprover), approved, fsm.ChangeActionApprove)

		old, _ := f.env(staging).Flag("trial")
		point := strconv.FormatUint(f.state().Index(), 10)
		f.applyAsSystem(fsm.RaiseVersion{Version: stateversion.EndDates})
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
				f.mustApplyFiles(dev, files)
				old, _ := f.env(dev).Flag("trial")
				f.apply(endSchedule(dev, "acme", 1))
				point := strconv.FormatUint(f.state().Index(), 10)
				c.since(f)
				f.passHours(1)
				f.applyAsSystem(fsm.RaiseVersion{Version: stateversion.EndDates})
				var undated []string
				for _, n := range f.state().EndDateNotices(fsm.Restore{Scope: dev, Object: "flag", Key: "trial", Revision: old.Revision}, 0) {
					undated = append(undated, n.MayLackDates...)
				}
				require.Equal(t, map[string][]string{"deleted": {"acme", "globex"}, "expired and deleted": {"globex"}}[name], undated)
				item := operations.ItemRef{Scope: dev, Object: model.ObjectFlag, Key: "trial"}
				if len(undated) > 0 {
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
			f.mustApplyFiles(dev, manifestOfFlags(trialFlag(t, first)))
			f.mustPut(dev, flag)
			f.apply(endSchedule(dev, "acme", 1))
			f.apply(endSchedule(dev, "hooli", 2))
			f.passHours(1)
			for _, description := range []string{"", "edited", "edited"} {
				apply(description)
			}
			for i := range 25 { // more than the history keeps
				apply(fmt.Sprint("edit ", i))
			}
			revived := f.env(dev).RevivedKeys(fsm.PutFlag{Scope: dev, Flag: flag}, time.Now().UnixMilli())
			require.Equal(t, isServed, len(revived) == 0, "a put warns")
			stored, _ := f.env(dev).Flag("trial")
			proposed := stored.Flag()
			proposed.Description = "proposed"
			put := fsm.PutFlag{Scope: dev, Flag: proposed}
			f.apply(fsm.OpenChange{Scope: dev, Title: "files", Files: true, Commands: []fsm.Command{put}})
			f.applyAsSystem(fsm.RaiseVersion{Version: stateversion.EndDates})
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

// endSchedule returns the command that sets the end date of a target as a schedule.
func endSchedule(scope model.Scope, key string, hours int) fsm.Command {
	return fsm.PutSchedule{Scope: scope, Schedule: &model.Schedule{
		Flag: "trial", Action: model.ActionRemoveTarget, TargetingKey: key, Start: model.Instant(enddate.Parse(dateIn(hours))), Land: true,
	}}
}

func TestEndDates_CreatedAsSchedules(t *testing.T) {
	t.Parallel()
	runWithFakeClock(t, "the date blocks no scheduled promotion", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"globex": ""}))
		f.mustPut(staging, datedFlag(t, enddate.Dates{"acme": ""}))
		f.apply(endSchedule(staging, "acme", 1))
		id := f.promoteAll(dev, staging)
		f.moveChange(f.caller("bob", model.RoleApprover), id, fsm.ChangeActionApprove)
		schedule := fsm.TransitionChange{ID: id, Move: fsm.ChangeActionSchedule, At: enddate.Parse(dateIn(2))}
		f.accepted(f.Changes.Move(t.Context(), f.request(f.admin), operations.FindChange, schedule))
	})
	runWithFakeClock(t, "a request is applied after its date", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": ""}))
		f.apply(fsm.OpenChange{Scope: dev, Title: "end", Commands: []fsm.Command{endSchedule(dev, "acme", 1)}})
		f.passHours(2)
		applied := f.moveChange(f.admin, f.env(dev).Changes()[0].ID, fsm.ChangeActionApply)
		require.Len(t, linesWith(applied.GetWarnings(), `leaves out "acme"`), 1)
		require.False(t, f.servesOn(dev, "trial", "acme"))
	})
	for _, key := range []string{"acme", "globex"} {
		runWithFakeClock(t, "a request for acme after a new date of "+key, func(t *testing.T, f *fixture) {
			keys := enddate.Dates{"acme": "", "globex": ""}
			f.mustPut(dev, datedFlag(t, keys))
			f.apply(fsm.OpenChange{Scope: dev, Title: "end", Commands: []fsm.Command{endSchedule(dev, "acme", 3)}})
			request := f.env(dev).Changes()[0]
			f.mustPut(dev, datedFlag(t, keys.With(enddate.Dates{key: dateIn(1)})))
			apply := fsm.TransitionChange{ID: request.ID, Move: fsm.ChangeActionApply}
			_, err := f.Changes.Move(t.Context(), f.request(f.admin), operations.FindChange, apply)
			require.Equal(t, key == "acme", err != nil, "%v", err)
			require.False(t, f.willServeOn(dev, "trial", key, 1))
			require.False(t, f.willServeOn(dev, "trial", "acme", 3))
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
				require.Len(t, linesWith(write(f, datedFlag(t, enddate.Dates{"acme": date})), "has expired"), count)
				require.True(t, f.servesOn(dev, "trial", "acme"))
				require.Empty(t, linesWith(write(f, datedFlag(t, enddate.Dates{"acme": "", "globex": ""})), "has expired"))
			})
		}
	}
}

func (f *fixture) reloadSnapshot() {
	var snapshot bytes.Buffer
	require.NoError(f.t, f.state().Save(&snapshot))
	require.NoError(f.t, f.cfg.Store.Load(&snapshot))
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
		disable := &model.Schedule{Flag: "trial", Action: model.ActionDisable, Start: start, Land: true}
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
				f.mustApplyFiles(dev, manifestOfFlags(files))
				f.apply(endSchedule(dev, "acme", 2))
				f.mustPut(dev, trialFlag(t, `"hooli"`))
				upgradeFixture{fixture: f, version: stateversion.EndDates}.upgrade()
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
