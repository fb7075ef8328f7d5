package coverage_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// generator makes the flags f and p and the segment s, which f can use.
type generator struct{ *rand.Rand }

func pick[T any](g generator, options ...T) T { return options[g.IntN(len(options))] }

func (g generator) clause(hasReferences bool) string {
	list := []string{
		in("plan", pick(g, "staff", "pro")),
		in("plan", "staff", "pro"),
		in("targetingKey", pick(g, "c0", "c1"), "c2"),
		`{"attribute":"targetingKey","operator":"share","salt":"x","values":["` + pick(g, "30%", "20-70.5%") + `"]}`,
		`{"attribute":"plan","operator":"exists"}`,
		`{"operator":"any","clauses":[` + in("plan", "pro") + "," + in("targetingKey", "c3") + `]}`,
	}
	if hasReferences {
		list = append(list, inSegment("s"), inSegment("s"), `{"attribute":"p","operator":"prerequisite","values":["on"]}`)
	}
	return pick(g, `{`, `{`, `{`, `{"negate":true,`, `{"ifMissing":true,`) + pick(g, list...)[1:]
}

func (g generator) write(item string) fsm.Command {
	if item == "s" {
		put := segment("s", customers(g.IntN(4))...)
		if g.IntN(2) == 0 {
			put.Segment.Exclude = []string{"c5"}
			put.Segment.Rules = []evaluator.SegmentRule{{If: flag("x", true, "on", rule("r", "on", g.clause(false))).Flag.Rules[0].If}}
		}
		return put
	}
	var rules []string
	for i := range g.IntN(3) {
		rules = append(rules, rule(fmt.Sprint("r", i), pick(g, "on", "off", "50"), g.clause(item == "f")))
	}
	put := flag(item, g.IntN(5) > 0, pick(g, "on", "off", "25", "50"), rules...)
	if item == "f" && g.IntN(2) == 0 {
		return requiring("p", put)
	}
	return put
}

// results returns what each sampled user gets from each flag, without and with a request.
func results(t *testing.T, n *node, id string) (before, after []string) {
	preview, err := fsm.PreviewChange(n.store.State(), n.env(), id)
	require.NoError(t, err)
	for _, key := range customers(40, "") {
		for _, plan := range []string{`null`, `"staff"`, `"pro"`, `"free"`, `["staff","pro"]`} {
			var user evaluator.Context
			require.NoError(t, evaluator.ParseContext(fmt.Appendf(nil, `{"targetingKey":%q,"plan":%s}`, key, plan), &user))
			for _, f := range []string{"f", "p"} {
				describe := func(s *evaluator.Snapshot) string {
					return fmt.Sprint(f, " ", key, " ", plan, ": ", s.Evaluate(f, &user).Variant)
				}
				before, after = append(before, describe(n.env().Snapshot())), append(after, describe(preview))
			}
		}
	}
	return before, after
}

// onlyMovesUsersOff reports whether two lists of results differ, and only by users who get the off variant in the second.
func onlyMovesUsersOff(before, after []string) bool {
	for i := range after {
		if before[i] != after[i] && !strings.HasSuffix(after[i], ": off") {
			return false
		}
	}
	return !slices.Equal(before, after)
}

func TestUncovered_MissesNoUser(t *testing.T) {
	kept, lost := 0, 0
	for _, seed := range proptest.Seeds(t, 300) {
		g, n := generator{rand.New(rand.NewPCG(seed, 1))}, newNode(t)
		items := []string{"s", "p", "f"}
		isValid := true
		for _, item := range items {
			isValid = isValid && n.propose(author, g.write(item)) == nil
		}
		g.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
		request := g.write(items[0])
		if !isValid || fsm.Check(request) != nil {
			continue
		}
		id := n.approved(time.Time{}, request)
		require.Empty(t, n.effect(id).Uncovered(), "seed %d", seed)
		require.NotEmpty(t, n.request(id).Shown.Approved[0].Rows, "seed %d", seed)
		stored, shown := results(t, n, id)
		wasReduction := onlyMovesUsersOff(stored, shown)
		if n.propose(author, g.write(items[1])) != nil {
			continue
		}
		if n.effect(id).Uncovered() != "" {
			lost++
			continue
		}
		before, after := results(t, n, id)
		if wasReduction && onlyMovesUsersOff(before, after) {
			continue // the approval of a reduction covers further users
		}
		changes := 0
		for i := range after {
			if before[i] != after[i] {
				changes++
				require.Equal(t, shown[i], after[i], "seed %d", seed)
			}
		}
		kept += min(changes, 1)
	}
	if proptest.UsesDefaultSeed() {
		require.Greater(t, min(kept, lost), 20, "%d kept, %d lost", kept, lost)
	}
}
