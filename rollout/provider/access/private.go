package access

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

// This file keeps the editors of a server without a metrics_file from reading the services of its network.

// firstRestrictedVersion is the state version from which a new rollout or guard cannot query any private address. Earlier ones keep their
// addresses, because failing queries could roll them back.
const firstRestrictedVersion = 13

// origin is what a query is sent for. The zero value is a web metric of the default tenant.
type origin struct {
	isOtherTenant, isPrometheus, isExempt bool
}

type originKey struct{}

func originOf(ctx context.Context) origin {
	o, _ := ctx.Value(originKey{}).(origin) // the zero value if there is none
	return o
}

func (o origin) mayQueryPrivate() bool { return o.isExempt || o.isPrometheus && !o.isOtherTenant }

// ForTenant returns the context for the queries of a tenant.
func ForTenant(ctx context.Context, tenant string) context.Context {
	o := originOf(ctx)
	o.isOtherTenant = tenant != fsm.DefaultTenant
	return context.WithValue(ctx, originKey{}, o)
}

// ForRunning returns the context for the queries of a rollout or a guard that has started at a state version.
func ForRunning(ctx context.Context, tenant string, startVersion int) context.Context {
	o := originOf(ForTenant(ctx, tenant))
	o.isExempt = startVersion < firstRestrictedVersion
	return context.WithValue(ctx, originKey{}, o)
}

// ForPrometheus returns the context for a request of the Prometheus client.
func ForPrometheus(ctx context.Context) context.Context {
	o := originOf(ctx)
	o.isPrometheus = true
	return context.WithValue(ctx, originKey{}, o)
}

// Network decides which private addresses are queried without a metrics_file. It is safe for concurrent use.
type Network struct {
	allowed    outbound.Allowlist
	restricted http.RoundTripper
	lookup     func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// NewNetwork returns the Network for an allowlist. If lookup is nil, Check resolves no host names.
func NewNetwork(allowed outbound.Allowlist, lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)) *Network {
	return &Network{allowed, outbound.NewRestrictedTransport(allowed), lookup}
}

// Check returns an error if Send would block the queries of a new rollout. It accepts a host that it cannot resolve before ctx ends.
func (n *Network) Check(ctx context.Context, reg *Registry, tenant string, request model.MetricProvider) error {
	o := origin{isOtherTenant: tenant != fsm.DefaultTenant, isPrometheus: request.Name != "web"}
	known, _, _ := strings.Cut(request.Address, "{{")
	at, err := url.Parse(known)
	if len(reg.providers) > 0 || o.mayQueryPrivate() || err != nil || at.Scheme == model.SourceScheme || at.Host == "" {
		return nil //nolint:nilerr // plan validation checks the syntax
	}
	if known != request.Address && at.Path == "" && at.RawQuery == "" {
		return nil // an argument completes the host, so only Send can check it
	}
	blocked := n.allowed.CheckHost(at.Hostname())
	if blocked == nil && n.lookup != nil {
		addresses, _ := n.lookup(ctx, "ip", at.Hostname()) // none after a failure
		for _, address := range addresses {
			if blocked = n.allowed.Check(at.Hostname(), address); blocked == nil {
				break
			}
		}
	}
	if blocked != nil {
		return privateAddressError(at, blocked)
	}
	return nil
}

func privateAddressError(at *url.URL, blocked error) error {
	return fmt.Errorf(`%s is not queried, because %w; add the line internal: {url: "%s://%[1]s"} to the servers' metrics_file, which `+
		"must list every source, or add %[4]s to notification_allowlist", at.Host, blocked, at.Scheme, at.Hostname())
}

// Send is reg.RoundTrip, but without a metrics_file it blocks the private addresses that the request's origin may not query.
func (n *Network) Send(reg *Registry, r *http.Request) (*http.Response, error) {
	o := originOf(r.Context())
	if len(reg.providers) > 0 || o.isExempt || r.URL.Scheme == model.SourceScheme || isPost(r) {
		return reg.RoundTrip(r) // without a file, it rejects sources and POST requests
	}
	response, err := n.restricted.RoundTrip(r)
	blocked, isBlocked := errors.AsType[*outbound.BlockedError](err)
	if !isBlocked {
		return response, err
	}
	if !o.mayQueryPrivate() {
		return nil, privateAddressError(r.URL, blocked)
	}
	if r.GetBody != nil { // the first attempt has closed the body
		r = r.Clone(r.Context())
		r.Body, err = r.GetBody()
		if err != nil {
			return nil, err
		}
	}
	response, err = reg.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if err := hideUnlessPrometheus(response); err != nil {
		return nil, err
	}
	return response, nil
}

// hideUnlessPrometheus replaces the content of a response that is not from a Prometheus API, because errors quote it. It keeps the status,
// which tells an outage from a wrong query.
func hideUnlessPrometheus(response *http.Response) error {
	body, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return err
	}
	var envelope struct {
		Status, ErrorType string
		Data              struct{ ResultType string }
	}
	isPrometheus := json.Unmarshal(body, &envelope) == nil &&
		(envelope.Status == "success" && envelope.Data.ResultType != "" || envelope.Status == "error" && envelope.ErrorType != "")
	if !isPrometheus {
		body = []byte(`{"status":"error","errorType":"bad_response","error":"the response is not that of a Prometheus API; ` +
			`to see it, add the address to metrics_file"}`)
		response.Header.Del("Location")
	}
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return nil
}
