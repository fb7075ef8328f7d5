package doctest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStep_MatchesOnlyDocumentedOutput(t *testing.T) {
	steps := Parse(
		"```console\n# needs: a proxy\n$ skipped\n```\n```console\n$ one \\\n  two\nflag a  killed at revision 4\n...\nend\n$ diff; echo \"exit code $?\"\nhoist: differs\nexit code 8\n```\n",
	)
	require.Len(t, steps, 2)
	require.Equal(t, "one \\\n  two", steps[0].Command)
	require.True(t, steps[0].Matches("0", "flag a killed at revision 17\nmore\nend\n"))
	require.False(t, steps[0].Matches("0", "flag b killed at revision 4\nend\n"))
	require.False(t, steps[0].Matches("0", "flag a killed at revision 4\nend\nmore\n"))
	require.False(t, steps[0].Matches("1", "flag a killed at revision 4\nend\n"))
	require.True(t, Step{Output: `{"a":1,"b":2,...}`}.Matches("0", `{"a":1, "b":2, "c":3}`))
	require.True(t, steps[1].Matches("0", "hoist: differs\nexit code 8\n"))
	require.False(t, steps[1].Matches("0", "hoist: differs\nexit code 1\n"))
}

func TestParse_GivesTheLineOfEachStep(t *testing.T) {
	var lines []int
	for _, step := range Parse("# Title\n<!-- setup: a -->\n```yaml\n# plan.yaml\nb\n```\n```console\n$ c \\\n  d\noutput\n$ e\n```\n") {
		lines = append(lines, step.Line)
	}
	require.Equal(t, []int{2, 3, 8, 11}, lines)
}
