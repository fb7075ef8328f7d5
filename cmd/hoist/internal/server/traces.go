package server

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc/credentials"

	"github.com/hoistflags/hoist/cmd/hoist/internal/build"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

// traceFlushTimeout is how long a stopping server waits to send pending spans.
const traceFlushTimeout = 3 * time.Second

// startTraces exports traces to an OpenTelemetry collector if the standard variables configure one. end flushes pending spans.
//
// Platforms often set these variables for every workload, so an unsupported configuration disables tracing instead of failing startup.
func startTraces(ctx context.Context, logger *slog.Logger) (on bool, end func()) {
	end, err := openTraces(ctx, logger)
	if err != nil {
		logger.Warn("tracing is disabled", "error", err)
	}
	if end == nil {
		return false, func() {}
	}
	return true, end
}

// openTraces returns a nil end if tracing is not configured. The OpenTelemetry SDK reads the remaining variables.
func openTraces(ctx context.Context, logger *slog.Logger) (end func(), err error) {
	variable := func(name string) string {
		return strings.TrimSpace(cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), os.Getenv("OTEL_EXPORTER_OTLP_"+name)))
	}
	exporter := strings.TrimSpace(os.Getenv("OTEL_TRACES_EXPORTER"))
	switch {
	case strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true"), exporter == "none", exporter == "" && variable("ENDPOINT") == "":
		return nil, nil
	case exporter != "" && exporter != "otlp":
		return nil, fmt.Errorf("unsupported OTEL_TRACES_EXPORTER %q: expected otlp or none", exporter)
	}
	// The exporters treat any TLS configuration as a request for TLS, and it would override their own certificate variables.
	var httpOptions []otlptracehttp.Option
	var grpcOptions []otlptracegrpc.Option
	scheme, _, _ := strings.Cut(strings.ToLower(variable("ENDPOINT")), ":")
	plaintext := scheme == "http" || scheme == "unix" || strings.EqualFold(variable("INSECURE"), "true")
	if trust := outbound.TLSConfig(); trust.RootCAs != nil && !plaintext && variable("CERTIFICATE")+variable("CLIENT_CERTIFICATE") == "" {
		httpOptions = append(httpOptions, otlptracehttp.WithTLSClientConfig(trust))
		grpcOptions = append(grpcOptions, otlptracegrpc.WithTLSCredentials(credentials.NewTLS(trust)))
	}
	var to sdktrace.SpanExporter
	switch protocol := cmp.Or(variable("PROTOCOL"), "http/protobuf"); protocol {
	case "http/protobuf":
		to, err = otlptracehttp.New(ctx, httpOptions...)
	case "grpc":
		to, err = otlptracegrpc.New(ctx, grpcOptions...)
	default:
		err = fmt.Errorf("unsupported OTEL_EXPORTER_OTLP_PROTOCOL %q: expected http/protobuf or grpc", protocol)
	}
	if err != nil {
		return nil, err
	}
	// Later options take precedence, so OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES override the defaults.
	attributes, err := resource.New(ctx, resource.WithTelemetrySDK(), resource.WithHost(),
		resource.WithAttributes(attribute.String("service.name", "hoist"), attribute.String("service.version", build.Version)),
		resource.WithFromEnv())
	if err != nil { // the resource still has the valid attributes
		logger.Warn("traces lack some resource attributes; correct OTEL_RESOURCE_ATTRIBUTES", "error", err)
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(to), sdktrace.WithResource(attributes))
	otel.SetTracerProvider(provider)
	otel.SetTextMapPropagator(propagation.TraceContext{})
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { logger.Warn("cannot export traces", "error", withoutAddress(err)) }))
	logger.Info("exporting traces", "collector", hostOf(variable("ENDPOINT")))
	return sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), traceFlushTimeout)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			logger.Warn("cannot flush traces", "error", withoutAddress(err))
		}
	}), nil
}

// hostOf returns only the host of an address, since the rest may contain secrets.
func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return "set by environment variables"
	}
	return u.Host
}

// withoutAddress returns an error's text with URLs redacted, because a path or query may contain the collector's secret.
func withoutAddress(err error) string {
	return addresses.ReplaceAllString(err.Error(), "$1…")
}

var addresses = regexp.MustCompile(`(https?://)[^\s"]+`)
