package operations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/secrets"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// keysTopic is the peer query for the IDs of a server's keys, separated by spaces.
const keysTopic = "secrets-keys"

// reencryptBatch is the number of targets whose ciphertexts always fit into one log entry.
const reencryptBatch = 20

// keys returns this server's keys, or nil if it has none.
func (n NotificationTargets) keys() *secrets.Keyring {
	if n.config == nil {
		return nil
	}
	return n.config.SecretsKeys()
}

func (n NotificationTargets) serveKeyIDs(context.Context, []byte) ([]byte, error) {
	return []byte(strings.Join(n.keys().IDs(), " ")), nil
}

// serverKeys returns the key IDs of all servers, sorted by server name.
func (n NotificationTargets) serverKeys(ctx context.Context) (servers []*hoistv1.ServerSecretsKeys) {
	responses, missing := n.peers.QueryServers(ctx, keysTopic, nil)
	for name, ids := range responses {
		servers = append(servers, &hoistv1.ServerSecretsKeys{Name: name, KeyIds: strings.Fields(string(ids))})
	}
	for name, reason := range missing {
		servers = append(servers, &hoistv1.ServerSecretsKeys{Name: name, Error: reason})
	}
	slices.SortFunc(servers, func(a, b *hoistv1.ServerSecretsKeys) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return servers
}

// describeMissingKey names the servers that have responded and lack a key. It returns "" if there are none.
func describeMissingKey(servers []*hoistv1.ServerSecretsKeys, id string) string {
	var names []string
	for _, server := range servers {
		if server.GetError() == "" && !slices.Contains(server.GetKeyIds(), id) {
			names = append(names, server.GetName())
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("key %s is not in the secrets_key_file of %s", id, strings.Join(names, ", "))
}

// requireKeyEverywhere fails if a server could not decrypt what keys encrypt. Deliveries would stop whenever that server leads.
func (n NotificationTargets) requireKeyEverywhere(ctx context.Context, keys *secrets.Keyring) error {
	problem := describeMissingKey(n.serverKeys(ctx), keys.IDs()[0])
	if problem == "" {
		return nil
	}
	return &model.Error{Kind: model.KindInvalid, Op: "encrypt", Target: "the notification target",
		Detail: problem + "; an operator must give every server the same file and send SIGHUP"}
}

func missingKeyError() error {
	return &model.Error{Kind: model.KindInvalid, Op: "encrypt", Target: "the notification target",
		Detail: "the server has no secrets_key_file; an operator must create a key with `openssl rand -hex 32 > secrets.key`, " +
			"and start every server with --secrets-key-file secrets.key"}
}

// keyIDsOf returns the distinct keys that a target needs.
func keyIDsOf(t *fsm.NotificationTarget) []string {
	if t.SecretRevision == 0 || t.Secret.KeyID == t.URL.KeyID {
		return []string{t.URL.KeyID}
	}
	return []string{t.URL.KeyID, t.Secret.KeyID}
}

// Reencrypt encrypts a batch of targets with this server's first key.
func (n NotificationTargets) Reencrypt(
	ctx context.Context, req Request, r *hoistv1.ReencryptNotificationTargetsRequest,
) (*hoistv1.ReencryptNotificationTargetsResponse, error) {
	keys := n.keys()
	if keys == nil {
		return nil, missingKeyError()
	}
	receipt, err := n.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		targets, _ := reencryptAll(state, keys)
		return fsm.ReencryptNotificationTargets{Targets: targets[:min(len(targets), reencryptBatch)]}, n.requireKeyEverywhere(ctx, keys)
	}))
	if err != nil {
		return nil, err
	}
	remaining, undecryptable := reencryptAll(n.store.State(), keys)
	return &hoistv1.ReencryptNotificationTargetsResponse{
		KeyId:         keys.IDs()[0],
		Remaining:     uint32(len(remaining)),
		Undecryptable: undecryptable,
		Receipt:       receipt,
	}, nil
}

// reencryptAll returns new ciphertexts for the targets that use another key than the first, and the targets that keys cannot decrypt.
func reencryptAll(state *fsm.State, keys *secrets.Keyring) (targets []fsm.ReencryptedTarget, undecryptable []string) {
	for _, t := range state.AllNotificationTargets() {
		if slices.Equal(keyIDsOf(t), keys.IDs()[:1]) {
			continue
		}
		url, urlErr := reencrypt(keys, t.URL, secrets.URLBinding(t.Tenant, t.Key))
		secret, secretErr := reencrypt(keys, t.Secret, secrets.SecretBinding(t.Tenant, t.Key))
		if urlErr != nil || secretErr != nil {
			undecryptable = append(undecryptable, t.Queue())
			continue
		}
		targets = append(targets, fsm.ReencryptedTarget{Tenant: t.Tenant, Key: t.Key, Revision: t.Revision, URL: url, Secret: secret})
	}
	return targets, undecryptable
}

// reencrypt returns a zero value unchanged.
func reencrypt(keys *secrets.Keyring, old fsm.Encrypted, binding string) (fsm.Encrypted, error) {
	if old.Data == "" {
		return old, nil
	}
	value, err := keys.Decrypt(old.KeyID, old.Data, binding)
	if err != nil {
		return old, err
	}
	return *encryptField(keys, &value, binding), nil
}

// Health returns what `hoist doctor` needs to check the keys and the targets.
func (n NotificationTargets) Health(ctx context.Context) *hoistv1.NotificationHealthResponse {
	state := n.store.State()
	out := &hoistv1.NotificationHealthResponse{Servers: n.serverKeys(ctx), TargetsByKey: map[string]uint32{}, Position: n.Position(state)}
	for _, t := range state.AllNotificationTargets() {
		for _, id := range keyIDsOf(t) {
			out.TargetsByKey[id]++
		}
		if notificationStatus(state, t, nil).GetState() == statusFailing {
			out.Failing = append(out.Failing, t.Queue())
		}
	}
	return out
}
