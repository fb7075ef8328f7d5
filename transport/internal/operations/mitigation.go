package operations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
)

// A mitigation is a kill, a disable, a pause, an abort or the firing of a trigger. It does not depend on its caller, because some senders
// of alerts wait for less time than an election takes, and never repeat an alert. See "Mitigations" in transport/DESIGN.md.

const (
	mitigationTime  = 30 * time.Second       // how long the server keeps trying, from the arrival of the request
	retryTimeout    = 3 * time.Second        // of one retry
	retryPause      = 100 * time.Millisecond // between retries
	maxRetriedStops = 1024                   // at once; each keeps a goroutine and its request
)

// isMitigation reports whether a command is a mitigation. Every mitigation is [priority.Urgent], but a write may be retried without its
// caller only if [fsm.StopEnds] can find its end. That excludes other urgent writes, such as a freeze or a whole definition.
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

// clusterNode is a Node with peers. See cluster.Node for its methods.
type clusterNode interface {
	HastenElection() (release func())
	AbsentSince() (since time.Time, isAbsent bool)
}

// mitigate is writeOnce for a mitigation. If the write fails for a reason that may pass, the caller gets that error at once, so that it
// can try another server, and this server keeps trying.
func (wr *writer) mitigate(ctx context.Context, req Request, builder commandBuilder) (*hoistv1.Receipt, error) {
	deadline := time.Now().Add(mitigationTime)
	late := &lateMitigation{original: builder, actor: req.Caller.Actor, sent: sentNow(wr.store.State())}
	first := builder
	if node, ok := wr.node.(clusterNode); ok {
		defer node.HastenElection()()
		if since, isAbsent := node.AbsentSince(); isAbsent && hasCallerLeft(ctx) {
			late.sent = sending{at: since}
			first = late.builder()
		}
	}
	receipt, err := wr.writeOnce(ctx, req, first)
	if err == nil && len(late.leftOut) > 0 {
		wr.logMitigation(req, late, nil)
	}
	failed, isWriteError := errors.AsType[*apierror.WriteError](err)
	if !isWriteError || !mayPass(err) && !errors.Is(err, errStopEnded) {
		return receipt, err
	}
	req.Options = cmp.Or(proto.CloneOf(req.Options), &hoistv1.WriteOptions{})
	req.Options.RequestId = failed.RequestID // the first attempt may be in the log
	retry := func(ctx context.Context) { wr.logMitigation(req, late, wr.retryMitigation(ctx, req, late.builder())) }
	if !wr.retries.start(req, deadline, retry) {
		wr.logMitigation(req, late, err)
		return nil, err
	}
	failed.Err = announceRetries(failed.Err)
	return nil, failed
}

// announceRetries returns the error of a first attempt with the statement that the server keeps trying, and without the opposite one.
func announceRetries(err error) error {
	known := apierror.From(err)
	if known == nil {
		return err
	}
	retried := *known
	retried.Detail = strings.Replace(known.Detail, phrase.NothingWritten, "", 1)
	return withMoreDetail(&retried,
		fmt.Sprintf("this server keeps trying for %.0f s, so check the result afterwards", mitigationTime.Seconds()))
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

// mayPass reports whether a write has failed only because its time ran out, no leader was reachable, or its check for ended stops was
// outdated.
func mayPass(err error) bool {
	if known, ok := errors.AsType[*model.Error](err); ok {
		return slices.Contains([]model.Kind{
			model.KindNoQuorum, model.KindNotLeader, model.KindUnknownOutcome, apierror.KindNotReady, model.KindFenced,
		}, known.Kind)
	}
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// logMitigation logs the result that the caller of a mitigation has not received.
func (wr *writer) logMitigation(req Request, m *lateMitigation, err error) {
	logger := wr.logger.With("write", m.describe(wr.store.State()), "actor", req.Caller.Actor.ID,
		"tenant", req.Caller.Tenant, "request_id", req.Options.GetRequestId())
	if req.IdempotencyKey != "" {
		logger = logger.With("idempotency_key", req.IdempotencyKey)
	}
	if len(m.leftOut) > 0 {
		logger = logger.With("left_out", listKeys(m.leftOut))
	}
	switch {
	case errors.Is(err, errStopEnded): // an error would make an operator repeat it
		logger.Info("dropped a kill, pause or abort that a later write has ended")
	case err != nil:
		logger.Error("gave up on a kill, pause or abort", "error", err)
	default:
		logger.Info("a kill, pause or abort is in effect after a retry")
	}
}

// describe names the mitigation, such as "flag.kill checkout in production".
func (m *lateMitigation) describe(state *fsm.State) string {
	cmd, err := m.original.build(state)
	if err != nil {
		return err.Error()
	}
	verb, keys := cmd.Verb(), targetKeys(cmd)
	if parts := unbatched(cmd); len(parts) > 0 {
		verb = parts[0].Verb()
	}
	if trigger, exists := state.Token(m.actor.Token); exists && trigger.Kind == model.TokenTrigger {
		keys = trigger.Flags
	}
	return verb + " " + listKeys(keys) + " in " + fsm.TargetOf(cmd).Environment
}

// targetKeys returns the key of each object that a command or a batch names.
func targetKeys(cmd fsm.Command) (keys []string) {
	for _, part := range unbatched(cmd) {
		keys = append(keys, fsm.TargetOf(part).Key)
	}
	return keys
}

// listKeys joins the first keys for the log, and counts the others.
func listKeys(keys []string) string {
	const maxKeys = 10
	if len(keys) > maxKeys {
		keys = append(keys[:maxKeys:maxKeys], fmt.Sprintf("and %d more", len(keys)-maxKeys))
	}
	return strings.Join(keys, ", ")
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
