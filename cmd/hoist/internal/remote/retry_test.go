package remote

import (
	"cmp"
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// respond plays a step such as "ok", "NO_QUORUM" or "ok/4s", which has a delay.
func respond(ctx context.Context, step string) error {
	code, delay, _ := strings.Cut(step, "/")
	if d, _ := time.ParseDuration(delay); d > 0 && !timing.SleepUntil(ctx, time.Now().Add(d)) {
		return connect.NewError(connect.CodeDeadlineExceeded, ctx.Err())
	}
	status := connect.CodeUnavailable
	switch code {
	case "ok":
		return nil
	case "CONFLICT":
		status = connect.CodeAborted
	case "DENIED":
		status = connect.CodePermissionDenied
	}
	failed := connect.NewError(status, io.ErrNoProgress)
	detail, _ := connect.NewErrorDetail(&hoistv1.ErrorInfo{Code: code})
	failed.AddDetail(detail)
	return failed
}

func TestPool_RetriesWrites(t *testing.T) {
	for name, c := range map[string]struct {
		servers       int
		hedged, await bool
		steps         string // the last step repeats
		want          string
		attempts      int // 0: any number
		took          time.Duration
	}{
		"no quorum at any address":  {servers: 3, steps: "NO_QUORUM", want: "NO_QUORUM", attempts: 3},
		"no quorum behind one":      {servers: 1, steps: "NO_QUORUM", want: "NO_QUORUM", attempts: 8},
		"starting servers":          {servers: 2, steps: "NOT_READY NOT_READY ok", want: "ok", took: firstRoundPause},
		"leader change":             {servers: 2, steps: "NOT_LEADER NOT_LEADER ok", want: "ok", took: firstRoundPause},
		"unknown, then applied":     {servers: 1, steps: "UNKNOWN_OUTCOME ok", want: "ok", took: firstRoundPause},
		"unknown, then no quorum":   {servers: 1, steps: "UNKNOWN_OUTCOME NO_QUORUM", want: "UNKNOWN_OUTCOME", took: 10 * time.Second},
		"unknown, then denied":      {servers: 2, steps: "UNKNOWN_OUTCOME DENIED", want: "UNKNOWN_OUTCOME", attempts: 2},
		"unknown, then bad token":   {servers: 2, steps: "UNKNOWN_OUTCOME AUTH_TOKEN", want: "UNKNOWN_OUTCOME", attempts: 2},
		"unknown, then its outcome": {servers: 2, steps: "UNKNOWN_OUTCOME CONFLICT", want: "CONFLICT", attempts: 2},
		"bad token at each address": {servers: 2, steps: "AUTH_TOKEN", want: "AUTH_TOKEN", attempts: 2},
		"bad token behind one":      {servers: 1, steps: "AUTH_TOKEN", want: "AUTH_TOKEN", attempts: 3},
		"rebuilt server":            {servers: 3, steps: "AUTH_TOKEN ok", want: "ok", attempts: 2},
		"slow write":                {servers: 1, steps: "ok/8s", want: "ok", attempts: 1, took: 8 * time.Second},
		"slow kill":                 {servers: 1, hedged: true, steps: "ok/8s", want: "ok", attempts: 5, took: 8 * time.Second},
		"hung kill":                 {servers: 1, hedged: true, steps: "ok/1h ok", want: "ok", attempts: 2, took: 200 * time.Millisecond},
		"two hung servers":          {servers: 3, hedged: true, steps: "ok/1h ok/1h ok", want: "ok", attempts: 3, took: 400 * time.Millisecond},
		"hung kill, then no quorum": {servers: 1, hedged: true, steps: "ok/1h NO_QUORUM", want: "timeout", took: 10 * time.Second},
		"deadline keeps the cause":  {servers: 1, await: true, steps: "NO_QUORUM/3s", want: "NO_QUORUM", took: 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &pool{servers: make([]server, c.servers), timeout: 10 * time.Second}
				ctx, cancel := context.WithTimeout(WithRetries(t.Context(), Retries{AwaitCluster: c.await}), p.timeout)
				defer cancel()
				began, steps := time.Now(), strings.Fields(c.steps)
				var attempts atomic.Int32
				err := p.try(ctx, callPolicy{kind: idempotentWrite, needsLeader: true, hedged: c.hedged}, func(ctx context.Context) error {
					return respond(ctx, steps[min(int(attempts.Add(1)), len(steps))-1])
				})
				got := client.Info(err).GetCode()
				if err == nil {
					got = "ok"
				} else if outcomeUnreported(err) {
					got = "timeout"
				}
				require.Equal(t, c.want, got)
				require.Equal(t, c.took, time.Since(began))
				if c.attempts > 0 {
					require.EqualValues(t, c.attempts, attempts.Load())
				}
			})
		})
	}
}

// Of the servers a, b and c, all but one are silent. Like the transport, the call abandons a silent server unless it is the last.
func TestPool_ReportsSurvivorInsteadOfSilence(t *testing.T) {
	for name, policy := range map[string]callPolicy{
		"kill":        {kind: idempotentWrite, needsLeader: true, hedged: true},
		"write":       {kind: idempotentWrite, needsLeader: true},
		"strict read": {kind: readCall, needsLeader: true},
	} {
		for survivor, silent := range []string{"b, c", "a, c", "a, b"} {
			t.Run(name+" without "+silent, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := &pool{servers: []server{{addr: "a"}, {addr: "b"}, {addr: "c"}}, timeout: 10 * time.Second}
					ctx, cancel := context.WithTimeout(WithRetries(t.Context(), Retries{}), p.timeout)
					defer cancel()
					err := p.try(ctx, policy, func(ctx context.Context) error {
						at := ctx.Value(attempt{}).(attempt)
						if at.index == survivor {
							return respond(ctx, "NO_QUORUM/1300ms")
						}
						if at.last {
							return respond(ctx, "ok/1h")
						}
						return cmp.Or(respond(ctx, "ok/3s"), failure.Unresponsive(p.servers[at.index].addr, true))
					})
					got := failure.From(err)
					require.Equal(t, failure.ExitUnavailable, got.Code)
					require.Contains(t, got.Try, "hoist doctor")
					require.Contains(t, got.Message, "no response from "+silent)
					if policy.kind == readCall {
						require.Equal(t, "NO_QUORUM", client.Info(err).GetCode())
						return
					}
					require.Contains(t, got.Message, "no quorum: "+p.servers[survivor].addr+" sees no leader")
					require.True(t, outcomeUnreported(err), "a silent server may have received the write")
				})
			})
		}
	}
}

// The first server is stale, and the others respond after a delay.
func TestHedgedRead_WaitsOnlyBrieflyForACurrentServer(t *testing.T) {
	for others, want := range map[string]struct {
		isStale bool
		took    time.Duration
	}{"ok/100ms": {false, 100 * time.Millisecond}, "ok/1h": {true, 3 * hedgeDelay}} {
		synctest.Test(t, func(t *testing.T) {
			c, began := &calls{pool: &pool{servers: make([]server, 3)}}, time.Now()
			list := func(ctx context.Context, _ connect.AnyRequest) (connect.AnyResponse, error) {
				if ctx.Value(attempt{}).(attempt).index == 0 {
					return connect.NewResponse(&hoistv1.ListRolloutsResponse{Position: &hoistv1.Position{AgeMs: 60_000}}), nil
				}
				return connect.NewResponse(&hoistv1.ListRolloutsResponse{}), respond(ctx, others)
			}
			got, err := c.read(t.Context(), callPolicy{kind: readCall, hedged: true}, list, nil)
			require.NoError(t, err)
			require.Equal(t, want.isStale, IsStale(got.Any()))
			require.Equal(t, want.took, time.Since(began))
		})
	}
}
