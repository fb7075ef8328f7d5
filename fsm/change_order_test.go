package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/schedules/due"
)

const (
	friday = startMillis + 24*3_600_000
	monday = friday + 3*24*3_600_000
)

// putPercentageCommand returns the write of the flag sale that serves on to a percentage of the users.
func putPercentageCommand(t *testing.T, enabled bool, percent int) fsm.Command {
	return putFlagCommand(t, fmt.Sprintf(`{"key":"sale","type":"boolean","enabled":%t,"off":"off",
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"default":{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}}`, enabled, percent*1000, (100-percent)*1000))
}

func TestScheduledChanges_ApplyInOrder(t *testing.T) {
	for name, c := range map[string]struct {
		initial, first, second fsm.Command
		want                   string
	}{
		"sale": {putPercentageCommand(t, false, 100), fsm.SetEnabled{Key: "sale", Enabled: true}, fsm.SetEnabled{Key: "sale"}, "off"},
		"pause": {
			putPercentageCommand(t, true, 100), fsm.SetEnabled{Key: "sale"}, fsm.SetEnabled{Key: "sale", Enabled: true}, "on",
		},
		"ramp": {putPercentageCommand(t, true, 0), putPercentageCommand(t, true, 25), putPercentageCommand(t, true, 100), "on"},
		"launch and ramp": {
			putPercentageCommand(t, false, 100), putPercentageCommand(t, true, 0), putPercentageCommand(t, true, 100), "on",
		},
		"and back": {putPercentageCommand(t, true, 100), putPercentageCommand(t, true, 0), putPercentageCommand(t, true, 100), "on"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeRequiringOneApproval(t)
			n.mustApply(c.initial)
			second, first := n.openAndApprove(monday, c.second), n.openAndApprove(friday, c.first)
			require.Empty(t, n.blockerKinds(dev, second))
			n.runDueChangeAt(friday, first, fsm.ChangeApplied)
			requireSameStateAfterReload(t, n)
			require.Empty(t, n.blockerKinds(dev, second))
			n.runDueChangeAt(monday, second, fsm.ChangeApplied)
			require.Equal(t, c.want, n.evaluateForUser1("sale").Variant)
		})
	}
}

func TestScheduledChanges_KeyEditsApplyInOrder(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.mustApply(putSegmentCommand(t, segmentJSON("beta")))
	n.putFlags(flagServingOffToSegments("f", "beta"))
	add := n.openAndApprove(friday, fsm.EditMembers{Key: "beta", Add: []string{"user-1"}})
	remove := n.openAndApprove(monday, fsm.EditMembers{Key: "beta", Remove: []string{"user-1"}})
	whole := n.openAndApprove(monday+1000, putSegmentCommand(t, `{"key":"beta","include":["other"]}`))
	require.Nil(t, n.store.State().CertainConflict(n.devEnv(), n.changeRequest(dev, remove)))
	require.NotNil(t, n.store.State().CertainConflict(n.devEnv(), n.changeRequest(dev, whole)))
	n.runDueChangeAt(friday, add, fsm.ChangeApplied)
	require.Equal(t, "off", n.evaluateForUser1("f").Variant)
	n.runDueChangeAt(monday, remove, fsm.ChangeApplied)
	require.Equal(t, "on", n.evaluateForUser1("f").Variant)
	n.runDueChangeAt(monday+1000, whole, fsm.ChangeFailed)
}

func TestScheduledChanges_InterruptionBlocksAllButReductions(t *testing.T) {
	for name, interrupt := range map[string]func(n *node, first string){
		"revert": func(n *node, first string) {
			n.runDueChangeAt(friday, first, fsm.ChangeApplied)
			n.mustApply(putPercentageCommand(t, true, 10))
		},
		"failure": func(n *node, first string) {
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}})
			n.runDueChangeAt(friday, first, fsm.ChangeFailed)
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
		},
		"earlier edit": func(n *node, first string) {
			n.mustApply(putPercentageCommand(t, true, 11))
			n.runDueChangeAt(friday, first, fsm.ChangeFailed)
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, 6) // see TestMitigation_StopsAllRequestsButReductions for later versions
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
			n.mustApply(putPercentageCommand(t, true, 10))
			first := n.openAndApprove(friday, putPercentageCommand(t, true, 25))
			raise := n.openAndApprove(monday, putPercentageCommand(t, true, 100))
			lower := n.openAndApprove(monday+1000, putPercentageCommand(t, true, 5))
			disable := n.openAndApprove(monday+2000, fsm.SetEnabled{Key: "sale"})
			interrupt(n, first)
			require.Contains(t, n.blockerKinds(dev, raise), model.KindConflict)
			events := n.changeRequest(dev, raise).Events
			require.Len(t, events, 3, "the block is announced once")
			require.EqualValues(t, "block", events[2].Action)
			n.runDueChangeAt(monday, raise, fsm.ChangeFailed)
			n.runDueChangeAt(monday+1000, lower, fsm.ChangeApplied)
			n.runDueChangeAt(monday+2000, disable, fsm.ChangeApplied)
			require.Equal(t, "off", n.evaluateForUser1("sale").Variant)
		})
	}
}

func TestScheduleChange_ReportsCertainConflict(t *testing.T) {
	for name, c := range map[string]struct {
		second fsm.Command
		want   string
	}{
		"overwrites the earlier write": {putPercentageCommand(t, false, 100), "would overwrite"},
		"uses the earlier write":       {putFlagCommand(t, flagWithPrerequisites("other", "sale")), "approvals would be lost"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeRequiringOneApproval(t)
			n.mustApply(putPercentageCommand(t, false, 10))
			first, second := n.openAndApprove(friday, fsm.SetEnabled{Key: "sale", Enabled: true}), n.openAndApprove(0, c.second)
			detail := n.requireRejected(model.KindConflict, scheduleChangeInMillisCommand(n, dev, second, monday-n.now)).Detail
			require.Contains(t, detail, first)
			require.Contains(t, detail, c.want)
			require.Equal(t, []model.Kind{model.KindConflict}, n.blockerKinds(dev, n.openAndApprove(monday, c.second)))

			n.mustApply(changeTransition(dev, first, fsm.ChangeActionCancel))
			n.mustApply(scheduleChangeInMillisCommand(n, dev, second, monday-n.now))
		})
	}
}

func TestScheduleChange_ReportsEarlierPermanentSchedule(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.mustApply(putPercentageCommand(t, false, 10))
	n.mustApply(fsm.PutSchedule{
		Scope: dev, Schedule: &model.Schedule{Flag: "sale", Action: model.ActionEnable, Permanent: true, Start: model.Instant(friday)},
	})
	id := n.openAndApprove(0, putPercentageCommand(t, true, 100))
	require.Contains(t, n.requireRejected(model.KindConflict, scheduleChangeInMillisCommand(n, dev, id, monday-n.now)).Detail, "permanent")
	n.mustApply(scheduleChangeInMillisCommand(n, dev, id, 60_000))
	require.Empty(t, n.blockerKinds(dev, n.openAndApprove(monday, fsm.SetEnabled{Key: "sale"})))
}

// The first request runs on Friday. The second one conflicts with that write unless it can follow it.
func TestScheduledChanges_WhichRequestsCanFollow(t *testing.T) {
	enable, describe := fsm.SetEnabled{Key: "a", Enabled: true}, editDescriptionCommand(t, "a", "first")
	for name, c := range map[string]struct {
		first   fsm.Command
		startAt int64
		second  func(n *node) []fsm.Command
		follows bool
	}{
		"later start":     {describe, monday, func(*node) []fsm.Command { return []fsm.Command{enable} }, true},
		"no start time":   {describe, 0, func(*node) []fsm.Command { return []fsm.Command{enable} }, false},
		"flag is deleted": {fsm.DeleteFlag{Key: "a"}, monday, func(*node) []fsm.Command { return []fsm.Command{describe} }, false},
		"also edits a segment with the same key": {describe, monday, func(*node) []fsm.Command {
			return []fsm.Command{enable, fsm.EditMembers{Key: "a", Add: []string{"x"}}}
		}, true},
		"also restores another flag": {
			describe, monday, func(n *node) []fsm.Command { return []fsm.Command{enable, n.restoreCurrent("b")} }, true,
		},
		"restores the flag": {
			describe, monday, func(n *node) []fsm.Command { return []fsm.Command{n.restoreCurrent("a")} }, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			n.mustApply(putSegmentCommand(t, segmentJSON("a")))
			first, second := n.openAndApprove(friday, c.first), n.openAndApprove(c.startAt, c.second(n)...)
			n.runDueChangeAt(friday, first, fsm.ChangeApplied)
			if c.follows {
				n.runDueChangeAt(monday, second, fsm.ChangeApplied)
			} else {
				require.Contains(t, n.blockerTexts(dev, second, userActor("ann")), "after the request was made")
			}
		})
	}
}

// restoreCurrent returns the command that restores the current version of a flag.
func (n *node) restoreCurrent(key string) fsm.Restore {
	record, _ := n.devEnv().Flag(key)
	return fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: key, Revision: record.Revision}
}

// validatedPromotionIntoDev returns a promotion from staging that makes a flag serve off. startAt may be 0.
func (n *node) validatedPromotionIntoDev(key string, startAt int64) string {
	n.t.Helper()
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
	n.putFlagsIn(staging, flagServingOff(key))
	open := promotionCommand(staging, dev, fsm.PromotionSelective, key)
	open.StartAt = startAt
	id := n.openChangeAsUser("ann", dev, open)
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionValidate))
	return id
}

func TestScheduledChanges_PromotionDoesNotFollowARequest(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	first := n.openAndApprove(friday, editDescriptionCommand(t, "a", "first"))
	promotion := n.validatedPromotionIntoDev("a", monday)
	require.Contains(t, n.blockerTexts(dev, promotion, userActor("ann")), "its approvals would be lost")
	n.runDueChangeAt(friday, first, fsm.ChangeApplied)
	require.Empty(t, n.changeRequest(dev, promotion).Footprint.Accepted)
	n.runDueChangeAt(monday, promotion, fsm.ChangeFailed)
}

func TestScheduleChange_DoesNotTellAPromotionThatAMergedRequestWillFail(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	first := n.openEdit(friday, editDescriptionCommand(t, "a", "requested"))
	n.putFlags(flagServingOn("a", `,"owner":"checkout"`))
	schedule := changeTransition(dev, n.validatedPromotionIntoDev("a", 0), fsm.ChangeActionSchedule)
	schedule.At = monday
	require.ErrorContains(t, n.apply(n.proposalFromAnn(schedule)).Err, "changes its effect")
	n.runDueChangeAt(friday, first, fsm.ChangeApplied)
}

func TestScheduledChanges_UnarchiveFollowsArchive(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	archive, unarchive := n.openEdit(friday, fsm.SetArchived{Key: "a", Archived: true}), n.openEdit(monday, fsm.SetArchived{Key: "a"})
	n.runDueChangeAt(friday, archive, fsm.ChangeApplied)
	n.runDueChangeAt(monday, unarchive, fsm.ChangeApplied)
	record, _ := n.devEnv().Flag("a")
	require.False(t, record.Flag().Archived)
}

func TestScheduledChanges_FailureBlocksOnlyLaterEditsOfItsFlags(t *testing.T) {
	n := nodeOfVersion(t, 6)
	n.mustApply(putSegmentCommand(t, segmentJSON("s")))
	describe := editDescriptionCommand(t, "a", "new")
	failing := n.openAndApprove(friday, describe, fsm.EditMembers{Key: "s", Add: []string{"x"}}, editDescriptionCommand(t, "b", "new"))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "b"})
	second, third := n.openAndApprove(monday, describe), n.openAndApprove(monday+1000, describe)
	unblocked := map[string]string{
		"no start time":  n.openAndApprove(0, describe),
		"uses the flag":  n.openAndApprove(monday, putFlagCommand(t, flagWithPrerequisites("user", "a"))),
		"common segment": n.openAndApprove(monday, fsm.EditMembers{Key: "s", Add: []string{"y"}}),
		"promotion":      n.validatedPromotionIntoDev("a", monday),
	}
	require.Contains(t, n.blockerTexts(dev, second, userActor("ann")), "will fail; cancel or repair that request first")

	n.runDueChangeAt(friday, failing, fsm.ChangeFailed)
	for name, id := range unblocked {
		require.Empty(t, n.changeRequest(dev, id).Footprint.FailedBefore, name)
	}
	for i, id := range []string{second, third} {
		n.runDueChangeAt(monday+int64(i)*1000, id, fsm.ChangeFailed)
		require.Contains(t, n.changeRequest(dev, id).Cause,
			"the earlier request "+failing+" for the same flag failed; cancel this request and open a new one")
	}
}

func TestScheduleChange_ReportsRequestThatLeavesItInvalid(t *testing.T) {
	n := newNode(t)
	n.mustApply(putPercentageCommand(t, true, 50))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(20_000)}})
	first, second := n.openAndApprove(friday, putPercentageCommand(t, true, 45)), n.openAndApprove(0, putPercentageCommand(t, true, 70))
	detail := n.requireRejected(model.KindConflict, scheduleChangeInMillisCommand(n, dev, second, monday-n.now)).Detail
	require.Contains(t, detail, first)
	require.Contains(t, detail, "leaves it invalid")
}

func TestScheduleChange_TriesEarlierRequestWithValidatedValues(t *testing.T) {
	n := newNode(t)
	n.mustValidateAndApply(putConfigCWithValueAndMax(t, 10, 50),
		fsm.OpenChange{Scope: dev, Title: "t", StartAt: friday, Commands: []fsm.Command{putConfigCWithValueAndMax(t, 20, 70)}},
		fsm.OpenChange{Scope: dev, Title: "t", StartAt: monday, Commands: []fsm.Command{putConfigCWithValueAndMax(t, 10, 60)}})
	require.Contains(t, n.blockerTexts(dev, n.devEnv().Changes()[0].ID, userActor("ann")), "would overwrite")
}

func TestScheduleChange_TriesAtMost50EarlierRequests(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openAndApprove(monday, editDescriptionCommand(t, "a", "new"))
	disable := fsm.OpenChange{Scope: dev, Title: "t", StartAt: friday, Commands: []fsm.Command{fsm.SetEnabled{Key: "a"}}}
	for range 50 {
		n.mustApply(disable)
	}
	require.Contains(t, n.blockerTexts(dev, id, userActor("ann")), "would overwrite")
	n.mustApply(disable)
	require.Empty(t, n.blockerTexts(dev, id, userActor("ann")))
}

func TestScheduleChange_OnlyWaitingPermanentSchedulesConflict(t *testing.T) {
	for name, c := range map[string]struct{ permanent, paused, hasRun, promotion, conflicts bool }{
		"permanent":          {permanent: true, conflicts: true},
		"before a promotion": {permanent: true, promotion: true, conflicts: true},
		"temporary":          {},
		"paused":             {permanent: true, paused: true},
		"has run":            {permanent: true, hasRun: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			schedule := n.createSchedule(
				model.Schedule{Flag: "a", Action: model.ActionDisable, Permanent: c.permanent, Start: model.Instant(friday)})
			if c.paused {
				n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: schedule})
			}
			if c.hasRun {
				n.advanceScheduleAtMinute(24*60, "a", schedule)
			}
			var id string
			if c.promotion {
				id = n.validatedPromotionIntoDev("a", monday)
			} else {
				id = n.openAndApprove(monday, fsm.DeleteFlag{Key: "a"})
			}
			require.Equal(t, c.conflicts, strings.Contains(n.blockerTexts(dev, id, userActor("ann")), "the permanent schedule "+schedule))
		})
	}
}

// Before state version 7 the state machine tries the earlier requests itself, without a verdict.
func TestScheduleChange_ReportsCertainConflictAtStateVersion6(t *testing.T) {
	n := nodeOfVersion(t, 6)
	n.openEdit(friday, fsm.SetEnabled{Key: "a"})
	id := n.openEdit(0, editDescriptionCommand(t, "a", "new"))
	require.Contains(t, n.requireRejected(model.KindConflict, scheduleChangeInMillisCommand(n, dev, id, monday-n.now)).Detail,
		`writes flag "a" too, and this request would overwrite that`)
}

func TestScheduleChange_MergesTheEarlierRequestsThatItTries(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSaleWithRules(t))
	first := n.openEdit(friday, putSaleWithRules(t, "a country DE on"))
	n.mustApply(putSaleWithRules(t, "b country FR on"))
	second := n.openEdit(0, putSaleWithRules(t, "b country FR on", "c country CH on"))
	n.mustApply(scheduleChangeInMillisCommand(n, dev, second, monday-n.now))
	n.runDueChangeAt(friday, first, fsm.ChangeApplied)
	n.runDueChangeAt(monday, second, fsm.ChangeApplied)
	require.Equal(t, "DE=on FR=on CH=on US=off", n.variantsOfSale("DE FR CH US"))
}

func TestSchedulePromotion_ReportsEarlierRequestThatWillFail(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.openEdit(friday, editDescriptionCommand(t, "a", "requested"))
	n.mustApply(editDescriptionCommand(t, "a", "direct"))
	schedule := scheduleChangeInMillisCommand(n, dev, n.validatedPromotionIntoDev("a", 0), monday-n.now)
	require.Contains(t, n.requireRejected(model.KindConflict, schedule).Detail, "will fail; cancel or repair that request first")
}

// The schedule runs on Friday, and the request on Monday.
func TestScheduleChange_ConflictsOnlyWithPermanentScheduleOfTheSamePart(t *testing.T) {
	disable := model.Schedule{Flag: "a", Action: model.ActionDisable}
	serveOff := model.Schedule{Flag: "sale", Action: model.ActionValue, Rule: "a", Variant: "off"}
	setValue := *scheduleConfigCValueCommand(t, "45").Schedule
	config := func(value, more string) fsm.Command {
		return putFlagCommand(t, configCWithTypeAndValue("number", value, more))
	}
	trial := func(keys string) fsm.Command { return putFlagCommand(t, flagTargeting("off", keys, "on")) }
	for name, c := range map[string]struct {
		schedule  model.Schedule
		request   fsm.Command
		conflicts bool
	}{
		"switch":                  {disable, fsm.SetEnabled{Key: "a", Enabled: true}, true},
		"description of a flag":   {disable, editDescriptionCommand(t, "a", "new"), false},
		"same rule":               {serveOff, putSaleWithRules(t, "a country DE off", "b country FR on"), true},
		"another rule":            {serveOff, putSaleWithRules(t, "a country DE on", "b country FR on"), false},
		"value":                   {setValue, config("60", ""), true},
		"description of a config": {setValue, config("30", `,"description":"new"`), false},
		"same target":             {targetEnd("ann", 0), trial(`"bob"`), true},
		"another target":          {targetEnd("ann", 0), trial(`"ann"`), false},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			n.mustApply(devBatch(putSaleWithRules(t, "a country DE on", "b country FR off"), config("30", ""), trial(`"ann","bob"`)))
			c.schedule.Start, c.schedule.Permanent = model.Instant(friday), true
			schedule := n.createSchedule(c.schedule)
			blockers := n.blockerTexts(dev, n.openEdit(monday, c.request), userActor("ann"))
			if c.conflicts {
				require.Contains(t, blockers, "the permanent schedule "+schedule)
			} else {
				require.Empty(t, blockers)
			}
		})
	}
}

// At one time, the controller runs the removal of a key first, although its request is newer.
func TestScheduledChanges_ConflictFollowsOrderOfController(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.mustApply(putSegmentCommand(t, `{"key":"beta","include":["user-1"]}`))
	deletion := n.openAndApprove(friday, fsm.DeleteSegment{Key: "beta"})
	removal := n.openAndApprove(friday, fsm.EditMembers{Key: "beta", Remove: []string{"user-1"}})
	steps, _ := due.List(n.devEnv(), friday)
	require.Len(t, steps, 2)
	require.Equal(t, removal, steps[0].Change.ID)

	require.Nil(t, n.store.State().CertainConflict(n.devEnv(), n.changeRequest(dev, removal)))
	require.NotNil(t, n.store.State().CertainConflict(n.devEnv(), n.changeRequest(dev, deletion)))
	n.runDueChangeAt(friday, removal, fsm.ChangeApplied)
	n.runDueChangeAt(friday, deletion, fsm.ChangeFailed)
}
