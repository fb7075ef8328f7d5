package evaluator_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

func TestFlagCheck_RejectsInvalidClauseOptions(t *testing.T) {
	const exists, group = `{"attribute":"a","operator":"exists"}`, `{"operator":"any","clauses":[`
	for _, c := range [][2]string{
		{`{"operator":"any"}`, "/clauses"},
		{group + exists + `,{"attribute":"a","operator":"gt","values":["x"]}]}`, "/clauses/1/values/0"},
		{strings.Repeat(group, 9) + exists + strings.Repeat(`]}`, 9), strings.Repeat("/clauses/0", 8) + "/clauses"},
		{group + strings.Repeat(exists+",", 1024) + exists + `]}`, "/clauses"},
		{`{"attribute":"a","operator":"some","clauses":[` + group + `{"operator":"segment","values":["s"]}]}]}`,
			"/clauses/0/clauses/0/attribute"},
		{`{"attribute":"a","operator":"modulo","values":[0,0]}`, "/values"},
		{`{"attribute":"a","operator":"type","values":[""]}`, "/values/0"},
		{`{"attribute":"a","operator":"in","values":["x"],"as":"size"}`, "/values/0"},
		{`{"attribute":"a","operator":"in","values":["x"],"as":"text"}`, "/as"},
		{`{"attribute":"a","operator":"in","values":[1],"as":"number","coerce":true}`, "/as"},
		{`{"attribute":"a","operator":"share","values":["1%"],"salt":"s","hash":"goff/0"}`, "/hash"},
		{`{"attribute":"a","operator":"share","values":["1%"],"salt":"s","hash":"flagsmith/5"}`, "/hash"},
	} {
		f, err := evaluator.DecodeFlag([]byte(flagServingOnIfClauses("f", c[0])))
		require.NoError(t, err)
		problems := f.Check()
		require.Len(t, problems, 1, c[0])
		require.Equal(t, "/rules/0/if/0"+c[1], problems[0].Field)
	}
}

func TestSchemaVersion_IsNewerForDialects(t *testing.T) {
	for _, name := range []string{"dialects", "profiles"} {
		_, snapshot := readCases(t, "testdata/cases/"+name+".json")
		for _, f := range snapshot.Flags() {
			require.Equal(t, 3, f.SchemaVersion(), f.Key())
		}
	}
	require.Equal(t, 3, (&evaluator.Flag{Default: &evaluator.Serve{Split: &evaluator.Split{Hash: evaluator.HashGOFF}}}).SchemaVersion())
}

func TestNestedClauses_AppearInExplainAndReferences(t *testing.T) {
	_, snapshot := readCases(t, "testdata/cases/dialects.json")
	context := parseContext(t, `{"a":3}`)
	between := *(*snapshot.Explain("any", context).Steps[0].Clauses[0].Clauses)[1].Clauses
	require.Equal(t, evaluator.ClauseStep{Index: 1, Attribute: "a", Operator: "lt", Asked: "[3]", Seen: "3", State: "no-match"}, between[1])
	size := snapshot.Explain("size", context).Steps[0]
	require.Equal(t, "as size", size.Clauses[0].Dialect)
	require.Contains(t, size.Why, "3 cannot be read as size")
	f, _, _ := snapshot.Flag("any")
	require.Equal(t, []evaluator.SegmentReference{{Segment: "s", Times: 1}}, f.References().Segments)
}
