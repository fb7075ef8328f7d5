package rolloutcmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// Released servers parse durations with time.ParseDuration.
func TestReadPlan_SendsDurationsInGoSyntax(t *testing.T) {
	document, _, err := readPlan(&cobra.Command{},
		hoisttest.WriteBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 2d}]\nprogressDeadline: 1w\nanalysis: none\n"),
	)
	require.NoError(t, err)
	require.Contains(t, document, `"hold":"48h0m0s"`)
	require.Contains(t, document, `"progressDeadline":"168h0m0s"`)
}

func TestReadPlan_FromStandardInput(t *testing.T) {
	cmd := &cobra.Command{}
	plan := "{kind: RolloutPlan, name: piped, flag: f, target: {variant: a}, steps: [{setWeight: 10}, {hold: 1m}], analysis: none}"
	cmd.SetIn(strings.NewReader(plan))
	document, _, err := readPlan(cmd, "-")
	require.NoError(t, err)
	require.Contains(t, document, `"name":"piped"`)
}
