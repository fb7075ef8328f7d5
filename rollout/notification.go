package rollout

import "github.com/hoistflags/hoist/rollout/internal/notify"

// Notifier delivers a notification to its receiver. Deliver returns nil if the receiver accepted it. Its errors are visible to all readers
// of the state, so they must not contain addresses or secrets.
type Notifier = notify.Notifier

// TargetNotifier is a Notifier that also delivers to the notification targets in the state. With any other Notifier, those
// deliveries fail and are retried.
type TargetNotifier = notify.TargetNotifier

// RetryAfterError, wrapped in the error of a Notifier or a Source, carries the retry delay that the receiver or the provider requested.
type RetryAfterError = notify.RetryAfterError

// Audience selects the receivers that subscribe to events, independently of rollout plans.
type Audience = notify.Audience

// Event is a change that webhook receivers can subscribe to. Its type has the form OBJECT.ACTION, such as flag.killed.
type Event = notify.Event

// ChangeNotification is the Data of a notification about changes other than rollout events. A write causes one notification per receiver,
// however many objects it changed.
type ChangeNotification = notify.ChangeNotification

// NotifiedChange is one of the changes in a ChangeNotification.
type NotifiedChange = notify.NotifiedChange

// Severity is the urgency of an event.
type Severity = notify.Severity

// The severities.
const (
	Info     = notify.Info
	Warning  = notify.Warning
	Critical = notify.Critical
)

// Severities lists the names of the severities in ascending order.
var Severities = notify.Severities

// ErrRejected, wrapped in a Notifier's error, marks a permanent rejection of this notification. It is not retried.
var ErrRejected = notify.ErrRejected

// ErrGone, wrapped in a Notifier's error, means that the receiver accepts no more notifications. Queued notifications are dropped. Each
// later one is tried once, so a receiver that returns gets new notifications.
var ErrGone = notify.ErrGone

// SeverityOf returns the severity of an event type.
func SeverityOf(eventType string) Severity { return notify.SeverityOf(eventType) }

// KnownEvent reports whether a pattern such as flag.killed, flag.* or *.frozen matches at least one event type.
func KnownEvent(pattern string) bool { return notify.KnownEvent(pattern) }
