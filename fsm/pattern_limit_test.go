package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func flagWithPatterns(patterns string) string {
	return flagServingOn("f",
		`,"rules":[{"id":"r","if":[{"attribute":"a","operator":"matches","values":[`+patterns+`]}],"then":{"variant":"off"}}]`)
}

func TestPutFlag_ExtendedPatternsNeedTheirStateVersion(t *testing.T) {
	current := nodeOfVersion(t, stateversion.ManyPatterns)
	for patterns, isExtended := range map[string]bool{
		`"a","b","c","d"`:     false,
		`"a{254}"`:            false,
		`"a{255}"`:            true,
		`"a","b","c","d","e"`: true,
		`"^[a-z0-9._%+-]{1,64}@[a-z0-9.-]{1,255}\\.[a-z]{2,}$"`: true,
	} {
		put := putFlagCommand(t, flagWithPatterns(patterns)).(fsm.PutFlag)
		require.Equal(t, isExtended, put.Flag.SchemaVersion() > evaluator.FirstSchemaVersion, patterns)
		require.Equal(t, isExtended, len(put.Flag.CheckCompilable(stateversion.ManyPatterns-1)) > 0, patterns)
		require.NoError(t, current.store.State().CheckSupported(put), patterns)
		current.mustApply(put)
	}
}

// A ring copies the clauses of the rule that its rollout controls.
func TestStartRollout_RingCountsTowardsPatternLimit(t *testing.T) {
	for _, version := range []int{stateversion.ManyPatterns - 1, stateversion.ManyPatterns} {
		n := nodeOfVersion(t, version)
		n.putFlags(flagWithPatterns(`"a","b","c"`))
		n.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "staff", Include: []string{"ann"}}})
		plan := decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"analysis":"none",
			"strategy":"rings","rings":[{"name":"staff","segments":["staff"]}],
			"steps":[{"setRing":"staff"},{"hold":"1h"},{"setWeight":100},{"hold":"1h"}]}`)
		plan.Controls = "rule:r"
		err := n.apply(n.proposalFromAnn(fsm.StartRollout{Scope: dev, Plan: plan})).Err
		if version < stateversion.ManyPatterns {
			require.ErrorContains(t, err, "too many patterns: at most 4")
		} else {
			require.NoError(t, err)
		}
	}
}
