package trace_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/trace"
)

func TestEvaluations_SpanNamesRolloutOrExperiment(t *testing.T) {
	for label, want := range map[string]string{
		"rollout/checkout-42":                "hoist.rollout.id=checkout-42",
		"experiment/rollout/checkout-42":     "hoist.rollout.id=checkout-42",
		"experiment/rollout/checkout-42/2/1": "hoist.rollout.id=checkout-42",
		"experiment/colour":                  "hoist.experiment.id=colour",
		"experiment/rollout":                 "hoist.experiment.id=rollout",
		"kill":                               "",
	} {
		spans := tracetest.NewSpanRecorder()
		otel.SetTracerProvider(sdk.NewTracerProvider(sdk.WithSpanProcessor(spans)))
		trace.NewEvaluations(1).Done(http.Header{}, model.Scope{}, "checkout", 7, &evaluator.Result{Variant: "on", Label: label})
		got := ""
		for _, a := range spans.Ended()[0].Attributes() {
			if strings.HasPrefix(string(a.Key), "hoist.") {
				got += string(a.Key) + "=" + a.Value.AsString()
			}
		}
		require.Equal(t, want, got, label)
	}
}
