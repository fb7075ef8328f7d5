package program

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestNextCommand_NamesEnvironmentOnlyWhereItIsNeeded(t *testing.T) {
	for suggested, want := range map[string]string{
		"hoist flag unkill pay":                 "hoist flag unkill pay -e qa",
		"hoist flag schedule resume 0192 -e qa": "hoist flag schedule resume 0192 -e qa",
		"hoist cluster finalize":                "hoist cluster finalize",
	} {
		info := &hoistv1.ErrorInfo{Detail: &hoistv1.Problem{Command: suggested, Environment: "qa"}}
		require.Equal(t, want, strings.TrimSpace(nextCommand(&command.App{}, &cobra.Command{}, nil, info, false)))
	}
}
