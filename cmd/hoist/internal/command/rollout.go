// This file maps the results of rollouts to exit codes, and waits for the rollouts that a change request has started.

package command

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// rolloutStarts returns the change request that a write has applied, and the keys of its rollout starts. A key is the ID of the rollout,
// or the name of the plan if that start was a no-op.
func rolloutStarts(done writeResponse) (c *hoistv1.Change, keys []string) {
	response, ok := done.(*hoistv1.MoveChangeResponse)
	if c = response.GetChange(); !ok || done.GetReceipt().GetDryRun() || c.GetExecutedRevision() != done.GetReceipt().GetRevision() {
		return nil, nil
	}
	return c, rolloutKeys(c)
}

func rolloutKeys(c *hoistv1.Change) (keys []string) {
	for _, item := range c.GetItems() {
		if item.GetKind() == string(model.ObjectRollout) && item.GetChange() == "added" {
			keys = append(keys, item.GetKey())
		}
	}
	return keys
}

// RolloutsOfChange returns the rollout of each start in an applied change request; see findRolloutOfChange.
func RolloutsOfChange(ctx context.Context, n *remote.Node, c *hoistv1.Change, epoch string) (list []*hoistv1.Rollout, err error) {
	all, err := n.Rollouts.List(ctx, &hoistv1.ListRolloutsRequest{Environment: c.GetEnvironment(),
		Read: &hoistv1.ReadOptions{Epoch: epoch, MinRevision: c.GetExecutedRevision()}})
	if err != nil {
		return nil, err
	}
	for _, key := range rolloutKeys(c) {
		list = append(list, findRolloutOfChange(all.GetRollouts(), c, key))
	}
	return list, nil
}

// reportRollouts returns the result of the rollouts that an applied change request has started. With --wait it follows them. Without it,
// only a repeated apply fails, if a rollout was rolled back or aborted.
func (a *App) reportRollouts(ctx context.Context, n *remote.Node, w *Writing, done writeResponse) error {
	c, keys := rolloutStarts(done)
	if len(keys) == 0 || !w.Wait && done.GetReceipt().GetChanged() {
		return nil
	}
	target := *n
	target.Environment = c.GetEnvironment()
	started, err := RolloutsOfChange(ctx, n, c, done.GetReceipt().GetEpoch())
	if err != nil {
		return err
	}
	if w.GuardTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, w.GuardTimeout)
		defer cancel()
	}
	for i, r := range started {
		switch {
		case r == nil:
			a.Notef("note: the request started no rollout of plan %s, or that rollout is no longer kept", keys[i])
		case w.Wait:
			err = a.awaitRolloutResult(ctx, &target, r)
		case r.GetPhase() == "rolled_back" || r.GetPhase() == "aborted":
			err = RolloutResult(r, r.GetPhase(), a.Target.Options, false)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// findRolloutOfChange returns the rollout that a change request started, or else the rollout of the plan that was already running. It
// returns nil if there is neither.
func findRolloutOfChange(all []*hoistv1.Rollout, c *hoistv1.Change, key string) (running *hoistv1.Rollout) {
	applied := c.GetExecutedAt().AsTime()
	for _, r := range all {
		if r.GetId() == key {
			return r
		}
		if r.GetName() == key && !r.GetCreatedAt().AsTime().After(applied) &&
			(r.GetEndedAt() == nil || r.GetEndedAt().AsTime().After(applied)) {
			running = r
		}
	}
	return running
}

// awaitRolloutResult follows a rollout until it ends, needs an operator, or ctx expires.
func (a *App) awaitRolloutResult(ctx context.Context, n *remote.Node, last *hoistv1.Rollout) error {
	if last.GetEndedAt() == nil {
		a.Notef("waiting for rollout %s …", last.GetId())
		err := a.FollowRollout(ctx, n, last.GetId(), true, func(r *hoistv1.Rollout) bool {
			last = r
			return !r.GetNeedsHuman()
		})
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
	err := RolloutResult(last, last.GetPhase(), a.Target.Options, false)
	if err == nil {
		a.Notef("rollout %s completed", last.GetId())
	}
	a.WarnOfLaggingEdges(ctx, n, last)
	return err
}

// RolloutResult maps the phase of a rollout after a wait to an exit code. A rollout that is still running means a timeout, whose message
// ends with status. options selects the server in hints.
func RolloutResult(r *hoistv1.Rollout, status, options string, throughPause bool) error {
	id, scope := r.GetId(), " -e "+r.GetEnvironment()+options
	switch {
	case r.GetPhase() == "completed":
		return nil
	case r.GetPhase() == "superseded":
		return &failure.Error{
			Code:    failure.ExitConflict,
			Message: "the rollout was superseded: " + r.GetCause(),
			Try:     "hoist rollout list" + scope,
		}
	case RemovalCommand(r) != "":
		return &failure.Error{
			Code:    failure.ExitRolledBack,
			Message: strings.Join(OrderOutcome(r, describeStop(r), output.Escaped(r.GetOutcome(), "")), "\n  "),
			Try: "hoist rollout explain " + id + scope + "\n   or: " + failure.Step(
				RemovalCommand(r)+options,
				"to take it from those users too",
			),
		}
	case r.GetEndedAt() != nil:
		return &failure.Error{Code: failure.ExitRolledBack, Message: describeStop(r), Try: "hoist rollout explain " + id + scope}
	case r.GetNeedsHuman() && !throughPause:
		return &failure.Error{
			Code:    failure.ExitPaused,
			Message: "the rollout is paused and needs an operator: " + r.GetReason(),
			Try: ContinueCommand(
				r,
			) + scope + " && hoist rollout status " + id + " --wait" + scope + "\n   or: hoist rollout abort " + id + scope,
		}
	}
	return &failure.Error{
		Code:    failure.ExitTimeout,
		Message: "timed out; the rollout continues: " + status,
		Try:     "hoist rollout status " + id + " --wait" + scope,
	}
}

// describeStop returns who aborted a rollout, or why it was rolled back, in the words of its notification.
func describeStop(r *hoistv1.Rollout) string {
	text := "the rollout was " + strings.ReplaceAll(r.GetPhase(), "_", " ")
	reason := strings.TrimSuffix(r.GetSummary(), ".")
	if actor, ok := strings.CutPrefix(reason, "Aborted by "); ok {
		return text + " by " + actor
	}
	if events := r.GetEvents(); len(events) > 1 && events[len(events)-2].GetWeight() > 0 { // the last event has reset the weight
		text += " at " + sentence.Percent(events[len(events)-2].GetWeight())
	}
	if reason == "" {
		return text
	}
	return text + ": " + reason
}

// WarnOfLaggingEdges names the edges that lack the end of a rollout. Without a delivery gate, a rollout does not wait for them.
func (a *App) WarnOfLaggingEdges(ctx context.Context, n *remote.Node, r *hoistv1.Rollout) {
	if r.GetEndedAt() != nil {
		a.warnOfEdgesBehind(ctx, n, r.GetEnvironment(), r.GetRevision(), "rollout "+r.GetId(), "an earlier step")
	}
}

// warnOfEdgesBehind names the edges that lack the revision at which a rollout or a guard has ended. replaced is what their users get.
func (a *App) warnOfEdgesBehind(ctx context.Context, n *remote.Node, environment string, revision uint64, name, replaced string) {
	list, err := n.Delivery.ListClients(ctx, &hoistv1.ListClientsRequest{Environment: environment})
	if err != nil {
		a.Notef("warning: cannot check whether all edges have the result of %s: %s", name, failure.From(err).Message)
	}
	var edges []string
	for _, c := range list.GetClients() {
		if c.GetSdk() == "edge" && c.GetState() == "lagging" && c.GetRevision() < revision {
			edges = append(edges, DescribeClient(c))
		}
	}
	if len(edges) == 0 {
		return
	}
	a.Notef("warning: %s has ended, but the users of %s may still get %s", name, english.Plural(len(edges), "edge", ""), replaced)
	for _, edge := range edges[:min(len(edges), maxNamedClients)] {
		a.Notef("  lagging: %s", edge)
	}
	a.Notef("  try: hoist clients -e %s --wait-for-revision %d%s", environment, revision, a.Target.Options)
}

// ContinueCommand returns the command that continues a rollout that needs an operator.
func ContinueCommand(r *hoistv1.Rollout) string {
	switch {
	case r.GetReason() == "approval" && len(r.GetGates()) > 0: // promote would override the other gates too
		return "hoist rollout approve " + r.GetId()
	case r.GetReason() == "hold" || r.GetReason() == "approval":
		return "hoist rollout promote " + r.GetId()
	}
	return "hoist rollout resume " + r.GetId()
}

// RemovalCommand returns the command that takes the candidate of a stopped rollout from its remaining users, or "".
func RemovalCommand(r *hoistv1.Rollout) string { return cmp.Or(r.GetKillCommand(), r.GetEditCommand()) }

// OrderOutcome returns the cause and the outcome of a rollout's end. The outcome comes first if a split still serves the candidate.
func OrderOutcome(r *hoistv1.Rollout, cause, outcome string) []string {
	if r.GetRemainingWeight() > 0 {
		return []string{outcome, cause}
	}
	return []string{cause, outcome}
}
