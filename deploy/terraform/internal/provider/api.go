package provider

import (
	"context"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
)

// api is a configured provider. It is safe for concurrent use.
type api struct {
	tenants       hoistv1connect.TenantServiceClient
	environments  hoistv1connect.EnvironmentServiceClient
	tokens        hoistv1connect.TokenServiceClient
	templates     hoistv1connect.TemplateServiceClient
	segments      hoistv1connect.SegmentServiceClient
	flags         hoistv1connect.FlagServiceClient
	manifests     hoistv1connect.ManifestServiceClient
	changes       hoistv1connect.ChangeServiceClient
	notifications hoistv1connect.NotificationServiceClient

	caller      *hoistv1.Token // nil if authentication is disabled
	tenant      string         // of resources that name none
	changeTitle string

	policyWriters policyWriters
}

func newAPI(f *failover) *api {
	option := connect.WithInterceptors(connect.UnaryInterceptorFunc(f.intercept))
	return &api{
		tenants:       hoistv1connect.NewTenantServiceClient(f, placeholderURL, option),
		environments:  hoistv1connect.NewEnvironmentServiceClient(f, placeholderURL, option),
		tokens:        hoistv1connect.NewTokenServiceClient(f, placeholderURL, option),
		templates:     hoistv1connect.NewTemplateServiceClient(f, placeholderURL, option),
		segments:      hoistv1connect.NewSegmentServiceClient(f, placeholderURL, option),
		flags:         hoistv1connect.NewFlagServiceClient(f, placeholderURL, option),
		manifests:     hoistv1connect.NewManifestServiceClient(f, placeholderURL, option),
		changes:       hoistv1connect.NewChangeServiceClient(f, placeholderURL, option),
		notifications: hoistv1connect.NewNotificationServiceClient(f, placeholderURL, option),
	}
}

type tenantKey struct{}

// inTenant returns a context whose calls act in the given tenant, or in the token's tenant if that is empty.
func inTenant(ctx context.Context, tenant string) context.Context {
	return context.WithValue(ctx, tenantKey{}, tenant)
}

// linearizable returns the options of every read. A lagging server would report false drift, or a new object as deleted.
func linearizable() *hoistv1.ReadOptions {
	return &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}
}

// errorKind returns the kind of a server's error, or "" if the error did not come from hoist, such as a proxy's 404.
func errorKind(err error) model.Kind { return model.Kind(client.Info(err).GetCode()) }

// ignoreNotFound returns nil if the server reported that the object does not exist, and otherwise err.
func ignoreNotFound(err error) error {
	if errorKind(err) == model.KindNotFound {
		return nil
	}
	return err
}

// hasUnknownFields reports whether a newer server set a field, at any depth, that this release does not have.
func hasUnknownFields(message proto.Message) bool {
	m := message.ProtoReflect()
	found := len(m.GetUnknown()) > 0
	visit := func(v protoreflect.Value) bool {
		if inner, ok := v.Interface().(protoreflect.Message); ok && hasUnknownFields(inner.Interface()) {
			found = true
		}
		return !found
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap():
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool { return visit(v) })
		case f.IsList():
			for i := range v.List().Len() {
				visit(v.List().Get(i))
			}
		}
		return visit(v)
	})
	return found
}
