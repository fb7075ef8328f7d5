package rollout

import (
	"context"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/safetext"
)

// Clients confirms that changes have reached the clients of an environment.
type Clients interface {
	// AwaitFlag waits a few seconds for the clients to serve a flag's current state, and describes the result in words that stay the same
	// while nothing changes. waited is how long the caller has already waited.
	AwaitFlag(ctx context.Context, scope model.Scope, flag string, waited time.Duration) (confirmed bool, why string)
}

const (
	// deliveryRetry is the pause between two checks of a closed delivery gate.
	deliveryRetry = time.Second
	// maxDeliveryPatience limits how long a gate waits for a client that has disappeared. Instances crash, and must not stop a rollout.
	maxDeliveryPatience = 4 * time.Minute
)

// checkDelivery evaluates a delivery gate once.
func (ctl *Controller) checkDelivery(
	ctx context.Context, at objectKey, r *model.Rollout, g *model.Gate, now time.Time,
) model.GateObservation {
	if ctl.Clients == nil {
		return model.GateObservation{Name: g.Name, Why: "this server does not track clients"}
	}
	waited := min(max(now.Sub(time.UnixMilli(r.Since)), 0), maxDeliveryPatience)
	confirmed, why := ctl.Clients.AwaitFlag(ctx, model.Scope{Tenant: at.tenant, Environment: at.environment}, r.Flag, waited)
	return model.GateObservation{Name: g.Name, Open: confirmed, Why: safetext.Sanitize(why, 900)}
}
