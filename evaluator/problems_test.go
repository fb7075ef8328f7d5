package evaluator_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/message"
)

// The message gives percentages and a remedy, while the stored wording stays unchanged.
func TestFlagCheck_ExplainsWrongWeightSum(t *testing.T) {
	for weights, text := range map[string]string{
		`[{"variant":"on","weight":50000}]`:                                   "the weights add up to 50 %, not 100 %; add 50 % (weight 50000) to one of them",
		`[{"variant":"on","weight":100000},{"variant":"off","weight":33333}]`: "the weights add up to 133.333 %, not 100 %; subtract 33.333 % (weight 33333) from one of them",
	} {
		f, err := evaluator.DecodeFlag([]byte(flagFWithSplit(`"weights":` + weights)))
		require.NoError(t, err)
		problems := f.Check()
		require.Len(t, problems, 1)
		require.Contains(t, message.Recall(&problems[0], problems[0].Message).Stored, "the weights sum to")
		require.Equal(t, text, problems[0].Text())
	}
	require.Equal(t, "another message", evaluator.Problem{Message: "another message"}.Text())
}

func TestFlagCheck_SuggestsRemedyForCostlyPattern(t *testing.T) {
	f, err := evaluator.DecodeFlag([]byte(flagFServingOnIf(`{"attribute":"a","operator":"matches","values":["^.{1,200}$"]}`)))
	require.NoError(t, err)
	problems := f.CheckCompilable(evaluator.FirstSchemaVersion)
	require.Len(t, problems, 1)
	require.Contains(t, problems[0].Message, "use + or * instead of a large count")
	require.Equal(t, "the pattern is too complex; at most 256 instructions", message.Recall(&problems[0], problems[0].Message).Stored)
}
