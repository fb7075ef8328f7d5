package fsm_test

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// release gives the variant "on" of flag f to more and more users.
type release struct {
	*node
	stable     string // "off", or "other" in a flag with three variants
	rule       string // empty for the default
	isOffFirst bool   // the order of the weights that it writes
}

func newRelease(n *node, percent int) *release {
	r := &release{node: n, stable: "off", isOffFirst: true}
	r.edit(percent)
	return r
}

func (r *release) target() string { return (&model.Schedule{Rule: r.rule}).RolloutTarget() }

func (r *release) put(percent int) fsm.PutFlag {
	f, serve := decodeFlag(r.t, flagServingOff("f")), evaluator.Serve{Variant: r.stable}
	if r.stable != "off" {
		f.Type, f.Variants = evaluator.TypeString, nil
		for _, key := range []string{"off", r.stable, "on"} {
			f.Variants = append(f.Variants, evaluator.Variant{Key: key, Value: new(evaluator.String(key))})
		}
	}
	if r.rule != "" {
		f.Rules = []evaluator.Rule{{ID: r.rule}}
	}
	if percent > 0 {
		weights := []evaluator.Weight{{Variant: "on", Weight: percent * 1000}, {Variant: r.stable, Weight: (100 - percent) * 1000}}
		if r.isOffFirst {
			slices.Reverse(weights)
		}
		serve = evaluator.Serve{Split: &evaluator.Split{Weights: weights}}
	}
	return fsm.PutFlag{Scope: dev, Flag: model.WithServe(f, r.target(), serve)}
}

func (r *release) variants() (variants []string) {
	snapshot := r.devEnv().Snapshot()
	for i := range 1000 {
		variants = append(variants, snapshot.Evaluate("f", evaluator.NewContext(fmt.Sprint("user-", i))).Variant)
	}
	return variants
}

// requireRaise asserts that users have only moved to "on" since before, and that about a percentage of them have it.
func (r *release) requireRaise(t require.TestingT, before []string, percent int) {
	count := 0
	for user, variant := range r.variants() {
		if variant == "on" {
			count++
		} else if variant != before[user] {
			require.FailNow(t, "a user has lost a variant", "user %d: %s to %s at %d %%", user, before[user], variant, percent)
		}
	}
	require.InDelta(t, percent*10, count, 70)
}

// scheduleDeletions returns the commands that delete the schedules in effect.
func (r *release) scheduleDeletions() (commands []fsm.Command) {
	for _, x := range r.devEnv().Overrides("f") {
		if x.Schedule != nil && x.Effect != nil {
			commands = append(commands, fsm.DropSchedule{Scope: dev, Flag: "f", Rule: r.rule, ID: x.Schedule.ID})
		}
	}
	return commands
}

func (r *release) deleteSchedules() {
	for _, c := range r.scheduleDeletions() {
		r.mustApply(c)
	}
}

func (r *release) hasLevels() bool { return len(r.devEnv().Schedules()) > 0 }

func (r *release) hasRecurringEffect() bool {
	return slices.ContainsFunc(r.devEnv().Scheduled(), func(x model.Override) bool { return x.Schedule.Cron != "" && x.Effect != nil })
}

func (r *release) edit(percent int) {
	r.mustApply(r.put(percent))
	r.deleteSchedules()
}

func (r *release) applyFiles(percent int) {
	r.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: append(r.scheduleDeletions(), r.put(percent))})
	require.Empty(r.t, fsm.Diff(dev, r.devEnv(), fsm.Content{Flags: []*evaluator.Flag{r.put(percent).Flag}}, false))
}

func (r *release) applyStaged(percent int) {
	stage := fsm.Stage{Scope: dev, Change: "c", Commands: []fsm.Command{r.put(percent)}}
	hash := sha256.Sum256(append(make([]byte, sha256.Size), r.encode(stage)...))
	r.mustApply(stage)
	r.mustApply(fsm.Commit{Scope: dev, Change: "c", Parts: 1, Hash: hex.EncodeToString(hash[:])})
	r.deleteSchedules()
}

func (r *release) applyLevels(percent int) {
	s := &model.Schedule{Flag: "f", Rule: r.rule, Variant: "on", Base: r.stable,
		Levels: []model.Level{{At: model.Instant(r.now), Weight: percent * 1000}}}
	r.mustApply(devBatch(append(r.scheduleDeletions(), r.put(0), fsm.PutSchedule{Scope: dev, Schedule: s})...))
}

func (r *release) promote(percent int) {
	r.mustApply(fsm.PutFlag{Scope: staging, Flag: r.put(percent).Flag})
	r.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{staging.Environment}}})
	r.openApproveAndApplyPromotion(promotionCommand(staging, dev, fsm.PromotionSelective, "f"))
	require.Empty(r.t, fsm.Compare(r.envAt(staging), r.devEnv()).Entries)
	r.deleteSchedules()
}

// plannedKinds are the ways to plan one lasting step.
var plannedKinds = []string{"schedule", "permanent", "request"}

// plan plans a percentage for some minutes from now, and returns the function that lets that time come.
func (r *release) plan(kind string, percent, minutes int) (run func()) {
	at := r.now + int64(minutes)*60_000
	if kind == "request" {
		id := r.openEdit(at, r.put(percent))
		r.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
		require.Equal(r.t, fsm.ChangeScheduled, r.changeRequest(dev, id).Status)
		return func() {
			r.now = at
			if r.changeRequest(dev, id).Status == fsm.ChangeScheduled { // a rollback stops it
				require.NoError(r.t, r.runDueChange(dev, id).Err)
			}
		}
	}
	s := model.Schedule{Flag: "f", Rule: r.rule, Action: model.ActionPercentage, Variant: "on", Weight: percent * 1000,
		Start: model.Instant(at), Permanent: kind == "permanent"}
	advance := fsm.AdvanceSchedule{Scope: dev, Flag: "f"}
	switch kind {
	case "window":
		s.End = "2099-01-01T00:00:00.000Z"
	case "recurring":
		s.Cron, s.Zone, advance.At, advance.Next = "0 0 * * *", "UTC", s.Start, "2099-01-01T00:00:00.000Z"
	}
	advance.ID = r.createSchedule(s)
	return func() {
		r.now = at
		require.NoError(r.t, r.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: r.encode(advance)}).Err)
	}
}

// start starts or supersedes a rollout, and returns its ID.
func (r *release) start(steps string) string {
	plan := planForFlagF(r.t, steps)
	plan.Controls = r.target()
	return model.RolloutID(plan.Name, r.mustApply(fsm.StartRollout{Scope: dev, Plan: plan, Supersede: true}).Revision)
}

func heldWeight(percent int) string { return fmt.Sprintf(`[{"setWeight":%d},{"hold":{}}]`, percent) }

func TestRaise_MovesUsersOnlyToTheRaisedVariant(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		draw := func(label string, values ...string) string { return rapid.SampledFrom(values).Draw(rt, label) }
		r, percent := &release{node: newNode(t), stable: draw("stable", "off", "other"), rule: draw("rule", "", "r")}, 0
		r.edit(0)
		raise := func(by int, write func(percent int)) {
			before := r.variants()
			percent, r.isOffFirst = percent+by, rapid.Bool().Draw(rt, "order")
			write(percent)
			r.requireRaise(rt, before, percent)
		}
		writes := map[string]func(int){
			"edit": r.edit, "files": r.applyFiles, "staged": r.applyStaged, "levels": r.applyLevels, "promotion": r.promote,
			"request": func(percent int) { r.plan("request", percent, 1)(); r.deleteSchedules() },
		}
		for range rapid.IntRange(0, 6).Draw(rt, "raises") {
			kind := draw("kind",
				"schedule", "edit", "levels", "promotion", "permanent", "files", "staged", "request", "window", "recurring")
			write, ok := writes[kind]
			if !ok {
				write = func(percent int) { r.plan(kind, percent, 1)() }
			}
			if r.hasLevels() && kind != "levels" && kind != "files" || r.hasRecurringEffect() && kind == "request" {
				raise(0, r.applyFiles) // as the rejection advises
			}
			raise(rapid.IntRange(1, 10).Draw(rt, "by"), write)
		}
		raise(0, r.applyFiles)

		runOvertaken := r.plan(draw("overtaken", plannedKinds...), percent+1, 60)
		if rapid.Bool().Draw(rt, "by a rollout") {
			id := ""
			start := func(percent int) { id = r.start(heldWeight(percent)) }
			raise(10, start)
			raise(0, func(int) { start(1) })
			raise(10, start)
			raise(10, func(percent int) {
				if rapid.Bool().Draw(rt, "aborts") {
					r.transitionRollout(id, model.RolloutActionAbort)
				} else {
					r.transitionAsController(id, model.RolloutActionRollback)
				}
				start(percent)
			})
			raise(100-percent, func(int) { r.transitionRollout(id, model.RolloutActionPromoteFull) })
		} else {
			raise(20, writes[draw("overtaking", "edit", "files", "promotion")])
		}
		raise(0, func(int) { runOvertaken() })
	})
}

func TestPlannedReduction_RunsInWhicheverOrderItWasWritten(t *testing.T) {
	for _, kinds := range [][2]string{
		{"schedule", "schedule"}, {"permanent", "permanent"}, {"permanent", "schedule"}, {"request", "schedule"}, {"request", "request"},
		{"permanent", "request"},
	} {
		r := newRelease(newNode(t), 10)
		evening, morning := r.plan(kinds[1], 20, 18*60), r.plan(kinds[0], 80, 9*60)
		morning()
		require.InDelta(t, 80, r.percentServedOn("f"), 3, kinds)
		r.edit(90)
		evening()
		require.InDelta(t, 20, r.percentServedOn("f"), 3, kinds)
	}
}

func TestPlannedStep_RunsAfterAnEditUnlessItWasASingleRaise(t *testing.T) {
	for kind, percent := range map[string]int{"schedule": 20, "permanent": 20, "request": 20, "window": 20, "recurring": 60} {
		r := newRelease(newNode(t), 50)
		run := r.plan(kind, percent, 60)
		r.edit(90)
		run()
		require.InDelta(t, percent, r.percentServedOn("f"), 3, kind)
	}
}

func TestScheduleBlocker_NamesAnOvertakenRaise(t *testing.T) {
	r := newRelease(newNode(t), 10)
	r.holdsNothing = true
	run := r.plan("schedule", 25, 60)
	r.edit(50)
	require.Contains(t, r.devEnv().ScheduleBlocker(r.devEnv().Scheduled()[0]), "will be skipped")
	r.edit(15)
	require.Empty(t, r.devEnv().ScheduleBlocker(r.devEnv().Scheduled()[0]))
	run()
	require.InDelta(t, 25, r.percentServedOn("f"), 3)
}

func TestPutSchedule_RejectsASplitWithAThirdVariant(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagFWithSplit(`"weights":[{"variant":"off","weight":50000},{"variant":"other","weight":50000}]`))
	s := model.Schedule{Flag: "f", Action: model.ActionPercentage, Variant: "on", Weight: 40_000, Start: instantAfterMinutes(1)}
	n.requireInvalidField(fsm.PutSchedule{Scope: dev, Schedule: &s}, "/schedule/targetValue", "--start-at")
	s.Weight = 100_000
	n.createSchedule(s)
}

func TestPutSchedule_AcceptsAThirdVariantUnlessItIsALastingRaise(t *testing.T) {
	for kind, percent := range map[string]int{"schedule": 10, "permanent": 0, "window": 60, "recurring": 60} {
		r := &release{node: newNode(t)}
		r.putFlags(flagFWithSplit(
			`"weights":[{"variant":"other","weight":30000},{"variant":"off","weight":40000},{"variant":"on","weight":30000}]`))
		r.plan(kind, percent, 1)()
		require.InDelta(t, percent, r.percentServedOn("f"), 3, kind)
		require.NotContains(t, r.variants(), "other", "the remaining users get the off variant")
	}
}

func TestPutSchedule_AdvisesALevelThatKeepsTheUsersOfASplit(t *testing.T) {
	r := newRelease(newNode(t), 10)
	before := r.variants()
	s := &model.Schedule{Flag: "f", Variant: "on", Base: "off", Levels: []model.Level{{At: instantAfterMinutes(60), Weight: 30_000}}}
	put := fsm.PutSchedule{Scope: dev, Schedule: s}
	require.Contains(t, r.requireRejected(model.KindConflict, put).Detail, "a time in the past and weight 10000")
	s.Levels = slices.Insert(s.Levels, 0, model.Level{At: model.Instant(r.now - 1), Weight: 10_000})
	r.mustApply(devBatch(r.put(0), put))
	require.Equal(t, before, r.variants())
}

func TestPromotion_CopiesASaltThatAUserHasChosen(t *testing.T) {
	r := newRelease(newNode(t), 20)
	before, salted := r.variants(), r.put(20).Flag
	salted.Default.Split.Salt = "chosen"
	r.mustApply(fsm.PutFlag{Scope: staging, Flag: salted})
	r.promote(20)
	require.NotEqual(t, before, r.variants())
}

func TestSupersede_KeepsNoWeightAfterAFailureOrARetry(t *testing.T) {
	r := newRelease(newNode(t), 10)
	split := r.variants()
	id := r.start(heldWeight(50))
	require.NoError(t, r.apply(r.controllerProposal(id, model.RolloutActionHold, model.ReasonFailed)).Err)
	r.start(heldWeight(5))
	require.Equal(t, split, r.variants())

	r.start(heldWeight(50))
	id = r.start(heldWeight(5))
	r.transitionAsController(id, model.RolloutActionRollback)
	require.Equal(t, split, r.variants())
	r.transitionRollout(id, model.RolloutActionRetry)
	require.Equal(t, split, r.variants())
}

const stepsAroundASplit = `[{"setWeight":5},{"hold":"1m"},%s{"setWeight":10},{"hold":"1m"},{"setWeight":60},{"hold":{}}]`

func TestMergedSteps_AreLeftTogether(t *testing.T) {
	for between, want := range map[string]struct{ promoted, held float64 }{
		``: {60, 60}, `{"hold":{}},`: {60, 30}, `{"approval":{}},`: {30, 30}, `{"gates":[{"name":"g","approval":{}}]},`: {30, 30},
	} {
		r := newRelease(newNode(t), 30)
		id := r.start(fmt.Sprintf(stepsAroundASplit, between))
		r.transitionAsController(id, model.RolloutActionAdvance)
		r.transitionRollout(id, model.RolloutActionPromote)
		require.InDelta(t, want.promoted, r.percentServedOn("f"), 3, between)

		r.transitionRollout(id, model.RolloutActionAbort)
		r.transitionRollout(id, model.RolloutActionRetry)
		r.transitionAsController(id, model.RolloutActionAdvance)
		r.now += 60_000
		r.transitionAsController(id, model.RolloutActionAdvance)
		require.InDelta(t, want.held, r.percentServedOn("f"), 3, between)
	}
}

func TestRaiseVersion_KeepsTheUsersAndStepsOfVersion10(t *testing.T) {
	for _, isRollout := range []bool{false, true} {
		n := nodeAtOldestVersion(t)
		n.raiseStateVersion(10)
		r, id := newRelease(n, 30), ""
		if isRollout {
			id = r.start(fmt.Sprintf(stepsAroundASplit, ""))
			r.transitionAsController(id, model.RolloutActionAdvance)
		} else {
			r.plan("schedule", 40, 1)()
		}
		before := r.variants()
		n.raiseStateVersion(11)
		require.NoError(t, loadAndVerify(n.store, n.saveSnapshot()))
		require.Equal(t, before, r.variants())
		if isRollout {
			r.transitionRollout(id, model.RolloutActionPromote)
			require.Equal(t, before, r.variants())
		} else {
			r.edit(50)
			r.requireRaise(t, before, 50)
		}
	}
}

// addSampleRaises adds a rollout with a floor, and schedules that continue a split and plan a raise, to the sample log.
func addSampleRaises(n *node) {
	p := planForFlagF(n.t, fmt.Sprintf(stepsAroundASplit, ""))
	p.Flag, p.Name = "continued", "continued"
	n.mustApply(fsm.StartRollout{Scope: dev, Plan: p, Supersede: true})
	f := decodeFlag(n.t, flagFWithSplit(twentyPercentOn))
	f.Key = "raised"
	n.mustApply(fsm.PutFlag{Scope: dev, Flag: f})
	id := n.createSchedule(model.Schedule{Flag: f.Key, Action: model.ActionPercentage, Weight: 40_000, Start: model.Instant(n.now + 2)})
	advance := fsm.AdvanceSchedule{Scope: dev, Flag: f.Key, ID: id}
	require.NoError(n.t, n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(advance)}).Err)
}
