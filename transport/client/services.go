package client

// The module hoist-go replaces this file with one that has only the services of a subscription; see tools/gosdk.

import (
	"errors"

	"connectrpc.com/connect"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// Services holds the API clients for one server. It is safe for concurrent use.
type Services struct {
	Flags        hoistv1connect.FlagServiceClient
	Segments     hoistv1connect.SegmentServiceClient
	Environments hoistv1connect.EnvironmentServiceClient
	Manifests    hoistv1connect.ManifestServiceClient
	Cluster      hoistv1connect.ClusterServiceClient
	Audit        hoistv1connect.AuditServiceClient
	History      hoistv1connect.HistoryServiceClient
	Evaluation   hoistv1connect.EvaluationServiceClient
	Sync         hoistv1connect.SyncServiceClient
	Tokens       hoistv1connect.TokenServiceClient
	Events       hoistv1connect.EventServiceClient
	Routes       hoistv1connect.RouteServiceClient

	address string
}

func newServices(httpClient connect.HTTPClient, base string, options connect.ClientOption) *Services {
	return &Services{
		Flags:        hoistv1connect.NewFlagServiceClient(httpClient, base, options),
		Segments:     hoistv1connect.NewSegmentServiceClient(httpClient, base, options),
		Environments: hoistv1connect.NewEnvironmentServiceClient(httpClient, base, options),
		Manifests:    hoistv1connect.NewManifestServiceClient(httpClient, base, options),
		Cluster:      hoistv1connect.NewClusterServiceClient(httpClient, base, options),
		History:      hoistv1connect.NewHistoryServiceClient(httpClient, base, options),
		Audit:        hoistv1connect.NewAuditServiceClient(httpClient, base, options),
		Evaluation:   hoistv1connect.NewEvaluationServiceClient(httpClient, base, options),
		Sync:         hoistv1connect.NewSyncServiceClient(httpClient, base, options),
		Tokens:       hoistv1connect.NewTokenServiceClient(httpClient, base, options),
		Events:       hoistv1connect.NewEventServiceClient(httpClient, base, options),
		Routes:       hoistv1connect.NewRouteServiceClient(httpClient, base, options),
		address:      base,
	}
}

// Info returns the machine-readable detail of an API error. It returns nil if there is none, as when the server was unreachable or a proxy
// responded.
func Info(err error) *hoistv1.ErrorInfo {
	var failed *connect.Error
	if !errors.As(err, &failed) {
		return nil
	}
	for _, detail := range failed.Details() {
		if message, err := detail.Value(); err == nil {
			if info, ok := message.(*hoistv1.ErrorInfo); ok {
				return info
			}
		}
	}
	return nil
}
