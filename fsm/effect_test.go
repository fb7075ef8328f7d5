package fsm_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// effectOfWrite applies a command and returns its effect.
func (n *node) effectOfWrite(c fsm.Command) *fsm.WriteEffect {
	n.mustApply(c)
	return n.devEnv().EffectAt(n.index())
}

func affectedFlagKeys(w *fsm.WriteEffect) (keys []string) {
	flags, _ := w.Affected(0)
	for _, f := range flags {
		keys = append(keys, f.Key)
	}
	return keys
}

func TestWriteEffect_ChangesOnlyWhatEvaluationsRead(t *testing.T) {
	flag := func(unused string) fsm.Command {
		return putFlagCommand(t, `{"key":"f","type":"string","enabled":true,"off":"old","default":{"variant":"old"},
			"variants":[{"key":"old","value":"old"},{"key":"new","value":"`+unused+`"}]}`)
	}
	n := newNode(t)
	changes := func(c fsm.Command) bool {
		return n.effectOfWrite(c).Changes(fsm.TargetOf(c).Object, fsm.TargetOf(c).Key)
	}
	assert.True(t, changes(flag("1")), "a new flag")
	assert.False(t, changes(flag("2")), "an unused variant")
	n.createSchedule(model.Schedule{Flag: "f", Action: model.ActionValue, Variant: "new", Start: instantAfterMinutes(10)})
	assert.True(t, changes(flag("3")), "a variant that a schedule will serve")
	n.putFlags(neverEnabledFlag("disabled"))
	assert.False(t, changes(putFlagCommand(t, withDefaultOff(neverEnabledFlag("disabled")))), "the default of a disabled flag")

	for _, fields := range []string{
		`"description":"{"`, `"description":"}"`, `"description":"a \" b"`, `"annotations":{"a":"1","include":"2"}`,
	} {
		segment := func(fields, user string) fsm.Command {
			return putSegmentCommand(t, `{"key":"s",`+fields+`,"include":["`+user+`"]}`)
		}
		n.mustApply(segment(`"name":"first"`, "u"))
		assert.False(t, changes(segment(fields, "u")), fields)
		assert.True(t, changes(segment(fields, "v")), fields)
	}
}

func TestWriteEffect_EventsNameSwitches(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	events := func(flag string) []string { return n.devEnv().EffectAt(n.index()).Events(flag) }
	assert.Equal(t, []string{"created"}, events("b"))
	assert.Empty(t, events("missing"))
	id := n.createSchedule(
		model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(10), End: instantAfterMinutes(20)})
	assert.Equal(t, []string{"changed"}, events("a"))
	n.advanceScheduleAtMinute(10, "a", id)
	assert.Equal(t, []string{"disabled"}, events("a"))
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "b"})
	assert.Equal(t, []string{"deleted"}, events("b"))
}

// A flag keeps its last 20 definitions and sets of overrides.
func TestWriteEffect_ReportsChangeIfHistoryIsEvicted(t *testing.T) {
	toggles := []fsm.Command{fsm.Kill{Scope: dev, Key: "a"}, fsm.Unkill{Scope: dev, Key: "a"}}
	edits := []fsm.Command{editDescriptionCommand(t, "a", "1"), editDescriptionCommand(t, "a", "2")}
	for name, writes := range map[string][]fsm.Command{"overrides": toggles, "definitions": edits} {
		n := nodeOfVersion(t, fsm.StateVersion)
		for i := range 22 {
			if n.mustApply(writes[i%2]); i < 20 {
				continue
			}
			oldest, evicted := n.devEnv().EffectAt(n.index()-19), n.devEnv().EffectAt(n.index()-20)
			for _, w := range []*fsm.WriteEffect{oldest, evicted} {
				assert.True(t, w.Changes(model.ObjectFlag, "a"), name)
				assert.Equal(t, []string{"changed"}, w.Events("a"), name)
			}
			_, complete := oldest.Affected(0)
			assert.True(t, complete, name)
			_, complete = evicted.Affected(0)
			assert.False(t, complete, name)
		}
	}
}

func TestWriteEffect_MemberEditCoversOneEditOfExistingList(t *testing.T) {
	empty := newNode(t).devEnv()
	n, _ := nodeWithStaffSegmentOfSize(t, 1500)
	before := n.devEnv()
	edit, ok := n.effectOfWrite(swapMemberCommand(1)).MemberEdit("staff")
	require.True(t, ok)
	assert.Equal(t, evaluator.MemberEdit{Segment: "staff", Remove: []string{"user-1"}, Append: []string{"new-1"}}, edit)
	n.mustApply(swapMemberCommand(2))
	for name, earlier := range map[string]*fsm.Environment{"two edits": before, "creation and edits": empty} {
		_, ok = fsm.EffectBetween(earlier, n.devEnv()).MemberEdit("staff")
		assert.False(t, ok, name)
	}
}

func TestWriteEffect_ListsChangedRoutes(t *testing.T) {
	n, plan := nodeWithShopRouteOnButtonFlag(t), shopRoutePlan()
	before := n.devEnv()
	plan.User = "cookie:session"
	w := n.effectOfWrite(fsm.PutRoute{Scope: dev, Plan: plan})
	assert.Equal(t, []string{"shop"}, w.Routes())
	assert.Equal(t, []string{"shop"}, fsm.EffectBetween(before, n.devEnv()).Routes())

	w = n.effectOfWrite(putFlagCommand(t, flagServingOn("a", "")))
	assert.Empty(t, w.Routes())
	assert.Empty(t, w.RoutesOf("a"))
	assert.Equal(t, []string{"shop"}, w.RoutesOf("button"))
}

func TestWriteEffect_FindsEachDependentOnce(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagWithPrerequisites("b", "a"), flagWithPrerequisites("c", "a", "b"))
	w := n.effectOfWrite(fsm.Kill{Scope: dev, Key: "a"})
	flags, _ := w.Affected(0)
	through := []string{"flag/a"}
	assert.Equal(t, []fsm.AffectedFlag{
		{Key: "a", Owners: []string{}, Written: true}, {Key: "b", Owners: []string{}, Through: through},
		{Key: "c", Owners: []string{}, Through: through},
	}, flags)
	for key := range w.Dependents("flag/a", "flag/b") {
		assert.Equal(t, "b", key, "the nearest comes first, and the caller can stop")
		break
	}
}

func TestWriteEffect_UsesDependenciesAsOfWrite(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, `{"key":"s"}`))
	n.putFlags(flagOffIfAny("a", clauseInS), flagServingOff("ring"))
	rollout := model.RolloutID("ring", n.mustApply(ringRolloutCommand(t, dev, "ring", "s")).Revision)
	write := n.mustApply(putSegmentCommand(t, `{"key":"s","include":["u"]}`)).Revision
	n.transitionRollout(rollout, model.RolloutActionPromoteFull)
	n.putFlags(flagServingOn("a", ""), flagOffIfAny("later", clauseInS))
	assert.Equal(t, []string{"a", "ring"}, affectedFlagKeys(n.devEnv().EffectAt(write)))
}

func TestWriteEffect_AffectedListsDependentFlagsUpToTheLimit(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagWithPrerequisites("b", "a"), flagWithPrerequisites("c", "b"), flagServingOn("other", ""))
	w := n.effectOfWrite(fsm.SetEnabled{Scope: dev, Key: "a"})
	flags, complete := w.Affected(10)
	require.Len(t, flags, 3)
	require.True(t, complete)
	flags, complete = w.Affected(2)
	require.Len(t, flags, 2)
	require.False(t, complete)
}

func TestEffectBetween_FindsUnkillBesideKillOfAnotherFlag(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	before := n.devEnv()
	n.mustApply(devBatch(fsm.Unkill{Key: "a"}, fsm.Kill{Key: "b"}))
	assert.Equal(t, []string{"a", "b"}, affectedFlagKeys(fsm.EffectBetween(before, n.devEnv())))
}

func TestWriteEffect_ReportsDeletionAsChangeIfDeletedVersionIsEvicted(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	deletion := n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "a"}).Revision
	for i := range 19 {
		n.mustApply(editDescriptionCommand(t, "a", strconv.Itoa(i)))
	}
	w := n.devEnv().EffectAt(deletion)
	require.Equal(t, fsm.FlagState{Unknown: true}, w.Before.Flag("a"))
	require.Equal(t, fsm.FlagState{}, w.After.Flag("a"))
	assert.True(t, w.Changes(model.ObjectFlag, "a"))
}
