package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// Team approval names the first item of another owner that affects a flag. Walks that share a budget must find the same ones, in the same
// order, as separate walks, also in a graph with cycles.
func TestVisitBudget_KeepsFirstDependencies(t *testing.T) {
	const size = 12
	for _, seed := range proptest.Seeds(t, 300) {
		random, owners := rand.New(rand.NewPCG(seed, 0)), map[string]string{}
		node := func(i int) string { return nodeName(model.ObjectFlag, fmt.Sprint(i)) }
		var edits []*itemEdit
		for i := range size {
			key, refs := fmt.Sprint(i), &evaluator.References{}
			for range random.IntN(3) {
				refs.Flags = append(refs.Flags, evaluator.FlagReference{Flag: fmt.Sprint(random.IntN(min(size, i+2)))})
			}
			owners[key] = fmt.Sprint(random.IntN(3))
			edits = append(edits, &itemEdit{kind: model.ObjectFlag, key: key, node: node(i),
				after: &item{FlagRecord: FlagRecord{Key: key, Record: []byte(`{}`)}, refs: refs}})
		}
		w, order := newEnvironment("t", "e", "", "", 1).effectOfEdits(edits), random.Perm(size)
		firstDependencies := func(budget func() visitBudget) (found []string) {
			var flags []string
			for _, i := range order {
				owner := owners[fmt.Sprint(i)]
				for key := range w.dependentsWithin(budget(), node(i), owner) {
					// Owner 0 stands for no owner. Such a flag can be another team's for any item.
					if (owners[key] != owner || owner == "0") && !slices.Contains(flags, key) {
						flags, found = append(flags, key), append(found, key+" uses "+node(i))
					}
				}
			}
			return found
		}
		shared := newVisitBudget(1)
		require.Equal(t, firstDependencies(func() visitBudget { return newVisitBudget(1) }),
			firstDependencies(func() visitBudget { return shared }), "seed %d", seed)
	}
}

func TestVisitBudget_AdmitsTwiceItsLimitPerGroup(t *testing.T) {
	env := newEnvironment("t", "e", "", "", 1)
	w := env.effectOfEdits([]*itemEdit{{kind: model.ObjectFlag, key: "b", node: "flag/b", after: &item{
		FlagRecord: FlagRecord{Key: "b", Record: []byte(`{}`)}, refs: &evaluator.References{Flags: []evaluator.FlagReference{{Flag: "a"}}},
	}}})
	budget := newVisitBudget(1)
	var reached []int
	for _, group := range []string{"web", "web", "search", "payments"} {
		reached = append(reached, len(slices.Collect(w.dependentsWithin(budget, "flag/a", group))))
	}
	require.Equal(t, []int{1, 0, 1, 0}, reached)
}

func TestServesAlike_IgnoresOnlyHistoryOfOverride(t *testing.T) {
	for name, c := range map[string]struct {
		other model.Override
		alike bool
	}{
		"time and reason": {model.Override{Revision: 2, At: 3, Reason: "incident"}, true},
		"owner":           {model.Override{Owner: model.OwnerKill}, false},
		"controlled part": {model.Override{Controls: model.TargetDefault}, false},
		"result":          {model.Override{Result: &model.KillResult{Variant: "off"}}, false},
		"effect":          {model.Override{Effect: &model.Effect{Enabled: new(true)}}, false},
	} {
		require.Equal(t, c.alike, servesAlike(model.Override{}, c.other), name)
	}
}
