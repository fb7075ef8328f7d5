package program

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
)

func TestNewRootCommandFor_MatchesWholeTree(t *testing.T) {
	wholeApp := &command.App{}
	whole := newRootCommand(wholeApp)
	forEachCommand(whole, func(want *cobra.Command) {
		a, args := &command.App{}, strings.Fields(want.CommandPath())[1:]
		root := newRootCommandFor(a, args)
		got, _, err := root.Find(args)
		require.NoError(t, err)
		require.Equal(t, wholeApp, a, args)
		require.Equal(t, want.Use, got.Use)
		require.Equal(t, want.Aliases, got.Aliases)
		require.Equal(t, want.Flags().FlagUsages(), got.Flags().FlagUsages())
		needsWholeTree := want.HasSubCommands() || args[0] == "completion"
		require.Equal(t, needsWholeTree, len(root.Commands()) == len(whole.Commands()), args)
	})
}
