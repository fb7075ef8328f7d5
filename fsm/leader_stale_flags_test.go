package fsm_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestStaleFlags_CountsIndirectUse(t *testing.T) {
	const day = 24 * 3_600_000
	n := newNode(t)
	// avoids the reason "serves one variant"
	disabled := func(flag string) string { return strings.Replace(flag, `"enabled":true,`, "", 1) }
	n.putFlags(neverEnabledFlag("chain-end"), flagWithPrerequisites("chain-middle", "chain-end"),
		flagWithPrerequisites("chain-start", "chain-middle"),
		neverEnabledFlag("by-operator"),
		disabled(flagServingOn("operator",
			`,"rules":[{"id":"r","if":[{"operator":"prerequisite","attribute":"by-operator","values":["on"]}],"then":{"variant":"off"}}]`)),
		neverEnabledFlag("by-route"), flagWithPrerequisites("routed", "by-route"),
		neverEnabledFlag("by-unused"), flagWithPrerequisites("unused", "by-unused"),
		neverEnabledFlag("by-archived"), flagWithPrerequisites("archived", "by-archived"),
		neverEnabledFlag("by-new"), flagServingOn("settled", ""), flagWithPrerequisites("needs-settled", "settled"))
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "archived", Archived: true})
	n.mustApply(fsm.PutRoute{Scope: dev, Plan: &model.RoutePlan{Key: "shop", Flag: "routed", User: "X-User",
		Targets: []model.RouteTarget{{Variant: "on", Target: "v2"}, {Variant: "off", Target: "v1"}}}})
	n.now += 40 * day
	n.putFlags(flagWithPrerequisites("new", "by-new"))
	n.recordUse(fsm.RecordUse{Flags: []string{"chain-start", "operator", "archived", "needs-settled"}})

	stale := func() (keys []string, reasons map[string]string) {
		reasons = map[string]string{}
		for _, s := range n.devEnv().Stale(n.now, 30) {
			keys, reasons[s.Flag.Key] = append(keys, s.Flag.Key), strings.Join(s.Reasons, "; ")
		}
		return keys, reasons
	}
	keys, reasons := stale()
	assert.ElementsMatch(t, []string{"by-unused", "unused", "by-archived", "settled"}, keys)
	assert.Regexp(t, `^serves on to all users[^;]*; still referenced by flag/needs-settled$`, reasons["settled"])
	assert.Regexp(t, `^never evaluated.*; still referenced by flag/unused$`, reasons["by-unused"])

	n.now += 40 * day
	keys, reasons = stale()
	assert.Contains(t, reasons["chain-end"], reasons["chain-start"], "the last use is that of the dependent flag")
	assert.Contains(t, reasons["chain-end"], "not evaluated since")
	assert.NotContains(t, keys, "routed")
	assert.NotContains(t, keys, "by-route")
}

func TestStaleGiven_CountsUseThatIsNotRecordedYet(t *testing.T) {
	const day = 24 * 3_600_000
	n := newNode(t)
	n.putFlags(neverEnabledFlag("a"))
	now := n.now + 40*day
	for name, c := range map[string]struct {
		recent fsm.RecentUse
		stale  int
	}{
		"no use":           {fsm.RecentUse{}, 1},
		"evaluation":       {fsm.RecentUse{Flags: map[string]int64{"a": now}}, 0},
		"recent bulk read": {fsm.RecentUse{Whole: now - 30*day + 1}, 0},
		"old bulk read":    {fsm.RecentUse{Whole: now - 30*day}, 1},
	} {
		assert.Len(t, n.devEnv().StaleGiven(c.recent, now, 30), c.stale, name)
	}
}

func TestLastOverride_ReturnsOnlyEndedOverrideThatServed(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	assertLast := func(owner string, at int64, message string) {
		gotOwner, gotAt := n.store.State().LastOverride(n.devEnv(), "a")
		assert.Equal(t, owner, gotOwner, message)
		assert.Equal(t, at, gotAt, message)
	}
	waiting := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(10)})
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	n.mustApply(fsm.DropSchedule{Scope: dev, Flag: "a", ID: waiting})
	assertLast("", 0, "the kill remains, and the schedule only waited")
	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	assertLast(model.OwnerKill, n.now, "the kill has ended")
}

func TestLastOverride_FallsBackToStartIfAuditEventWasEvicted_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("writes 8,192 audit events")
	}
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	killed := n.now
	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	_, at := n.store.State().LastOverride(n.devEnv(), "a")
	require.Equal(t, n.now, at)
	for i := range 8192 {
		n.mustApply(fsm.SetEnabled{Scope: dev, Key: "b", Enabled: i%2 == 1})
	}
	owner, at := n.store.State().LastOverride(n.devEnv(), "a")
	require.Equal(t, model.OwnerKill, owner)
	require.Equal(t, killed, at)
}
