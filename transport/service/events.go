package service

import (
	"context"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/restapi"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// EventService implements hoist.v1.EventService and its REST equivalent, POST /api/v1/events.
type EventService struct {
	Auth               *auth.Authenticator
	ServedEnvironments *source.ServedEnvironments
	Events             Events
}

// EventsPath is the REST path for event batches.
const EventsPath = restapi.EventsPath

// Record implements hoistv1connect.EventServiceHandler.
func (s EventService) Record(ctx context.Context, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error) {
	caller, err := s.Auth.CallerFrom(ctx)
	if err != nil {
		return nil, err
	}
	return s.recorder().Record(ctx, caller, caller.Scope(r.GetEnvironment()), r)
}

// Route returns the REST route of Record.
func (s EventService) Route() rest.Route { return restapi.EventRoute(s.recorder()) }

func (s EventService) recorder() operations.EventRecorder {
	return operations.EventRecorder{ServedEnvironments: s.ServedEnvironments, Events: s.Events}
}
