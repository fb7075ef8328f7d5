package operations

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/secrets"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/wire"
)

// NotificationTargets holds the operations on notification targets. It encrypts URLs and secrets before it builds a command.
type NotificationTargets struct {
	*writer
	config Notifications // may be nil
	peers  peers.Cluster
}

// TargetEdit is a write of a target, with its URL and secret in clear. Fields that are nil keep their stored values.
type TargetEdit struct {
	Key         string
	Create      bool
	Settings    *fsm.NotificationSettings
	URL, Secret *string
}

// Put creates or changes a target.
func (n NotificationTargets) Put(ctx context.Context, req Request, edit TargetEdit) (*hoistv1.NotificationTargetReceipt, error) {
	keys := n.keys()
	encrypts := edit.URL != nil || edit.Secret != nil && *edit.Secret != ""
	if n.config == nil || encrypts && keys == nil {
		return nil, missingKeyError()
	}
	if problems := n.config.CheckTarget(edit.Settings, edit.URL, edit.Secret); len(problems) > 0 {
		return nil, AsInvalid(problems)
	}
	c := fsm.PutNotificationTarget{Tenant: req.Caller.Tenant, Key: edit.Key, Create: edit.Create, Settings: edit.Settings}
	c.URL = encryptField(keys, edit.URL, secrets.URLBinding(c.Tenant, c.Key))
	c.Secret = encryptField(keys, edit.Secret, secrets.SecretBinding(c.Tenant, c.Key))
	builder := fixedCommand(c)
	if encrypts {
		req.fingerprint = keys.Blind(req.fingerprint) // it covers the URL and the secret, and is stored in the log
		builder.build = func(*fsm.State) (fsm.Command, error) { return c, n.requireKeyEverywhere(ctx, keys) }
	}
	receipt, err := n.write(ctx, req, builder)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.NotificationTargetReceipt{Receipt: receipt}
	state := n.store.State()
	if c.Settings != nil {
		for _, owner := range state.UnknownOwners(c.Tenant, c.Settings.Owners) {
			problem.AddWarnings(receipt,
				problem.New(problem.NoMatch, "no flag or segment has the owner %q yet; owners are case-sensitive", owner))
		}
	}
	if t, ok := state.NotificationTarget(c.Tenant, c.Key); ok && !receipt.GetDryRun() && t.Revision == receipt.GetObjectRevision() {
		out.Target = encodeNotificationTarget(state, t, nil)
	}
	return out, nil
}

// encryptField returns nil for a field that is not set, and a zero value for an empty one.
func encryptField(keys *secrets.Keyring, value *string, binding string) *fsm.Encrypted {
	if value == nil {
		return nil
	}
	out := &fsm.Encrypted{}
	if *value != "" {
		out.KeyID, out.Data = keys.Encrypt(*value, binding)
	}
	return out
}

// testWait is how long a test waits for its result: the timeout of a delivery, and the time to record it.
const testWait = 20 * time.Second

// Test queues a test notification and waits for its result.
func (n NotificationTargets) Test(ctx context.Context, req Request, key string) (*hoistv1.TestNotificationTargetResponse, error) {
	receipt, err := n.write(ctx, req, fixedCommand(fsm.TestNotificationTarget{Tenant: req.Caller.Tenant, Key: key}))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.TestNotificationTargetResponse{Receipt: receipt}
	if receipt.GetDryRun() {
		return out, nil
	}
	wait := testWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)*9/10) // respond before the caller gives up
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		changed := n.store.Changed()
		state := n.store.State()
		out.Delivery = findTestDelivery(state, req.Caller.Tenant, key, receipt.GetRevision())
		if state.Index() >= receipt.GetRevision() && out.GetDelivery().GetResult() != deliveryQueued {
			return out, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return out, nil
		}
	}
}

const deliveryQueued = "queued"

// findTestDelivery returns the test that was requested at a revision, or nil if the state does not have it.
func findTestDelivery(state *fsm.State, tenant, key string, revision uint64) *hoistv1.NotificationDelivery {
	r, ok := state.Receiver((&fsm.NotificationTarget{Tenant: tenant, Key: key}).TestQueue())
	if !ok {
		return nil
	}
	for _, n := range r.Waiting() {
		if n.Revision == revision {
			return &hoistv1.NotificationDelivery{Id: n.ID, Type: n.Kind, Subject: n.Subject, Result: deliveryQueued}
		}
	}
	for i := range r.Deliveries {
		if r.Deliveries[i].Revision == revision {
			return encodeDelivery(&r.Deliveries[i])
		}
	}
	return nil
}

// Get returns a target and its last deliveries.
func (n NotificationTargets) Get(
	ctx context.Context, state *fsm.State, tenant, key string,
) (*hoistv1.GetNotificationTargetResponse, error) {
	t, ok := state.NotificationTarget(tenant, key)
	if !ok {
		return nil, problem.WithAdvice(model.Target{Tenant: tenant, Object: model.ObjectNotification, Key: key}.Annotate(&model.Error{
			Kind:   model.KindNotFound,
			Op:     "get",
			Detail: "notification target not found",
		}), "`hoist notification list` shows those of the tenant")
	}
	out := &hoistv1.GetNotificationTargetResponse{
		Target:   encodeNotificationTarget(state, t, n.serverKeys(ctx)),
		Position: n.Position(state),
	}
	for _, d := range state.Deliveries(t) {
		out.Deliveries = append(out.Deliveries, encodeDelivery(&d))
	}
	return out, nil
}

// List returns the targets of a tenant.
func (n NotificationTargets) List(ctx context.Context, state *fsm.State, tenant string) (*hoistv1.ListNotificationTargetsResponse, error) {
	if _, ok := state.TenantName(tenant); !ok {
		return nil, model.Target{Tenant: tenant}.Annotate(&model.Error{
			Kind:   model.KindNotFound,
			Op:     "list",
			Detail: "tenant not found; correct --tenant or X-Tenant-ID",
		})
	}
	out := &hoistv1.ListNotificationTargetsResponse{SecretsKeyMissing: n.keys() == nil, Position: n.Position(state)}
	if targets := state.NotificationTargets(tenant); len(targets) > 0 {
		servers := n.serverKeys(ctx)
		for _, t := range targets {
			out.Targets = append(out.Targets, encodeNotificationTarget(state, t, servers))
		}
	}
	return out, nil
}

// encodeNotificationTarget converts a target. Its status reports which of the servers lack its keys.
func encodeNotificationTarget(
	state *fsm.State, t *fsm.NotificationTarget, servers []*hoistv1.ServerSecretsKeys,
) *hoistv1.NotificationTarget {
	s := &t.Settings
	url, secret := t.Authors()
	ifKnown := func(author model.Actor) *hoistv1.Actor {
		if author == (model.Actor{}) {
			return nil
		}
		return wire.EncodeActor(author)
	}
	return &hoistv1.NotificationTarget{Key: t.Key, Revision: t.Revision, UrlRevision: t.URLRevision, SecretRevision: t.SecretRevision,
		UrlSetBy: ifKnown(url), SecretSetBy: ifKnown(secret),
		UpdatedAt: timestamppb.New(time.UnixMilli(t.UpdatedAt)), UpdatedBy: wire.EncodeActor(t.UpdatedBy), Status: notificationStatus(state,
			t, servers),
		Settings: &hoistv1.NotificationSettings{
			Format:       s.Format,
			Description:  s.Description,
			Events:       s.Events,
			Environments: s.Environments,
			Owners:       s.Owners,
			Severity:     s.Severity,
		}}
}

const statusFailing = "failing"

func notificationStatus(state *fsm.State, t *fsm.NotificationTarget, servers []*hoistv1.ServerSecretsKeys) *hoistv1.NotificationStatus {
	out := &hoistv1.NotificationStatus{State: "unused"}
	if deliveries := state.Deliveries(t); len(deliveries) > 0 {
		out.State, out.Error = "ok", deliveries[0].Error
	}
	if r, ok := state.Receiver(t.Queue()); ok {
		out.Queued, out.Delivered, out.Dropped, out.DroppedReason =
			uint64(len(r.Waiting())), r.Delivered, r.Dropped, fsm.Reword(r.DroppedWhy)
		if n := len(r.Deliveries); n > 0 && r.Deliveries[n-1].Result == fsm.DeliveryRetrying { // even if a later test has succeeded
			out.Error = r.Deliveries[n-1].Error
		}
	}
	if out.GetError() != "" {
		out.State = statusFailing
	}
	for _, id := range keyIDsOf(t) {
		if problem := describeMissingKey(servers, id); problem != "" {
			out.State, out.Error = "undecryptable", problem+"; an operator must add the key, or set the URL and secret again"
		}
	}
	return out
}

func encodeDelivery(d *fsm.Delivery) *hoistv1.NotificationDelivery {
	return &hoistv1.NotificationDelivery{
		Id:          d.ID,
		Type:        d.Kind,
		Subject:     d.Subject,
		Environment: d.Environment,
		Result:      d.Result,
		Error:       d.Error,
		HttpStatus:  uint32(d.Attempt.Status),
		Attempts:    d.Attempt.Count,
		AttemptedAt: timestamppb.New(time.UnixMilli(d.Attempt.At)),
	}
}

// Delete deletes a target.
func (n NotificationTargets) Delete(ctx context.Context, req Request, key string) (*hoistv1.Receipt, error) {
	return n.write(ctx, req, fixedCommand(fsm.DeleteNotificationTarget{Tenant: req.Caller.Tenant, Key: key}))
}
