package fsm_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// After a diff is applied, the environments are equal and a second Diff is empty.
func TestDiff_ApplyingItYieldsTarget(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		source, target := newNode(t), newNode(t)
		applyRandomLog(rt, source, 25)
		applyRandomLog(rt, target, 25)
		target.endRolloutsAndExperiments()
		to := source.devEnv().Content()
		if commands := fsm.Diff(dev, target.devEnv(), to, true); len(commands) > 0 {
			out := target.apply(target.proposalFromAnn(fsm.Batch{Scope: dev, Commands: commands}))
			require.NoError(rt, out.Err)
			require.True(rt, out.Receipt.Changed)
		}
		require.Empty(rt, fsm.Diff(dev, target.devEnv(), to, true))
		require.Equal(rt, source.devEnv().DeclaredHash(), target.devEnv().DeclaredHash())
	})
}

// endRolloutsAndExperiments releases the defaults and rules that rollouts and experiments control, so that they can be edited.
func (n *node) endRolloutsAndExperiments() {
	n.mustApply(fsm.KillRollouts{Scope: dev})
	for _, r := range n.devEnv().LiveRollouts() { // the kill only pauses a rollout that takes a feature away
		require.Equal(n.t, "off", r.Candidate)
		n.transitionRollout(r.ID, model.RolloutActionAbort)
	}
	for _, experiment := range n.devEnv().Experiments() {
		if experiment.State.Live() {
			n.mustApply(fsm.TransitionExperiment{Scope: dev, Key: experiment.Key, Action: model.ExperimentKeep})
		}
	}
}

func TestDiff_AppliesOnlyAfterExperimentEnds(t *testing.T) {
	source := newNode(t)
	source.putFlags(strings.Replace(flagServingRed("button"), `{"variant":"red"}`, `{"variant":"green"}`, 1))
	to := source.devEnv().Content()
	for _, actions := range [][]model.ExperimentAction{{model.ExperimentStart}, {model.ExperimentStart, model.ExperimentPause}} {
		target := nodeWithDraftColorExperiment(t)
		for _, action := range actions {
			target.mustApply(colorExperimentTransition(action))
		}
		batch := fsm.Batch{Scope: dev, Commands: fsm.Diff(dev, target.devEnv(), to, true)}
		require.ErrorContains(t, target.apply(target.proposalFromAnn(batch)).Err,
			`experiment "colours" controls the default of flag "button"`)
		target.endRolloutsAndExperiments()
		target.mustApply(batch)
		require.Empty(t, fsm.Diff(dev, target.devEnv(), to, true))
	}
}

// For an empty environment and for pure additions, the commands can be applied one by one.
func TestDiff_CommandsApplyOneByOne(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		source, target := newNode(t), newNode(t)
		applyRandomLog(rt, source, 25)
		for _, c := range fsm.Diff(dev, nil, source.devEnv().Content(), false) {
			require.NoError(rt, target.apply(target.proposalFromAnn(c)).Err)
		}
		require.Equal(rt, source.devEnv().DeclaredHash(), target.devEnv().DeclaredHash())
		for _, c := range fsm.Diff(dev, target.devEnv(), fsm.Content{}, true) {
			require.NoError(rt, target.apply(target.proposalFromAnn(c)).Err)
		}
		require.Zero(rt, target.devEnv().Snapshot().Len())
	})
}

func TestDiff_IgnoresOmittedSaltsAndRanges(t *testing.T) {
	n := newNode(t)
	open := `{"key":"checkout","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"default":{"split":{"weights":[{"variant":"on","weight":20000},{"variant":"off","weight":80000}]}}}`
	n.putFlags(open)
	require.Empty(t, fsm.Diff(dev, n.devEnv(), fsm.Content{Flags: n.devEnv().Content().Flags}, true))
	to := fsm.Content{}
	to.Flags = append(to.Flags, decodeFlag(t, open))
	require.Empty(t, fsm.Diff(dev, n.devEnv(), to, true))
	to.Flags[0].Enabled = true
	require.Equal(t, []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true}}, fsm.Diff(dev, n.devEnv(), to, true))
}

func TestDiff_OrdersReferrersBeforeRemovals(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("api", ""), flagWithPrerequisites("checkout", "api")) // by key alone the order would be wrong
	to := fsm.Content{}
	to.Flags = append(to.Flags, decodeFlag(t, flagServingOn("api", `,"archived":true`)), decodeFlag(t, flagServingOn("checkout", "")))
	for _, c := range fsm.Diff(dev, n.devEnv(), to, true) {
		n.mustApply(c)
	}
	require.Empty(t, fsm.Diff(dev, n.devEnv(), to, true))

	n.mustApply(fsm.SetArchived{Scope: dev, Key: "api"})
	n.putFlags(flagWithPrerequisites("checkout", "api"))
	for _, c := range fsm.Diff(dev, n.devEnv(), fsm.Content{}, true) { // referrers are deleted first
		n.mustApply(c)
	}
	n.putFlags(flagServingOn("cart", ""))
	to.Flags = nil
	to.Flags = append(to.Flags, decodeFlag(t, flagServingOn("Cart", "")))
	for _, c := range fsm.Diff(dev, n.devEnv(), to, true) {
		n.mustApply(c)
	}
	require.Empty(t, fsm.Diff(dev, n.devEnv(), to, true))
}

func TestDiff_WithoutPruneDeletesNothing(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	require.Empty(t, fsm.Diff(dev, n.devEnv(), fsm.Content{}, false))
}

func TestDiff_WritesEachItemOnceIntoEmptyEnvironment(t *testing.T) {
	segment := putSegmentCommand(t, segmentJSON("s")).(fsm.PutSegment)
	a, b := decodeFlag(t, flagServingOffToSegments("a", "s")), decodeFlag(t, flagServingOffToSegments("b", "s"))
	schedule := scheduleHalfOffAt10mAllAt20m("a")
	to := fsm.Content{
		Flags:     []*evaluator.Flag{b, a},
		Segments:  []*evaluator.Segment{segment.Segment},
		Schedules: []*model.Schedule{schedule},
	}
	want := []fsm.Command{
		segment,
		fsm.PutFlag{Scope: dev, Flag: a},
		fsm.PutFlag{Scope: dev, Flag: b},
		fsm.PutSchedule{Scope: dev, Schedule: schedule},
	}
	require.Equal(t, want, fsm.Diff(dev, nil, to, true))
	require.Equal(t, want, fsm.Diff(dev, newNode(t).devEnv(), to, true))
}

func TestDiff_DetectsNewSplitsAndWeights(t *testing.T) {
	const on, off = `{"variant":"on","weight":100000}`, `{"variant":"off","weight":0}`
	flag := func(rules, weights string) string {
		return strings.Replace(flagServingOn("a", rules), `{"variant":"on"}`, `{"split":{"weights":[`+weights+`]}}`, 1)
	}
	n := newNode(t)
	n.putFlags(flag("", on))
	for name, c := range map[string]struct {
		definition string
		commands   int
	}{
		"unchanged":             {flag("", on), 0},
		"further weight":        {flag("", off+","+on), 1},
		"new rule with a split": {flag(`,"rules":[{"id":"r","then":{"split":{"weights":[`+on+`]}}}]`, on), 1},
	} {
		require.Len(t, fsm.Diff(dev, n.devEnv(), fsm.Content{Flags: []*evaluator.Flag{decodeFlag(t, c.definition)}}, false), c.commands,
			name)
	}
}
