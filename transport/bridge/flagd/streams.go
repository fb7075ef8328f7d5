package flagd

import (
	"context"
	"errors"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	flagdv1 "github.com/hoistflags/hoist/transport/api/hoist/flagd/v1"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/reconnect"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
)

const idleAfter = 15 * time.Second

func syncResponse(document string) *flagdv1.SyncResponse {
	return &flagdv1.SyncResponse{FlagConfiguration: document, SyncContext: &structpb.Struct{}}
}

func (c *call) syncCaller() clients.Caller {
	return clients.Caller{Protocol: clients.Flagd, Token: c.caller.Record(), Address: c.address}
}

func (c *call) clientInfo() *hoistv1.ClientInfo {
	return &hoistv1.ClientInfo{Application: usage.ChosenName(c.caller.Record(), c.header)}
}

func (c *call) fetch(ctx context.Context, _ *flagdv1.SyncRequest) (*flagdv1.SyncResponse, error) {
	c.env.Clients.Polled(c.syncCaller(), c.clientInfo())
	c.recordSubscription()
	d, err := c.catalog.Of(c.env)
	if err != nil {
		return nil, err
	}
	if err := limit.ResponseOf(ctx).Reserve(ctx, d.Cost()); err != nil {
		return nil, err
	}
	return &flagdv1.SyncResponse{FlagConfiguration: d.Text}, nil
}

// sync streams the full flag document, initially and after every change.
func (c *call) sync(ctx context.Context, out *connect.ServerStream[flagdv1.SyncResponse]) error {
	if err := c.admit(fsm.VerbFollowConfig); err != nil {
		return err
	}
	defer c.env.Clients.Subscribe(c.syncCaller(), c.clientInfo(), 0).Close()
	sent := ""
	return follow(ctx, c, out, func(ctx context.Context, _, _ *evaluator.Snapshot) (*flagdv1.SyncResponse, error) {
		c.recordSubscription()
		d, err := c.catalog.Of(c.env)
		if err != nil || d.ETag == sent {
			return nil, err
		}
		if limit.ResponseOf(ctx).Await(ctx, d.Cost()) != nil {
			return nil, nil // the stream is ending
		}
		if d, err = c.catalog.Of(c.env); err != nil { // the flags may have changed during the wait
			return nil, err
		}
		sent = d.ETag
		return syncResponse(d.Text), nil
	})
}

// events streams the keys of changed flags.
//
// The JavaScript provider sends no selector on this call, and does not evaluate until it receives provider_ready. A caller without a token
// therefore gets that one event, which reveals nothing about flags, and the stream ends.
func (c *call) events(ctx context.Context, out *connect.ServerStream[flagdv1.Event]) error {
	ready := &flagdv1.Event{Type: "provider_ready"}
	if err := c.admit(fsm.VerbEvaluate); isAnonymous(err) {
		return out.Send(ready)
	} else if err != nil {
		return err
	}
	return follow(ctx, c, out, func(_ context.Context, before, now *evaluator.Snapshot) (*flagdv1.Event, error) {
		switch before {
		case nil:
			return ready, nil
		case now:
			return &flagdv1.Event{Type: "keep_alive"}, nil
		}
		changed := c.changes(before, now)
		if len(changed) == 0 {
			return nil, nil
		}
		data, err := structpb.NewStruct(map[string]any{"flags": changed})
		return &flagdv1.Event{Type: "configuration_change", Data: data}, err
	})
}

// changes returns the type of change for each changed flag that is or was visible to the caller.
func (c *call) changes(before, now *evaluator.Snapshot) map[string]any {
	sees := func(s *evaluator.Snapshot, key string) bool {
		flag, _, ok := s.Flag(key)
		return ok && c.view.Sees(flag)
	}
	changed := map[string]any{}
	for _, flag := range before.Flags() {
		if c.view.Sees(flag) && !sees(now, flag.Key()) {
			changed[flag.Key()] = map[string]any{"type": "delete"}
		}
	}
	for _, flag := range now.Flags() {
		switch key := flag.Key(); {
		case !c.view.Sees(flag):
		case !sees(before, key):
			changed[key] = map[string]any{"type": "write"}
		case !now.SameHistory(before) || now.ClosureRevision(key) > before.Revision():
			changed[key] = map[string]any{"type": "update"}
		}
	}
	return changed
}

// follow calls next at the start, after each change and when the stream is idle, and sends any message that it returns.
//
// It never returns nil. The JavaScript provider does not reconnect after a clean end of stream, and reconnects only after a delay following
// an error.
func follow[Out any](
	ctx context.Context, c *call, out *connect.ServerStream[Out],
	next func(ctx context.Context, before, now *evaluator.Snapshot) (*Out, error),
) error {
	leave, err := c.Streams.Open("flagd", c.view.Client)
	if err != nil {
		return err
	}
	defer leave()
	ctx, end := c.Auth.Streams.Guard(ctx, c.caller.Token)
	defer end()
	ctx, cancel := c.Streams.UntilClose(ctx)
	defer cancel()
	var seen *evaluator.Snapshot
	mustEnd := reconnect.WhileCutOff(out.ResponseHeader(), func() time.Duration { return c.Environments.Source.Age(c.env.Scope) })
	for now := c.env.Live.Snapshot(); ctx.Err() == nil; {
		if now.Epoch() == "" {
			return c.env.NotReady()
		}
		if mustEnd() {
			return &model.Error{Kind: apierror.KindNotReady, Detail: "this server is partitioned from its cluster; connect to another one"}
		}
		message, err := next(ctx, seen, now)
		if err != nil {
			return err
		}
		if message != nil {
			if err := out.Send(message); err != nil {
				return apierror.SlowConsumer(ctx, err)
			}
		}
		limit.ResponseOf(ctx).Release()
		seen = now
		idle, stop := context.WithTimeout(ctx, idleAfter)
		if changed, err := c.env.Live.Wait(idle, seen); err == nil { // the next iteration distinguishes a timeout from cancellation
			now = changed
		}
		stop()
	}
	var tokenEnded *model.Error
	if !errors.As(context.Cause(ctx), &tokenEnded) && c.Streams.Planned(ctx) {
		return &model.Error{Kind: apierror.KindNotReady, Detail: "this server is shutting down; connect to another one"}
	}
	return context.Cause(ctx)
}
