package program

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/replay/duration"
)

func TestOptions_DurationsAcceptDaysAndWeeks(t *testing.T) {
	checked := 0
	forEachCommand(Commands(), func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			name := c.CommandPath() + " --" + f.Name
			if f.Value.Type() == "duration" {
				checked++
				assert.NoError(t, f.Value.Set("1w2d"), name)
				assert.Equal(t, "216h", f.Value.String(), name)
				return
			}
			// A string option would reach an older server as typed. Server settings are strings, but are parsed locally.
			if _, err := duration.Parse(f.DefValue); err == nil && f.DefValue != "0" && c.Flags().Lookup("config") == nil {
				t.Errorf("%s has a duration as its default: use input.DurationFlag", name)
			}
		})
	})
	require.Greater(t, checked, 50)
}
