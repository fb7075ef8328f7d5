package clients

import (
	"context"
	"fmt"
	"regexp"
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
	t.Flags, t.Waited, t.AwaitConnected, t.TolerateMinority = []string{flag}, waited, true, true
	got, err := d.Wait(ctx, t, gateWait)
	switch {
	case err != nil:
		return false, err.Error()
	case len(got.Partial) > 0:
		return false, "the list of clients is partial: " + strings.Join(got.Partial, "; ")
	case got.Confirmed():
		return true, fmt.Sprintf("served by %d of %d clients", got.Counts[Current], len(got.Clients))
	case got.countBlockers() == 0:
		return false, got.withAbsent("no application has confirmed the change, because all are silent")
	}
	return false, got.withAbsent("lagging: " + namesOf(got.Clients[:got.countBlockers()]))
}

// namesOf names the first of some clients.
func namesOf(clients []Client) string {
	var names []string
	for _, c := range clients {
		name := c.Name()
		if c.unreadable || c.State == Rejected {
			name += " (" + c.Reason + ")"
		}
		names = append(names, name)
	}
	slices.Sort(names) // every change of the text is a log entry
	if more := len(names) - gateNames; more > 0 {
		names = append(names[:gateNames], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// withAbsent adds the servers that are down to the reason why a delivery is not confirmed, because they are its likely cause.
func (d Delivery) withAbsent(reason string) string {
	return withoutCountdown(strings.Join(append([]string{reason}, d.Absent...), "; "))
}

var countdown = regexp.MustCompile(`, which is complete again in \d+s`)

// withoutCountdown removes the part of a reason that changes every second.
func withoutCountdown(reason string) string { return countdown.ReplaceAllString(reason, "") }

// guardWait is how long a check for a guard gives the clients to confirm a write.
const guardWait = 2 * time.Second

// DescribeLag returns why evidence is missing that users get a write, or "". The evidence is a view of most servers in which every edge,
// and at least half of the witnesses that are not silent, have the write. An environment without reporting clients needs none. age is the
// time since the write: a client that was present then counts however long it has been silent.
func (d *Directory) DescribeLag(ctx context.Context, scope model.Scope, revision uint64, age time.Duration) (string, error) {
	got, err := d.Wait(ctx, Target{
		Scope:            scope,
		Epoch:            d.head(scope).Epoch,
		Revision:         revision,
		Waited:           age,
		AwaitConnected:   true,
		TolerateMinority: true,
	}, guardWait)
	lagging := got.Clients[:got.countBlockers()]
	edges := slices.DeleteFunc(slices.Clone(lagging), func(c Client) bool { return c.SDK != edgeSDK || c.unreadable })
	switch witnesses := got.countWitnesses(); {
	case err != nil || !got.hasReportingClients():
		return "", err
	case len(edges) > 0:
		return got.withAbsent("not confirmed by edge " + namesOf(edges)), nil
	case len(got.Partial) > 0:
		return withoutCountdown("the list of clients is partial: " + strings.Join(got.Partial, "; ")), nil
	case witnesses[Current] >= max(witnesses[Rejected]+witnesses[Lagging], 1):
		return "", nil
	case len(lagging) == 0:
		return got.withAbsent("no application has confirmed it, because all are silent"), nil
	}
	return got.withAbsent("most clients that report their revision lacked it: " + namesOf(lagging)), nil
}
