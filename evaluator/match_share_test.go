package evaluator_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

func TestShareOperator_ValidatesPercentageSyntax(t *testing.T) {
	for text, good := range map[string]bool{
		"20%": true, "0.001%": true, "100%": true, "0-100%": true, "12.5-37.125%": true, "0%": false, "20-20%": false, "40-20%": false,
		"100.001%": false, "0-101%": false, "20": false, "20 %": false, "20%-40%": false, "-20%": false, "1e1%": false,
		"0.0005%": false, "5.%": false, ".5%": false, "%": false, "": false, "٢%": false,
	} {
		problems := decodeFlag(t,
			flagServingOnIfClauses("f", fmt.Sprintf(`{"attribute":"a","operator":"share","values":[%q],"salt":"s"}`, text))).
			Check()
		require.Equal(t, good, len(problems) == 0, "%q: %v", text, problems)
		if !good {
			require.Contains(t, problems.Error(), `/rules/0/if/0/values/0: invalid percentage: expected a value such as "20%"`)
		}
	}
}

// A share clause matches exactly the users whose bucket is in its ranges, and a new split with the same salt starts with the same users.
func TestShareOperator_UsesSameBucketsAsSplit(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		salt := rapid.StringMatching(`[a-z/]{1,9}`).Draw(rt, "salt")
		from := rapid.IntRange(0, 99_999).Draw(rt, "from")
		to := rapid.IntRange(from+1, 100_000).Draw(rt, "to")
		percent := func(units int) string { return fmt.Sprintf("%d.%03d", units/1000, units%1000) }
		s := snapshotAtRevision7(t,
			flagServingOnIfClauses("share", fmt.Sprintf(`{"attribute":"targetingKey","operator":"share","values":["%s-%s%%"],"salt":%q}`,
				percent(from), percent(to), salt)),
			flagServingOnIfClauses("first",
				fmt.Sprintf(`{"attribute":"targetingKey","operator":"share","values":["%s%%"],"salt":%q}`, percent(to), salt)),
			fmt.Sprintf(
				`{"key":"split",%s,"default":{"split":{"salt":%q,"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}}`,
				onOffFields, salt, to, 100_000-to))
		for i := range 50 {
			key := fmt.Sprint("user-", i)
			unit := evaluator.Unit(evaluator.Bucket(salt, key))
			c := evaluator.NewContext(key)
			require.Equal(rt, from <= unit && unit < to, s.Evaluate("share", c).Variant == "on", "%s at %d", key, unit)
			require.Equal(rt, s.Evaluate("split", c).Variant, s.Evaluate("first", c).Variant, key)
		}
	})
}

// Every server enforces policies with SelectedFraction, so it must be exact.
func TestSelectedFraction_EqualsSharePercentage(t *testing.T) {
	text := func(units int) string { return fmt.Sprintf("%d.%03d", units/1000, units%1000) }
	for from := 0; from < 100_000; from += 373 {
		for to := from + 1; to <= 100_000; to += 997 {
			clause := evaluator.Clause{
				Attribute: "targetingKey", Operator: evaluator.OpShare, Salt: "s",
				Values: []evaluator.Value{evaluator.String(text(from) + "-" + text(to) + "%")},
			}
			require.Equal(t, to-from, evaluator.SelectedFraction([]evaluator.Clause{clause}))
			clause.Negate = true
			require.Equal(t, 100_000-to+from, evaluator.SelectedFraction([]evaluator.Clause{clause}))
		}
	}
}

// Experiments count users by Context.Key, so it must agree with the key that splits use.
func TestContextKey_MatchesSplitKey(t *testing.T) {
	var c evaluator.Context
	require.NoError(t, evaluator.ParseContext([]byte(`{"targetingKey":"ann","plan":"pro","account":{"id":7,"a/b":"x"}}`), &c))
	expectedByAttribute := map[string]string{
		"": "ann", "/targetingKey": "ann", "plan": "pro", "/account/id": "7", "/account/a~1b": "x", "account": "", "/plan/id": "", "/": "",
	}
	for by, want := range expectedByAttribute {
		got, ok := c.Key(by)
		require.Equal(t, want, got, by)
		require.Equal(t, want != "", ok, by)
	}
}
