package rolloutcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/internal/format/reasons"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestReadMetric_TicksOnlyCheckedValues(t *testing.T) {
	for detail, want := range map[string]output.Cell{
		"": output.Passed, reasons.NotChecked: output.Pending, reasons.WithoutData: output.Pending, reasons.PathIgnored: output.Attention,
	} {
		got := readMetric(&hoistv1.RolloutMetric{Measurements: []*hoistv1.RolloutMeasurement{{Verdict: "Successful", Detail: detail}}})
		require.Equal(t, []any{want, detail}, []any{got.symbol, got.detail})
	}
}
