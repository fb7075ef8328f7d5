package demo

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWrapWords_WrapsLongLines_Long(t *testing.T) {
	for text, want := range map[string][]string{
		"":                             nil,
		"15:04:05.000  canary a: step": {"15:04:05.000  canary a: step"},
		"15:04:05.000  canary a: rolled_back at 0 %: too many": {"15:04:05.000  canary a:",
			"              rolled_back at", "              0 %: too many"},
	} {
		require.Equal(t, want, wrapWords(text, 30))
	}
}

func TestBoard_DropsOldestEventsToFitTerminal_Long(t *testing.T) {
	b := &board{pinned: []string{"1 first", "", "3 second"}, events: []string{"2 old", "4 new"}}
	require.Equal(t, []string{"1 first", "2 old", "3 second", "4 new"}, b.statusLines(4))
	require.Equal(t, []string{"1 first", "3 second", "4 new"}, b.statusLines(3))
	require.Equal(t, []string{"1 first"}, b.statusLines(1))
	require.Empty(t, b.statusLines(-1))
}
