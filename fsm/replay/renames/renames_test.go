package renames

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

func TestVariants_PrefersVariantsInSplits(t *testing.T) {
	flag := func(served string, keys ...string) *evaluator.Flag {
		f := &evaluator.Flag{Default: &evaluator.Serve{Split: &evaluator.Split{Weights: []evaluator.Weight{{Variant: served, Weight: 1}}}}}
		for _, key := range keys {
			f.Variants = append(f.Variants, evaluator.Variant{Key: key}) // all have the same value
		}
		return f
	}
	require.Equal(t, map[string]string{"old": "new"}, Variants(flag("old", "unused", "old"), flag("new", "new")))
	require.Equal(t, map[string]string{"old": "new"}, Variants(flag("old", "old"), flag("new", "unused", "new")))
	require.Equal(t, map[string]string{"a": "y", "b": "z"}, Variants(flag("kept", "kept", "a", "b"), flag("kept", "kept", "y", "z")))
}
