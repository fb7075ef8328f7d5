package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// nodeWithFourFlagsAndSalesMetric has a flag for each of four experiments of one group.
func nodeWithFourFlagsAndSalesMetric(t testing.TB) *node {
	n := newNode(t)
	n.mustApply(putRateMetricCommand("sales"))
	for i := range 4 {
		n.putFlags(flagServingRed(fmt.Sprint("flag-", i)))
	}
	return n
}

// putGroupExperimentWithPercent returns an experiment that compares red with blue on the i-th flag, with a percentage of the group "shop".
func putGroupExperimentWithPercent(i int, share model.Percent) fsm.PutExperiment {
	return fsm.PutExperiment{
		Scope: dev, Plan: &model.ExperimentPlan{
			Key: fmt.Sprint("x-", i), Flag: fmt.Sprint("flag-", i), Metric: "sales", Group: "shop", GroupShare: share,
			Arms: []model.ExperimentArm{{Variant: "red", Weight: 50_000}, {Variant: "blue", Weight: 50_000}},
		},
	}
}

func groupExperimentTransition(i int, m model.ExperimentAction) fsm.TransitionExperiment {
	return fsm.TransitionExperiment{Scope: dev, Key: fmt.Sprint("x-", i), Action: m}
}

// experimentsOfUser returns the experiments that a user is in, according to evaluation.
func (n *node) experimentsOfUser(user string) (experiments []string) {
	live, _ := n.store.Live(dev.Tenant, dev.Environment)
	for i := range 4 {
		r := live.Snapshot().Evaluate(fmt.Sprint("flag-", i), &evaluator.Context{TargetingKey: user})
		if key, ok := strings.CutPrefix(r.Label, model.OwnerExperiment); ok {
			experiments = append(experiments, key)
		} else if r.Variant != "red" {
			n.t.Errorf("%s is in no experiment and has %s", user, r.Variant)
		}
	}
	return experiments
}

func TestExperimentGroup_AllocatesPercentage(t *testing.T) {
	n := nodeWithFourFlagsAndSalesMetric(t)
	n.mustApply(putGroupExperimentWithPercent(0, 30_000))
	n.mustApply(putGroupExperimentWithPercent(1, 50_000))
	n.mustApply(groupExperimentTransition(0, model.ExperimentStart))
	n.mustApply(groupExperimentTransition(1, model.ExperimentStart))
	count := map[string]int{}
	for i := range 10_000 {
		in := n.experimentsOfUser(fmt.Sprint("user-", i))
		require.LessOrEqual(t, len(in), 1)
		count[strings.Join(in, "")]++
	}
	require.InDelta(t, 3000, count["x-0"], 200)
	require.InDelta(t, 5000, count["x-1"], 200)

	n.mustApply(putGroupExperimentWithPercent(2, 30_000))
	e := n.requireRejected(model.KindConflict, groupExperimentTransition(2, model.ExperimentStart))
	require.Equal(
		t,
		`group "shop" has 20% of its users free, and this experiment needs 30%; x-0 has 30%, x-1 has 50%. Lower the percentage, or end one of them first`,
		e.Detail,
	)
	n.mustApply(groupExperimentTransition(0, model.ExperimentPause))
	n.requireRejected(model.KindConflict, groupExperimentTransition(2, model.ExperimentStart)) // a paused experiment keeps its buckets
	n.mustApply(groupExperimentTransition(0, model.ExperimentKeep))
	n.mustApply(groupExperimentTransition(2, model.ExperimentStart))

	other := putGroupExperimentWithPercent(3, 1_000)
	other.Plan.SplitBy = "account"
	n.mustApply(other)
	require.Contains(t, n.requireRejected(model.KindConflict, groupExperimentTransition(3, model.ExperimentStart)).Detail,
		"splits users by targetingKey and this one by account, so they would overlap")
}

// Under any sequence of starts, pauses and ends, no user is in two experiments or switches while one runs, and each experiment has its
// percentage.
func TestExperimentGroup_ExperimentsNeverOverlap(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		n := nodeWithFourFlagsAndSalesMetric(t)
		running := map[int]model.Percent{}
		at := map[string]string{} // experiment by user
		for range rapid.IntRange(1, 12).Draw(rt, "moves") {
			i := rapid.IntRange(0, 3).Draw(rt, "experiment")
			if _, ok := running[i]; ok {
				n.mustApply(groupExperimentTransition(i, model.ExperimentKeep))
				n.mustApply(groupExperimentTransition(i, model.ExperimentArchive))
				delete(running, i)
			} else if x, ok := n.devEnv().Experiment(fmt.Sprint("x-", i)); !ok || x.State == model.ExperimentDraft {
				share := model.Percent(rapid.IntRange(1, 100_000).Draw(rt, "share"))
				free := model.All
				for _, taken := range running {
					free -= taken
				}
				n.mustApply(putGroupExperimentWithPercent(i, share))
				if share > free {
					n.requireRejected(model.KindConflict, groupExperimentTransition(i, model.ExperimentStart))
					continue
				}
				n.mustApply(groupExperimentTransition(i, model.ExperimentStart))
				x, _ := n.devEnv().Experiment(fmt.Sprint("x-", i))
				require.Equal(rt, share, model.BucketsSize(x.Ranges))
				running[i] = share
			}
			for u := range 200 {
				user := fmt.Sprint("user-", u)
				in := n.experimentsOfUser(user)
				require.LessOrEqual(rt, len(in), 1, user)
				now := strings.Join(in, "")
				if previous := at[user]; previous != "" && previous != now {
					x, _ := n.devEnv().Experiment(previous)
					require.False(rt, x.State.Live(), "%s left %s while it runs", user, previous)
				}
				at[user] = now
			}
		}
	})
}
