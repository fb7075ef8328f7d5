package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

const (
	twentyPercentOn = `"weights":[{"variant":"off","weight":80000},{"variant":"on","weight":20000}]`
	twoHeldWeights  = `[{"setWeight":10},{"hold":{}},{"setWeight":50},{"hold":{}}]`
)

// flagFWithSplit returns the flag f with the further variant "other", and a default that is a split with these fields.
func flagFWithSplit(fields string) string {
	return strings.NewReplacer(`{"variant":"off"}`, `{"split":{`+fields+`}}`, `"variants":[`, `"variants":[{"key":"other"},`).
		Replace(flagServingOff("f"))
}

// drawSplit draws a split of on and off whose weights have changed a few times, or whose ranges end inside a unit, as imported ones do.
func drawSplit(t *rapid.T) *evaluator.Split {
	s := &evaluator.Split{
		By:      rapid.SampledFrom([]string{"", "company"}).Draw(t, "by"),
		Salt:    rapid.SampledFrom([]string{"", "a.{key}"}).Draw(t, "salt"),
		Missing: rapid.SampledFrom([]string{"", "on", "off"}).Draw(t, "missing"),
		Hash: rapid.SampledFrom([]string{"", evaluator.HashRoxMD5, evaluator.HashLaunchDarkly, evaluator.HashUnleash,
			evaluator.HashUnleashVariants, evaluator.HashFlagdV1, evaluator.HashFlagdV2, evaluator.HashFlagdV3, evaluator.HashGrowthBookV1,
			evaluator.HashGrowthBookV2, evaluator.HashFlagsmith, evaluator.HashGOFF}).Draw(t, "hash"),
	}
	for _, percent := range rapid.SliceOfN(rapid.IntRange(0, 99), 1, 4).Draw(t, "percentages") {
		s.Weights = []evaluator.Weight{{Variant: "on", Weight: percent * 1000}, {Variant: "off", Weight: 100_000 - percent*1000}}
		s.Weights = rapid.Permutation(s.Weights).Draw(t, "order")
		s.Ranges = evaluator.Reallocate(s.Ranges, s.Weights)
	}
	if first := s.Weights[0]; first.Weight < 100_000 && rapid.Bool().Draw(t, "imported") {
		end := uint64(first.Weight)<<32/100_000 + rapid.Uint64Range(1, 42_000).Draw(t, "excess")
		s.Ranges = []evaluator.Range{{Variant: first.Variant, To: end}, {Variant: s.Weights[1].Variant, From: end, To: 1 << 32}}
	}
	return s
}

// variantsOfF returns what 300 users get. The first has neither a key nor a company.
func (n *node) variantsOfF() (variants []string) {
	live, _ := n.store.Live(dev.Tenant, dev.Environment)
	for i := range 300 {
		var user evaluator.Context
		if i > 0 {
			require.NoError(n.t, evaluator.ParseContext(fmt.Appendf(nil, `{"targetingKey":"u%d","company":"c%[1]d"}`, i), &user))
		}
		variants = append(variants, live.Snapshot().Evaluate("f", &user).Variant)
	}
	return variants
}

func TestContinuedSplit_TakesTheCandidateFromNoUser(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		n, flag, split := newNode(t), decodeFlag(t, flagServingOff("f")), drawSplit(rt)
		plan := planForFlagF(t, `[]`)
		if rapid.Bool().Draw(rt, "in a rule") {
			flag.Rules, plan.Controls = []evaluator.Rule{{ID: "r"}}, "rule:r"
		}
		n.mustApply(fsm.PutFlag{Scope: dev, Flag: model.WithServe(flag, plan.Controls, evaluator.Serve{Split: split})})
		weights := rapid.SliceOfN(rapid.IntRange(1, 100), 1, 4).Draw(rt, "steps")
		slices.Sort(weights)
		for _, percent := range weights {
			plan.Steps = append(plan.Steps, model.Step{SetWeight: new(model.Percent(percent * 1000))}, model.Step{Hold: &model.Hold{}})
		}
		original := n.variantsOfF()
		id, before, ranges := n.startRollout(plan), original, split.Ranges
		for i, percent := range weights {
			if i > 0 && model.Percent(percent*1000) <= n.rollout(id).InitialWeight() {
				continue // it runs together with the first step
			}
			if i > 0 {
				n.transitionAsController(id, model.RolloutActionAdvance)
				n.transitionRollout(id, model.RolloutActionPromote)
			}
			now, served := n.variantsOfF(), n.devEnv().Overrides("f")[0].Effect.Serve.Split
			require.Equal(
				rt,
				evaluator.Weight{Variant: "on", Weight: max(percent*1000, int(n.rollout(id).InitialWeight()))},
				served.Weights[0],
			)
			require.Empty(rt, model.WithServe(flag, plan.Controls, evaluator.Serve{Split: served}).Check())
			for user := range now {
				require.True(rt, now[user] == "on" || before[user] != "on" && percent < 100, "user %d at %d %%", user, percent)
			}
			require.True(rt, percent == 100 || now[0] == original[0], "the user without a key")
			for _, had := range ranges {
				require.False(rt, slices.ContainsFunc(served.Ranges, func(r evaluator.Range) bool {
					return had.Variant == "on" && r.Variant != "on" && r.From < had.To && had.From < r.To
				}), "%v is lost in %v", had, served.Ranges)
			}
			before, ranges = now, served.Ranges
		}
		n.transitionAsController(id, model.RolloutActionRollback)
		require.Equal(rt, original, n.variantsOfF())
	})
}

func TestContinuedSplit_RejectsWhatWouldLoseUsers(t *testing.T) {
	for cause, c := range map[string]struct{ split, plan, field string }{
		`both "off" and "other"`: {split: twentyPercentOn + `,"missing":"other"`, field: "/flag"},
		"nothing to roll out":    {split: `"weights":[{"variant":"on","weight":100000}]`, field: "/flag"},
		"remove resalt":          {twentyPercentOn, `"resalt":true`, "/resalt"},
		`use "company"`:          {twentyPercentOn + `,"by":"company"`, `"target":{"variant":"on","by":"targetingKey"}`, "/target/by"},
		"without a variant":      {twentyPercentOn, `"seat":"rule:some"`, "/flag"},
		"rings": {
			twentyPercentOn, `"strategy":"rings","rings":[{"name":"r","segments":["s"]}],"steps":[{"setRing":"r"},{"hold":{}}]`, "/rings",
		},
	} {
		n, p := newNode(t), planForFlagF(t, twoHeldWeights)
		n.mustApply(putSegmentCommand(t, `{"key":"s"}`))
		n.putFlags(strings.Replace(flagFWithSplit(c.split), `"default"`,
			`"rules":[{"id":"some","then":{"split":{"weights":[{"variant":"on","weight":1000},{"weight":99000}]}}}],"default"`, 1))
		require.NoError(t, json.Unmarshal([]byte("{"+c.plan+"}"), p))
		n.requireInvalidField(fsm.StartRollout{Scope: dev, Plan: p}, c.field, cause)
	}
}

func TestContinuedSplit_CannotBeEditedUntilTheRolloutEnds(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagFWithSplit(twentyPercentOn))
	id := n.startRollout(planForFlagF(t, twoHeldWeights))
	thirty := flagFWithSplit(`"weights":[{"variant":"on","weight":30000},{"variant":"off","weight":70000}]`)
	for _, edit := range []string{thirty, flagServingOff("f"), flagFWithSplit(twentyPercentOn + `,"salt":"new"`)} {
		require.Contains(t, n.requireRejected(model.KindConflict, putFlagCommand(t, edit)).Detail, "abort that first")
	}
	n.putFlags(flagFWithSplit(`"weights":[{"variant":"on","weight":20000},{"variant":"off","weight":80000}]`)) // only another order

	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "f"})
	require.Zero(t, n.percentServedOn("f"))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true})
	n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
	require.Zero(t, n.percentServedOn("f"))
	n.mustApply(fsm.Unkill{Scope: dev, Key: "f"})

	n.putFlags(thirty)
	edited := n.variantsOfF()
	n.transitionRollout(id, model.RolloutActionRetry)
	require.Equal(t, edited, n.variantsOfF())
}

func TestContinuedSplit_CountsTheLargestStepFromItsWeight(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagFWithSplit(twentyPercentOn))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(40_000)}})
	n.requireRejected(model.KindInvalid, fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, `[{"setWeight":61},{"hold":{}}]`)})
	id := n.startRollout(planForFlagF(t, `[{"setWeight":60},{"hold":{}}]`))
	n.transitionRollout(id, model.RolloutActionAbort)
	n.transitionRollout(id, model.RolloutActionRetry)
	require.InDelta(t, 60, n.percentServedOn("f"), 2)
}

func TestContinuedSplit_NeedsEvidenceForEachStepWithinItInVersion10(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(10)
	n.putFlags(flagFWithSplit(twentyPercentOn))
	id := n.startRollout(planForFWithMetricFromStep(t, 0, `[{"setWeight":5},{"hold":{}},{"setWeight":10},{"hold":{}}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.recordVerdicts(id, model.VerdictSuccessful)
	require.Empty(t, n.rollout(id).EvidenceMissing())
	n.transitionRollout(id, model.RolloutActionPromote)
	require.NotEmpty(t, n.rollout(id).EvidenceMissing())
}

func TestContinuedSplit_WaitsForAGuardThatMayRevertIt(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(flagServingOff("f"))
	split, start := flagFWithSplit(twentyPercentOn), fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, twoHeldWeights)}
	n.requireProposalRejected(model.KindConflict,
		n.guardedProposal(devBatch(putFlagCommand(t, split), start), model.GuardOptions{For: guardMinute}))
	guard := n.applyWithOneMinuteGuard(putFlagCommand(t, split))
	require.Contains(t, n.requireRejected(model.KindConflict, start).Detail, "guard "+guard+" may still revert")

	n.mustApply(fsm.EndGuard{Scope: dev, ID: guard, Cancel: true})
	n.applyWithOneMinuteGuard(putFlagCommand(t, strings.Replace(split, `"enabled"`, `"description":"edited","enabled"`, 1)))
	require.Len(t, n.devEnv().RunningGuards(), 1)
	n.startRollout(start.Plan)
}

func TestSupersede_KeepsTheUsersOfTheSameCandidate(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	plan := planForFlagF(t, twoHeldWeights)
	n.startRollout(plan)
	first := n.variantsOfF()
	for _, resalts := range []bool{false, false, true} {
		plan.Resalt = resalts
		n.mustApply(fsm.StartRollout{Scope: dev, Plan: plan, Supersede: true})
		require.Equal(t, !resalts, slices.Equal(first, n.variantsOfF()))
	}
}

func TestStartRollout_RejectsSplitsAndTimedPlansInVersion9(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(9)
	n.putFlags(flagFWithSplit(twentyPercentOn))
	start := fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, twoHeldWeights)}
	n.requireInvalidField(start, "/seat", "serves a split")
	n.putFlags(flagServingOff("f"))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	n.requireInvalidField(start, "/analysis", "needs an analysis")
}

// addSampleContinuedSplit adds a rollout that continues a split to the sample log.
func addSampleContinuedSplit(n *node) {
	n.putFlags(strings.Replace(flagFWithSplit(twentyPercentOn), `"key":"f"`, `"key":"continued"`, 1))
	p := planForFlagF(n.t, twoHeldWeights)
	p.Flag, p.Name = "continued", "continued"
	n.startRollout(p)
}

func TestStartRollout_InheritsAFormerSplitSinceVersion13(t *testing.T) {
	for _, version := range []int{stateversion.FormerSplits - 1, stateversion.FormerSplits} {
		n := nodeOfVersion(t, version)
		n.putFlags(flagFWithSplit(`"by":"company","missing":"off",` + twentyPercentOn))
		users := n.variantsOfF()
		n.putFlags(flagServingOff("f"))
		// A leader of version 12 admits this start.
		require.NoError(
			t,
			n.apply(n.proposalFromAnn(fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, `[{"setWeight":20},{"hold":{}}]`)})).Err,
		)
		require.Equal(t, version == stateversion.FormerSplits, slices.Equal(users, n.variantsOfF()))
		requireSameStateAfterReload(t, n)
	}
}
