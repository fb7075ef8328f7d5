package fsm_test

import (
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// flagFWithStaffRule returns the flag f, whose rule staff and whose default serve off.
func flagFWithStaffRule() string {
	const rule = `"rules":[{"id":"staff","if":[{"attribute":"staff","operator":"in","values":[true]}],"then":{"variant":"off"}}],`
	return strings.Replace(flagServingOff("f"), `"default"`, rule+`"default"`, 1)
}

func planForStaffRule(t testing.TB) *model.Plan {
	p := planForFlagF(t, stepsWithManualHold)
	p.Name, p.Controls = "staff", "rule:staff"
	return p
}

func TestStartRollout_RejectsPlanThatDoesNotFitFlag(t *testing.T) {
	const split = `"default":{"split":{"weights":[{"variant":"on","weight":50000},{"variant":"off","weight":50000}]}}`
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("archived"), flagServingOff("disabled"), flagServingOff("killed"),
		strings.Replace(flagServingOff("split"), `"default":{"variant":"off"}`, split, 1), configCWithTypeAndValue("number", "30", ""))
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "archived", Archived: true})
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "c", Archived: true})
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "disabled"})
	n.mustApply(fsm.Kill{Scope: dev, Key: "killed"})
	start := func(fields string) fsm.Command {
		p := planForFlagF(t, stepsWithManualHold)
		require.NoError(t, json.Unmarshal([]byte("{"+fields+"}"), p))
		return fsm.StartRollout{Scope: dev, Plan: p}
	}
	n.requireInvalidField(start(`"flag":"archived"`), "/flag", "unarchive it")
	n.requireInvalidField(start(`"flag":"disabled"`), "/flag", "--enable")
	n.requireInvalidField(start(`"flag":"killed"`), "/flag", "unkill it")
	n.requireInvalidField(start(`"flag":"split","resalt":true`), "/resalt", "the flag's split")
	n.requireInvalidField(start(`"seat":"rule:staff"`), "/seat", `the flag has no "rule:staff"`)
	n.requireInvalidField(start(`"target":{"variant":"maybe"}`), "/target/variant", `no variant "maybe"`)
	n.requireInvalidField(start(`"strategy":"rings","rings":[{"name":"inner","segments":["staff"]}]`),
		"/rings/0/segments/0", `segment "staff" does not exist`)
	n.requireInvalidField(start(`"strategy":"blueGreen","steps":[],"blueGreen":{"preview":{"segments":["staff"]}}`),
		"/blueGreen/preview/segments/0", `segment "staff" does not exist`)
	n.requireInvalidField(fsm.StartRollout{Scope: dev, Plan: planForConfigCWithValue(t, "45")}, "/flag", "the config is archived")
	require.ErrorContains(t, n.requireRejected(model.KindNotFound, start(`"flag":"unknown"`)), `no flag "unknown"`)

	n = nodeOfVersion(t, 3)
	n.putFlags(configCWithTypeAndValue("number", "30", ""))
	n.requireInvalidField(start(`"flag":"c"`), "/flag", "only flags are rolled out")
}

func TestStartRollout_SupersedesOnlyOnItsOwnRuleOrDefault(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagFWithStaffRule())
	id := n.startRollout(planForStaffRule(t))
	n.mustApply(fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, stepsWithManualHold), Supersede: true})
	require.True(t, n.rollout(id).Phase.Live())
	require.Len(t, n.devEnv().LiveRollouts(), 2)
}

func TestStartRollout_DismissesPreviewOfAbortedRollout(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(putSegmentCommand(t, `{"key":"staff","include":["user-1"]}`))
	id := n.startRollout(decodePlan(t, `{"name":"blue","flag":"f","target":{"variant":"on"},"analysis":"none","strategy":"blueGreen",
		"blueGreen":{"preview":{"segments":["staff"]},"previewOnAbort":"keep"}}`))
	n.transitionRollout(id, model.RolloutActionAbort)
	require.Equal(t, "on", n.evaluateForUser1("f").Variant)
	require.ErrorContains(t, n.requireRejected(model.KindConflict, fsm.DeleteFlag{Scope: dev, Key: "f"}), "dismiss that first")

	n.startRollout(planForFlagF(t, `[{"hold":{}}]`))
	require.False(t, n.rollout(id).Previewed)
	require.Equal(t, "off", n.evaluateForUser1("f").Variant)
}

func TestStartRollout_NeedsDistinctPlanNamesInBatch(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	first, second := planForFlagF(t, stepsWithManualHold), planForFlagF(t, stepsWithManualHold)
	second.Flag = "g"
	batch := devBatch(fsm.StartRollout{Scope: dev, Plan: first}, fsm.StartRollout{Scope: dev, Plan: second})
	require.ErrorContains(t, n.requireRejected(model.KindExists, batch), "two rollouts of one plan")
	second.Name = "q"
	n.mustApply(batch)
	require.Len(t, n.devEnv().LiveRollouts(), 2)
}

func TestRollout_ProtectsItsRule(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagFWithStaffRule())
	id := n.startRollout(planForStaffRule(t))
	edit := func(from, to string) fsm.Command {
		return putFlagCommand(t, strings.Replace(flagFWithStaffRule(), from, to, 1))
	}
	removeRule := putFlagCommand(t, flagServingOff("f"))
	for _, c := range []fsm.Command{
		removeRule,
		edit(`"then":{"variant":"off"}`, `"then":{"variant":"on"}`),
		edit(`"then":{"variant":"off"}`, `"then":{"split":{"weights":[{"variant":"off","weight":100000}]}}`),
		edit(`"key":"on"`, `"key":"yes"`),
		fsm.SetArchived{Scope: dev, Key: "f", Archived: true},
	} {
		require.ErrorContains(t, n.requireRejected(model.KindConflict, c), "abort that first")
	}
	for _, c := range []fsm.Command{removeRule, fsm.DeleteFlag{Scope: dev, Key: "f"}} {
		complete := fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromoteFull, Reason: "urgent"}
		require.ErrorContains(t, n.requireRejected(model.KindConflict, devBatch(c, complete)), "is gone, so it cannot complete")
	}
	require.True(t, n.mustApply(edit(`"default":{"variant":"off"}`, `"default":{"variant":"on"}`)).Changed)
}

func TestRolloutGate_ClosesWhenOtherFlagIsGone(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("backend"))
	n.putFlagsIn(staging, flagServingOff("backend"))
	other := planForFlagF(t, stepsWithManualHold)
	other.Flag = "backend"
	n.transitionRollout(n.startRollout(other), model.RolloutActionPromoteFull)
	id := n.startRollout(planForFWithGates(t, `{"name":"backend","rollout":{"flag":"backend"}}`))
	require.True(t, n.evaluateGates(id).Open())
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "backend", Archived: true})
	require.Equal(t, `flag "backend" in dev is switched off`, n.evaluateGates(id)[0].Why)
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "backend"})
	require.Equal(t, `there is no flag "backend" in dev`, n.evaluateGates(id)[0].Why)
	require.False(t, n.rollout(id).Gates.Open())

	n.transitionRollout(id, model.RolloutActionAbort)
	misspelt := planForFWithGates(t, `{"name":"backend","rollout":{"flag":"backend","environment":"stagin"}}`)
	n.requireInvalidField(fsm.StartRollout{Scope: dev, Plan: misspelt}, "/steps/0/gates/0/rollout/flag", `in "stagin"`)
	n.startRollout(planForFWithGates(t, `{"name":"backend","rollout":{"flag":"backend","environment":"staging"}}`))
}

func TestRollout_FreesItsRuleInBatchThatKillsFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagFWithStaffRule())
	n.startRollout(planForStaffRule(t))
	n.mustApply(devBatch(fsm.Kill{Scope: dev, Key: "f"}, putFlagCommand(t, flagServingOff("f"))))
	record, _ := n.devEnv().Flag("f")
	require.Empty(t, record.Flag().Rules)
}

func TestCompletion_DoesNotExposeRuleOfAnotherRollout(t *testing.T) {
	start := func(version int) (n *node, complete fsm.Command, staff string) {
		n = nodeOfVersion(t, version)
		n.putFlags(flagFWithStaffRule())
		staff, id := n.startRollout(planForStaffRule(t)), n.startRollout(planForFlagF(t, stepsWithManualHold))
		return n, fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromoteFull, Reason: "urgent"}, staff
	}
	removeRule, restoreRule := putFlagCommand(t, flagServingOff("f")), putFlagCommand(t, flagFWithStaffRule())
	n, complete, staff := start(fsm.StateVersion)
	require.ErrorContains(t, n.requireRejected(model.KindConflict, devBatch(removeRule, complete)), staff+" controls its rule:staff")
	n.mustApply(complete)
	require.True(t, n.rollout(staff).Phase.Live())

	n, complete, staff = start(5) // its logs can contain such a batch
	n.mustApply(devBatch(removeRule, complete))
	require.ErrorContains(t, n.requireRejected(model.KindConflict, restoreRule), "abort that first")
	n.transitionRollout(staff, model.RolloutActionAbort)
	n.mustApply(restoreRule)
}

func TestCompletion_ExemptsOnlyItselfFromPolicy(t *testing.T) {
	temporary := strings.Replace(flagFWithStaffRule(), `"enabled"`, `"temporary":true,"expires":"2099-01-01","enabled"`, 1)
	owned := strings.Replace(temporary, `"enabled"`, `"owner":"shop","enabled"`, 1)
	for name, c := range map[string]struct {
		version    int
		edit, want string
	}{
		"no edit":                   {fsm.StateVersion, temporary, ""},
		"an allowed edit":           {fsm.StateVersion, owned, ""},
		"an edit without owner":     {fsm.StateVersion, strings.Replace(temporary, `"enabled"`, `"description":"new","enabled"`, 1), "an owner"},
		"a large step":              {fsm.StateVersion, strings.Replace(owned, `"then":{"variant":"off"}`, `"then":{"variant":"on"}`, 1), "would rise"},
		"a large step at version 5": {5, strings.Replace(owned, `"then":{"variant":"off"}`, `"then":{"variant":"on"}`, 1), ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, c.version)
			n.putFlags(temporary)
			id := n.startRollout(planForFlagF(t, `[{"setWeight":90},{"hold":{}}]`))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(20_000), TemporaryOwner: new(true)}})
			batch := devBatch(putFlagCommand(t, c.edit),
				fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromoteFull, Reason: "urgent"})
			if c.want != "" {
				require.ErrorContains(t, n.requireRejected(model.KindInvalid, batch), c.want)
				return
			}
			n.mustApply(batch)
			require.Equal(t, model.PhaseCompleted, n.rollout(id).Phase)
		})
	}
}

func TestCompletion_WritesFlagThatItsBatchCreates(t *testing.T) {
	n := newNode(t)
	n.mustApply(devBatch(putFlagCommand(t, flagServingOff("f")), fsm.StartRollout{Plan: planForFlagF(t, stepsWithManualHold)},
		fsm.TransitionRollout{ID: model.RolloutID("p", n.index()+1), Action: model.RolloutActionPromoteFull, Reason: "urgent"}))
	require.Equal(t, "on", n.evaluateForUser1("f").Variant)
}

// "hoist rollout start --enable" enables a flag with its off variant, and starts the rollout in the same batch.
func TestCompletion_WithinRollbackWindowMayEnableFlagUnderMaxStep(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagFWithStaffRule())
	plan := planForFlagF(t, `[{"setWeight":20},{"hold":{}}]`)
	plan.RollbackWindow = &model.RollbackWindow{Completions: 1}
	back := *plan
	back.Target.Variant = "off"
	for _, p := range []*model.Plan{plan, &back} {
		n.transitionRollout(n.startRollout(p), model.RolloutActionPromoteFull)
	}
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(80_000)}})
	n.putFlags(strings.Replace(flagFWithStaffRule(), `"enabled":true`, `"enabled":false`, 1))
	enableAndStart := func(flag string) fsm.Command { return devBatch(putFlagCommand(t, flag), fsm.StartRollout{Plan: plan}) }

	onForStaff := strings.Replace(flagFWithStaffRule(), `"then":{"variant":"off"}`, `"then":{"variant":"on"}`, 1)
	require.ErrorContains(t, n.requireRejected(model.KindInvalid, enableAndStart(onForStaff)), "would rise")
	n.mustApply(enableAndStart(flagFWithStaffRule()))
	require.Equal(t, "on", n.evaluateForUser1("f").Variant)
	require.Empty(t, n.devEnv().LiveRollouts())
}
