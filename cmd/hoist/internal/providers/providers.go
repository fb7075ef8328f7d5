// Package providers binds the metric providers of plans to their clients. The providers' descriptors are in fsm/model, which performs no
// I/O and therefore cannot import the clients.
package providers

import (
	"context"
	"fmt"
	"net/http"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/prometheus"
	"github.com/hoistflags/hoist/rollout/provider/web"
)

// client queries one provider.
type client struct {
	// open returns a source that sends every request through the transport, which enforces metrics_file. It must not follow redirects.
	open func(http.RoundTripper) rollout.Source
	// parse returns the result in a Response.Raw that was recorded, for `hoist rollout replay`.
	parse func(p model.MetricProvider, raw []byte) (any, error)
}

// clients is keyed by provider name. It omits the providers that the controller computes itself.
var clients = map[string]client{
	"prometheus": {
		open:  func(t http.RoundTripper) rollout.Source { return prometheus.New(t) },
		parse: func(_ model.MetricProvider, raw []byte) (any, error) { return prometheus.Read(raw) },
	},
	"web": {
		open:  func(t http.RoundTripper) rollout.Source { return web.New(t) },
		parse: func(p model.MetricProvider, raw []byte) (any, error) { return web.Read(raw, p.JSONPath) },
	},
}

// Open returns the sources of all providers.
func Open(transport http.RoundTripper) rollout.Sources {
	all := dispatcher{}
	for name, c := range clients {
		all[name] = c.open(transport)
	}
	return rollout.Sources{Default: &all} // a pointer keeps Sources comparable
}

// dispatcher passes each query to the source of its provider.
type dispatcher map[string]rollout.Source

func (d *dispatcher) Query(ctx context.Context, q rollout.Query) (rollout.Response, error) {
	source, ok := (*d)[q.Provider]
	if !ok {
		return rollout.Response{}, noClient(q.Provider)
	}
	return source.Query(ctx, q)
}

// Parse is the rollout.Reader for all providers.
func Parse(m *model.Metric, raw []byte) (any, error) {
	p := m.Provider()
	c, ok := clients[p.Name]
	if !ok {
		return nil, noClient(p.Name)
	}
	return c.parse(p, raw)
}

func noClient(provider string) error {
	return fmt.Errorf("this build of hoist has no client for the metric provider %q", provider)
}
