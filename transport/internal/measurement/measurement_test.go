package measurement_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/measurement"
)

func TestEncodeResult_HasTheNumberThatTheConditionReads(t *testing.T) {
	for _, c := range []struct {
		stored, condition string
		want              *hoistv1.MetricResult
	}{
		{"0", "result > 1", &hoistv1.MetricResult{Number: new(0.0)}},
		{"[0.1 0.7]", "result[1] > 1", &hoistv1.MetricResult{Number: new(0.7)}},
		{`{"rate":"0.2"}`, "asFloat(result.rate) > 1", &hoistv1.MetricResult{Number: new(0.2)}},
		{"[0.1 0.7]", "any(result, # > 1)", &hoistv1.MetricResult{Text: "[0.1 0.7]"}},
		{`"down"`, `result == "down"`, &hoistv1.MetricResult{Text: `"down"`}},
		{"[NaN NaN]", "result[0] > 1", nil},
		{"", "result > 1", nil},
	} {
		got := measurement.EncodeResult(&model.Metric{FailureCondition: c.condition}, c.stored)
		require.True(t, proto.Equal(c.want, got), "%s: %v", c.stored, got)
	}
}
