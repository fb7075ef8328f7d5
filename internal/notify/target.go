package notify

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/proposal"
)

// TargetNotifier is a Notifier that also delivers to the notification targets in the state. With any other Notifier, those
// deliveries fail and are retried.
type TargetNotifier interface {
	// DeliverTo is like Notifier.Deliver, and also returns the HTTP status, or 0 if there was no response.
	DeliverTo(ctx context.Context, to *fsm.NotificationTarget, n *fsm.Notification) (status int, err error)
}

// ChatNotifier is a Notifier some of whose receivers are chat channels. Those have more readers than hoist, so their notifications count
// users' keys instead of naming them.
type ChatNotifier interface {
	IsChat(receiver string) bool
}

// FormatJSON is the only format of notifications that is not for a chat channel.
const FormatJSON = "json"

// isChat reports whether a receiver or the queue of a target delivers to a chat channel.
func (o *outbox) isChat(state *fsm.State, to string) bool {
	if t, ok := state.TargetOfQueue(to); ok {
		return t.Settings.Format != FormatJSON
	}
	chat, ok := o.Notifier.(ChatNotifier)
	return ok && chat.IsChat(to)
}

// deliver makes one attempt. target is nil for a receiver of webhooks_file.
func (o *outbox) deliver(target *fsm.NotificationTarget, n *fsm.Notification) (status int, err error) {
	if n, err = o.withSummaryAndLink(n); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(o.ctx, deliveryTimeout)
	defer cancel()
	if target == nil {
		return 0, o.Notifier.Deliver(ctx, n)
	}
	if m, ok := o.Notifier.(TargetNotifier); ok {
		return m.DeliverTo(ctx, target, n)
	}
	return 0, errors.New("the leader does not support notification targets")
}

// listeners returns the names of the receivers and target queues that subscribe to an event, which derives from the audit event row.
func (n *changeNotifier) listeners(state *fsm.State, row *model.Audit, e *Event) (names []string) {
	if n.Audience != nil {
		names = slices.Clip(n.Audience.Listeners(e))
	}
	owners := sync.OnceValue(func() []string { return n.ownersOf(row) }) // lazy, because it decodes definitions
	for _, t := range state.NotificationTargets(row.Tenant) {
		if row.Index > t.Created && subscribes(&t.Settings, e, owners) {
			names = append(names, t.Queue())
		}
	}
	return names
}

// subscribes reports whether an event passes all filters of a target.
func subscribes(s *fsm.NotificationSettings, e *Event, owners func() []string) bool {
	passes := func(patterns []string, text string) bool {
		return len(patterns) == 0 ||
			text != "" && slices.ContainsFunc(patterns, func(pattern string) bool { return model.MatchKey(pattern, text) })
	}
	return passes(s.Events, e.Type) && passes(s.Environments, e.Environment) &&
		int(SeverityOf(e.Type)) >= slices.Index(Severities, s.Severity) &&
		(len(s.Owners) == 0 || slices.ContainsFunc(owners(), func(owner string) bool { return slices.Contains(s.Owners, owner) }))
}

// keepReceivers returns the notifications with only the receivers that keep selects.
func keepReceivers(list []fsm.AddressedNotification, keep func(name string) bool) (out []fsm.AddressedNotification) {
	for _, t := range list {
		t.To = slices.DeleteFunc(slices.Clone(t.To), func(name string) bool { return !keep(name) })
		if len(t.To) > 0 {
			out = append(out, t)
		}
	}
	return out
}

// withoutNotifiedTargets removes the targets that an earlier partial command has served for the write that starts at audit event seq.
func withoutNotifiedTargets(state *fsm.State, list []fsm.AddressedNotification, seq uint64) []fsm.AddressedNotification {
	return keepReceivers(list, func(name string) bool {
		r, ok := state.Receiver(name)
		return !ok || r.Told != seq
	})
}

// partForTargets returns the notifications of one write for as many targets as fit into a log entry, and for at least one. It returns nil
// if no receiver is a target.
func partForTargets(state *fsm.State, list []fsm.AddressedNotification) []fsm.AddressedNotification {
	targets := map[string]bool{}
	for _, t := range list {
		for _, name := range t.To {
			if _, ok := state.TargetOfQueue(name); ok {
				targets[name] = true
			}
		}
	}
	for names := slices.Sorted(maps.Keys(targets)); ; names = names[:len(names)*3/4] {
		part := keepReceivers(list, func(name string) bool { return slices.Contains(names, name) })
		if len(names) <= 1 || estimateNotificationBytes(part) <= proposal.MaxPayloadBytes {
			return part
		}
	}
}

// targetVersion changes when a target is edited, re-encrypted or deleted, or passes a test. Each of these ends the backoff of its sender.
type targetVersion struct {
	target *fsm.NotificationTarget
	tests  uint64
}

func targetVersionOf(state *fsm.State, queue string) (v targetVersion) {
	v.target, _ = state.TargetOfQueue(queue)
	if v.target != nil {
		if r, ok := state.Receiver(v.target.TestQueue()); ok {
			v.tests = r.Delivered
		}
	}
	return v
}

// isTestQueue reports whether name is the test queue of target, which may be nil.
func isTestQueue(target *fsm.NotificationTarget, name string) bool {
	return target != nil && name == target.TestQueue()
}
