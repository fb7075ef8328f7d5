package operations_test

import (
	"context"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/secrets"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/peers"
)

// clusterWithOtherServers adds servers with fixed responses to a cluster of one.
type clusterWithOtherServers struct {
	peers.Local
	responses map[string][]byte
	missing   map[string]string
}

func (c *clusterWithOtherServers) QueryServers(ctx context.Context, topic string, request []byte) (map[string][]byte, map[string]string) {
	responses, _ := c.Local.QueryServers(ctx, topic, request)
	maps.Copy(responses, c.responses)
	return responses, c.missing
}

// notificationSettings accepts every target whose URL uses HTTPS.
type notificationSettings struct{ keys *secrets.Keyring }

func (s *notificationSettings) install(cfg *operations.Config) { cfg.Notifications = s }

func (s *notificationSettings) SecretsKeys() *secrets.Keyring { return s.keys }

func (*notificationSettings) CheckTarget(_ *fsm.NotificationSettings, url, _ *string) evaluator.Problems {
	if url != nil && !strings.HasPrefix(*url, "https://") {
		return operations.FieldProblem("/url", "decode.url", "must use HTTPS")
	}
	return nil
}

// keyringOfDigits returns one key for each digit, in order.
func keyringOfDigits(t *testing.T, digits string) *secrets.Keyring {
	var lines []string
	for _, digit := range digits {
		lines = append(lines, strings.Repeat(string(digit), 64))
	}
	keys, err := secrets.Parse(strings.Join(lines, "\n"))
	require.NoError(t, err)
	return keys
}

func newTargetEdit(key string, secret *string) operations.TargetEdit {
	format := "slack"
	if secret != nil {
		format = "json"
	}
	return operations.TargetEdit{Key: key, Create: true, Settings: &fsm.NotificationSettings{Format: format},
		URL: new("https://chat.example.com/" + key), Secret: secret}
}

func putNotificationTarget(f *fixture, caller auth.Caller, edit operations.TargetEdit) *hoistv1.NotificationTargetReceipt {
	f.t.Helper()
	out, err := f.Notifications.Put(f.t.Context(), f.request(caller), edit)
	require.NoError(f.t, err)
	return out
}

func getNotificationTarget(f *fixture, key string) *hoistv1.GetNotificationTargetResponse {
	f.t.Helper()
	out, err := f.Notifications.Get(f.t.Context(), f.state(), dev.Tenant, key)
	require.NoError(f.t, err)
	return out
}

// applyAsNotifier applies a command of the leader's notification sender.
func applyAsNotifier(f *fixture, c fsm.Command) {
	command, err := fsm.EncodeCommand(c)
	require.NoError(f.t, err)
	_, err = f.node.commit(f.t.Context(), &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: 1, Command: command})
	require.NoError(f.t, err)
}

// recordDeliveryAttempt records an attempt for the oldest notification in a queue. An attempt with a failure is retried.
func recordDeliveryAttempt(f *fixture, queue, failure string) {
	r, _ := f.state().Receiver(queue)
	result := fsm.DeliveryResult{
		To:      queue,
		Why:     failure,
		Attempt: fsm.Attempt{Seq: r.Waiting()[0].Seq, Count: 1, At: time.Now().UnixMilli()},
	}
	if failure == "" {
		result.Through = result.Attempt.Seq
	}
	applyAsNotifier(f, fsm.RecordDeliveries{Settled: []fsm.DeliveryResult{result}})
}

func TestNotificationPut_EncryptsURLAndSecret(t *testing.T) {
	t.Parallel()
	settings, cluster := &notificationSettings{
		keyringOfDigits(t, "1"),
	}, &clusterWithOtherServers{
		missing: map[string]string{"s3": "is down"},
	}
	f := newFixture(t, settings.install, func(cfg *operations.Config) { cfg.Peers = cluster })
	put := func(edit operations.TargetEdit) error {
		_, err := f.Notifications.Put(t.Context(), f.request(f.admin), edit)
		return err
	}
	edit := newTargetEdit("chat", new("signing secret"))
	edit.Settings.Owners = []string{"shop"}
	out := putNotificationTarget(f, f.admin, edit)
	require.Equal(t, "admin", out.GetTarget().GetSecretSetBy().GetId())
	require.Equal(t, []string{`no flag or segment has the owner "shop" yet; owners are case-sensitive`}, out.GetReceipt().GetWarnings())
	stored, _ := f.state().NotificationTarget(dev.Tenant, "chat")
	secret, err := settings.keys.Decrypt(stored.Secret.KeyID, stored.Secret.Data, secrets.SecretBinding(dev.Tenant, "chat"))
	require.NoError(t, err)
	require.Equal(t, "signing secret", secret)
	requireRejected(t, put(operations.TargetEdit{Key: "chat", URL: new("ftp://example.com")}), model.KindInvalid, "must use HTTPS")

	cluster.responses = map[string][]byte{"s2": []byte("other")}
	lacksKey := "key " + settings.keys.IDs()[0] + " is not in the secrets_key_file of s2;"
	requireRejected(t, put(operations.TargetEdit{Key: "chat", Secret: new("new secret")}), model.KindInvalid, lacksKey)
	status := getNotificationTarget(f, "chat").GetTarget().GetStatus()
	require.Equal(t, "undecryptable", status.GetState())
	require.Contains(t, status.GetError(), lacksKey)

	settings.keys = nil
	requireRejected(t, put(operations.TargetEdit{Key: "chat", URL: edit.URL}), model.KindInvalid, "has no secrets_key_file")
	out = putNotificationTarget(f, f.admin,
		operations.TargetEdit{Key: "chat", Secret: new(""), Settings: &fsm.NotificationSettings{Format: "slack"}})
	require.Zero(t, out.GetTarget().GetSecretRevision(), "removing the secret needs no key")
	require.Nil(t, out.GetTarget().GetSecretSetBy())
	listed, err := f.Notifications.List(t.Context(), f.state(), dev.Tenant)
	require.NoError(t, err)
	require.True(t, listed.GetSecretsKeyMissing())
	require.Len(t, listed.GetTargets(), 1)

	_, err = f.Notifications.List(t.Context(), f.state(), "missing")
	requireRejected(t, err, model.KindNotFound, "tenant not found")
	_, err = f.Notifications.Delete(t.Context(), f.request(f.admin), "chat")
	require.NoError(t, err)
	_, err = f.Notifications.Get(t.Context(), f.state(), dev.Tenant, "chat")
	requireRejected(t, err, model.KindNotFound, "notification target not found")

	f = newFixture(t)
	requireRejected(t, put(operations.TargetEdit{Key: "chat"}), model.KindInvalid, "has no secrets_key_file")
	_, err = f.Notifications.Reencrypt(t.Context(), f.request(f.admin), nil)
	requireRejected(t, err, model.KindInvalid, "has no secrets_key_file")
}

func TestNotificationTest_WaitsForResult(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, (&notificationSettings{keyringOfDigits(t, "1")}).install)
		require.Equal(t, "unused", putNotificationTarget(f, f.admin, newTargetEdit("chat", nil)).GetTarget().GetStatus().GetState())
		target, _ := f.state().NotificationTarget(dev.Tenant, "chat")
		requireTest := func(ctx context.Context, options *hoistv1.WriteOptions, result string, wait time.Duration) {
			t.Helper()
			began := time.Now()
			out, err := f.Notifications.Test(ctx, f.request(f.admin, options), "chat")
			require.NoError(t, err)
			require.Equal(t, result, out.GetDelivery().GetResult())
			require.Equal(t, wait, time.Since(began))
		}
		requireTest(t.Context(), &hoistv1.WriteOptions{DryRun: true}, "", 0)

		applyAsNotifier(f, fsm.EnqueueNotifications{From: f.state().NextToNotify(), Next: f.state().NextToNotify() + 1,
			Notifications: []fsm.AddressedNotification{
				{
					To: []string{target.Queue()},
					Notification: fsm.Notification{
						Kind:     "flag.killed",
						Tenant:   dev.Tenant,
						Subject:  "flag/a",
						Revision: f.state().Index() + 1,
					},
				},
			}})
		recordDeliveryAttempt(f, target.Queue(), "status 503")
		time.AfterFunc(time.Second, func() { recordDeliveryAttempt(f, target.TestQueue(), "") })
		requireTest(t.Context(), &hoistv1.WriteOptions{RequestId: "test"}, "delivered", time.Second)
		got := getNotificationTarget(f, "chat")
		require.Len(t, got.GetDeliveries(), 2)
		require.Equal(t, "status 503", got.GetTarget().GetStatus().GetError(), "a successful test does not hide a retry")
		require.EqualValues(t, 1, got.GetTarget().GetStatus().GetQueued())
		require.Equal(t, []string{target.Queue()}, f.Notifications.Health(t.Context()).GetFailing())
		recordDeliveryAttempt(f, target.Queue(), "")
		require.Equal(t, "ok", getNotificationTarget(f, "chat").GetTarget().GetStatus().GetState())

		requireTest(t.Context(), nil, "queued", 20*time.Second)
		requireTest(contextWithSecondLeft(t), nil, "queued", 900*time.Millisecond)
		f.apply(fsm.DeleteNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
		requireTest(t.Context(), &hoistv1.WriteOptions{RequestId: "test"}, "", 0)
		_, err := f.Notifications.Test(t.Context(), f.request(f.admin), "chat")
		requireRejected(t, err, model.KindNotFound, "chat")
	})
}

func TestNotificationReencrypt_SkipsTargetsThatItCannotDecrypt(t *testing.T) {
	t.Parallel()
	settings, cluster := &notificationSettings{keyringOfDigits(t, "1")}, &clusterWithOtherServers{}
	f := newFixture(t, settings.install, func(cfg *operations.Config) { cfg.Peers = cluster })
	putNotificationTarget(f, f.admin, newTargetEdit("lost-url", nil))
	putNotificationTarget(f, f.admin, newTargetEdit("lost-secret", new("secret")))
	settings.keys = keyringOfDigits(t, "2")
	putNotificationTarget(f, f.admin, operations.TargetEdit{Key: "lost-secret", URL: new("https://example.com")})
	putNotificationTarget(f, f.admin, newTargetEdit("signed", new("secret")))
	putNotificationTarget(f, f.admin, newTargetEdit("unsigned", nil))
	ids := keyringOfDigits(t, "123").IDs()
	require.Equal(t, map[string]uint32{ids[0]: 2, ids[1]: 3}, f.Notifications.Health(t.Context()).GetTargetsByKey())

	settings.keys, cluster.responses = keyringOfDigits(t, "32"), map[string][]byte{"s2": []byte(ids[1])}
	_, err := f.Notifications.Reencrypt(t.Context(), f.request(f.admin), nil)
	requireRejected(t, err, model.KindInvalid, "secrets_key_file of s2")
	cluster.responses = nil
	out, err := f.Notifications.Reencrypt(t.Context(), f.request(f.admin), nil)
	require.NoError(t, err)
	require.Zero(t, out.GetRemaining())
	require.Equal(t, []string{dev.Tenant + "/lost-secret", dev.Tenant + "/lost-url"}, out.GetUndecryptable())
	require.Equal(t, map[string]uint32{ids[0]: 2, ids[1]: 1, ids[2]: 2}, f.Notifications.Health(t.Context()).GetTargetsByKey())
}

func TestNotificationTest_ReturnsNoDeliveryIfTargetWasRecreated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, (&notificationSettings{keyringOfDigits(t, "1")}).install)
		putNotificationTarget(f, f.admin, newTargetEdit("chat", nil))
		send := func(requestID string) *hoistv1.NotificationDelivery {
			out, err := f.Notifications.Test(t.Context(), f.request(f.admin, &writeOptions{RequestId: requestID}), "chat")
			require.NoError(t, err)
			return out.GetDelivery()
		}
		require.Equal(t, "queued", send("first").GetResult())
		f.apply(fsm.DeleteNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
		putNotificationTarget(f, f.admin, newTargetEdit("chat", nil))
		require.Equal(t, "queued", send("second").GetResult())
		require.Nil(t, send("first"), "a retry does not report the delivery of another test")
	})
}
