package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// buttonServing returns the flag button with a default and further fields. The route shop has no target for its variant green.
func buttonServing(serve, fields string) string {
	return `{"key":"button","type":"string",` + fields + `"default":` + serve +
		`,"variants":[{"key":"red","value":"r"},{"key":"blue","value":"b"},{"key":"green","value":"g"}]}`
}

func greenAndRed(percent int) string {
	return fmt.Sprintf(`{"split":{"weights":[{"variant":"green","weight":%d},{"variant":"red","weight":%d}]}}`,
		percent*1000, (100-percent)*1000)
}

const enabledField, servesGreen = `"enabled":true,`, `{"variant":"green"}`

func putShopRoute(variants ...string) fsm.PutRoute {
	plan := shopRoutePlan()
	plan.Targets = nil
	for _, variant := range variants {
		plan.Targets = append(plan.Targets, model.RouteTarget{Variant: variant, Target: "pool-" + variant})
	}
	return fsm.PutRoute{Scope: dev, Plan: plan}
}

func greenRolloutPlan(t testing.TB) *model.Plan {
	return decodePlan(t,
		`{"name":"p","flag":"button","target":{"variant":"green"},"analysis":"none","steps":[{"setWeight":10},{"hold":{}}]}`)
}

// nodeWithUncheckedShopRoute is nodeWithShopRouteOnButtonFlag at the last state version that accepts a served variant without a target.
func nodeWithUncheckedShopRoute(t testing.TB) *node {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(stateversion.RouteTargets - 1)
	n.putFlags(flagServingRed("button"))
	n.mustApply(fsm.PutRoute{Scope: dev, Plan: shopRoutePlan()})
	return n
}

func TestRouteTargets_RejectWriteUntilTargetIsAdded(t *testing.T) {
	edit := func(serve string) func(*node) fsm.Command {
		return func(n *node) fsm.Command { return putFlagCommand(n.t, buttonServing(serve, enabledField)) }
	}
	schedule := func(s model.Schedule) fsm.Command {
		s.Flag, s.Start = "button", model.Instant(startMillis+3_600_000)
		return fsm.PutSchedule{Scope: dev, Schedule: &s}
	}
	for name, prepare := range map[string]func(*node) fsm.Command{
		"a default":          edit(servesGreen),
		"a split":            edit(greenAndRed(10)),
		"anonymous requests": edit(`{"split":{"missing":"green","weights":[{"variant":"red","weight":100000}]}}`),
		"a change request":   func(n *node) fsm.Command { return changeRequestCommand(edit(servesGreen)(n)) },
		"a rollout":          func(n *node) fsm.Command { return fsm.StartRollout{Scope: dev, Plan: greenRolloutPlan(n.t)} },
		"a schedule":         func(*node) fsm.Command { return schedule(model.Schedule{Action: model.ActionValue, Variant: "green"}) },
		"an experiment": func(n *node) fsm.Command {
			n.mustApply(putRateMetricCommand("sales"))
			n.mustApply(putRateMetricCommand("errors"))
			n.mustApply(fsm.PutExperiment{Scope: dev, Plan: colorExperimentPlan()})
			return colorExperimentTransition(model.ExperimentStart)
		},
		"an enable": func(n *node) fsm.Command {
			n.putFlags(buttonServing(servesGreen, ""))
			return fsm.SetEnabled{Scope: dev, Key: "button", Enabled: true}
		},
		"a scheduled enable": func(n *node) fsm.Command {
			n.putFlags(buttonServing(servesGreen, ""))
			return schedule(model.Schedule{Action: model.ActionEnable})
		},
		"an unkill": func(n *node) fsm.Command {
			n.mustApply(fsm.Kill{Scope: dev, Key: "button"})
			n.mustApply(edit(servesGreen)(n))
			return fsm.Unkill{Scope: dev, Key: "button"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithShopRouteOnButtonFlag(t)
			write := prepare(n)
			require.Contains(t, n.requireRejected(model.KindInvalid, write).Detail,
				"hoist route set shop -e dev --flag button --user cookie:uid --to red=v1,blue=v2,green=TARGET")
			n.mustApply(putShopRoute("red", "blue", "green"))
			require.True(t, n.mustApply(write).Changed)
		})
	}
}

func TestRouteTargets_RouteKeepsServedTargets(t *testing.T) {
	n := nodeWithShopRouteOnButtonFlag(t)
	n.requireRejected(model.KindInvalid, putShopRoute("blue"))
	n.mustApply(putShopRoute("red", "green"))
	id := n.startRollout(greenRolloutPlan(t))
	n.requireRejected(model.KindInvalid, putShopRoute("red"))
	n.transitionRollout(id, model.RolloutActionAbort)
	n.mustApply(putShopRoute("red"))
	n.requireRejected(model.KindInvalid, fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionRetry})
}

// An earlier version without a target cannot get traffic, so its restore would only seem to succeed.
func TestRouteTargets_RejectRestoreOfRetiredVersionButNoKill(t *testing.T) {
	n := nodeWithShopRouteOnButtonFlag(t)
	restore := n.restoreCurrent("button")
	n.putFlags(buttonServing(`{"variant":"blue"}`, enabledField))
	n.mustApply(putShopRoute("blue"))
	require.Contains(t, n.requireRejected(model.KindInvalid, restore).Detail, "red=TARGET")
	n.mustApply(fsm.Kill{Scope: dev, Key: "button"})
	n.mustApply(fsm.Unkill{Scope: dev, Key: "button"})
	n.mustApply(putShopRoute("blue", "red"))
	require.True(t, n.mustApply(restore).Changed)
}

func TestRouteTargets_RouteKeepsTargetOfGuardRevert(t *testing.T) {
	n := nodeWithShopRouteOnButtonFlag(t)
	n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
	id := n.applyWithOneMinuteGuard(putFlagCommand(t, buttonServing(`{"variant":"blue"}`, enabledField)))
	require.Contains(t, n.requireRejected(model.KindInvalid, putShopRoute("blue")).Detail, "variant red")
	require.Equal(t, model.GuardReverted, n.failGuard(id).Status)
}

func TestRouteTargets_BlockRequestWhoseTargetWasRemoved(t *testing.T) {
	n := nodeWithShopRouteOnButtonFlag(t)
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(putFlagCommand(t, buttonServing(`{"variant":"blue"}`, enabledField))))
	n.mustApply(putShopRoute("red"))
	blockers := n.store.State().Blockers(n.devEnv(), n.changeRequest(dev, id), userActor("ann"))
	require.Len(t, blockers, 1)
	require.Contains(t, blockers[0].Detail, "variant blue, for which route shop has no target")
}

func TestRouteTargets_EarlierViolationCanOnlyShrink(t *testing.T) {
	split := func(percent int) fsm.Command {
		return putFlagCommand(t, buttonServing(greenAndRed(percent), enabledField))
	}
	for name, write := range map[string]fsm.Command{
		"a lower weight": split(10),
		"a description":  putFlagCommand(t, buttonServing(greenAndRed(20), enabledField+`"description":"new",`)),
		"a route edit":   putShopRoute("red"),
		"a kill":         fsm.Kill{Scope: dev, Key: "button"},
		"a disable":      fsm.SetEnabled{Scope: dev, Key: "button"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithUncheckedShopRoute(t)
			n.mustApply(split(20))
			n.raiseStateVersion(stateversion.RouteTargets)
			n.requireRejected(model.KindInvalid, split(30))
			require.True(t, n.mustApply(write).Changed)
		})
	}
}

func TestRouteTargets_NeverRejectGuardRevert(t *testing.T) {
	n := nodeWithUncheckedShopRoute(t)
	n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
	n.putFlags(buttonServing(servesGreen, enabledField))
	n.raiseStateVersion(stateversion.RouteTargets)
	require.Equal(t, model.GuardReverted, n.failGuard(n.applyWithOneMinuteGuard(putFlagCommand(t, flagServingRed("button")))).Status)
}

func TestRoute_SendsAnonymousRequestsToTargetWithTraffic(t *testing.T) {
	const weights = `"weights":[{"variant":"green","weight":10000},{"variant":"blue","weight":90000},{"variant":"red","weight":0}]`
	for missing, want := range map[string]string{"": "pool-blue", `"missing":"green",`: "pool-green"} {
		n := nodeWithShopRouteOnButtonFlag(t)
		n.mustApply(putShopRoute("red", "blue", "green"))
		n.putFlags(buttonServing(`{"split":{`+missing+weights+`}}`, enabledField))
		split, err := n.shopRoute().Split(n.devEnv().Snapshot())
		require.NoError(t, err)
		require.Equal(t, want, split.Nobody)
	}
}

func TestRouteTargets_NeverRejectGuardRevertThatRestoresSchedule(t *testing.T) {
	n := nodeWithUncheckedShopRoute(t)
	n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
	id := n.createSchedule(model.Schedule{Flag: "button", Action: model.ActionValue, Variant: "green", Start: instantAfterMinutes(10)})
	n.advanceScheduleAtMinute(10, "button", id)
	n.raiseStateVersion(stateversion.RouteTargets)
	guard := n.applyWithOneMinuteGuard(devBatch(fsm.DropSchedule{Scope: dev, Flag: "button", ID: id}))
	require.Equal(t, model.GuardReverted, n.failGuard(guard).Status)
	require.Equal(t, "green", n.evaluateForUser1("button").Variant)
}

func TestRouteTargets_IgnoreGuardsThatRestoreNoDefinitionOfTheFlag(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(putSegmentCommand(t, `{"key":"button","include":["v"]}`))
	n.guard(n.applyWithOneMinuteGuard(devBatch(
		putSegmentCommand(t, `{"key":"button","include":["u"]}`), putFlagCommand(t, flagServingRed("button")),
		putFlagCommand(t, flagServingOffToSegments("a", "button")))))
	require.True(t, n.mustApply(putShopRoute("red")).Changed)
}

// Only an edit of the route must keep the targets that a guard's revert needs.
func TestRouteTargets_AllowUnkillWhileGuardCouldRestoreVariantWithoutTarget(t *testing.T) {
	n := nodeWithUncheckedShopRoute(t)
	n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
	n.putFlags(buttonServing(servesGreen, enabledField))
	n.raiseStateVersion(stateversion.RouteTargets)
	id := n.applyWithOneMinuteGuard(putFlagCommand(t, flagServingRed("button")))
	n.mustApply(fsm.Kill{Scope: dev, Key: "button"})
	require.Equal(t, model.GuardRunning, n.guardStatus(id))
	n.mustApply(fsm.Unkill{Scope: dev, Key: "button"})
	require.Equal(t, "red", n.evaluateForUser1("button").Variant)
}
