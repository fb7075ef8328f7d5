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
	isDown            bool // the API was unreachable, or responded with a status of isOutage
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
	c.isDown = isOutage(c.status)
	c.isVictoriaMetrics = response.Header.Get("X-Server-Hostname") != ""
	return response, body, nil
}

// statusClientClosedRequest is the status of a query that Prometheus or its proxy has cancelled, as during a shutdown.
const statusClientClosedRequest = 499

// isOutage reports whether a status means that the server could not execute a query, whatever the query was.
func isOutage(status int) bool {
	return status >= http.StatusInternalServerError || status == http.StatusRequestTimeout || status == statusClientClosedRequest
}
