// Package gateway sets the backend weights of Kubernetes Gateway API HTTPRoutes.
//
// Invariant: only the weights and one annotation of an HTTPRoute change. Its lists are atomic, so server-side apply would take ownership of
// the other entries or delete them. A JSON patch does not, and its test operations make it fail if a backend was moved concurrently.
package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/hoistflags/hoist/internal/proxy"
)

var (
	httpRoutes = schema.GroupVersionResource{Group: "gateway.networking.k8s.io", Version: "v1", Resource: "httproutes"}
	services   = schema.GroupVersionResource{Version: "v1", Resource: "services"}
)

// Namespace is the Kubernetes namespace that contains the HTTPRoutes.
type Namespace struct {
	Client  dynamic.Interface // client of the namespace's cluster
	Name    string            // name of the namespace
	Manager string            // field manager name for hoist's writes
}

// Kind returns the proxy kind for the Gateway API. connect resolves the namespace from a proxy's settings.
func Kind(connect func(proxy.Settings) (Namespace, error)) proxy.Kind {
	return proxy.Kind{Needs: []string{"routes"}, Takes: []string{"kubeconfig", "context", "namespace", "http_routes", "max_weight"},
		Open: func(s proxy.Settings) (proxy.Output, error) {
			names, err := httpRouteNames(s)
			if err != nil {
				return nil, err
			}
			limit := cmp.Or(s.MaxWeight, apiMaxWeight)
			if limit < minWeightLimit || limit > apiMaxWeight {
				return nil, fmt.Errorf("invalid max_weight %d: expected %d to %d, such as 999", limit, minWeightLimit, apiMaxWeight)
			}
			in, err := connect(s)
			return &output{in, names, limit}, err
		}}
}

// httpRouteNames maps each route to its HTTPRoute, and rejects two routes with the same one.
func httpRouteNames(s proxy.Settings) (map[string]string, error) {
	for route := range s.HTTPRoutes {
		if !slices.Contains(s.Routes, route) {
			return nil, fmt.Errorf("http_routes: %q is not among routes; add it there", route)
		}
	}
	names, owners := map[string]string{}, map[string]string{}
	for _, route := range s.Routes {
		name := cmp.Or(s.HTTPRoutes[route], route)
		if other, taken := owners[name]; taken {
			return nil, fmt.Errorf("routes %s and %s would both set HTTPRoute %s; give each its own", other, route, name)
		}
		names[route], owners[name] = name, route
	}
	return names, nil
}

type output struct {
	Namespace
	names     map[string]string // HTTPRoute names by route
	maxWeight int64
}

// Read fetches each HTTPRoute. A missing or forbidden one does not affect the others.
func (o *output) Read(ctx context.Context) (map[string]proxy.State, error) {
	states := map[string]proxy.State{}
	for route, name := range o.names {
		switch h, err := o.get(ctx, name); {
		case apierrors.IsNotFound(err) || apierrors.IsForbidden(err):
			states[route] = proxy.State{Problem: err}
		case err != nil:
			return nil, err
		default:
			states[route] = h.state(o.Manager)
		}
	}
	return states, nil
}

func (o *output) get(ctx context.Context, name string) (*httpRoute, error) {
	object, err := o.Client.Resource(httpRoutes).Namespace(o.Name).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("HTTPRoute %s/%s: %w", o.Name, name, err)
	}
	data, err := object.MarshalJSON()
	if err != nil {
		return nil, err
	}
	h := &httpRoute{maxWeight: o.maxWeight}
	return h, json.Unmarshal(data, h)
}

// Write retries if a test operation of the patch fails, which Kubernetes reports as Invalid.
func (o *output) Write(ctx context.Context, split *proxy.Split) (err error) {
	for range 3 {
		if err = o.patch(ctx, split); !apierrors.IsInvalid(err) {
			return err
		}
	}
	return fmt.Errorf("HTTPRoute %s is being edited concurrently, or a policy rejects the weights: %w", o.names[split.Route], err)
}

func (o *output) patch(ctx context.Context, split *proxy.Split) error {
	h, err := o.get(ctx, o.names[split.Route])
	if err != nil {
		return err
	}
	// two edges can overlap during an upgrade
	if old := h.split(); old != nil && old.Epoch == split.Epoch && old.Revision > split.Revision {
		return fmt.Errorf("another edge has written the split of revision %d meanwhile", old.Revision)
	}
	changes, err := h.changes(split)
	if err != nil {
		return err
	}
	for _, c := range changes {
		if err := o.checkServiceExists(ctx, c); err != nil {
			return err
		}
	}
	patch, err := h.patch(split, changes)
	if err != nil {
		return err
	}
	_, err = o.Client.Resource(httpRoutes).Namespace(o.Name).Patch(ctx, h.Metadata.Name,
		types.JSONPatchType, patch, metav1.PatchOptions{FieldManager: o.Manager})
	return err
}

// checkServiceExists prevents sending the first requests to a missing Service, for which a gateway would return 500. Only NotFound counts:
// other errors must not delay a rollback, and the gateway also reports a missing backend.
func (o *output) checkServiceExists(ctx context.Context, c change) error {
	if c.Weight > 0 || c.to == 0 {
		return nil
	}
	if exists, isKnown := o.findService(ctx, c.backend); isKnown && !exists {
		return fmt.Errorf("the Service %s/%s does not exist; create it, or give the route another target",
			cmp.Or(c.Namespace, o.Name), c.Name)
	}
	return nil
}

// findService reports whether the Service of a backend exists. isKnown is false for another kind of backend, and after an error.
func (o *output) findService(ctx context.Context, b backend) (exists, isKnown bool) {
	if b.Kind != "Service" || b.Group != "" {
		return false, false
	}
	_, err := o.Client.Resource(services).Namespace(cmp.Or(b.Namespace, o.Name)).Get(ctx, b.Name, metav1.GetOptions{})
	return err == nil, err == nil || apierrors.IsNotFound(err)
}
