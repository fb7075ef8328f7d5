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

// subscribedCluster is three otherwise idle server processes on loopback, each with one subscriber.
type subscribedCluster struct {
	b           *testing.B
	ctx         context.Context
	firstNode   *remote.Node
	servers     []*processes.Server
	subscribers *subscribers
	latencies   []time.Duration // from the leader's timestamp to each subscriber
}

func startClusterWithFlagAndSubscribers(b *testing.B) *subscribedCluster {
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
	x := &subscribedCluster{b: b, firstNode: children[0].Node, servers: children, subscribers: newSubscribers(children)}
	_, err = x.firstNode.Flags.Put(b.Context(), &hoistv1.PutFlagRequest{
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
	go func() { defer close(done); x.subscribers.run(ctx) }()
	b.Cleanup(func() { stop(); <-done })
	time.Sleep(time.Second)
	return x
}

// startRollout starts a rollout of the flag and returns its ID once every subscriber has received it.
func (c *subscribedCluster) startRollout() string {
	started, err := c.firstNode.Rollouts.Start(c.ctx, &hoistv1.StartRolloutRequest{Environment: writesEnvironment,
		Write: &hoistv1.WriteOptions{Confirmed: true}, // the previous rollout was aborted
		Plan:  "name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps: [{setWeight: 50}, {hold: {}}]\nanalysis: none\n"})
	require.NoError(c.b, err)
	time.Sleep(60 * time.Millisecond)
	return started.GetRollout().GetId()
}

// measurePropagation records the propagation latency of change.
func (c *subscribedCluster) measurePropagation(change func() error) {
	c.subscribers.mu.Lock()
	c.subscribers.times = nil
	c.subscribers.mu.Unlock()
	require.NoError(c.b, change())
	time.Sleep(60 * time.Millisecond)
	c.subscribers.mu.Lock()
	defer c.subscribers.mu.Unlock()
	c.latencies = append(c.latencies, c.subscribers.times...)
}

func (c *subscribedCluster) reportLatencies() {
	q := timing.QuantilesOf(c.latencies)
	c.b.ReportMetric(q.P50, "p50-ms")
	c.b.ReportMetric(q.P99, "p99-ms")
	c.b.ReportMetric(float64(len(c.latencies)), "samples")
}

// BenchmarkPropagation_Abort measures the latency of an abort from the leader's timestamp to a subscriber of each server.
func BenchmarkPropagation_Abort(b *testing.B) {
	x := startClusterWithFlagAndSubscribers(b)
	for b.Loop() {
		id := x.startRollout()
		x.measurePropagation(func() error {
			_, err := x.firstNode.Rollouts.Move(x.ctx, &hoistv1.MoveRolloutRequest{Environment: writesEnvironment, Id: id, Move: "abort"})
			return err
		})
	}
	x.reportLatencies()
}

// BenchmarkPropagation_Kill measures the same latency for a kill that also ends a rollout in a frozen environment.
func BenchmarkPropagation_Kill(b *testing.B) {
	x := startClusterWithFlagAndSubscribers(b)
	write := func(send func() error) {
		require.NoError(b, send())
		time.Sleep(30 * time.Millisecond)
	}
	for b.Loop() {
		x.startRollout()
		write(func() error {
			_, err := x.firstNode.Rollouts.Freeze(x.ctx, &hoistv1.FreezeRequest{Environment: writesEnvironment, Reason: "incident"})
			return err
		})
		x.measurePropagation(func() error {
			_, err := x.firstNode.Flags.Kill(x.ctx, &hoistv1.KillRequest{Environment: writesEnvironment, Key: "f", Reason: "errors"})
			return err
		})
		write(func() error {
			_, err := x.firstNode.Flags.Unkill(x.ctx, &hoistv1.UnkillRequest{Environment: writesEnvironment, Key: "f"})
			return err
		})
		write(func() error {
			_, err := x.firstNode.Rollouts.Unfreeze(x.ctx, &hoistv1.UnfreezeRequest{Environment: writesEnvironment})
			return err
		})
	}
	x.reportLatencies()
}

// BenchmarkPropagation_Freeze measures the latency of a freeze from the leader's timestamp to a rollout watcher on each server.
func BenchmarkPropagation_Freeze(b *testing.B) {
	x := startClusterWithFlagAndSubscribers(b)
	id := x.startRollout()
	for b.Loop() {
		var mu sync.Mutex
		var all sync.WaitGroup
		ready := make(chan struct{}, len(x.servers))
		for _, c := range x.servers {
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
					x.latencies = append(x.latencies, max(0, time.Since(f.GetSince().AsTime())))
					mu.Unlock()
					return
				}
			})
		}
		for range x.servers {
			<-ready
		}
		_, err := x.firstNode.Rollouts.Freeze(x.ctx, &hoistv1.FreezeRequest{Environment: writesEnvironment, Reason: "incident"})
		require.NoError(b, err)
		all.Wait()
		_, err = x.firstNode.Rollouts.Unfreeze(x.ctx, &hoistv1.UnfreezeRequest{Environment: writesEnvironment})
		require.NoError(b, err)
		time.Sleep(60 * time.Millisecond)
	}
	x.reportLatencies()
}
