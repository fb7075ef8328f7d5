package evaluator_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

// Equal results are shared between flags, and results that differ in any field are not.
func TestIntern_SharesEqualResults(t *testing.T) {
	served := func(key, on, off, rule, label string) *evaluator.Result {
		f, err := evaluator.DecodeFlag([]byte(fmt.Sprintf(`{"key":%q,"type":"string","enabled":true,"off":"off","default":{"variant":"off"},
			"variants":[{"key":"on","value":%q},{"key":"off","value":%q}],
			"rules":[{"id":%q,"if":[{"attribute":"plan","operator":"in","values":["pro"]}],"then":{"variant":"on","label":%q}}]}`,
			key, on, off, rule, label)))
		require.NoError(t, err)
		c, err := evaluator.Compile(f)
		require.NoError(t, err)
		s := evaluator.EmptySnapshot("e").With(evaluator.Changes{Revision: 1, Flags: []*evaluator.Compiled{c}})
		r := s.Outcome(c, evaluator.NewContext("u", evaluator.Attribute{Name: "plan", Value: evaluator.String("pro")}))
		require.Equal(t, on, r.Value.AsString())
		require.Equal(t, rule, r.RuleID)
		require.Equal(t, label, r.Label)
		return r
	}
	first := served("a", "blue", "grey", "paying", "")
	require.Same(t, first, served("b", "blue", "black", "paying", ""))
	otherResults := []*evaluator.Result{
		served("c", "red", "grey", "paying", ""), served("d", "blue", "grey", "pro", ""), served("e", "blue", "grey", "paying", "canary"),
	}
	for _, other := range otherResults {
		require.NotSame(t, first, other)
	}
}

// Equal value lists are shared between flags, and different lists are not.
func TestIntern_KeepsDifferentListsApart(t *testing.T) {
	holds := func(values, plan string) bool {
		f, err := evaluator.DecodeFlag(
			[]byte(fmt.Sprintf(`{"key":"f","type":"string","enabled":true,"off":"off","default":{"variant":"off"},
			"variants":[{"key":"on","value":"yes"},{"key":"off","value":"no"}],
			"rules":[{"id":"r","if":[{"attribute":"plan","operator":"in","values":%s}],"then":{"variant":"on"}}]}`, values)))
		require.NoError(t, err)
		c, err := evaluator.Compile(f)
		require.NoError(t, err)
		s := evaluator.EmptySnapshot("e").With(evaluator.Changes{Revision: 1, Flags: []*evaluator.Compiled{c}})
		return s.Outcome(c, evaluator.NewContext("u", evaluator.Attribute{Name: "plan", Value: evaluator.String(plan)})).Variant == "on"
	}
	for range 2 { // the second pass hits the intern table
		for i := range 3000 { // more lists than the intern table holds
			require.True(t, holds(fmt.Sprintf(`["pro","plan-%d"]`, i), fmt.Sprint("plan-", i)))
			require.False(t, holds(fmt.Sprintf(`["pro","plan-%d"]`, i), fmt.Sprint("plan-", i+1)))
		}
	}
	require.True(t, holds(`["1"]`, "1"))
	require.False(t, holds(`[1]`, "1"))
}
