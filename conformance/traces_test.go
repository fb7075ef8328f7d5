// The Collector takes long to compile, so only `make conformance` sets this tag.
//go:build collector

package conformance

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/consumer/consumertest"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/receiver/receivertest"
)

// startCollector is the OpenTelemetry Collector's receiver, which accepts traces over HTTP and gRPC.
func startCollector(t *testing.T) (sink *consumertest.TracesSink, http, grpc string) {
	t.Helper()
	at := freeAddresses(t, 2)
	factory := otlpreceiver.NewFactory()
	config := factory.CreateDefaultConfig().(*otlpreceiver.Config)
	overHTTP, overGRPC := config.Protocols.HTTP.GetOrInsertDefault(), config.Protocols.GRPC.GetOrInsertDefault()
	overHTTP.ServerConfig.NetAddr.Endpoint, overGRPC.NetAddr.Endpoint = at[0], at[1]
	sink = new(consumertest.TracesSink)
	receiver, err := factory.CreateTraces(t.Context(), receivertest.NewNopSettings(factory.Type()), config, sink)
	require.NoError(t, err)
	require.NoError(t, receiver.Start(t.Context(), componenttest.NewNopHost()))
	t.Cleanup(func() { require.NoError(t, receiver.Shutdown(context.Background())) })
	return sink, at[0], at[1]
}

// spansByName returns the received spans by name.
func spansByName(sink *consumertest.TracesSink) map[string]ptrace.Span {
	found := map[string]ptrace.Span{}
	for _, traces := range sink.AllTraces() {
		for _, resource := range traces.ResourceSpans().All() {
			for _, scope := range resource.ScopeSpans().All() {
				for _, span := range scope.Spans().All() {
					found[span.Name()] = span
				}
			}
		}
	}
	return found
}

func TestTraces_ReachCollector(t *testing.T) {
	for _, protocol := range []string{"http/protobuf", "grpc"} {
		t.Run(protocol, func(t *testing.T) {
			sink, overHTTP, overGRPC := startCollector(t)
			t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://"+map[string]string{"http/protobuf": overHTTP, "grpc": overGRPC}[protocol])
			t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", protocol)
			running, stop := startStoppableDevServer(t, "../examples/shop")
			running.runCLI(t, "flag", "kill", "new-checkout", "--reason", "tried")
			ask, err := http.NewRequest(http.MethodPost, running.url+"/ofrep/v1/evaluate/flags/buy-button",
				strings.NewReader(`{"context":{"targetingKey":"ann"}}`))
			require.NoError(t, err)
			ask.Header.Set("Authorization", "Bearer "+running.serverToken)
			ask.Header.Set("Content-Type", "application/json")
			ask.Header.Set("Traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
			response, err := http.DefaultClient.Do(ask)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			require.Equal(t, http.StatusOK, response.StatusCode)
			stop() // flushes pending spans

			require.Eventually(t, func() bool { return len(spansByName(sink)) >= 2 }, time.Minute, 10*time.Millisecond)
			evaluated, killed := spansByName(sink)["feature_flag.evaluation"], spansByName(sink)["flag.kill"]
			require.Equal(t, "0af7651916cd43dd8448eb211c80319c", evaluated.TraceID().String(), "it joins the trace of its client")
			about := evaluated.Attributes().AsRaw()
			require.Equal(t, "buy-button", about["feature_flag.key"])
			require.Contains(t, []any{"blue", "green", "orange"}, about["feature_flag.result.variant"])
			require.NotEmpty(t, about["feature_flag.version"])
			require.Equal(t, "new-checkout", killed.Attributes().AsRaw()["feature_flag.key"])
			require.NotZero(t, killed.Attributes().AsRaw()["hoist.revision"])
		})
	}
}
