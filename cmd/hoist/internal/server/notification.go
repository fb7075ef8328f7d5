// This file configures the notification targets that tenants manage through the API.

package server

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/notify/webhook"
	"github.com/hoistflags/hoist/internal/system/outbound"
	"github.com/hoistflags/hoist/internal/system/secrets"
	"github.com/hoistflags/hoist/rollout/provider/access"
)

const allowlistHelp = "private or loopback destinations that notification targets may use, and metrics without a " +
	"metrics_file: IP addresses, CIDR ranges, host names or *.DOMAIN, separated by commas"

// targetConfig is the immutable result of secrets_key_file and notification_allowlist.
type targetConfig struct {
	keys    *secrets.Keyring // nil without a key file
	sender  *webhook.Targets
	network *access.Network // for metrics without a metrics_file
}

func newTargetConfig(keys *secrets.Keyring, allowlist []string) (*targetConfig, error) {
	allowed, err := outbound.ParseAllowlist(allowlist)
	if err != nil {
		return nil, failure.New("--notification-allowlist 10.1.0.0/16,hooks.example.com", "notification_allowlist: %v", err)
	}
	return &targetConfig{keys: keys, sender: webhook.NewTargets(keys, allowed),
		network: access.NewNetwork(allowed, net.DefaultResolver.LookupNetIP)}, nil
}

// targetConfig reads the secrets keys and parses notification_allowlist.
func (s *settings) targetConfig() (*targetConfig, error) {
	keys, err := s.secretsKeys()
	if err != nil {
		return nil, err
	}
	return newTargetConfig(keys, s.NotificationAllowlist)
}

func readSecretsKeys(path string) (*secrets.Keyring, error) {
	const remedy = "copy the file from another server; for a cluster's first key: openssl rand -hex 32 > "
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, failure.New(remedy+path, "secrets_key_file: %v", err)
	}
	keys, err := secrets.Parse(string(charset.Decode(data)))
	if err != nil {
		return nil, failure.New(remedy+path, "secrets_key_file %s: %v", path, err)
	}
	return keys, nil
}

// targetConfig generates the key of a development server. With a data directory, the key is stored there at the first start.
func (d *devOptions) targetConfig() (*targetConfig, error) {
	keys, err := d.secretsKeys()
	if err != nil {
		return nil, err
	}
	return newTargetConfig(keys, input.TrimList(d.allowlist))
}

func (d *devOptions) secretsKeys() (*secrets.Keyring, error) {
	if d.dataDir == "" {
		return secrets.Parse(string(secrets.NewKey()))
	}
	path := filepath.Join(d.dataDir, "dev-secrets.key")
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		if err := cmp.Or(os.MkdirAll(d.dataDir, 0o700), os.WriteFile(path, secrets.NewKey(), 0o600)); err != nil {
			return nil, failure.New("another --data-dir", "%v", err)
		}
	}
	return readSecretsKeys(path)
}

// SecretsKeys returns the current keys. With CheckTarget it implements service.Notifications.
func (i *integrations) SecretsKeys() *secrets.Keyring { return i.targets.Load().keys }

// CheckTarget validates a write of a notification target.
func (i *integrations) CheckTarget(settings *fsm.NotificationSettings, url, secret *string) evaluator.Problems {
	return i.targets.Load().sender.Check(settings, url, secret)
}

// DeliverTo sends a notification to a notification target. It implements notify.TargetNotifier.
func (i *integrations) DeliverTo(ctx context.Context, to *fsm.NotificationTarget, n *fsm.Notification) (int, error) {
	return i.targets.Load().sender.DeliverTo(ctx, to, n)
}
