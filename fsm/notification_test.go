package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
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
		Notifications: []fsm.AddressedNotification{
			{To: to, Notification: fsm.Notification{Kind: "flag.killed", Tenant: dev.Tenant, Subject: "flag/search"}},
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
			fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: key, Settings: &fsm.NotificationSettings{Format: "teams"}})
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

func TestPutNotificationTarget_ValidatesFields(t *testing.T) {
	type put = fsm.PutNotificationTarget
	for name, c := range map[string]struct {
		change func(*put)
		want   string
	}{
		"no settings":           {func(p *put) { p.Settings = nil }, "a new target needs settings and a URL"},
		"no URL":                {func(p *put) { p.URL = nil }, "a new target needs settings and a URL"},
		"empty URL":             {func(p *put) { p.URL.Data = "" }, "/url: an encrypted value is required"},
		"empty secret":          {func(p *put) { p.Secret = &fsm.Encrypted{KeyID: "old"} }, "/secret: an encrypted value is required"},
		"64 terms":              {func(p *put) { p.Settings.Events = slices.Repeat([]string{"flag.*"}, 64) }, ""},
		"65 terms":              {func(p *put) { p.Settings.Events = slices.Repeat([]string{"flag.*"}, 65) }, "at most 64 entries"},
		"space inside an owner": {func(p *put) { p.Settings.Owners = []string{"Team Payments"} }, ""},
		"space after an owner":  {func(p *put) { p.Settings.Owners = []string{"payments "} }, "begin or end with a space"},
	} {
		command := createSlackTargetCommand(dev.Tenant, "chat")
		c.change(&command)
		if c.want == "" {
			assert.NoError(t, fsm.Check(command), name)
		} else {
			assert.ErrorContains(t, fsm.Check(command), c.want, name)
		}
	}
}

func TestPutNotificationTarget_LimitsTargetsPerTenant(t *testing.T) {
	n := newNode(t)
	for i := range 250 {
		n.mustApply(createSlackTargetCommand(dev.Tenant, fmt.Sprint("t", i)))
	}
	require.Contains(t, n.requireRejected(model.KindInvalid, createSlackTargetCommand(dev.Tenant, "more")).Detail,
		"250 notification targets")
	n.mustApply(fsm.CreateTenant{Tenant: "acme"})
	n.mustApply(createSlackTargetCommand("acme", "more"))
}

func TestNotificationTarget_RemovedSecretHasNoAuthor(t *testing.T) {
	n := newNode(t)
	create := createSlackTargetCommand(dev.Tenant, "chat")
	create.Secret = &fsm.Encrypted{KeyID: "old", Data: "secret"}
	n.mustApply(create)
	_, author := n.notificationTarget("chat").Authors()
	require.Equal(t, "ann", author.ID)
	n.mustApply(fsm.PutNotificationTarget{Tenant: dev.Tenant, Key: "chat", Secret: &fsm.Encrypted{}})
	_, author = n.notificationTarget("chat").Authors()
	require.Zero(t, author)
}

func TestReencryptNotificationTargets_SkipsDeletedTargetsAndValidatesSecrets(t *testing.T) {
	n := newNode(t)
	command := fsm.ReencryptNotificationTargets{Targets: []fsm.ReencryptedTarget{
		{Tenant: dev.Tenant, Key: "deleted", Revision: 3, URL: fsm.Encrypted{KeyID: "new", Data: "url"}},
	}}
	require.False(t, n.mustApply(command).Changed)
	require.Error(t, n.apply(n.proposalExpectingRevision(3, command)).Err, "the command has no revision of its own")
	command.Targets[0].Secret.KeyID = "new"
	require.Equal(t, "/targets/0/secret", n.requireRejected(model.KindInvalid, command).Problems[0].Field)
}

func TestDeliveries_IgnoreAttemptsOfSettledNotifications(t *testing.T) {
	n := newNode(t)
	n.mustApply(createSlackTargetCommand(dev.Tenant, "chat"))
	require.NoError(t, n.enqueueKillNotification(false, "default/chat", "default/chat"))
	first := n.queuedNotifications("default/chat")[0].Seq
	n.recordOldestDelivery("default/chat", "")
	require.False(t, n.recordDeliveries(fsm.DeliveryResult{To: "default/chat", Through: first, Attempt: fsm.Attempt{Seq: first}}).Changed)
	require.Len(t, n.store.State().Deliveries(n.notificationTarget("chat")), 1)
}

func TestDeliveries_AttemptOfALaterNotificationEndsEarlierRetries(t *testing.T) {
	n := newNode(t)
	n.mustApply(createSlackTargetCommand(dev.Tenant, "chat"))
	require.NoError(t, n.enqueueKillNotification(false, "default/chat", "default/chat"))
	for _, queued := range n.queuedNotifications("default/chat") {
		n.recordDeliveries(fsm.DeliveryResult{To: "default/chat", Why: "down", Attempt: fsm.Attempt{Seq: queued.Seq, At: n.now}})
	}
	deliveries := n.store.State().Deliveries(n.notificationTarget("chat"))
	require.Equal(t, []string{"retrying", "failed"}, []string{deliveries[0].Result, deliveries[1].Result})
}
