// Package upstream selects the HTTP version with which the Go SDK and edges call their upstream over TLS.
package upstream

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// followTokensProcedure repeats a constant of the token service, whose generated code is not in the module hoist-go.
const followTokensProcedure = "/hoist.v1.TokenService/Follow"

// Pool is an http.RoundTripper that keeps connections open.
type Pool interface {
	http.RoundTripper
	CloseIdleConnections()
}

// Transport opens subscriptions over HTTP/1.1, which costs a server a fraction of the memory and CPU time of HTTP/2. A subscriber's reports
// and events use HTTP/1.1 too, or they would keep an HTTP/2 connection open after all. All other requests negotiate their protocol.
//
// If a proxy accepts only HTTP/2, the subscription is repeated with it. Every new subscription tries HTTP/1.1 again.
// A Transport is safe for concurrent use.
type Transport struct {
	HTTP1      Pool // has the Protocols of HTTP1Only
	Negotiated Pool

	subscribed atomic.Bool
	needsHTTP2 sync.Map // set of the hosts whose last subscription needed HTTP/2
}

// HTTP1Only returns the http.Transport.Protocols for Transport.HTTP1.
func HTTP1Only() *http.Protocols {
	p := new(http.Protocols)
	p.SetHTTP1(true)
	return p
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" || strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		return t.Negotiated.RoundTrip(r)
	}
	switch procedureOf(r.URL.Path) {
	case hoistv1connect.SyncServiceFollowProcedure, followTokensProcedure:
		t.subscribed.Store(true)
		return t.subscribe(r)
	case hoistv1connect.SyncServiceReportUseProcedure, hoistv1connect.EventServiceRecordProcedure:
		if _, needed := t.needsHTTP2.Load(r.URL.Host); !needed && t.subscribed.Load() {
			return t.HTTP1.RoundTrip(r)
		}
	}
	return t.Negotiated.RoundTrip(r)
}

// procedureOf removes the prefix under which a proxy publishes the server.
func procedureOf(path string) string { return path[max(strings.LastIndex(path, "/hoist.v1."), 0):] }

// subscribe sends a request that is safe to repeat.
func (t *Transport) subscribe(r *http.Request) (*http.Response, error) {
	var handshake atomic.Bool
	trace := &httptrace.ClientTrace{TLSHandshakeStart: func() { handshake.Store(true) }}
	response, err := t.HTTP1.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	if err == nil && !rejectsVersion(response.StatusCode) {
		t.needsHTTP2.Delete(r.URL.Host)
		return response, nil
	}
	// An HTTP/2 server rejects HTTP/1.1 by failing the handshake or by closing the new connection.
	untrusted := errors.As(err, new(*tls.CertificateVerificationError))
	if err != nil && (!handshake.Load() || untrusted) || r.Context().Err() != nil || r.GetBody == nil {
		return response, err
	}
	if err == nil {
		_ = response.Body.Close() // only the status matters
	}
	again := r.Clone(r.Context())
	again.Body, err = r.GetBody()
	if err != nil {
		return nil, err
	}
	if response, err = t.Negotiated.RoundTrip(again); err == nil && response.ProtoMajor == 2 {
		t.needsHTTP2.Store(r.URL.Host, nil)
	}
	return response, err
}

// statusIncompatibleProtocol is the response of an AWS load balancer whose targets use HTTP/2.
const statusIncompatibleProtocol = 464

func rejectsVersion(status int) bool {
	return status == http.StatusHTTPVersionNotSupported || status == http.StatusUpgradeRequired || status == statusIncompatibleProtocol
}

// CloseIdleConnections is called by http.Client.CloseIdleConnections.
func (t *Transport) CloseIdleConnections() {
	t.HTTP1.CloseIdleConnections()
	t.Negotiated.CloseIdleConnections()
}
