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

func TestDecodeFlag_ConvertsPercentagesToWeights(t *testing.T) {
	flag, sources, err := shortform.DecodeFlag([]byte(`{"key":"a","type":"boolean","default":{"split":{"on":"12.5%","off":"87.5 %"}}}`))
	require.NoError(t, err)
	want := []evaluator.Weight{{Variant: "on", Weight: 12_500}, {Variant: "off", Weight: 87_500}}
	require.ElementsMatch(t, want, flag.Default.Split.Weights)
	first := flag.Default.Split.Weights[0].Variant
	require.Equal(t, "/default/split/"+first, sources.Resolve("/default/split/weights/0/weight"))
}
