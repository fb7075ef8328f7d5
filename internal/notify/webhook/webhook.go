// Package webhook delivers signed notifications to HTTP receivers.
//
// [Registry] serves the receivers of webhooks_file, which the replicated state knows only by name. [Targets] serves the notification
// targets of tenants, whose URLs and secrets the state holds encrypted. Invariant: no URL or secret appears in clear in a plan, the log or
// an error. Redirects are not followed, so that a signed request reaches no other host. Only a 2xx response counts as delivered.
// Bodies and signatures follow Standard Webhooks (https://www.standardwebhooks.com), so its libraries can verify them.
//
//	book, err := webhook.Parse(document) // releases: {url: https://…, secret_file: /etc/hoist/releases.secret}
//	if err == nil {
//		err = book.Deliver(ctx, notification)
//	}
//	err = webhook.Verify(secrets, header, body, time.Now()) // in the receiver
package webhook

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

// Registry is the registry of a server's webhook receivers. It implements notify.Notifier and notify.Audience, and is safe for concurrent
// use.
type Registry struct {
	receivers map[string]receiver
	client    *http.Client
}

// Parse parses a webhooks_file and rejects unknown fields.
func Parse(document []byte) (*Registry, error) {
	b := &Registry{receivers: map[string]receiver{}, client: newClient(outbound.NewTransport(&http.Transport{}))}
	if err := manifest.Decode(document, &b.receivers); err != nil {
		return nil, fmt.Errorf("webhook receivers: %w", err)
	}
	for _, name := range b.Names() {
		if err := b.receivers[name].check(name); err != nil {
			return nil, fmt.Errorf("receiver %q: %w", name, err)
		}
	}
	return b, nil
}

// Names returns the sorted names of the receivers. It returns nil for a nil Registry.
func (reg *Registry) Names() []string {
	var names []string
	if reg == nil {
		return nil
	}
	for name := range reg.receivers {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Deliver posts the notification to its receiver. The deadline of ctx is the only timeout.
func (reg *Registry) Deliver(ctx context.Context, n *fsm.Notification) error {
	r, ok := reg.receivers[n.To]
	if !ok {
		return errors.New("the leader's webhooks_file does not name the receiver")
	}
	if !reg.Serves(n.To, n.Tenant) {
		return fmt.Errorf("webhooks_file does not let tenant %s use it: %w", n.Tenant, notify.ErrRejected)
	}
	if isOmitted(r.Format, r.Events, n) {
		return nil
	}
	body, err := formats[cmp.Or(r.Format, formatJSON)](n)
	if err != nil {
		return err
	}
	return reg.send(ctx, r, n.ID, body)
}

// send signs a body, if the receiver has a secret, and posts it.
func (reg *Registry) send(ctx context.Context, r receiver, id string, body []byte) (err error) {
	var keys [][]byte
	if r.signs() {
		if keys, err = r.secrets(); err != nil {
			return err
		}
	}
	request, err := newRequest(ctx, r.URL, keys, id, body)
	if err != nil {
		return err
	}
	_, err = post(reg.client, request)
	return err
}

// newClient returns a client that does not follow redirects.
func newClient(transport http.RoundTripper) *http.Client {
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// newRequest returns the request for a body. It is signed if there are keys.
func newRequest(ctx context.Context, address string, keys [][]byte, id string, body []byte) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the receiver's url is invalid")
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "hoist")
	if len(keys) > 0 {
		sent := strconv.FormatInt(time.Now().Unix(), 10)
		request.Header.Set(HeaderID, id)
		request.Header.Set(HeaderTimestamp, sent)
		request.Header.Set(HeaderSignature, sign(keys, id, sent, body))
	}
	return request, nil
}

// post sends a request. It returns the HTTP status, or 0 if there was no response.
func post(client *http.Client, request *http.Request) (status int, err error) {
	response, err := client.Do(request)
	if err != nil {
		var outer *url.Error // its message contains the URL, which may include a secret
		if errors.As(err, &outer) {
			return 0, outer.Err
		}
		return 0, errors.New("the request failed")
	}
	// The status is the result. The body is drained only so that the connection is reused.
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, 64<<10))
	_ = response.Body.Close()
	return response.StatusCode, responseError(response)
}

// responseError classifies a response. A rejection of the content is permanent, and all other failures may be transient.
func responseError(response *http.Response) error {
	code := response.StatusCode
	status := fmt.Sprintf("the receiver returned %d%s", code, clockSkewHint(response.Header))
	switch {
	case code/100 == 2:
		return nil
	case code == http.StatusGone:
		return fmt.Errorf("%s: %w", status, notify.ErrGone)
	case code/100 == 3:
		return errors.New(status + ", a redirect, which is not followed")
	case code == http.StatusBadRequest || code == http.StatusRequestEntityTooLarge || code == http.StatusUnsupportedMediaType ||
		code == http.StatusUnprocessableEntity:
		return fmt.Errorf("%s: %w", status, notify.ErrRejected)
	}
	if rest := outbound.RetryAfter(response.Header); rest > 0 {
		return &notify.RetryAfterError{For: rest, Err: errors.New(status)}
	}
	return errors.New(status)
}

// clockSkewHint returns a message suffix if the receiver's clock differs so much from this server's that it would reject signatures.
func clockSkewHint(h http.Header) string {
	theirs, err := http.ParseTime(h.Get("Date"))
	if err != nil || time.Since(theirs).Abs() <= tolerance {
		return ""
	}
	return fmt.Sprintf(" (its clock and this server's are %s apart, and signatures are valid for %s)",
		time.Since(theirs).Abs().Round(time.Minute), tolerance)
}
