// The measurements of "hoist bench growth" for a large segment and for many environments.

package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func (g *growthBench) measureSegment(ctx context.Context) error {
	return withServer(ctx, func(s *processes.Server) error {
		segment := &evaluator.Segment{Key: "customers"}
		for i := range g.members {
			segment.Include = append(segment.Include, fmt.Sprint("user-", i))
		}
		if err := loadContent(ctx, g.App, s.Node, fsm.Content{Segments: []*evaluator.Segment{segment}}); err != nil {
			return err
		}
		idle, err := idleUsage(ctx, s)
		if err != nil {
			return err
		}
		g.record(idle.memory/1e6, "MB", "memory with a segment of %s keys", formatThousands(g.members))
		return g.editMembers(ctx, s, segment)
	})
}

// editMembers removes keys and adds them again, while a subscriber counts the bytes that it receives.
func (g *growthBench) editMembers(ctx context.Context, s *processes.Server, segment *evaluator.Segment) error {
	const rounds, pause = 9, 100 * time.Millisecond
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the stream
	stream, err := s.Node.Sync.Follow(ctx, &hoistv1.FollowRequest{Form: evaluator.NewestSchemaVersion, MemberEdits: true})
	if err != nil {
		return err
	}
	receive := func(last func(*hoistv1.FollowResponse) bool) (bytes int, err error) {
		for stream.Receive() {
			if bytes += proto.Size(stream.Msg().GetDifference()); last(stream.Msg()) {
				return bytes, nil
			}
		}
		return 0, cmp.Or(stream.Err(), io.ErrUnexpectedEOF)
	}
	if _, err := receive(func(m *hoistv1.FollowResponse) bool { return m.GetProgress() != nil }); err != nil {
		return err
	}
	var times [2][]time.Duration
	var keys []string
	sent := 0
	for round := range rounds {
		keys = []string{segment.Include[round*g.members/rounds]}
		for i, edit := range []*hoistv1.EditMembersRequest{{Key: segment.Key, Remove: keys}, {Key: segment.Key, Add: keys}} {
			start := time.Now()
			if _, err := s.Node.Segments.EditMembers(ctx, edit); err != nil {
				return err
			}
			times[i] = append(times[i], time.Since(start))
			bytes, err := receive(func(m *hoistv1.FollowResponse) bool { return m.GetDifference() != nil && !m.GetDifference().GetMore() })
			if err != nil {
				return err
			}
			sent = max(sent, bytes)
			timing.SleepUntil(ctx, time.Now().Add(pause))
		}
	}
	g.record(timing.QuantilesOf(times[1]).P50, "ms", "add one key to it, median")
	g.record(timing.QuantilesOf(times[0]).P50, "ms", "remove one key from it, median")
	g.record(float64(sent), "bytes", "delta sent to an edge or SDK for one key")
	logged, err := fsm.EncodeCommand(fsm.EditMembers{
		Scope:  model.Scope{Tenant: s.Node.Tenant, Environment: s.Node.Environment},
		Key:    segment.Key,
		Remove: keys,
	})
	g.record(float64(len(logged)), "bytes", "log command for one key")
	return err
}

// measureEnvironments creates and deletes environments and tenants.
func (g *growthBench) measureEnvironments(ctx context.Context) error {
	return withServer(ctx, func(s *processes.Server) error {
		before, err := idleUsage(ctx, s)
		if err != nil {
			return err
		}
		err = g.timeCalls(g.environments, "create one of %s environments, median", func(key string) (any, error) {
			return s.Node.Envs.Create(ctx, &hoistv1.CreateEnvironmentRequest{Key: key})
		})
		if err != nil {
			return err
		}
		after, err := idleUsage(ctx, s)
		if err != nil {
			return err
		}
		g.record(max(after.memory-before.memory, 0)/1e3/float64(g.environments), "kB", "memory per empty environment")
		return cmp.Or(
			g.timeCalls(g.environments, "delete one of %s environments, median", func(key string) (any, error) {
				return s.Node.Envs.Delete(ctx, &hoistv1.DeleteEnvironmentRequest{Key: key})
			}),
			g.timeCalls(g.environments/2, "create one of %s tenants, median", func(key string) (any, error) {
				return s.Node.Tenants.Create(ctx, &hoistv1.CreateTenantRequest{Key: key})
			}),
			g.timeCalls(g.environments/2, "delete one of %s tenants, median", func(key string) (any, error) {
				return s.Node.Tenants.Delete(ctx, &hoistv1.DeleteTenantRequest{Key: key})
			}))
	})
}

// timeCalls makes a call for each of count keys and records the median duration.
func (g *growthBench) timeCalls(count int, description string, call func(key string) (any, error)) error {
	times := make([]time.Duration, count)
	for i := range times {
		start := time.Now()
		if _, err := call(fmt.Sprint("team-", i)); err != nil {
			return err
		}
		times[i] = time.Since(start)
	}
	g.record(timing.QuantilesOf(times).P50, "ms", description, formatThousands(count))
	return nil
}
