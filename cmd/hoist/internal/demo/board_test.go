package demo

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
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

// The end of the demo cancels the queries of a frame, which would then show every server as down.
func TestBoard_DrawsNothingAfterCancellation_Long(t *testing.T) {
	var screen strings.Builder
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	newBoard(&command.App{Stdout: &screen}, &demonstration{}).draw(ctx)
	require.Empty(t, screen.String())
}
