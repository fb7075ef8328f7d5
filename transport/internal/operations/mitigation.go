package operations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
)

// A mitigation is a kill, a disable, a pause, an abort or the firing of a trigger. It does not depend on its caller, because some senders
// of alerts wait for less time than an election takes, and never repeat an alert. See "Mitigations" in transport/DESIGN.md.

const (
	mitigationTime  = 30 * time.Second       // how long the server keeps trying, from the arrival of the request
	retryTimeout    = 3 * time.Second        // of one retry, and so the longest time between its check and its commit
	retryPause      = 100 * time.Millisecond // between retries
	maxRetriedStops = 1024                   // at once; each keeps a goroutine and its request
)

// isMitigation reports whether a command is a mitigation.
func isMitigation(cmd fsm.Command) bool {
	switch c := cmd.(type) {
	case fsm.Kill:
		return !c.Update
	case fsm.KillRollouts:
		return true
	case fsm.FireTrigger:
		return len(c.Alerts) > 0
	case fsm.SetEnabled:
		return !c.Enabled
	case fsm.SwitchSchedule:
		return !c.Running
	case fsm.TransitionRollout:
		return c.Action == model.RolloutActionPause || c.Action == model.RolloutActionAbort
	case fsm.TransitionExperiment:
		return c.Action == model.ExperimentPause
	case fsm.Batch:
		return len(c.Commands) > 0 && !slices.ContainsFunc(c.Commands, func(part fsm.Command) bool { return !isMitigation(part) })
	}
	return false
}

// electionNode is a Node that can replace a silent leader early.
type electionNode interface {
	HastenElection() (release func())
}

// mitigate is writeOnce for a mitigation. If the write fails for a reason that may pass, the caller gets that error at once, so that it
// can try another server, and this server keeps trying.
func (wr *writer) mitigate(ctx context.Context, req Request, builder commandBuilder) (*hoistv1.Receipt, error) {
	if node, ok := wr.node.(electionNode); ok {
		defer node.HastenElection()()
	}
	arrived := arrivalAt(wr.store.State())
	receipt, err := wr.writeOnce(ctx, req, builder)
	failed, isWriteError := errors.AsType[*apierror.WriteError](err)
	if !isWriteError || !mayPass(err) {
		return receipt, err
	}
	arrived.isDelayed = ctx.Err() != nil && time.Since(arrived.at) < leftAtOnce
	req.Options = cmp.Or(proto.CloneOf(req.Options), &hoistv1.WriteOptions{})
	req.Options.RequestId = failed.RequestID // the first attempt may be in the log
	logFailure := func(cause error) {
		wr.logger.Error("a kill, pause or abort was not applied", "actor", req.Caller.Actor.ID, "tenant", req.Caller.Tenant,
			"request_id", failed.RequestID, "write", describeMitigation(wr.store.State(), builder), "error", cause)
	}
	if !wr.retries.start(req, arrived.at.Add(mitigationTime), func(ctx context.Context) {
		if cause := wr.retryMitigation(ctx, req, withoutEndedStops(builder, req, arrived)); cause != nil {
			logFailure(cause)
		}
	}) {
		logFailure(err)
		return nil, err
	}
	failed.Err = withMoreDetail(failed.Err, fmt.Sprintf("this server keeps trying for %.0f s", mitigationTime.Seconds()))
	return nil, failed
}

// retryMitigation repeats a write until it has a final result, or until ctx ends.
func (wr *writer) retryMitigation(ctx context.Context, req Request, builder commandBuilder) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, retryTimeout)
		w, err := wr.beginWrite(req, builder)
		if err == nil {
			_, err = wr.executeOnce(attempt, w)
		}
		cancel()
		if !mayPass(err) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(retryPause):
		}
	}
}

// mayPass reports whether a write has failed only because its time ran out, or because no leader was reachable.
func mayPass(err error) bool {
	if known, ok := errors.AsType[*model.Error](err); ok {
		return slices.Contains(
			[]model.Kind{model.KindNoQuorum, model.KindNotLeader, model.KindUnknownOutcome, apierror.KindNotReady}, known.Kind)
	}
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// describeMitigation names a mitigation in the log, such as "flag.kill checkout in production".
func describeMitigation(state *fsm.State, builder commandBuilder) string {
	cmd, err := builder.build(state)
	if err != nil {
		return err.Error()
	}
	parts, target := unbatched(cmd), fsm.TargetOf(cmd)
	if len(parts) > 0 {
		cmd, target = parts[0], fsm.TargetOf(parts[0])
	}
	if len(parts) > 1 {
		target.Key += fmt.Sprintf(" and %d more", len(parts)-1)
	}
	return cmd.Verb() + " " + target.Key + " in " + target.Environment
}

// mitigationRetries runs the retries of mitigations whose first attempt has failed.
type mitigationRetries struct {
	running sync.WaitGroup

	mu      sync.Mutex
	cancels map[retryKey]context.CancelFunc
	closed  bool
}

// retryKey is the same for all copies of a request.
type retryKey struct{ actor, requestID, fingerprint string }

// start runs retry in the background, unless a copy of the request is being retried already. It reports whether the request is retried.
func (r *mitigationRetries) start(req Request, deadline time.Time, retry func(context.Context)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := retryKey{req.Caller.Actor.ID, req.Options.GetRequestId(), string(req.fingerprint)}
	if r.cancels[key] != nil {
		return true
	}
	if r.closed || len(r.cancels) == maxRetriedStops {
		return false
	}
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	r.cancels[key] = cancel
	r.running.Go(func() {
		defer cancel()
		retry(ctx)
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.cancels, key)
	})
	return true
}

// close ends the retries, and waits until they have logged their failures.
func (r *mitigationRetries) close() {
	r.mu.Lock()
	r.closed = true
	for _, cancel := range r.cancels {
		cancel()
	}
	r.mu.Unlock()
	r.running.Wait()
}
