package fsm_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func (n *node) observeGuard(x fsm.GuardObservation) {
	x.Scope = dev
	require.NoError(n.t, n.applyAsController(fsm.Measured{Observations: []fsm.GuardObservation{x}}))
}

// passGuard measures a guard of one minute as healthy until its end, and ends it.
func (n *node) passGuard(id string) *model.Guard {
	_, g := n.guard(id)
	if g.Status == model.GuardNotMeasured {
		return g
	}
	for _, after := range []int64{0, 30_000, 60_000} {
		n.now = max(n.now, g.Started+after)
		n.measureGuard(id, model.VerdictSuccessful)
	}
	return n.reloadAndEndGuard(id)
}

func TestGuard_PassesOnlyIfWriteWasServed(t *testing.T) {
	servesOff := func(definition string) fsm.Command {
		return putFlagCommand(t, strings.Replace(definition, `"default":{"variant":"on"}`, `"default":{"variant":"off"}`, 1))
	}
	kill, change := fsm.Kill{Scope: dev, Key: "a"}, servesOff(flagServingOn("a", ""))
	schedule := fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")}
	usesSegment := putFlagCommand(t,
		flagServingOn("a", `,"rules":[{"id":"s","if":[{"operator":"segment","values":["s"]}],"then":{"variant":"off"}}]`))
	for name, c := range map[string]struct {
		before, after []fsm.Command
		write         fsm.Command
		overridden    bool
		masked        string
	}{
		"served":                      {write: change},
		"killed afterwards":           {write: change, after: []fsm.Command{kill}, masked: "flag a was killed"},
		"killed before":               {before: []fsm.Command{kill}, write: putSplitOfFlagA(t, "r", "on", 50), masked: "flag a was killed"},
		"serves what the kill serves": {before: []fsm.Command{kill}, write: change},
		"one of two killed": {
			write: devBatch(change, servesOff(flagServingOn("b", ""))), after: []fsm.Command{kill}, masked: "flag a was killed",
		},
		"killed briefly":      {write: change, after: []fsm.Command{kill, fsm.Unkill{Scope: dev, Key: "a"}}},
		"disabled afterwards": {write: change, after: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "a"}}, masked: "turned off flag a"},
		"replaced afterwards": {
			write: putSplitOfFlagA(t, "r", "on", 50), masked: "replaced the change of flag a",
			before: []fsm.Command{putSplitOfFlagA(t, "r", "on", 10)}, after: []fsm.Command{putSplitOfFlagA(t, "r", "on", 0)},
		},
		"extended afterwards": {write: change, after: []fsm.Command{servesOff(flagWithPrerequisites("a", "b"))}},
		"prerequisite disabled": {
			before: []fsm.Command{putFlagCommand(t, flagWithPrerequisites("b", "a"))}, write: servesOff(flagWithPrerequisites("b", "a")),
			after: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "a"}}, masked: "a prerequisite of flag b",
		},
		"other flag killed": {write: change, after: []fsm.Command{fsm.Kill{Scope: dev, Key: "b"}}},
		"no result changes": {before: []fsm.Command{kill}, write: editDescriptionCommand(t, "a", "text")},
		"killed prerequisite": {
			before: []fsm.Command{putFlagCommand(t, flagWithPrerequisites("b", "a")), kill},
			write:  servesOff(flagWithPrerequisites("b", "a")), masked: "the kill of flag a turned off flag b",
		},
		"overridden default": {overridden: true, write: change, masked: "overrode the change of flag a"},
		"overridden in part": {
			overridden: true, write: servesOff(flagWithPrerequisites("a", "b")), masked: "overrode the change of flag a",
		},
		"rule equals override": {
			before:     []fsm.Command{servesOff(flagServingOn("a", `,"rules":[{"id":"r","if":[],"then":{"variant":"on"}}]`))},
			overridden: true, write: change, masked: "overrode the change of flag a",
		},
		"beside an override":    {overridden: true, write: putFlagCommand(t, flagWithPrerequisites("a", "b"))},
		"schedule begins later": {write: devBatch(schedule), masked: "the schedule of flag a had not begun"},
		"segment of a killed flag": {before: []fsm.Command{putSegmentCommand(t, `{"key":"s"}`), usesSegment, kill},
			write: putSegmentCommand(t, `{"key":"s","include":["u"]}`), masked: "the flags that use segment s"},
		"segment rule needs a killed flag": {
			before: []fsm.Command{putSegmentCommand(t, `{"key":"s"}`), usesSegment, fsm.Kill{Scope: dev, Key: "b"}},
			write:  putSegmentCommand(t, `{"key":"s","rules":[{"if":[{"operator":"prerequisite","attribute":"b","values":["on"]}]}]}`),
			masked: "the changed rules of segment s",
		},
		"unused segment": {before: []fsm.Command{kill}, write: putSegmentCommand(t, `{"key":"s"}`)},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			for _, command := range c.before {
				n.mustApply(command)
			}
			if c.overridden {
				n.advanceScheduleAtMinute(10, "a", n.createSchedule(model.Schedule{
					Flag: "a", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(10), End: instantAfterMinutes(20),
				}))
			}
			id := n.applyWithOneMinuteGuard(c.write)
			for _, command := range c.after {
				n.mustApply(command)
				n.observeGuard(fsm.GuardObservation{ID: id})
			}
			g := n.passGuard(id)
			if c.masked == "" {
				assert.Equal(t, model.GuardPassed, g.Status, g.Reason)
				return
			}
			if len(c.after) == 0 { // the write was masked from its start
				assert.Equal(t, model.GuardNotMeasured, g.Status)
			} else {
				assert.Equal(t, model.GuardInconclusive, g.Status)
			}
			assert.Contains(t, g.Reason, c.masked)
			assert.Same(t, g,
				n.devEnv().LastGuard(model.ObjectKind(strings.Split(g.Objects[0], "/")[0]), strings.Split(g.Objects[0], "/")[1]))
		})
	}
}

func TestGuard_IgnoresLaggingClientsIfNoResultChanges(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	statusByWrite := map[fsm.Command]model.GuardStatus{
		editDescriptionCommand(t, "a", "text"): model.GuardPassed, fsm.SetEnabled{Scope: dev, Key: "b"}: model.GuardInconclusive,
	}
	for write, want := range statusByWrite {
		id := n.applyWithOneMinuteGuard(write)
		n.observeGuard(fsm.GuardObservation{ID: id, Delivery: model.GuardLagging})
		assert.Equal(t, want, n.passGuard(id).Status, write.Verb())
	}
}

func TestGuard_OfVersion7AnnouncesFailureAndBoundsWait(t *testing.T) {
	n := guardNodeOfVersion(t, 7)
	n.mustApply(putSplitOfFlagA(t, "r", "on", 10))
	first := n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50))
	second := n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 80))
	n.measureGuard(first, model.VerdictFailed)
	failed := n.now
	receiver, _ := n.store.State().Receiver("on-call")
	require.Len(t, receiver.Waiting(), 3)
	assert.Equal(t, "guard.failed", receiver.Waiting()[2].Kind)
	assert.Equal(t, "metric errors failed: it was 0.5, above its limit of 0.05; the revert waits up to 35s for guard "+second+
		" of a later write", n.devEnv().GuardWait(first))

	n.now = failed + 34_000
	assert.ErrorContains(t, n.applyAsController(fsm.EndGuard{Scope: dev, ID: first}), "no result yet")
	n.now = failed + 35_000
	assert.Equal(t, model.GuardConflict, n.reloadAndEndGuard(first).Status)

	assert.Equal(t, model.GuardReverted, n.failGuard(second).Status)
	assert.InDelta(t, 10, n.percentServedOn("a"), 2, "a definition that has failed its guard is not restored")
}

func TestGuard_OfVersion6AnnouncesFailureAndBoundsWait(t *testing.T) {
	n := guardNodeOfVersion(t, 6)
	first := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "bad"))
	second := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "repair"))
	n.measureGuard(first, model.VerdictFailed)
	receiver, _ := n.store.State().Receiver("on-call")
	notice := receiver.Waiting()[2]
	assert.Equal(t, "guard.failed", notice.Kind)
	assert.Contains(t, string(notice.Data), "waits up to 35s for guard "+second)

	assert.False(t, n.devEnv().GuardCanEnd(first, n.now+34_000))
	n.now += 35_000
	assert.Equal(t, model.GuardConflict, n.reloadAndEndGuard(first).Status)

	repaired := n.devEnv().DeclaredHash()
	assert.Contains(t, n.failGuard(second).Conflict, "has failed guard "+first)
	assert.Equal(t, repaired, n.devEnv().DeclaredHash(), "a definition that has failed its guard is not restored")
}

func TestGuard_DescriptionDoesNotVerifyUnservedWrite(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	described := func(text string) string {
		f := decodeFlag(t, flagWithPrerequisites("a", "b"))
		f.Description = text
		return n.applyWithOneMinuteGuard(fsm.PutFlag{Scope: dev, Flag: f})
	}
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	require.Equal(t, model.GuardNotMeasured, n.passGuard(described("")).Status)
	assert.Contains(t, n.passGuard(described("killed")).Reason, "flag a was killed")

	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	id := described("lagging")
	n.observeGuard(fsm.GuardObservation{ID: id, Delivery: model.GuardLagging})
	assert.Equal(t, model.GuardInconclusive, n.passGuard(id).Status)
	assert.Equal(t, model.GuardPassed, n.passGuard(described("served")).Status)
}

func TestGuardMask_IsEmptyForUnknownGuard(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	require.Empty(t, n.devEnv().GuardMask(model.GuardID(1)))
}

func TestGuard_NeedsDeliveryOfEndedMask(t *testing.T) {
	for name, c := range map[string]struct {
		results []model.GuardDelivery // of the checks after the flag is enabled again
		stale   bool                  // the first check is from before that
		want    model.GuardStatus
	}{
		"delivered":      {results: []model.GuardDelivery{model.GuardDelivered}, want: model.GuardPassed},
		"delivered late": {results: []model.GuardDelivery{model.GuardLagging, model.GuardDelivered}, want: model.GuardPassed},
		"lagging":        {results: []model.GuardDelivery{model.GuardLagging}, want: model.GuardInconclusive},
		"stale check":    {results: []model.GuardDelivery{model.GuardDelivered, model.GuardLagging}, stale: true, want: model.GuardInconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			id := n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50))
			n.observeGuard(fsm.GuardObservation{ID: id, Delivery: model.GuardDelivered})
			for _, enabled := range []bool{false, true} {
				n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: enabled})
				n.observeGuard(fsm.GuardObservation{ID: id})
			}
			_, g := n.guard(id)
			needed, _ := g.DeliveryTarget()
			require.Equal(t, n.devEnv().Revision(), needed)
			for i, result := range c.results {
				x := fsm.GuardObservation{ID: id, Delivery: result, Revision: needed}
				if c.stale && i == 0 {
					x.Revision = 0
				}
				n.observeGuard(x)
			}
			assert.Equal(t, c.want, n.passGuard(id).Status)
		})
	}
}

func TestGuard_MeasuredAgainNeedsDeliveryOfUnkill(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	id := n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50))
	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	unkill := n.devEnv().Revision()
	n.mustApply(fsm.ResolveGuard{Scope: dev, ID: id})
	_, g := n.guard(id)
	needed, _ := g.DeliveryTarget()
	assert.Equal(t, unkill, needed)
}

func TestGuard_CountsVariantForUsersWithoutKey(t *testing.T) {
	withFallback := func(value string) fsm.Command {
		return putFlagCommand(t, `{"key":"c","type":"string","enabled":true,"off":"old",
			"variants":[{"key":"old","value":"old"},{"key":"fallback","value":"`+value+`"}],
			"default":{"split":{"missing":"fallback","weights":[{"variant":"old","weight":100000}]}}}`)
	}
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(withFallback("first"))
	require.Equal(t, model.GuardReverted, n.failGuard(n.applyWithOneMinuteGuard(withFallback("bad"))).Status)
	assert.True(t, n.isSuspect(withFallback("bad")))

	id := n.applyWithOneMinuteGuard(withFallback("repaired"))
	n.observeGuard(fsm.GuardObservation{ID: id, Delivery: model.GuardLagging})
	g := n.passGuard(id)
	assert.Empty(t, g.Suspect)
	assert.Equal(t, model.GuardInconclusive, g.Status)
}

func TestGuard_NamesLaggingClients(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50))
	n.observeGuard(fsm.GuardObservation{ID: id, Delivery: model.GuardLagging, Lagging: "edge eu-1 lacked it"})
	assert.Equal(t, "users did not get the write for most of the guard: edge eu-1 lacked it", n.passGuard(id).Reason)
}
