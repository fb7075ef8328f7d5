package shortform_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/shortform"
)

// The long form of a variant is one level deeper than the short form, so it can exceed the JSON library's limit of 10,000 levels.
func TestDecodeFlag_RejectsValueAtNestingLimit(t *testing.T) {
	const depth = 10_000 - 2
	_, _, err := shortform.DecodeFlag(
		[]byte(`{"key":"a","type":"object","variants":{"a":` + strings.Repeat("[", depth) + strings.Repeat("]", depth) + `}}`))
	var problems evaluator.Problems
	require.ErrorAs(t, err, &problems)
	require.Equal(t, "/variants/a", problems[0].Field)
}
