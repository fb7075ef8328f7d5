// This file holds what applies to every Connect call: the timeout, failover, read consistency and the warning about stale data.

package remote

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"reflect"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/auth"
)

// StaleAfter is the age above which a server's data is stale. /readyz?current uses the same limit.
const StaleAfter = 5 * time.Second

// callKind determines whether a call may be repeated after a failure that leaves its outcome unknown.
type callKind int

const (
	readCall         callKind = iota
	idempotentWrite           // has a request ID
	unrepeatableCall          // such as a leadership transfer
)

func kindOf(request connect.AnyRequest) callKind {
	write, _ := request.Any().(interface{ GetWrite() *hoistv1.WriteOptions })
	switch {
	case fsm.Reads(auth.Procedures[request.Spec().Procedure].Verb), write != nil && write.GetWrite().GetDryRun():
		return readCall
	case write != nil && write.GetWrite().GetRequestId() != "":
		return idempotentWrite
	}
	return unrepeatableCall
}

// calls is the interceptor of a Node. Streams have no timeout, and command.Outage decides what their errors mean.
type calls struct {
	pool         *pool
	onStale      func(addr string, age time.Duration)
	onCall       func() (done func())
	linearizable atomic.Bool // see Target.Linearizable
	hedgesReads  atomic.Bool // the reads prepare a mitigation, or the last write was one
	warned       atomic.Bool // onStale was called, and no current response has arrived since
}

func (c *calls) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
		if c.pool.timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, c.pool.timeout)
			defer cancel()
		}
		if c.onCall != nil {
			defer c.onCall()()
		}
		policy, next := c.policyOf(request), next
		if policy.hedged {
			next = withRequestCopies(next)
		}
		if policy.kind == readCall {
			return c.read(ctx, policy, next, request)
		}
		var response atomic.Pointer[connect.AnyResponse]
		err := c.pool.try(ctx, policy, func(ctx context.Context) error {
			got, err := next(ctx, request)
			if err == nil {
				response.CompareAndSwap(nil, &got)
			}
			return err
		})
		if err != nil && outcomeUnreported(err) {
			return nil, failure.UnknownOutcome(err, policy.kind == idempotentWrite)
		}
		if err != nil {
			return nil, err
		}
		c.linearizable.Store(false) // the write is done: losing the quorum now must not make the command fail
		c.hedgesReads.Store(policy.hedged)
		return *response.Load(), nil
	}
}

// policyOf hedges mitigations, and the reads that prepare them or report their result. Other calls may be slow because they are large, and
// a second copy would make them slower.
func (c *calls) policyOf(request connect.AnyRequest) callPolicy {
	kind := kindOf(request)
	if kind == readCall {
		return callPolicy{kind: kind, needsLeader: c.linearizable.Load(), hedged: c.hedgesReads.Load()}
	}
	return callPolicy{kind: kind, needsLeader: kind == idempotentWrite, hedged: kind == idempotentWrite && isMitigation(request)}
}

// isMitigation reports whether a request is a kill, a disable, a pause or an abort.
func isMitigation(request connect.AnyRequest) bool {
	switch m := request.Any().(type) {
	case *hoistv1.KillRequest, *hoistv1.KillRolloutsRequest:
		return true
	case *hoistv1.SetEnabledRequest:
		return !m.GetEnabled()
	case *hoistv1.MoveRolloutRequest:
		return StopsRollout(m.GetMove())
	case *hoistv1.MoveExperimentRequest:
		return m.GetMove() == string(model.ExperimentPause)
	case *hoistv1.ScheduleRequest:
		return request.Spec().Procedure == hoistv1connect.ScheduleServicePauseProcedure
	}
	return false
}

// StopsRollout reports whether an action on a rollout is a mitigation.
func StopsRollout(action string) bool {
	return action == string(model.RolloutActionPause) || action == string(model.RolloutActionAbort)
}

// withRequestCopies makes a call safe for concurrent use. Connect modifies a request and its headers while it sends the message.
func withRequestCopies(call connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
		value := reflect.New(reflect.TypeOf(request).Elem()) // a connect.Request of the same message type
		value.Elem().FieldByName("Msg").Set(reflect.ValueOf(request.Any()))
		copied := value.Interface().(connect.AnyRequest)
		maps.Copy(copied.Header(), request.Header().Clone())
		return call(ctx, copied)
	}
}

// readResult is one server's result for a read.
type readResult struct {
	response connect.AnyResponse
	err      error
	server   int // index in the pool
	age      time.Duration
}

// read returns the result of the first server that is current. If all reachable servers are stale, it returns the newest result
// and warns.
func (c *calls) read(
	ctx context.Context,
	policy callPolicy,
	next connect.UnaryFunc,
	request connect.AnyRequest,
) (connect.AnyResponse, error) {
	if c.linearizable.Load() {
		requireLinearizable(request.Any())
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var best *readResult
	var mu sync.Mutex // guards best while attempts run
	err := c.pool.try(ctx, policy, func(ctx context.Context) error {
		response, err := next(ctx, request)
		if err != nil && (dependsOnServer(err) || !connect.IsWireError(err)) {
			return err
		}
		got := readResult{response, err, ctx.Value(attempt{}).(attempt).index, resultAge(response, err)}
		mu.Lock()
		defer mu.Unlock()
		if best == nil || got.age < best.age {
			best = &got
		}
		if got.age <= StaleAfter {
			return nil
		}
		if policy.hedged { // every other server gets its turn, but a silent one must not delay a mitigation
			time.AfterFunc(time.Duration(max(len(c.pool.servers), connectionsPerRound))*hedgeDelay, cancel)
		}
		return errStale
	})
	if best == nil {
		return nil, err
	}
	c.pool.current.Store(int32(best.server))
	c.noteAge(best.age)
	return best.response, best.err
}

// requireLinearizable sets the read options of a request, if it has that field and the caller left it unset.
func requireLinearizable(request any) {
	m := request.(proto.Message).ProtoReflect()
	options := (&hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}).ProtoReflect()
	if field := m.Descriptor().Fields().ByName("read"); field != nil && field.Message() == options.Descriptor() && !m.Has(field) {
		m.Set(field, protoreflect.ValueOfMessage(options))
	}
}

// resultAge returns the age of the data behind a response or an error; 0 if the server reported none.
func resultAge(response connect.AnyResponse, err error) time.Duration {
	var header http.Header
	if failed, ok := errors.AsType[*connect.Error](err); ok {
		header = failed.Meta()
	} else if age, ok := messageAge(response.Any()); ok {
		return age
	} else {
		header = response.Header()
	}
	ms, _ := strconv.ParseInt(header.Get("Hoist-Age-Ms"), 10, 64) // absent unless the server is stale
	return time.Duration(ms) * time.Millisecond
}

// messageAge returns the age in a message's position, or in the progress frame of a sync stream.
func messageAge(message any) (age time.Duration, ok bool) {
	switch m := message.(type) {
	case interface{ GetPosition() *hoistv1.Position }:
		return time.Duration(m.GetPosition().GetAgeMs()) * time.Millisecond, m.GetPosition() != nil
	case *hoistv1.FollowResponse:
		return time.Duration(m.GetProgress().GetAgeMs()) * time.Millisecond, m.GetProgress() != nil
	}
	return 0, false
}

// noteAge warns once for each period in which the current server is stale.
func (c *calls) noteAge(age time.Duration) {
	stale := age > StaleAfter
	if warned := c.warned.Swap(stale); stale && !warned && c.onStale != nil {
		c.onStale(c.pool.selected().addr, age)
	}
}

func (c *calls) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return func(ctx context.Context, spec connect.Spec) connect.StreamingClientConn {
		return ageCheckingConn{next(ctx, spec), c}
	}
}

func (c *calls) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return next
}

// ageCheckingConn checks the age of every message of a stream.
type ageCheckingConn struct {
	connect.StreamingClientConn
	calls *calls
}

func (c ageCheckingConn) Receive(message any) error {
	err := c.StreamingClientConn.Receive(message)
	if age, ok := messageAge(message); ok && err == nil {
		c.calls.noteAge(age)
	}
	return err
}

// IsStale reports whether a message has a position that is older than StaleAfter.
func IsStale(message any) bool {
	age, _ := messageAge(message)
	return age > StaleAfter
}

// ReportAge warns if age is stale. It is for results that carry their age outside of a position, such as a backup.
func (n *Node) ReportAge(age time.Duration) { n.calls.noteAge(age) }
