package service

import (
	"context"
	"net/http"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
)

const notificationPath = "/api/v1/notification-targets"

func (s notificationService) routes() []rest.Route {
	read := auth.Right{Verb: fsm.VerbReadNotifications}
	return []rest.Route{
		rest.On("GET "+notificationPath, read, s.index),
		rest.On("POST "+notificationPath, auth.Right{Verb: fsm.PutNotificationTarget{Create: true}.Verb()}, s.createByREST),
		rest.On("GET "+notificationPath+"/{key}", read, s.show),
		rest.On("PATCH "+notificationPath+"/{key}", auth.Right{Verb: fsm.PutNotificationTarget{}.Verb()}, s.updateByREST),
		rest.On("DELETE "+notificationPath+"/{key}", auth.Right{Verb: fsm.DeleteNotificationTarget{}.Verb()}, s.remove),
		rest.On("POST "+notificationPath+"/{key}/test", auth.Right{Verb: fsm.TestNotificationTarget{}.Verb()}, s.testByREST),
	}
}

// newTargetRequest creates a notification target.
type newTargetRequest struct {
	Key      string                   `json:"key"`
	Settings fsm.NotificationSettings `json:"settings"`
	URL      string                   `json:"url"`              // An http or https URL. Write-only.
	Secret   string                   `json:"secret,omitempty"` // The signing secret, of at least 16 bytes. Required for the format json. Write-only.
}

// targetUpdateRequest changes a notification target. Omitted fields keep their values.
type targetUpdateRequest struct {
	Settings *fsm.NotificationSettings `json:"settings,omitzero"` // Replaces all settings.
	URL      *string                   `json:"url,omitzero"`
	Secret   *string                   `json:"secret,omitzero"` // An empty string removes the secret.
}

func (s notificationService) index(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	out, err := s.list(ctx, r.State, r.Scope.Tenant)
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{})
}

func (s notificationService) show(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	out, err := s.get(ctx, r.State, r.Scope.Tenant, r.Key)
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Revision: out.GetTarget().GetRevision(), Volatile: true})
}

func (s notificationService) createByREST(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in newTargetRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	out, err := s.put(ctx, newRESTRequest(r), targetEdit{key: in.Key, create: true, settings: &in.Settings, url: &in.URL, secret: &in.Secret})
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Status: http.StatusCreated, Location: notificationPath + "/" + in.Key, Receipt: out.GetReceipt(),
		Revision: out.GetReceipt().GetObjectRevision()})
}

func (s notificationService) updateByREST(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in targetUpdateRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	out, err := s.put(ctx, newRESTRequest(r), targetEdit{key: r.Key, settings: in.Settings, url: in.URL, secret: in.Secret})
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Receipt: out.GetReceipt(), Revision: out.GetReceipt().GetObjectRevision()})
}

func (s notificationService) remove(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.OnlyReason(); err != nil {
		return nil, err
	}
	receipt, err := s.write(ctx, newRESTRequest(r), fixed(fsm.DeleteNotificationTarget{Tenant: r.Scope.Tenant, Key: r.Key}))
	if err != nil {
		return nil, err
	}
	return receiptOnly(receipt), nil
}

func (s notificationService) testByREST(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.OnlyReason(); err != nil {
		return nil, err
	}
	out, err := s.test(ctx, newRESTRequest(r), r.Key)
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Receipt: out.GetReceipt()})
}
