package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func createSlackTargetCommand(tenant, key string) fsm.PutNotificationTarget {
	return fsm.PutNotificationTarget{Tenant: tenant, Key: key, Create: true, Settings: &fsm.NotificationSettings{Format: "slack"},
		URL: &fsm.Encrypted{KeyID: "old", Data: "url"}}
}

func (n *node) notificationTarget(key string) *fsm.NotificationTarget {
	t, ok := n.store.State().NotificationTarget(dev.Tenant, key)
	require.True(n.t, ok)
	return t
}

// enqueueKillNotification queues a notification of the default tenant for the receivers.
func (n *node) enqueueKillNotification(partial bool, to ...string) error {
	cursor := n.store.State().NextToNotify()
	return n.enqueueNotifications(fsm.EnqueueNotifications{From: cursor, Next: cursor, Partial: partial,
		Notices: []fsm.AddressedNotification{
			{To: to, Notice: fsm.Notification{Kind: "flag.killed", Tenant: dev.Tenant, Subject: "flag/search"}},
		}}).Err
}

func (n *node) queuedNotifications(name string) []*fsm.Notification {
	if r, ok := n.store.State().Receiver(name); ok {
		return r.Waiting()
	}
	return nil
}

// recordOldestDelivery records an attempt for the oldest notification of a queue. It is a success if why is empty, and otherwise retried.
func (n *node) recordOldestDelivery(queue, reason string) {
	x := fsm.DeliveryResult{To: queue, Why: reason, Attempt: fsm.Attempt{Seq: n.queuedNotifications(queue)[0].Seq, Count: 1, At: n.now}}
	if reason == "" {
		x.Through = x.Attempt.Seq
	}
	require.NoError(n.t, n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: n.term,
		Command: n.encode(fsm.RecordDeliveries{Settled: []fsm.DeliveryResult{x}})}).Err)
}

// requireSnapshotLoads checks the incremental hash against the records of a snapshot.
func (n *node) requireSnapshotLoads() {
	require.NoError(n.t, fsm.NewStore().Load(bytes.NewReader(n.saveSnapshot())))
}

func addSampleNotificationTargets(n *node) {
	chat := n.mustApply(createSlackTargetCommand(dev.Tenant, "chat"))
	n.mustApply(createSlackTargetCommand(dev.Tenant, "gone"))
	require.NoError(n.t, n.enqueueKillNotification(true, "default/chat", "default/gone"))
	n.recordOldestDelivery("default/chat", "the receiver returned 503")
	n.mustApply(fsm.TestNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
	n.mustApply(fsm.ReencryptNotificationTargets{
		Targets: []fsm.ReencryptedTarget{
			{Tenant: dev.Tenant, Key: "chat", Revision: chat.Object, URL: fsm.Encrypted{KeyID: "new", Data: "url"}},
		},
	})
	n.mustApply(fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: "chat", Secret: &fsm.Encrypted{KeyID: "new", Data: "secret"},
		Settings: &fsm.NotificationSettings{
			Format: "json", Description: "d", Events: []string{"flag.*"}, Environments: []string{"dev"},
			Owners: []string{"a"}, Severity: "info",
		}})
	n.mustApply(fsm.DeleteNotificationTarget{Tenant: dev.Tenant, Key: "gone"})
}

func TestNotificationTarget_RevisionsRevealDrift(t *testing.T) {
	n := newNode(t)
	revisions := func() []uint64 {
		x := n.notificationTarget("chat")
		return []uint64{x.Revision, x.URLRevision, x.SecretRevision}
	}
	update := func(c fsm.PutNotificationTarget) fsm.Receipt {
		c.Tenant, c.Key = dev.Tenant, "chat"
		return n.mustApply(c)
	}
	created := n.mustApply(createSlackTargetCommand(dev.Tenant, "chat")).Revision
	require.False(t,
		update(fsm.PutNotificationTarget{Settings: &fsm.NotificationSettings{Format: "slack"}, Secret: &fsm.Encrypted{}}).Changed)
	signed := update(fsm.PutNotificationTarget{Secret: &fsm.Encrypted{KeyID: "old", Data: "secret"}}).Revision
	edited := update(fsm.PutNotificationTarget{Settings: &fsm.NotificationSettings{Format: "json"}}).Revision
	require.Equal(t, []uint64{edited, created, signed}, revisions())

	rotated := fsm.ReencryptedTarget{
		Tenant: dev.Tenant, Key: "chat", Revision: signed, URL: fsm.Encrypted{KeyID: "new", Data: "u"},
		Secret: fsm.Encrypted{KeyID: "new", Data: "s"},
	}
	require.False(t, n.mustApply(fsm.ReencryptNotificationTargets{Targets: []fsm.ReencryptedTarget{rotated}}).Changed,
		"an edit came in between")
	rotated.Revision = edited
	n.mustApply(fsm.ReencryptNotificationTargets{Targets: []fsm.ReencryptedTarget{rotated}})
	n.mustApply(fsm.TestNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
	require.Equal(t, "new", n.notificationTarget("chat").Secret.KeyID)
	require.Equal(t, []uint64{edited, created, signed}, revisions())
	n.requireSnapshotLoads()
}

func TestNotificationTarget_Rejections(t *testing.T) {
	require.Error(t, nodeAtOldestVersion(t).store.State().CheckSupported(createSlackTargetCommand(dev.Tenant, "chat")))
	n := newNode(t)
	n.mustApply(createSlackTargetCommand(dev.Tenant, "chat"))
	n.requireRejected(model.KindExists, createSlackTargetCommand(dev.Tenant, "chat"))
	n.requireRejected(model.KindInvalid, createSlackTargetCommand(dev.Tenant, "Chat"))
	n.requireRejected(model.KindInvalid, createSlackTargetCommand(dev.Tenant, "chat/test"))
	n.requireRejected(model.KindNotFound, createSlackTargetCommand("acme", "chat"))
	n.requireRejected(model.KindNotFound, fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: "other"})
	for field, settings := range map[string]*fsm.NotificationSettings{
		"/secret":                  {Format: "json"},
		"/settings/environments/1": {Format: "slack", Environments: []string{"qa*", "prod"}},
		"/settings/owners/0":       {Format: "slack", Owners: []string{""}},
	} {
		require.Equal(t, field, n.requireRejected(model.KindInvalid,
			fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: "chat", Settings: settings}).Problems[0].Field)
	}
	stale := n.proposalFromAnn(fsm.DeleteNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
	stale.ExpectedRevision = new(uint64(1))
	n.requireProposalRejected(model.KindConflict, stale)
	for range 5 {
		n.mustApply(fsm.TestNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
	}
	n.requireRejected(model.KindInvalid, fsm.TestNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
}

func TestNotificationTarget_QueuesAreIndependent(t *testing.T) {
	n := newNode(t)
	var targets, files []string
	for i := range 70 {
		n.mustApply(createSlackTargetCommand(dev.Tenant, fmt.Sprint("t", i)))
		targets, files = append(targets, fmt.Sprint("default/t", i)), append(files, fmt.Sprint("file", i))
	}
	require.NoError(t, n.enqueueKillNotification(false, targets...))
	n.recordOldestDelivery("default/t0", "")
	require.NoError(t, n.enqueueKillNotification(false, files...))
	require.Len(t, n.queuedNotifications("file63"), 1, "targets use none of the 64 queues of the file's receivers")
	require.Empty(t, n.queuedNotifications("file64"))
	require.Len(t, n.store.State().Deliveries(n.notificationTarget("t0")), 1, "an idle target is not evicted")
	require.NoError(t, n.enqueueKillNotification(false, targets...))
	require.Len(t, n.queuedNotifications("default/t0"), 1)
	require.Len(t, n.queuedNotifications("default/t69"), 2)
	n.requireSnapshotLoads()
}

func TestNotificationTarget_GetsOnlyItsTenantAndEndsWithIt(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.CreateTenant{Tenant: "acme"})
	n.mustApply(createSlackTargetCommand("acme", "chat"))
	n.mustApply(createSlackTargetCommand(dev.Tenant, "chat"))
	require.NoError(t, n.enqueueKillNotification(false, "acme/chat", "default/chat", "default/deleted"))
	require.Len(t, n.store.State().Receivers(), 1)
	require.Len(t, n.queuedNotifications("default/chat"), 1)

	n.mustApply(fsm.TestNotificationTarget{Tenant: "acme", Key: "chat"})
	n.mustApply(fsm.DeleteTenant{Tenant: "acme"})
	require.Len(t, n.store.State().AllNotificationTargets(), 1)
	n.mustApply(fsm.DeleteNotificationTarget{Tenant: dev.Tenant, Key: "chat"})
	require.Empty(t, n.store.State().Receivers())
	n.requireSnapshotLoads()
}

func TestNotificationTarget_KeepsLastDeliveries(t *testing.T) {
	n := newNode(t)
	n.mustApply(createSlackTargetCommand(dev.Tenant, "chat"))
	for range 25 {
		require.NoError(t, n.enqueueKillNotification(false, "default/chat"))
		n.recordOldestDelivery("default/chat", "down")
		n.recordOldestDelivery("default/chat", "")
	}
	require.NoError(t, n.enqueueKillNotification(false, "default/chat"))
	n.recordOldestDelivery("default/chat", "down")
	deliveries := n.store.State().Deliveries(n.notificationTarget("chat"))
	require.Len(t, deliveries, 20)
	require.Equal(t, []string{n.queuedNotifications("default/chat")[0].ID, "retrying", "down"},
		[]string{deliveries[0].ID, deliveries[0].Result, deliveries[0].Error})
	for _, d := range deliveries[1:] {
		require.Equal(t, "delivered", d.Result+d.Error)
	}
	n.requireSnapshotLoads()
}

func TestEnqueueNotifications_ProtectsTheCursorOfTargets(t *testing.T) {
	n := newNode(t)
	n.mustApply(createSlackTargetCommand(dev.Tenant, "chat"))
	head, _ := n.store.State().AuditHead()
	require.Equal(t, head+1, n.store.State().NextToNotify(), "the first target starts the cursor")
	require.Equal(t, model.KindConflict, errorKind(n.enqueueNotifications(fsm.EnqueueNotifications{From: head + 1}).Err),
		"a leader that has not seen the target cannot stop it")
	require.NoError(t, n.enqueueKillNotification(true, "default/chat"))
	require.Equal(t, model.KindConflict, errorKind(n.enqueueKillNotification(true, "default/chat")), "a part is applied once")
}

func TestNotificationTarget_KeepsAuthorsAcrossAnUpgrade(t *testing.T) {
	n := nodeAtOldestVersion(t)
	raise := func(version int) {
		require.NoError(t,
			n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(fsm.RaiseVersion{Version: version})}).Err)
	}
	edit := func(key string) {
		p := n.proposalFromAnn(
			fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: key, Settings: &fsm.NotificationSettings{Format: "teams"}},
		)
		p.Actor.ID = "editor"
		require.NoError(t, n.apply(p).Err)
	}
	raise(4)
	n.mustApply(createSlackTargetCommand(dev.Tenant, "early"))
	n.mustApply(createSlackTargetCommand(dev.Tenant, "late"))
	creator := n.notificationTarget("late").UpdatedBy
	edit("early")
	require.Zero(t, n.notificationTarget("late").URLSetBy, "state version 4 stores no author")
	raise(5)
	edit("late")
	url, secret := n.notificationTarget("late").Authors()
	require.Equal(t, []model.Actor{creator, {}}, []model.Actor{url, secret})
	url, _ = n.notificationTarget("early").Authors()
	require.Zero(t, url, "the last editor did not set the URL")
	n.requireSnapshotLoads()
}
