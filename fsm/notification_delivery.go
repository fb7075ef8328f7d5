package fsm

import (
	"cmp"
	"slices"
)

// maxDeliveries is the number of deliveries that are kept per notification target.
const maxDeliveries = 20

// The results of a Delivery.
const (
	DeliverySucceeded = "delivered"
	DeliveryRetrying  = "retrying"
	DeliveryFailed    = "failed" // not retried
)

// Attempt describes one request to a notification target.
type Attempt struct {
	Seq    uint64 `json:"seq"`             // of the notification
	Count  uint32 `json:"count"`           // attempts for this notification in the leader's term, including this one
	Status int    `json:"status,omitzero"` // HTTP status; 0 without a response
	At     int64  `json:"at"`              // when the request ended; leader time, unix ms
}

// Delivery is the latest recorded attempt to send a notification to a target. ID to Revision are those of the Notice.
type Delivery struct {
	ID          string  `json:"id"`
	Kind        string  `json:"kind"`
	Subject     string  `json:"subject"`
	Environment string  `json:"environment,omitempty"`
	Revision    uint64  `json:"revision"`
	Result      string  `json:"result"`
	Error       string  `json:"error,omitempty"`
	Attempt     Attempt `json:"attempt"`
}

// recordAttempt updates the deliveries of a private copy of a receiver, and reports whether they changed. It ignores a notification that
// has left the queue, so a late result cannot be attributed to a new target with the same key.
func (r *Receiver) recordAttempt(x DeliveryResult) bool {
	at, ok := slices.BinarySearchFunc(r.queue, x.Attempt.Seq, func(n *Notification, seq uint64) int { return cmp.Compare(n.Seq, seq) })
	if !ok {
		return false
	}
	n := r.queue[at]
	d := Delivery{ID: n.ID, Kind: n.Kind, Subject: n.Subject, Environment: n.Environment, Revision: n.Revision, Result: DeliverySucceeded,
		Error: x.Why, Attempt: x.Attempt}
	if x.Through == 0 || x.GaveUp {
		d.Result = ifElse(x.GaveUp, DeliveryFailed, DeliveryRetrying)
	}
	list := slices.DeleteFunc(slices.Clone(r.Deliveries), func(old Delivery) bool { return old.ID == d.ID })
	for i := range list {
		if list[i].Result == DeliveryRetrying { // deliveries are sequential, so that notification was evicted from a full queue
			list[i].Result = DeliveryFailed
		}
	}
	r.Deliveries = append(list[max(0, len(list)-maxDeliveries+1):], d)
	return true
}

// Deliveries returns the last 20 deliveries of a target, including tests, newest first.
func (s *State) Deliveries(t *NotificationTarget) []Delivery {
	var list []Delivery
	for _, name := range []string{t.TestQueue(), t.Queue()} {
		if r, ok := s.Receiver(name); ok {
			list = append(list, r.Deliveries...)
		}
	}
	slices.SortFunc(list, func(a, b Delivery) int {
		return cmp.Or(cmp.Compare(b.Attempt.At, a.Attempt.At), cmp.Compare(b.Attempt.Seq, a.Attempt.Seq))
	})
	return list[:min(len(list), maxDeliveries)]
}

// enqueueForTarget queues a notification for a target. The target's queues do not count towards maxReceivers, so other receivers cannot
// crowd it out. It gets only its own tenant's notifications, and none from before its creation.
func (s *State) enqueueForTarget(n *Notification) {
	if t, ok := s.TargetOfQueue(n.To); ok && t.Tenant == n.Tenant && n.Revision > t.Created {
		s.appendNotification(s.outbox.receiverOrNew(n.To), n)
	}
}

// markPartial records that the targets of a partial EnqueueNotifications have their notifications for the write at the cursor.
func (s *State) markPartial(c EnqueueNotifications) {
	for _, n := range c.Notifications {
		for _, to := range n.To {
			if _, ok := s.TargetOfQueue(to); ok {
				next := *s.outbox.receiverOrNew(to)
				next.Told = c.Next
				s.outbox.put(&next, &s.restSum)
			}
		}
	}
}

// repeatsPartial reports whether a partial EnqueueNotifications names a target that already has its notifications for the write at the
// cursor.
func (s *State) repeatsPartial(c EnqueueNotifications) bool {
	return slices.ContainsFunc(c.Notifications, func(n AddressedNotification) bool {
		return slices.ContainsFunc(n.To, func(to string) bool { return s.outbox.receiverOrNew(to).Told == c.Next })
	})
}
