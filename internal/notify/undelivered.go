package notify

import (
	"context"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// undeliveredDescriber is an optional interface of Config.Clients.
type undeliveredDescriber interface {
	// DescribeUndelivered names the servers, edges and proxies that are known to be cut off or failing, each with the remedy.
	DescribeUndelivered(scope model.Scope, revision uint64) []string
}

// stopEvents lists the notifications of rollouts and guards whose writes end a release.
var stopEvents = []string{"rollout.rolled_back", "rollout.aborted", "guard.reverted"}

// undeliveredWarnings returns a sentence, after a space, for each place that the write of a stop may not reach.
func (o *outbox) undeliveredWarnings(n *fsm.Notification) (sentences string) {
	clients, ok := o.Clients.(undeliveredDescriber)
	if !ok || !slices.Contains(stopEvents, n.Kind) {
		return ""
	}
	for _, warning := range clients.DescribeUndelivered(model.Scope{Tenant: n.Tenant, Environment: n.Environment}, n.Revision) {
		sentences += " Warning: " + warning + "."
	}
	return sentences
}

// LagDescriber is an optional interface of Config.Clients.
type LagDescriber interface {
	// DescribeLag waits briefly for the clients to apply a revision, and names what still lacks it, in words that stay the same while
	// nothing changes. It returns "" if the revision is delivered. age is the time since the write.
	DescribeLag(ctx context.Context, scope model.Scope, revision uint64, age time.Duration) (string, error)
}
