package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

func flagWithRuleIDs(ids string) string {
	var rules []string
	for _, id := range strings.Fields(ids) {
		rules = append(rules, fmt.Sprintf(`{"id":%q,"if":[{"attribute":"a","operator":"exists"}],"then":{"variant":"off"}}`, id))
	}
	return flagServingOn("f", `,"rules":[`+strings.Join(rules, ",")+`]`)
}

func TestRemovals_NamesLostPartsOfWriteAndPreview(t *testing.T) {
	rules := func(ids string) fsm.Command { return putFlagCommand(t, flagWithRuleIDs(ids)) }
	segment := func(fields string) fsm.Command { return putSegmentCommand(t, `{"key":"s"`+fields+`}`) }
	const rule = `,"rules":[{"if":[{"attribute":"a","operator":"exists"}]}]`
	for name, c := range map[string]struct {
		old, write fsm.Command
		want       string
	}{
		"added rule": {rules("a"), rules("a b"), ""},
		"one rule":   {rules("a b"), rules("b"), "flag f loses rule a"},
		"five rules": {rules("a b c d e"), rules(""), "flag f loses rules a, b, c, d, e"},
		"six rules":  {rules("a b c d e f"), rules(""), "flag f loses rules a, b, c, d, e and 1 more"},
		"schema": {
			putConfigCWithValueAndMax(t, 10, 50), putFlagCommand(t, configCWithTypeAndValue("number", "10", "")),
			"flag c loses its schema, so its values are not validated",
		},
		"rule of a segment":  {segment(`,"include":["x"]` + rule), segment(`,"include":["x"]`), "segment s loses 1 of its 1 rule"},
		"included key":       {segment(`,"include":["x","y"]`), segment(`,"include":["x"]`), "segment s loses 1 of its 2 included keys"},
		"first included key": {segment(`,"include":["x","y"]`), segment(`,"include":["y"]`), "segment s loses 1 of its 2 included keys"},
		"edit of members":    {segment(`,"include":["x","y"]`), fsm.EditMembers{Scope: dev, Key: "s", Add: []string{"z"}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustValidateAndApply(c.old)
			before := n.devEnv()
			preview, err := n.store.State().AfterCommands(before, userActor("ann"), []fsm.Command{c.write})
			require.NoError(t, err)
			require.Equal(t, c.want, strings.Join(n.store.State().Removals(before, preview, n.index()+1), "\n"))
			revision := n.mustValidateAndApply(c.write)
			require.Equal(t, c.want, strings.Join(n.store.State().Removals(before, n.devEnv(), revision), "\n"))
		})
	}
}

func TestRemovals_DescribesOneWriteAmongSeveral(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagWithRuleIDs("a b c"))
	before := n.devEnv()
	for _, c := range []fsm.Command{
		putFlagCommand(t, flagWithRuleIDs("b c")), putFlagCommand(t, flagWithRuleIDs("c")), putSegmentCommand(t, segmentJSON("s")),
		fsm.DeleteFlag{Scope: dev, Key: "f"}, putFlagCommand(t, flagWithRuleIDs("")), putFlagCommand(t, flagWithRuleIDs("d")),
	} {
		n.mustApply(c)
	}
	var got []string
	for revision := before.Revision() + 1; revision <= n.index(); revision++ {
		got = append(got, strings.Join(n.store.State().Removals(before, n.devEnv(), revision), "\n"))
	}
	require.Equal(t, []string{"flag f loses rule a", "flag f loses rule b", "", "", "", ""}, got)
}

func TestRemovals_RecreatedSegmentLosesNothing(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, segmentJSON("s")))
	n.mustApply(fsm.DeleteSegment{Scope: dev, Key: "s"})
	before := n.devEnv()
	revision := n.mustApply(putSegmentCommand(t, `{"key":"s"}`)).Revision
	require.Empty(t, n.store.State().Removals(before, n.devEnv(), revision))
}

func TestRemovals_OmitKeysThatEditOfMembersNames(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, `{"key":"s","include":["x","y"]}`))
	before := n.devEnv()
	revision := n.mustApply(fsm.EditMembers{Scope: dev, Key: "s", Remove: []string{"x"}}).Revision
	require.Empty(t, n.store.State().Removals(before, n.devEnv(), revision))
}
