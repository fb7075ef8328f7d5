// The rows of "hoist bench growth" that are about a long segment and about many environments.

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
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func (g *growth) segment(ctx context.Context) error {
	return onServer(ctx, func(s *processes.Server) error {
		segment := &evaluator.Segment{Key: "customers"}
		for i := range g.members {
			segment.Include = append(segment.Include, fmt.Sprint("user-", i))
		}
		if err := loadContent(ctx, g.App, s.Node, fsm.Content{Segments: []*evaluator.Segment{segment}}); err != nil {
			return err
		}
		rest, err := atRest(ctx, s)
		if err != nil {
			return err
		}
		g.note(rest.memory/1e6, "MB", "memory with a segment of %s keys", grouped(g.members))
		return g.editMembers(ctx, s, segment)
	})
}

// editMembers takes keys out and puts them back, while a follower counts what it is sent.
func (g *growth) editMembers(ctx context.Context, s *processes.Server, segment *evaluator.Segment) error {
	const rounds, pause = 9, 100 * time.Millisecond
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the stream
	stream, err := s.Node.Sync.Follow(ctx, &hoistv1.FollowRequest{Form: evaluator.NewestForm, MemberEdits: true})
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
			from := time.Now()
			if _, err := s.Node.Segments.EditMembers(ctx, edit); err != nil {
				return err
			}
			times[i] = append(times[i], time.Since(from))
			bytes, err := receive(func(m *hoistv1.FollowResponse) bool { return m.GetDifference() != nil && !m.GetDifference().GetMore() })
			if err != nil {
				return err
			}
			sent = max(sent, bytes)
			timing.SleepUntil(ctx, time.Now().Add(pause))
		}
	}
	g.note(timing.QuantilesOf(times[1]).P50, "ms", "one key more in it, median")
	g.note(timing.QuantilesOf(times[0]).P50, "ms", "one key less in it, median")
	g.note(float64(sent), "bytes", "what an edge or an SDK is sent for that")
	logged, err := fsm.EncodeCommand(fsm.EditMembers{Scope: fsm.Scope{Tenant: s.Node.Tenant, Environment: s.Node.Environment}, Key: segment.Key, Remove: keys})
	g.note(float64(len(logged)), "bytes", "its command in the log")
	return err
}

// places makes environments and tenants, and deletes them again.
func (g *growth) places(ctx context.Context) error {
	return onServer(ctx, func(s *processes.Server) error {
		before, err := atRest(ctx, s)
		if err != nil {
			return err
		}
		err = g.each(g.environments, "make one of %s environments, median", func(key string) (any, error) {
			return s.Node.Envs.Create(ctx, &hoistv1.CreateEnvironmentRequest{Key: key})
		})
		if err != nil {
			return err
		}
		after, err := atRest(ctx, s)
		if err != nil {
			return err
		}
		g.note(max(after.memory-before.memory, 0)/1e3/float64(g.environments), "kB", "memory of an empty one")
		return cmp.Or(
			g.each(g.environments, "delete one of %s environments, median", func(key string) (any, error) {
				return s.Node.Envs.Delete(ctx, &hoistv1.DeleteEnvironmentRequest{Key: key})
			}),
			g.each(g.environments/2, "make one of %s tenants, median", func(key string) (any, error) {
				return s.Node.Tenants.Create(ctx, &hoistv1.CreateTenantRequest{Key: key})
			}),
			g.each(g.environments/2, "delete one of %s tenants, median", func(key string) (any, error) {
				return s.Node.Tenants.Delete(ctx, &hoistv1.DeleteTenantRequest{Key: key})
			}))
	})
}

// each makes a call for so many keys, and notes how long one takes.
func (g *growth) each(count int, what string, call func(key string) (any, error)) error {
	times := make([]time.Duration, count)
	for i := range times {
		from := time.Now()
		if _, err := call(fmt.Sprint("team-", i)); err != nil {
			return err
		}
		times[i] = time.Since(from)
	}
	g.note(timing.QuantilesOf(times).P50, "ms", what, grouped(count))
	return nil
}
