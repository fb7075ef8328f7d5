package webhook

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/internal/system/outbound"
	"github.com/hoistflags/hoist/internal/system/secrets"
)

// Size limits of a target's URL and secret, in bytes.
const (
	maxURL    = 2048
	maxSecret = 512
)

const allowlistRemedy = "; an operator can allow it with the server setting notification_allowlist"

// Targets validates the notification targets that tenants manage, and delivers to them. It implements notify.TargetNotifier, and is
// safe for concurrent use. Its errors contain no part of a URL or secret.
type Targets struct {
	keys    *secrets.Keyring // nil without secrets_key_file
	allowed outbound.Allowlist
	client  *http.Client
}

// NewTargets returns a Targets that decrypts with keys, which may be nil, and reaches only public and allowed addresses.
func NewTargets(keys *secrets.Keyring, allowed outbound.Allowlist) *Targets {
	return &Targets{keys: keys, allowed: allowed, client: newClient(outbound.NewRestrictedTransport(allowed))}
}

// Check validates the fields of a write that are not nil. An empty secret is valid. It resolves no host name.
func (t *Targets) Check(settings *fsm.NotificationSettings, address, secret *string) (problems evaluator.Problems) {
	add := func(field string, err error) {
		if err != nil {
			problems = append(problems, evaluator.Problem{
				Field:   field,
				Code:    "notification." + strings.Split(field, "/")[1],
				Message: err.Error(),
			})
		}
	}
	if settings != nil {
		add("/settings/format", checkFormat(settings.Format))
		add("/settings/severity", checkSeverity(settings.Severity))
		for i, pattern := range settings.Events[:min(len(settings.Events), evaluator.MaxProblems)] {
			add("/settings/events/"+strconv.Itoa(i), checkEvent(pattern))
		}
	}
	if address != nil {
		add("/url", t.checkURL(*address))
	}
	if secret != nil && *secret != "" {
		add("/secret", checkSecret(*secret))
	}
	return problems
}

func checkFormat(format string) error {
	if formats[format] == nil {
		return fmt.Errorf("invalid format %q: expected one of %s", format, strings.Join(slices.Sorted(maps.Keys(formats)), ", "))
	}
	return nil
}

func checkSeverity(severity string) error {
	if severity != "" && !slices.Contains(notify.Severities, severity) {
		return fmt.Errorf("invalid severity %q: expected one of %s", severity, strings.Join(notify.Severities, ", "))
	}
	return nil
}

func checkEvent(pattern string) error {
	if !notify.KnownEvent(pattern) && pattern != notify.EventStale {
		return fmt.Errorf("%q matches no event type; use a pattern such as flag.killed, flag.* or *", pattern)
	}
	return nil
}

func checkSecret(secret string) error {
	if len(secret) > maxSecret {
		return fmt.Errorf("a secret has at most %d bytes", maxSecret)
	}
	_, err := ParseSecrets(secret)
	return err
}

func (t *Targets) checkURL(address string) error {
	at, err := url.Parse(address)
	switch {
	case len(address) > maxURL:
		return fmt.Errorf("a URL has at most %d bytes", maxURL)
	case err != nil || at.Hostname() == "" || at.Scheme != "http" && at.Scheme != "https" || strings.Contains(address, " "):
		return errors.New("invalid URL: expected one http or https address, without spaces or line breaks")
	}
	if port, err := strconv.ParseUint(at.Port(), 10, 16); at.Port() != "" && (err != nil || port == 0) {
		return errors.New("invalid URL: expected a port from 1 to 65535")
	}
	if err := t.allowed.CheckHost(at.Hostname()); err != nil {
		return errors.New(err.Error() + allowlistRemedy)
	}
	return nil
}

// DeliverTo implements notify.TargetNotifier. A missing key or a blocked address is not permanent, because the operator can fix both.
func (t *Targets) DeliverTo(ctx context.Context, to *fsm.NotificationTarget, n *fsm.Notification) (status int, err error) {
	address, keys, err := t.decrypt(to)
	if err != nil {
		return 0, fmt.Errorf("the leader cannot decrypt the target: %w; an operator must restore the key, or set the URL and secret again",
			err)
	}
	if err := checkFormat(to.Settings.Format); err != nil { // written by a newer release
		return 0, err
	}
	if isOmitted(to.Settings.Format, to.Settings.Events, n) {
		return 0, nil
	}
	body, err := formats[to.Settings.Format](n)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", err, notify.ErrRejected)
	}
	request, err := newRequest(ctx, address, keys, n.ID, body)
	if err != nil {
		return 0, err
	}
	if status, err = post(t.client, request); status == 0 {
		return 0, errors.New(describeFailure(err))
	}
	return status, err
}

// decrypt returns a target's URL and its signing keys, if any.
func (t *Targets) decrypt(to *fsm.NotificationTarget) (address string, keys [][]byte, err error) {
	address, err = t.keys.Decrypt(to.URL.KeyID, to.URL.Data, secrets.URLBinding(to.Tenant, to.Key))
	if err != nil || to.SecretRevision == 0 {
		return address, nil, err
	}
	secret, err := t.keys.Decrypt(to.Secret.KeyID, to.Secret.Data, secrets.SecretBinding(to.Tenant, to.Key))
	if err != nil {
		return "", nil, err
	}
	keys, err = ParseSecrets(secret)
	return address, keys, err
}

// describeFailure returns a fixed text for a request without a response. The original error may quote the host, its address, or bytes
// that the receiver echoed.
func describeFailure(err error) string {
	if blocked, ok := errors.AsType[*outbound.BlockedError](err); ok {
		return blocked.Error() + allowlistRemedy
	}
	if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "proxyconnect" {
		return "the server cannot connect to its outbound proxy"
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "the host name cannot be resolved"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "the receiver's TLS certificate is expired, is for another host, or has a CA that is not in the servers' outbound_ca_file"
	}
	timeout, isNetwork := errors.AsType[net.Error](err)
	switch {
	case isNetwork && timeout.Timeout():
		return "the receiver did not respond in time"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "the connection was refused"
	case errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EHOSTUNREACH):
		return "the host is unreachable"
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the receiver does not use TLS, but the URL starts with https"
	}
	return "the connection failed before a valid HTTP response arrived"
}
