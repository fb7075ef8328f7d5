package prometheus

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"

	"github.com/prometheus/client_golang/api"

	"github.com/hoistflags/hoist/rollout/internal/outage"
)

// queryClient adds parameters to a query, and keeps the parts of its last response that the Prometheus API client ignores.
type queryClient struct {
	api.Client
	parameters url.Values

	status            int
	isDown            bool // the API was unreachable, or responded with a 5xx status
	isPartial         bool // some storage nodes of VictoriaMetrics did not respond
	isVictoriaMetrics bool
}

// Do implements api.Client.
func (c *queryClient) Do(ctx context.Context, r *http.Request) (*http.Response, []byte, error) {
	r = r.Clone(ctx)
	parameters := r.URL.Query()
	maps.Copy(parameters, c.parameters)
	r.URL.RawQuery = parameters.Encode()
	response, body, err := c.Client.Do(ctx, r)
	if err != nil {
		c.isDown = outage.IsNetworkFailure(err)
		return response, body, err
	}
	var extra struct {
		IsPartial bool `json:"isPartial"`
	}
	c.status, c.isPartial = response.StatusCode, json.Unmarshal(body, &extra) == nil && extra.IsPartial
	c.isDown = c.status >= http.StatusInternalServerError
	c.isVictoriaMetrics = response.Header.Get("X-Server-Hostname") != ""
	return response, body, nil
}
