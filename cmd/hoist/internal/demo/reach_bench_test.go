package demo

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// followedCluster is three otherwise idle server processes on loopback, each with one subscriber.
type followedCluster struct {
	b         *testing.B
	ctx       context.Context
	n         *remote.Node
	children  []*processes.Server
	followers *subscribers
	times     []time.Duration // from the leader's timestamp to each subscriber
}

func newFollowedCluster(b *testing.B) *followedCluster {
	b.Setenv("BE_HOIST", "1")
	children, err := processes.New(b.TempDir(), processes.ClusterSize)
	require.NoError(b, err)
	a, r := &command.App{Stdout: io.Discard, Stderr: io.Discard, Timeout: 20 * time.Second}, &demonstration{children: children}
	b.Cleanup(func() {
		for _, c := range children {
			require.NoError(b, c.Stop())
		}
	})
	require.NoError(b, startCluster(b.Context(), a, r, b.TempDir()))
	require.NoError(b, prepareChecks(b.Context(), children))
	x := &followedCluster{b: b, n: children[0].Node, children: children, followers: newSubscribers(children)}
	_, err = x.n.Flags.Put(b.Context(), &hoistv1.PutFlagRequest{
		Environment: writesEnvironment, Flag: &hoistv1.Flag{Key: "f", Type: "boolean", Enabled: true,
			Off: "off", Variants: []*hoistv1.Variant{
				{Key: "on", Value: structpb.NewBoolValue(true)},
				{Key: "off", Value: structpb.NewBoolValue(false)},
			},
			Default: &hoistv1.Serve{Variant: "off"}},
	})
	require.NoError(b, err)
	ctx, stop := context.WithCancel(b.Context())
	x.ctx = ctx
	done := make(chan struct{})
	go func() { defer close(done); x.followers.run(ctx) }()
	b.Cleanup(func() { stop(); <-done })
	time.Sleep(time.Second)
	return x
}

// start starts a rollout of the flag and returns its ID once every subscriber has received it.
func (c *followedCluster) start() string {
	started, err := c.n.Rollouts.Start(c.ctx, &hoistv1.StartRolloutRequest{Environment: writesEnvironment,
		Plan: "name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 50}, {hold: {}}]\nanalysis: none\n"})
	require.NoError(c.b, err)
	time.Sleep(60 * time.Millisecond)
	return started.GetRollout().GetId()
}

// measure records the propagation latency of change.
func (c *followedCluster) measure(change func() error) {
	c.followers.mu.Lock()
	c.followers.times = nil
	c.followers.mu.Unlock()
	require.NoError(c.b, change())
	time.Sleep(60 * time.Millisecond)
	c.followers.mu.Lock()
	defer c.followers.mu.Unlock()
	c.times = append(c.times, c.followers.times...)
}

func (c *followedCluster) report() {
	q := timing.QuantilesOf(c.times)
	c.b.ReportMetric(q.P50, "p50-ms")
	c.b.ReportMetric(q.P99, "p99-ms")
	c.b.ReportMetric(float64(len(c.times)), "samples")
}

// BenchmarkAbortReachesEveryFollower measures the latency of an abort from the leader's timestamp to a subscriber of each server.
func BenchmarkAbortReachesEveryFollower(b *testing.B) {
	x := newFollowedCluster(b)
	for b.Loop() {
		id := x.start()
		x.measure(func() error {
			_, err := x.n.Rollouts.Move(x.ctx, &hoistv1.MoveRolloutRequest{Environment: writesEnvironment, Id: id, Move: "abort"})
			return err
		})
	}
	x.report()
}

// BenchmarkKillReachesEveryFollower measures the same latency for a kill that also ends a rollout in a frozen environment.
func BenchmarkKillReachesEveryFollower(b *testing.B) {
	x := newFollowedCluster(b)
	write := func(send func() error) {
		require.NoError(b, send())
		time.Sleep(30 * time.Millisecond)
	}
	for b.Loop() {
		x.start()
		write(func() error {
			_, err := x.n.Rollouts.Freeze(x.ctx, &hoistv1.FreezeRequest{Environment: writesEnvironment, Reason: "incident"})
			return err
		})
		x.measure(func() error {
			_, err := x.n.Flags.Kill(x.ctx, &hoistv1.KillRequest{Environment: writesEnvironment, Key: "f", Reason: "errors"})
			return err
		})
		write(func() error {
			_, err := x.n.Flags.Unkill(x.ctx, &hoistv1.UnkillRequest{Environment: writesEnvironment, Key: "f"})
			return err
		})
		write(func() error {
			_, err := x.n.Rollouts.Unfreeze(x.ctx, &hoistv1.UnfreezeRequest{Environment: writesEnvironment})
			return err
		})
	}
	x.report()
}

// BenchmarkFreezeReachesEveryNode measures the latency of a freeze from the leader's timestamp to a rollout watcher on each server.
func BenchmarkFreezeReachesEveryNode(b *testing.B) {
	x := newFollowedCluster(b)
	id := x.start()
	for b.Loop() {
		var mu sync.Mutex
		var all sync.WaitGroup
		ready := make(chan struct{}, len(x.children))
		for _, c := range x.children {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(x.ctx, 5*time.Second)
				defer cancel()
				stream, err := c.Node.Rollouts.Watch(ctx, &hoistv1.WatchRolloutRequest{Environment: writesEnvironment, Id: id})
				if err != nil {
					return // shows up as missing samples
				}
				defer func() { _ = stream.Close() }() // the stream is no longer read
				for stream.Receive() {
					f := stream.Msg().GetRollout().GetFreeze()
					if f == nil {
						ready <- struct{}{}
						continue
					}
					mu.Lock()
					x.times = append(x.times, max(0, time.Since(f.GetSince().AsTime())))
					mu.Unlock()
					return
				}
			})
		}
		for range x.children {
			<-ready
		}
		_, err := x.n.Rollouts.Freeze(x.ctx, &hoistv1.FreezeRequest{Environment: writesEnvironment, Reason: "incident"})
		require.NoError(b, err)
		all.Wait()
		_, err = x.n.Rollouts.Unfreeze(x.ctx, &hoistv1.UnfreezeRequest{Environment: writesEnvironment})
		require.NoError(b, err)
		time.Sleep(60 * time.Millisecond)
	}
	x.report()
}
