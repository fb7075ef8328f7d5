package rollout

import "github.com/hoistflags/hoist/fsm/model"

// DeadlineWarnings returns no warnings.
//
// Deprecated: the progress deadline does not run before the first result of an outcome metric, so no plan needs this warning.
func DeadlineWarnings(*model.Plan, func(key string) (*model.OutcomeMetric, bool)) []string {
	return nil
}

// Deprecated: use Response.
type Answer = Response

// Deprecated: use ChangeNotification.
type News = ChangeNotification

// Deprecated: use NotifiedChange.
type NewsChange = NotifiedChange

// Deprecated: use Notifier.
type Messenger = Notifier

// Deprecated: use TargetNotifier.
type TargetMessenger = TargetNotifier

// Deprecated: use ErrRejected.
var ErrRefused = ErrRejected

// Deprecated: use RetryAfterError.
type Busy = RetryAfterError

// Deprecated: use Controller.
type Pilot = Controller

// Deprecated: use Verifier.
type Rejudge = Verifier

// Deprecated: use Verified.
type Remeasured = Verified
