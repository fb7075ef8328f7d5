package effect

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

func TestCondition_WordsEveryClause(t *testing.T) {
	data, err := os.ReadFile("testdata/clauses.json")
	require.NoError(t, err)
	var cases []struct {
		Clause evaluator.Clause
		Text   string
	}
	require.NoError(t, json.Unmarshal(data, &cases))
	tested := map[string]bool{}
	for _, c := range cases {
		assert.Equal(t, c.Text, Condition(c.Clause, 3))
		tested[c.Clause.Operator] = true
	}
	for operator := range operatorVerbs {
		assert.True(t, tested[operator], "add a case for %s to testdata/clauses.json", operator)
	}
}
