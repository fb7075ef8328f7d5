package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func flagServingOffToSegments(key string, segments ...string) string {
	values := ""
	for i, s := range segments {
		if i > 0 {
			values += ","
		}
		values += fmt.Sprintf("%q", s)
	}
	return flagServingOn(key, `,"rules":[{"id":"r","if":[{"operator":"segment","values":[`+values+`]}],"then":{"variant":"off"}}]`)
}

func segmentJSON(key string, inner ...string) string {
	if len(inner) == 0 {
		return fmt.Sprintf(`{"key":%q,"include":["user-1"]}`, key)
	}
	return fmt.Sprintf(`{"key":%q,"rules":[{"if":[{"operator":"segment","values":[%q]}]}]}`, key, inner[0])
}

func TestReferences_DanglingIsRejectedWithPointer(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("payments", ""))
	for definition, field := range map[string]string{
		flagWithPrerequisites("checkout", "payments", "nothing"):                                  "/prerequisites/1/flag",
		flagServingOffToSegments("checkout", "beta"):                                              "/rules/0/if/0/values/0",
		flagServingOn("checkout", `,"prerequisites":[{"flag":"payments","variants":["purple"]}]`): "/prerequisites/0/flag",
		flagServingOn("checkout",
			`,"rules":[{"id":"r","if":[{"operator":"prerequisite","attribute":"nothing","values":["on"]}],"then":{"variant":"off"}}]`): "/rules/0/if/0/attribute",
	} {
		e := n.requireRejected(model.KindInvalid, putFlagCommand(t, definition))
		require.Equal(t, field, e.Problems[0].Field)
		require.NotEmpty(t, e.Problems[0].Message)
	}
	n.requireRejected(model.KindInvalid, putSegmentCommand(t, segmentJSON("outer", "beta")))
}

func TestReferences_CycleIsRejectedWithPath(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("c", ""), flagWithPrerequisites("b", "c"), flagWithPrerequisites("a", "b"))
	e := n.requireRejected(model.KindInvalid, putFlagCommand(t, flagWithPrerequisites("c", "a")))
	require.Contains(t, e.Detail, "flag/c -> flag/a -> flag/b -> flag/c")
	n.requireRejected(model.KindInvalid, putFlagCommand(t, flagWithPrerequisites("c", "c")))
	n.requireRejected(model.KindInvalid, fsm.Batch{
		Scope:    dev,
		Commands: []fsm.Command{putFlagCommand(t, flagWithPrerequisites("x", "y")), putFlagCommand(t, flagWithPrerequisites("y", "x"))},
	})
	n.mustApply(putSegmentCommand(t, segmentJSON("inner")))
	n.mustApply(putSegmentCommand(t, segmentJSON("outer", "inner")))
	n.requireRejected(model.KindInvalid, putSegmentCommand(t, segmentJSON("inner", "outer")))
}

func TestReferences_DiamondIsAllowed(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("d", ""), flagWithPrerequisites("b", "d"),
		flagWithPrerequisites("c", "d"), flagWithPrerequisites("a", "b", "c"))
	require.Equal(t, []string{"flag/b", "flag/c"}, n.devEnv().Referrers(model.ObjectFlag, "d"))
}

func TestReferences_DepthIsLimited(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f0", ""))
	for i := 1; i <= 8; i++ {
		n.putFlags(flagWithPrerequisites(fmt.Sprintf("f%d", i), fmt.Sprintf("f%d", i-1)))
	}
	e := n.requireRejected(model.KindInvalid, putFlagCommand(t, flagWithPrerequisites("f9", "f8")))
	require.Equal(t, "reference.depth", e.Problems[0].Code)
	n.putFlags(flagServingOn("below", ""))
	n.requireRejected(model.KindInvalid, putFlagCommand(t, flagWithPrerequisites("f0", "below"))) // its referrers would be too deep

	n.mustApply(putSegmentCommand(t, segmentJSON("s0")))
	for i := 1; i <= 4; i++ {
		n.mustApply(putSegmentCommand(t, segmentJSON(fmt.Sprintf("s%d", i), fmt.Sprintf("s%d", i-1))))
	}
	n.requireRejected(model.KindInvalid, putSegmentCommand(t, segmentJSON("s5", "s4")))
}

func TestReferences_BlockRemovalOfTarget(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("payments", ""), flagWithPrerequisites("checkout", "payments"))
	n.mustApply(putSegmentCommand(t, segmentJSON("beta")))
	n.putFlags(flagServingOffToSegments("cart", "beta"))
	for _, c := range []fsm.Command{
		fsm.DeleteFlag{Scope: dev, Key: "payments"},
		fsm.SetArchived{Scope: dev, Key: "payments", Archived: true},
		fsm.DeleteSegment{Scope: dev, Key: "beta"},
		putFlagCommand(t,
			`{"key":"payments","type":"boolean","variants":[{"key":"yes","value":true},{"key":"off","value":false}],"default":{"variant":"yes"}}`),
	} {
		e := n.requireRejected(model.KindConflict, c)
		require.Contains(t, e.Detail, "flag/c")
	}
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "checkout"})
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "payments"})
	n.mustApply(fsm.Batch{
		Scope: dev, Commands: []fsm.Command{fsm.DeleteSegment{Scope: dev, Key: "beta"}, fsm.DeleteFlag{Scope: dev, Key: "cart"}},
	})
	require.Empty(t, n.devEnv().Referrers(model.ObjectSegment, "beta"))
}

func TestReferences_RejectArchivedPrerequisite(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("payments", `,"archived":true`))
	e := n.requireRejected(model.KindInvalid, putFlagCommand(t, flagWithPrerequisites("checkout", "payments")))
	require.Equal(t, "reference.flag.archived", e.Problems[0].Code)
}

// A lattice is acyclic and shallow, but an evaluation would visit its bottom layer once per path.
func TestReferences_VisitsAreLimited(t *testing.T) {
	n := newNode(t)
	layer := func(level int) (keys []string) {
		for i := range 4 {
			keys = append(keys, fmt.Sprintf("l%d-%d", level, i))
		}
		return keys
	}
	for _, key := range layer(0) {
		n.putFlags(flagServingOn(key, ""))
	}
	for level := 1; level <= 5; level++ {
		for _, key := range layer(level) {
			n.putFlags(flagWithPrerequisites(key, layer(level-1)...))
		}
	}
	n.putFlags(flagWithPrerequisites("top", layer(5)...)) // 5,460 visits
	e := n.requireRejected(model.KindInvalid, putFlagCommand(t, flagWithPrerequisites("higher", append(layer(5), "top")...)))
	require.Equal(t, "reference.visits", e.Problems[0].Code)
	require.Contains(t, e.Detail, "flag/higher")

	var leaves []string
	for i := range 10 {
		leaves = append(leaves, fmt.Sprintf("leaf-%d", i))
		n.putFlags(flagServingOn(leaves[i], ""))
	}
	n.putFlags(flagWithPrerequisites("twig", leaves...))
	// 1,024 paths lead there from the top
	e = n.requireRejected(model.KindInvalid, putFlagCommand(t, flagWithPrerequisites("l0-0", "twig")))
	require.Equal(t, "reference.visits", e.Problems[0].Code)
	require.Contains(t, e.Detail, "flag/top", "what is above would look too often")
}

func TestReferences_PointIntoNestedClausesAndSegments(t *testing.T) {
	n := newNode(t)
	const clauses = `[{"operator":"any","clauses":[{"attribute":"plan","operator":"in","values":["pro"]},
		{"operator":"segment","values":["missing"]}]}]`
	for _, c := range []fsm.Command{
		putFlagCommand(t, flagServingOn("f", `,"rules":[{"id":"r","if":`+clauses+`,"then":{"variant":"off"}}]`)),
		putSegmentCommand(t, `{"key":"s","rules":[{"if":`+clauses+`}]}`),
	} {
		require.Equal(t, "/rules/0/if/0/clauses/1/values/0", n.requireRejected(model.KindInvalid, c).Problems[0].Field)
	}
}

func TestReferences_RejectionNamesFiveReferrers(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("base", ""))
	for _, key := range []string{"a", "b", "c", "d", "e"} {
		n.putFlags(flagWithPrerequisites(key, "base"))
	}
	remove := fsm.DeleteFlag{Scope: dev, Key: "base"}
	require.Contains(t, n.requireRejected(model.KindConflict, remove).Detail, "flag/a, flag/b, flag/c, flag/d, flag/e refer to it")
	n.putFlags(flagWithPrerequisites("f", "base"))
	require.Contains(t, n.requireRejected(model.KindConflict, remove).Detail, "flag/e and 1 more refer to it")
}

func TestReferences_OfAnArchivedFlagAreCheckedWhenItIsUnarchived(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("old", `,"archived":true,"prerequisites":[{"flag":"missing","variants":["on"]}]`))
	e := n.requireRejected(model.KindInvalid, fsm.SetArchived{Scope: dev, Key: "old"})
	require.Equal(t, "reference.flag.missing", e.Problems[0].Code)
}

func TestReferences_DeeperSegmentCountsForItsReferrers(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, segmentJSON("below")))
	n.mustApply(putSegmentCommand(t, segmentJSON("s0")))
	for i := 1; i <= 4; i++ {
		n.mustApply(putSegmentCommand(t, segmentJSON(fmt.Sprint("s", i), fmt.Sprint("s", i-1))))
	}
	require.Equal(t, "reference.depth",
		n.requireRejected(model.KindInvalid, putSegmentCommand(t, segmentJSON("s0", "below"))).Problems[0].Code)
}

func TestReferences_RejectedBatchNamesTheFlagAtFault(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("first", ""), flagServingOn("second", ""), flagWithPrerequisites("top", "first", "second"))
	renamed := func(key, variant string) fsm.Command {
		return putFlagCommand(t,
			strings.NewReplacer(`"key":"`+variant+`"`, `"key":"new"`, `:"`+variant+`"`, `:"new"`).Replace(flagServingOn(key, "")))
	}
	e := n.requireRejected(model.KindConflict, devBatch(renamed("first", "off"), renamed("second", "on")))
	require.Contains(t, e.Target, "second", "no flag needs the variant that first loses")

	needsPurple := putFlagCommand(t, flagServingOn("other", `,"prerequisites":[{"flag":"first","variants":["purple"]}]`))
	e = n.requireRejected(model.KindInvalid, devBatch(editDescriptionCommand(t, "first", "edited"), needsPurple))
	require.Contains(t, e.Target, "other", "first loses no variant")

	e = n.requireRejected(model.KindConflict, devBatch(fsm.SetEnabled{Scope: dev, Key: "top"}, fsm.DeleteFlag{Scope: dev, Key: "first"}))
	require.Contains(t, e.Target, "first", "top keeps its references")
}
