package lint_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/lint"
)

// The conditions that "hoist flag rule add" can express are tested with its parser.
func TestSegment_ReportsMistakesOfFiles(t *testing.T) {
	for clause, want := range map[string]string{
		`"attribute":"targetingKey","operator":"in","values":["acme",12345]`:                "/values/1 lint.value",
		`"attribute":"targetingKey","operator":"in","values":[true]`:                        "/values/0 lint.value",
		`"attribute":"targetingKey","operator":"in","values":[12345],"coerce":true`:         "",
		`"attribute":"targetingKey","operator":"gt","values":[100]`:                         "/operator lint.never",
		`"attribute":"targetingKey","operator":"gt","values":[100],"as":"number"`:           "",
		`"attribute":"seats","operator":"in","values":[12345]`:                              "",
		`"attribute":"total","operator":"gt","values":[1,0]`:                                "/values lint.value",
		`"attribute":"beta","operator":"in","values":["True"]`:                              "/values/0 lint.value",
		`"attribute":"beta","operator":"in","values":["True",true]`:                         "",
		`"attribute":"plan","operator":"in","values":["pro,team"]`:                          "/values/0 lint.value",
		`"attribute":"country","operator":"in","values":["DE, AT"]`:                         "/values/0 lint.value",
		`"attribute":"name","operator":"in","values":["Smith, Jones","SAP SE"]`:             "",
		`"attribute":"email","operator":"matches","values":["\"@shop$\""]`:                  "/values/0 lint.value",
		`"attribute":"email","operator":"in","values":["**@shop.example"]`:                  "/values/0 lint.value",
		`"operator":"any","clauses":[{"attribute":"t","operator":"after","values":[2026]}]`: "/clauses/0/values/0 lint.value",
	} {
		segment, err := evaluator.DecodeSegment([]byte(`{"key":"s","rules":[{"if":[{` + clause + `}]}]}`))
		require.NoError(t, err, clause)
		require.Empty(t, segment.Check(), clause)
		found := lint.Segment(segment)
		if want == "" {
			require.Empty(t, found, clause)
			continue
		}
		require.Len(t, found, 1, clause)
		require.Equal(t, "/rules/0/if/0"+want, found[0].Field+" "+found[0].Code, clause)
	}
}
