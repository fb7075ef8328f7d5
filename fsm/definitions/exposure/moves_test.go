package exposure_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// oneFlag is an environment that has only the flag f.
type oneFlag struct{ f *evaluator.Flag }

func (o oneFlag) Flag(string) *evaluator.Flag               { return o.f }
func (oneFlag) SegmentRules(string) []evaluator.SegmentRule { return nil }

func flagWith(t *testing.T, rules ...string) oneFlag {
	f, err := evaluator.DecodeFlag(fmt.Appendf(nil, `{"key":"f","type":"boolean","enabled":true,"off":"off","default":{"variant":"off"},
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],"rules":[%s]}`, strings.Join(rules, ",")))
	require.NoError(t, err)
	return oneFlag{f}
}

func rule(id int, variant string, clauses ...string) string {
	return fmt.Sprintf(`{"id":"r%d","if":[%s],"then":{"variant":%q}}`, id, strings.Join(clauses, ","), variant)
}

func clause(attribute, operator, value string) string {
	return fmt.Sprintf(`{"attribute":%q,"operator":%q,"values":[%q]}`, attribute, operator, value)
}

func TestMoves_RelatesThresholds(t *testing.T) {
	from := func(version string) oneFlag {
		return flagWith(t, rule(1, "on", clause("version", "semver-gte", version)))
	}
	require.Equal(t, []exposure.Move{{From: "off", To: "on"}}, exposure.Moves(from("3.0.0"), from("2.0.0"), "f"))
	require.Equal(t, []exposure.Move{{From: "on", To: "off"}}, exposure.Moves(from("2.0.0"), from("3.0.0"), "f"))
	require.Empty(t, exposure.Moves(from("2.0.0"), from("2.0.0"), "f"))
}

func TestMoves_MissesNoUser(t *testing.T) {
	var users []*evaluator.Context
	for i := range 3 * 3 * 5 {
		users = append(users, evaluator.NewContext("user", evaluator.Attribute{Name: "country", Value: evaluator.String(fmt.Sprint(i % 3))},
			evaluator.Attribute{Name: "plan", Value: evaluator.String(fmt.Sprint(i / 3 % 3))},
			evaluator.Attribute{Name: "version", Value: evaluator.String(fmt.Sprint(i/9, ".0.0"))}))
	}
	for _, seed := range proptest.Seeds(t, 300) {
		random := rand.New(rand.NewPCG(seed, 0))
		randomRule := func(id int) string {
			clauses := []string{clause("country", "in", fmt.Sprint(random.IntN(2))), clause("plan", "in", fmt.Sprint(random.IntN(2))),
				clause("version", []string{"semver-gte", "semver-lt"}[random.IntN(2)], fmt.Sprint(1+random.IntN(4), ".0.0"))}
			return rule(id, []string{"on", "off"}[random.IntN(2)], clauses[random.IntN(3):]...)
		}
		rules := []string{randomRule(0), randomRule(1), randomRule(2), randomRule(3)}
		before, edited := flagWith(t, rules...), random.IntN(len(rules))
		rules[edited] = randomRule(edited)
		after := flagWith(t, rules...)
		moves, was, is := exposure.Moves(before, after, "f"), snapshotOf(t, before), snapshotOf(t, after)
		for _, user := range users {
			if m := (exposure.Move{From: was.Evaluate("f", user).Variant, To: is.Evaluate("f", user).Variant}); m.From != m.To {
				require.Contains(t, moves, m, "seed %d", seed)
			}
		}
	}
}

func snapshotOf(t *testing.T, o oneFlag) *evaluator.Snapshot {
	compiled, err := evaluator.Compile(o.f)
	require.NoError(t, err)
	return evaluator.EmptySnapshot("").With(evaluator.Changes{Revision: 1, Flags: []*evaluator.Compiled{compiled}})
}

func TestMoves_FindsNoneIfARolloutContinuesASplit(t *testing.T) {
	serving := func(salt, label string) oneFlag {
		o := flagWith(t)
		o.f.Default = &evaluator.Serve{Label: label, Split: &evaluator.Split{Salt: salt,
			Ranges: []evaluator.Range{{Variant: "on", To: 1 << 30}, {Variant: "off", From: 1 << 30, To: 1 << 32}}}}
		return o
	}
	require.Empty(t, exposure.Moves(serving("a", ""), serving("a", "rollout/f-1"), "f"))
	require.Len(t, exposure.Moves(serving("a", ""), serving("b", "rollout/f-1"), "f"), 2)
}
