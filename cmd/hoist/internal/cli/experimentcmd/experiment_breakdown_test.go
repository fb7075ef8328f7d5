package experimentcmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestWriteBreakdown_LabelsGroupsAndEscapesFormulas(t *testing.T) {
	arms := []*hoistv1.ExperimentMeasured{{Variant: "red", People: 7, Value: 0.5}}
	x := &hoistv1.Experiment{
		Key: "x", Results: &hoistv1.ExperimentResults{Metrics: []*hoistv1.ExperimentMetric{{Metric: &hoistv1.Metric{Key: "m"},
			Breakdown: []*hoistv1.ExperimentBreakdown{
				{Attribute: "a", Value: "=1+1", Arms: arms},
				{Attribute: "a", Value: "-1", Arms: arms},
				{Attribute: "a", Other: true, Arms: arms},
				{Attribute: "a", Arms: arms},
			}}}},
	}
	var out strings.Builder
	require.NoError(t, writeBreakdown(&out, x))
	const rest = ",red,7,0.5,,,,,,,exploratory,\n"
	_, lines, _ := strings.Cut(out.String(), "\n")
	require.Equal(t, "x,m,a,value,'=1+1"+rest+"x,m,a,value,-1"+rest+"x,m,a,other,"+rest+"x,m,a,missing,"+rest, lines)
}
