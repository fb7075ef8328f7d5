package rolloutcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// Released servers parse durations with time.ParseDuration.
func TestReadPlan_SendsDurationsInGoSyntax(t *testing.T) {
	document, _, err := readPlan(
		hoisttest.WriteBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 2d}]\nprogressDeadline: 1w\nanalysis: none\n"),
	)
	require.NoError(t, err)
	require.Contains(t, document, `"hold":"48h0m0s"`)
	require.Contains(t, document, `"progressDeadline":"168h0m0s"`)
}
