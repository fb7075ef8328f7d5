package clients

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

const (
	gateWait  = 5 * time.Second
	gateNames = 3 // lagging clients that a closed gate names
)

// AwaitFlag implements rollout.Clients. No operator reads the result before the rollout continues, so a suspended client keeps the gate
// closed for as long as it is connected.
func (d *Directory) AwaitFlag(ctx context.Context, scope model.Scope, flag string, waited time.Duration) (confirmed bool, why string) {
	t := d.head(scope)
	t.Flags, t.Waited, t.AwaitConnected = []string{flag}, waited, true
	got, err := d.Wait(ctx, t, gateWait)
	switch {
	case err != nil:
		return false, err.Error()
	case len(got.Partial) > 0:
		return false, "the list of clients is partial: " + strings.Join(got.Partial, "; ")
	case got.Confirmed():
		return true, fmt.Sprintf("served by %d of %d clients", got.Counts[Current], len(got.Clients))
	case got.Counts[Lagging] == 0:
		return false, "no application has confirmed the change, because all are silent"
	}
	var names []string
	for _, c := range got.Clients[:got.Counts[Lagging]] {
		name := c.Name()
		if c.unreadable {
			name += " (" + c.Reason + ")"
		}
		names = append(names, name)
	}
	slices.Sort(names) // every change of the text is a log entry
	if more := len(names) - gateNames; more > 0 {
		names = append(names[:gateNames], fmt.Sprintf("and %d more", more))
	}
	return false, "lagging: " + strings.Join(names, ", ")
}

// guardWait is how long a check for a guard gives the clients to confirm a write.
const guardWait = 2 * time.Second

// AwaitRevision reports whether evidence is missing that users get a write. The evidence is a complete view in which every edge, and at
// least half of the witnesses that are not silent, have the write. An environment without reporting clients needs none. age is the time
// since the write: a client that was present then counts however long it has been silent.
func (d *Directory) AwaitRevision(ctx context.Context, scope model.Scope, revision uint64, age time.Duration) (lagging bool, err error) {
	got, err := d.Wait(ctx, Target{
		Scope:          scope,
		Epoch:          d.head(scope).Epoch,
		Revision:       revision,
		Waited:         age,
		AwaitConnected: true,
	}, guardWait)
	edgeLags := slices.ContainsFunc(got.Clients, func(c Client) bool { return c.State == Lagging && c.SDK == edgeSDK && !c.unreadable })
	witnesses := got.countWitnesses()
	served := len(got.Partial) == 0 && !edgeLags && witnesses[Current] >= max(witnesses[Lagging], 1)
	return !served && got.hasReportingClients(), err
}
