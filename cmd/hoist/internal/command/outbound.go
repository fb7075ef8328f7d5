package command

import (
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

// WithOutboundCA adds --outbound-ca-file to a command that connects to other systems. Call it after RunE is set. peers names those
// systems in the help.
func WithOutboundCA(c *cobra.Command, peers string) *cobra.Command {
	path := c.Flags().String("outbound-ca-file", "", "PEM file with private CAs to trust, in addition to the system's, for "+peers)
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := outbound.SetCAFile(*path); err != nil {
			return OutboundCAError("--outbound-ca-file", err)
		}
		return run(cmd, args)
	}
	return c
}

// OutboundCAError adds the setting's name and the remedy to an error from loading the outbound CA file.
func OutboundCAError(setting string, err error) error {
	return failure.New("a readable PEM file with one or more CA certificates", "%s: %v", setting, err)
}
