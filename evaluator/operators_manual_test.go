package evaluator_test

import (
	"cmp"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

// operatorTableRow matches one operator in the table of docs/reference/flag-format.md: its name, input type, values, an attribute that
// matches, and one that matches only with coerce.
var operatorTableRow = regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\| .* \\| (?:`(.+)`|–) \\| (?:`(.+)`|–) \\| (?:`(.+)`|–) \\|$")

func TestOperators_ManualExamplesMatch(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/flag-format.md")
	require.NoError(t, err)
	holds := func(operator, values, attribute, more string) bool {
		if operator == evaluator.OpShare {
			more += `,"salt":"early-adopters"`
		}
		clause := `{"attribute":"a","operator":"` + operator + `","values":` + cmp.Or(values, "[]") + more + `}`
		return snapshotAtRevision7(t, flagServingOnIfClauses("f", clause)).Evaluate("f", parseContext(t, `{"a":`+attribute+`}`)).
			Variant == "on"
	}
	var named []string
	for _, cells := range operatorTableRow.FindAllStringSubmatch(string(page), -1) {
		operator, values, plain, coerced := cells[1], cells[2], cells[3], cells[4]
		named = append(named, operator)
		if plain != "" {
			require.True(t, holds(operator, values, plain, ""), "%s %s holds for %s", operator, values, plain)
		}
		if coerced != "" {
			require.False(t, holds(operator, values, coerced, ""), "%s %s does not hold for %s", operator, values, coerced)
			require.True(t, holds(operator, values, coerced, `,"coerce":true`),
				"with coerce, %s %s holds for %s", operator, values, coerced)
		}
	}
	require.Equal(t, evaluator.Operators(), named)
}
