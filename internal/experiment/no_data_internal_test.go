package experiment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

func TestMissingEventText_NamesIgnoredClientTokens(t *testing.T) {
	var m model.MetricOutcomes
	m.Metric.Event = "purchase"
	require.NotContains(t, missingEventText(&m, ""), "client token")
	m.Metric.From = rolloutrule.FromServers
	require.Contains(t, missingEventText(&m, ""), "client token")
}
