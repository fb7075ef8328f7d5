package chaos

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	messages "github.com/hoistflags/hoist/transport/wire"
)

// processClient calls a node through its API.
type processClient struct {
	world *Processes
	node  string
}

// Do implements Client.
func (c processClient) Do(ctx context.Context, op *Op) {
	op.Node = c.node
	flags := hoistv1connect.NewFlagServiceClient(c.world.http, c.world.Address(c.node))
	if op.Input.Kind.Reads() {
		c.read(ctx, flags, op)
		return
	}
	c.write(ctx, flags, op)
}

// codeUnsupported marks an operation that this world does not send, so it has no effect.
const codeUnsupported = "UNSUPPORTED"

func (c processClient) write(ctx context.Context, flags hoistv1connect.FlagServiceClient, op *Op) {
	in := op.Input
	// The workload evaluates the flags that it deletes, and edits a flag many times before it unkills it.
	options := &hoistv1.WriteOptions{RequestId: op.Request, ExpectedRevision: in.Expected, Confirmed: true}
	var receipt *hoistv1.FlagReceipt
	var err error
	switch in.Kind {
	case Put, CAS:
		receipt, err = flags.Put(ctx, &hoistv1.PutFlagRequest{
			Environment: in.Environment,
			Flag:        messages.EncodeFlag(Register(in.Key, in.Value)),
			Write:       options,
		})
	case Delete:
		receipt, err = flags.Delete(ctx, &hoistv1.DeleteFlagRequest{Environment: in.Environment, Key: in.Key, Write: options})
	case Enable, Disable:
		receipt, err = flags.SetEnabled(ctx, &hoistv1.SetEnabledRequest{
			Environment: in.Environment,
			Key:         in.Key,
			Enabled:     in.Kind == Enable,
			Write:       options,
		})
	case Kill:
		receipt, err = flags.Kill(ctx, &hoistv1.KillRequest{Environment: in.Environment, Key: in.Key, Reason: "chaos", Write: options})
	case Unkill:
		receipt, err = flags.Unkill(ctx, &hoistv1.UnkillRequest{Environment: in.Environment, Key: in.Key, Write: options})
	default:
		op.Outcome, op.Result.Code = Fail, codeUnsupported
		return
	}
	if err != nil {
		c.classifyError(op, err)
		return
	}
	r := receipt.GetReceipt()
	op.Outcome, op.Epoch, op.Revision = OK, r.GetEpoch(), r.GetRevision()
	op.Result.Object, op.Result.Changed, op.Result.Replayed = r.GetObjectRevision(), r.GetChanged(), r.GetReplayed()
}

// classifyError decides from an error whether the write may be in the log.
func (c processClient) classifyError(op *Op, err error) {
	op.Outcome, op.Result.Detail = Unknown, err.Error()
	if errors.Is(err, syscall.ECONNREFUSED) {
		op.Outcome, op.Result.Code = Fail, codeDown
		return
	}
	info := client.Info(err)
	if info == nil {
		return
	}
	if strings.Contains(op.Result.Detail, "this server keeps trying") { // a kill, a disable, a pause or an abort
		return
	}
	switch model.Kind(info.GetCode()) {
	case "", model.KindUnknownOutcome, model.KindInternal, model.KindBehind:
	default:
		op.Outcome, op.Result.Code, op.Result.Current = Fail, info.GetCode(), info.GetRevision()
	}
}

// read fetches a flag's definition and derives the served value, which is the same for all users.
func (c processClient) read(ctx context.Context, flags hoistv1connect.FlagServiceClient, op *Op) {
	in := op.Input
	options := &hoistv1.ReadOptions{}
	switch in.Kind {
	case Read:
		options.Consistency = hoistv1.Consistency_CONSISTENCY_LINEARIZABLE
	case Bounded:
		options.MinRevision, options.Epoch = in.Min, in.Epoch
	}
	before := c.world.lifecycleEvents(c.node)
	// Unlike Get, List also returns the revision when the flag does not exist.
	response, err := flags.List(ctx, &hoistv1.ListFlagsRequest{Environment: in.Environment, KeyPattern: in.Key, Read: options})
	if err != nil {
		op.Outcome, op.Result.Code, op.Result.Detail = Fail, client.Info(err).GetCode(), err.Error()
		if errors.Is(err, syscall.ECONNREFUSED) || before < 0 || before != c.world.lifecycleEvents(c.node) {
			op.Result.Code = codeDown // a fault hit it meanwhile, or it is not listening yet
		}
		return
	}
	op.Outcome, op.Epoch, op.Revision = OK, response.GetPosition().GetEpoch(), response.GetPosition().GetRevision()
	age := response.GetPosition().GetAgeMs() * int64(time.Millisecond)
	op.Age = &age
	for _, s := range response.GetFlags() {
		op.Result.Found, op.Result.Object = true, s.GetRevision()
		op.Result.Killed = s.GetKilled() && s.GetFlag().GetEnabled()
		op.Result.Value = "off"
		if s.GetFlag().GetEnabled() && !s.GetKilled() {
			op.Result.Value = s.GetFlag().GetVariants()[0].GetValue().GetStringValue()
		}
	}
}
