package restapi

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

const notificationPath = "/api/v1/notification-targets"

// notificationAPI serves notification targets.
type notificationAPI struct {
	ops operations.NotificationTargets
}

func (a notificationAPI) routes() []rest.Route {
	read := auth.Permission{Verb: fsm.VerbReadNotifications}
	return []rest.Route{
		rest.On("GET "+notificationPath, read, a.list),
		rest.On("POST "+notificationPath, auth.Permission{Verb: fsm.PutNotificationTarget{Create: true}.Verb()}, a.create),
		rest.On("GET "+notificationPath+"/{key}", read, a.get),
		rest.On("PATCH "+notificationPath+"/{key}", auth.Permission{Verb: fsm.PutNotificationTarget{}.Verb()}, a.update),
		rest.On("DELETE "+notificationPath+"/{key}", auth.Permission{Verb: fsm.DeleteNotificationTarget{}.Verb()}, a.remove),
		rest.On("POST "+notificationPath+"/{key}/test", auth.Permission{Verb: fsm.TestNotificationTarget{}.Verb()}, a.test),
	}
}

// newTargetRequest creates a notification target.
type newTargetRequest struct {
	Key      string                   `json:"key"`
	Settings fsm.NotificationSettings `json:"settings"`
	URL      string                   `json:"url"` // An http or https URL. Write-only.
	// The signing secret, of at least 16 bytes. Required for the format json. Write-only.
	Secret string `json:"secret,omitempty"`
}

// targetUpdateRequest changes a notification target. Omitted fields keep their values.
type targetUpdateRequest struct {
	Settings *fsm.NotificationSettings `json:"settings,omitzero"` // Replaces all settings.
	URL      *string                   `json:"url,omitzero"`
	Secret   *string                   `json:"secret,omitzero"` // An empty string removes the secret.
}

func (a notificationAPI) list(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	out, err := a.ops.List(ctx, r.State, r.Scope.Tenant)
	if err == nil {
		out.Targets, out.NextCursor, err = selectPage(r, out.GetTargets(), byID((*hoistv1.NotificationTarget).GetKey))
	}
	return replyMessage(out, err)
}

func (a notificationAPI) get(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	out, err := a.ops.Get(ctx, r.State, r.Scope.Tenant, r.Key)
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Revision: out.GetTarget().GetRevision(), Volatile: true})
}

func (a notificationAPI) create(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in newTargetRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	out, err := a.ops.Put(ctx, newRequest(r), operations.TargetEdit{
		Key:      in.Key,
		Create:   true,
		Settings: &in.Settings,
		URL:      &in.URL,
		Secret:   &in.Secret,
	})
	if err != nil {
		return nil, err
	}
	reply := &rest.Reply{Receipt: out.GetReceipt(), Revision: out.GetReceipt().GetObjectRevision()}
	return replyProto(out, markCreated(reply, notificationPath+"/"+in.Key))
}

func (a notificationAPI) update(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in targetUpdateRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	out, err := a.ops.Put(ctx, newRequest(r), operations.TargetEdit{Key: r.Key, Settings: in.Settings, URL: in.URL, Secret: in.Secret})
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Receipt: out.GetReceipt(), Revision: out.GetReceipt().GetObjectRevision()})
}

func (a notificationAPI) remove(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.OnlyReason(); err != nil {
		return nil, err
	}
	return replyReceipt(a.ops.Delete(ctx, newRequest(r), r.Key))
}

func (a notificationAPI) test(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.OnlyReason(); err != nil {
		return nil, err
	}
	out, err := a.ops.Test(ctx, newRequest(r), r.Key)
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Receipt: out.GetReceipt()})
}
