package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// planNotifyingReleasesAndAlerts returns a plan for the flag f with two notification receivers.
func planNotifyingReleasesAndAlerts(t testing.TB, list string) *model.Plan {
	t.Helper()
	return decodePlan(t,
		`{"name":"p","flag":"f","target":{"variant":"on"},"analysis":"none","notify":["webhook:releases","webhook:alerts"],"steps":`+
			list+`}`)
}

func (n *node) queuedKinds(receiver string) (kinds []string) {
	n.t.Helper()
	if r, ok := n.store.State().Receiver(receiver); ok {
		for _, x := range r.Waiting() {
			kinds = append(kinds, x.Kind)
		}
	}
	return kinds
}

func (n *node) recordDeliveries(list ...fsm.DeliveryResult) fsm.Receipt {
	n.t.Helper()
	out := n.apply(&fsm.Proposal{
		Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: n.term, Command: n.encode(fsm.RecordDeliveries{Settled: list}),
	})
	require.NoError(n.t, out.Err)
	return out.Receipt
}

func (n *node) enqueueNotifications(c fsm.EnqueueNotifications) fsm.Outcome {
	return n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: n.term, Command: n.encode(c)})
}

// Each change is enqueued once across leaders. Proposals from an outdated state, or not from the leader, are rejected.
func TestEnqueueNotifications_EnqueuesEachChangeOnce(t *testing.T) {
	n := newNode(t)
	killed := fsm.AddressedNotification{
		To:           []string{"alerts", "releases"},
		Notification: fsm.Notification{Kind: "flag.killed", At: 5, Revision: 3, Tenant: "default", Subject: "flag/f", Data: []byte(`{}`)},
	}
	require.NoError(t, n.enqueueNotifications(fsm.EnqueueNotifications{Next: 4}).Err)
	require.NoError(
		t,
		n.enqueueNotifications(fsm.EnqueueNotifications{From: 4, Next: 9, Notifications: []fsm.AddressedNotification{killed}}).Err,
	)
	require.Equal(
		t,
		model.KindConflict,
		errorKind(
			n.enqueueNotifications(fsm.EnqueueNotifications{From: 4, Next: 9, Notifications: []fsm.AddressedNotification{killed}}).Err,
		),
	)
	require.Equal(t, model.KindInvalid, errorKind(n.enqueueNotifications(fsm.EnqueueNotifications{From: 9, Next: 8}).Err))
	n.requireRejected(model.KindDenied, fsm.EnqueueNotifications{From: 9, Next: 10})
	require.EqualValues(t, 9, n.store.State().NextToNotify())
	for _, to := range killed.To {
		r, _ := n.store.State().Receiver(to)
		require.Len(t, r.Waiting(), 1)
		require.EqualValues(t, 5, r.Waiting()[0].At, "it tells when the change was made, not when it was told")
		require.EqualValues(t, 3, r.Waiting()[0].Revision)
	}
	requireSameStateAfterReload(t, n)
}

// Each phase change produces one notification per receiver, even if the action is repeated.
func TestOutbox_OneNotificationPerEventAndReceiver(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planNotifyingReleasesAndAlerts(t, `[{"setWeight":50},{"hold":"3s"},{"setWeight":100},{"hold":{}}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "still", For: 60_000})
	n.mustApply(fsm.Unfreeze{Scope: dev})
	n.transitionRollout(id, model.RolloutActionPause)
	n.transitionRollout(id, model.RolloutActionResume)
	n.transitionRollout(id, model.RolloutActionPromote)
	for range 3 {
		n.transitionRollout(id, model.RolloutActionAbort)
	}
	n.transitionRollout(id, model.RolloutActionRetry)
	n.transitionRollout(id, model.RolloutActionPromoteFull)
	want := []string{"rollout.started", "rollout.holding", "rollout.frozen", "rollout.caught_up", "rollout.paused", "rollout.resumed",
		"rollout.overridden", "rollout.aborted", "rollout.started", "rollout.overridden", "rollout.completed"}
	require.Equal(t, want, n.queuedKinds("releases"))
	require.Equal(t, want, n.queuedKinds("alerts"))

	ids := map[string]bool{}
	for _, r := range n.store.State().Receivers() {
		for _, x := range r.Waiting() {
			require.False(t, ids[x.ID], "an id is used once")
			ids[x.ID] = true
		}
	}
	r, _ := n.store.State().Receiver("alerts")
	last := r.Waiting()[len(want)-1]
	require.Equal(t, "rollout/"+id, last.Subject)
	require.Equal(t, "ann", last.Actor.ID)
	require.Contains(t, string(last.Data), `"phase":"completed"`)
	require.Contains(t, string(last.Data), `"override":true`)
}

func TestRecordDeliveries_RemovesDeliveredOnce(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planNotifyingReleasesAndAlerts(t, `[{"setWeight":50},{"hold":"3s"}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	r, _ := n.store.State().Receiver("releases")
	first, second := r.Waiting()[0].Seq, r.Waiting()[1].Seq

	require.True(t, n.recordDeliveries(fsm.DeliveryResult{To: "releases", Why: "refused"}).Changed)
	require.False(t, n.recordDeliveries(fsm.DeliveryResult{To: "releases", Why: "refused"}).Changed, "saying it again changes nothing")
	r, _ = n.store.State().Receiver("releases")
	require.Equal(t, "refused", r.Failing)
	require.NotZero(t, r.FailingSince)

	require.True(t, n.recordDeliveries(fsm.DeliveryResult{To: "releases", Through: first}).Changed)
	require.False(t, n.recordDeliveries(fsm.DeliveryResult{To: "releases", Through: first}).Changed)
	r, _ = n.store.State().Receiver("releases")
	require.Len(t, r.Waiting(), 1)
	require.EqualValues(t, 1, r.Delivered)
	require.Empty(t, r.Failing, "a delivery ends the failure")

	n.recordDeliveries(fsm.DeliveryResult{To: "releases", Through: second, GaveUp: true, Why: "tried for three days"})
	r, _ = n.store.State().Receiver("releases")
	require.Empty(t, r.Waiting())
	require.EqualValues(t, 1, r.Dropped)
	require.Equal(t, "tried for three days", r.DroppedWhy)
	require.Len(t, n.queuedKinds("alerts"), 2, "receivers do not wait for each other")

	require.Equal(t, model.KindFenced, errorKind(n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: 7,
		Command: n.encode(fsm.RecordDeliveries{Settled: []fsm.DeliveryResult{{To: "alerts", Through: 99}}})}).Err))
	n.requireRejected(model.KindDenied, fsm.RecordDeliveries{Settled: []fsm.DeliveryResult{{To: "alerts", Through: 99}}})

	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), loaded.State())
	require.Equal(t, n.store.State().Receivers(), loaded.State().Receivers())
}

// While all queues are in use, a new receiver's losses are counted. It gets notifications once a queue is free.
func TestOutbox_CountsLossesWhenQueuesAreFull(t *testing.T) {
	n := newNode(t)
	begin := func(i int) string {
		flag := fmt.Sprintf("f%d", i)
		n.putFlags(flagServingOff(flag))
		return n.startRollout(decodePlan(t,
			fmt.Sprintf(
				`{"name":"p","flag":%q,"target":{"variant":"on"},"analysis":"none","notify":["webhook:r%d"],"steps":[{"setWeight":50},{"hold":{}}]}`,
				flag,
				i,
			)))
	}
	var last string
	for i := range 200 {
		last = begin(i)
	}
	r, ok := n.store.State().Receiver("r199")
	require.True(t, ok)
	require.Empty(t, r.Waiting())
	require.EqualValues(t, 1, r.Dropped)
	require.Contains(t, r.DroppedWhy, "64 other receivers")
	require.Len(t, n.store.State().Receivers(), 128)
	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), loaded.State())

	first, _ := n.store.State().Receiver("r0")
	n.recordDeliveries(fsm.DeliveryResult{To: "r0", Through: first.Waiting()[0].Seq})
	n.transitionRollout(last, model.RolloutActionPause)
	require.Equal(t, []string{"rollout.paused"}, n.queuedKinds("r199"))
}

// A receiver that is down for long loses its oldest notifications, and the loss is reported.
func TestOutbox_IsBoundedAndCountsDrops(t *testing.T) {
	if testing.Short() {
		t.Skip("long, and no two goroutines in it")
	}
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planNotifyingReleasesAndAlerts(t, `[{"setWeight":50},{"hold":{}}]`))
	for range 600 {
		n.transitionRollout(id, model.RolloutActionPause)
		n.transitionRollout(id, model.RolloutActionResume)
	}
	r, _ := n.store.State().Receiver("releases")
	require.Len(t, r.Waiting(), 1000)
	require.EqualValues(t, 201, r.Dropped)
	require.Contains(t, r.DroppedWhy, "1000")
	require.Equal(t, "rollout.resumed", r.Waiting()[999].Kind)
	loaded := fsm.NewStore()
	require.NoError(t, loadAndVerify(loaded, n.saveSnapshot()))
	requireSameState(t, n.store.State(), loaded.State())
}

func TestOutbox_EvictsIdleReceivers(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	for i := range 70 {
		p := planNotifyingReleasesAndAlerts(t, `[{"setWeight":50},{"hold":{}}]`)
		p.Notify = []string{fmt.Sprintf("webhook:r-%02d", i)}
		id := n.startRollout(p)
		n.transitionRollout(id, model.RolloutActionAbort)
		if i < 10 {
			r, _ := n.store.State().Receiver(fmt.Sprintf("r-%02d", i))
			n.recordDeliveries(fsm.DeliveryResult{To: r.Name, Through: r.Waiting()[1].Seq})
		}
	}
	require.Len(t, n.store.State().Receivers(), 64)
	require.Len(t, n.queuedKinds("r-69"), 2)
	require.Empty(t, n.queuedKinds("r-00"))
	requireSameStateAfterReload(t, n)
}

// requireSameStateAfterReload checks that the incremental hash equals that of a reloaded snapshot.
func requireSameStateAfterReload(t *testing.T, n *node) {
	t.Helper()
	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), loaded.State())
}

func TestOutbox_ValidatesReceiverNames(t *testing.T) {
	fieldByList := map[string]string{
		`["releases"]`: "/notify/0", `["webhook:a","webhook:a"]`: "/notify/1", `["webhook:a b"]`: "/notify/0",
		`["webhook:http://x/"]`: "/notify/0",
	}
	for list, field := range fieldByList {
		p := decodePlan(t,
			`{"name":"p","flag":"f","target":{"variant":"on"},"analysis":"none","steps":[{"setWeight":5},{"hold":{}}],"notify":`+list+`}`)
		problems := p.Check()
		require.Len(t, problems, 1, list)
		require.Equal(t, field, problems[0].Field)
	}
}

func TestOutbox_CommandsNeedTheLeadersTerm(t *testing.T) {
	n := newNode(t)
	for _, c := range []fsm.Command{fsm.RecordDeliveries{}, fsm.EnqueueNotifications{Next: 4}} {
		require.ErrorContains(t, n.applyAsSystem(c), "must include the leader's term")
	}
}

func TestRecordDeliveries_IgnoresUnknownReceiversAndEmptyResults(t *testing.T) {
	n := newNode(t)
	require.NoError(t, n.enqueueKillNotification(false, "alerts"))
	n.recordDeliveries(fsm.DeliveryResult{To: "alerts", Why: "down"})
	require.False(t, n.recordDeliveries(fsm.DeliveryResult{To: "unknown", Through: 1}, fsm.DeliveryResult{To: "alerts"}).Changed)
	r, _ := n.store.State().Receiver("alerts")
	require.Equal(t, "down", r.Failing)
}

func TestOutbox_TargetsDisplaceNoIdleReceiver(t *testing.T) {
	n := newNode(t)
	n.mustApply(createSlackTargetCommand(dev.Tenant, "chat"))
	require.NoError(t, n.enqueueKillNotification(false, "default/chat", "idle"))
	n.recordOldestDelivery("idle", "")
	for i := range 63 {
		require.NoError(t, n.enqueueKillNotification(false, fmt.Sprint("r", i)))
	}
	_, kept := n.store.State().Receiver("idle")
	require.True(t, kept)
	require.NoError(t, n.enqueueKillNotification(false, "one-more"))
	_, kept = n.store.State().Receiver("idle")
	require.False(t, kept)
}

func TestOutbox_Version2DropsUncountedWhileNoReceiverIsIdle(t *testing.T) {
	n := nodeOfVersion(t, 2)
	n.putFlags(flagServingOff("f"))
	notify := func(receiver string) {
		p := planNotifyingReleasesAndAlerts(t, `[{"setWeight":50},{"hold":{}}]`)
		p.Notify = []string{"webhook:" + receiver}
		n.transitionRollout(n.startRollout(p), model.RolloutActionAbort)
	}
	for i := range 65 {
		notify(fmt.Sprint("r", i))
	}
	_, stored := n.store.State().Receiver("r64")
	require.False(t, stored)

	n.recordDeliveries(fsm.DeliveryResult{To: "r0", Through: n.queuedNotifications("r0")[1].Seq})
	notify("r64")
	require.Equal(t, []string{"rollout.started", "rollout.aborted"}, n.queuedKinds("r64"))
	require.Len(t, n.store.State().Receivers(), 64)
	n.requireSnapshotLoads()
}

func TestFullHash_CoversDeliveriesOfTarget(t *testing.T) {
	hashAfterDelivery := func(status int) string {
		n := newNode(t)
		n.mustApply(createSlackTargetCommand(dev.Tenant, "chat"))
		require.NoError(t, n.enqueueKillNotification(false, "default/chat"))
		seq := n.queuedNotifications("default/chat")[0].Seq
		n.recordDeliveries(fsm.DeliveryResult{To: "default/chat", Through: seq, Attempt: fsm.Attempt{Seq: seq, Count: 1, Status: status}})
		return n.store.State().FullHash()
	}
	delivered := hashAfterDelivery(200)
	require.Equal(t, delivered, hashAfterDelivery(200))
	require.NotEqual(t, delivered, hashAfterDelivery(204))
}
