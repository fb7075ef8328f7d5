package client

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/stream"
)

// catchUpFromServer applies the frames that a server with the given snapshot sends to a subscriber at revision from. It returns the number
// of member edits among them.
func (a *assembly) catchUpFromServer(t *testing.T, server *evaluator.Snapshot, from uint64, permission bool) (edits int) {
	return a.follow(t, server, stream.Request{
		At: stream.Position{Epoch: a.epoch, Revision: from}, SchemaVersion: evaluator.NewestSchemaVersion, MemberEdits: permission,
	})
}

func (a *assembly) follow(t *testing.T, server *evaluator.Snapshot, request stream.Request) (edits int) {
	hub := stream.NewHub(stream.Config{
		Live:    func(string, string) (*evaluator.Live, bool) { return evaluator.NewLive(server), true },
		Applied: func(string, string) uint64 { return server.Revision() },
		Age:     func(string, string) time.Duration { return 0 },
	})
	defer hub.Close()
	cursor, err := hub.Follow(t.Context(), request)
	require.NoError(t, err)
	for {
		frame, err := cursor.Next(t.Context())
		require.NoError(t, err)
		var m hoistv1.FollowResponse
		require.NoError(t, proto.Unmarshal(frame.Envelope()[5:], &m))
		switch {
		case m.GetSnapshot() != nil:
			require.NoError(t, a.addSnapshotPart(m.GetSnapshot()))
		case m.GetDifference() != nil:
			require.NoError(t, a.addDifference(m.GetDifference()))
			edits += len(m.GetDifference().GetMemberEdits())
		default:
			return edits
		}
	}
}

func snapshotWithLongSegment(t *testing.T) *evaluator.Snapshot {
	s := &evaluator.Segment{Key: "long"}
	for i := range 1500 {
		s.Include = append(s.Include, fmt.Sprint(i))
	}
	compiled, err := evaluator.CompileSegment(s)
	require.NoError(t, err)
	return evaluator.EmptySnapshot("e").With(evaluator.Changes{Revision: 1, Segments: []*evaluator.CompiledSegment{compiled}})
}

// Subscribers skip revisions, receive some twice, and subscribe to each other as edges do. Occasionally the whole segment is reverted to an
// older version.
func TestMemberEdits_SubscribersConverge(t *testing.T) {
	random, edits := rand.New(rand.NewPCG(1, 1)), 0
	history := []*evaluator.Snapshot{nil, snapshotWithLongSegment(t)}
	var followers [4]assembly
	for i := range followers {
		followers[i].snapshot = evaluator.EmptySnapshot("")
		followers[i].catchUpFromServer(t, history[1], 0, true)
	}
	for revision := uint64(2); revision < 600; revision++ {
		now, _, _ := history[revision-1].Segment("long")
		c := evaluator.Changes{Revision: revision, Members: []evaluator.MemberEdit{
			now.Plan([]string{fmt.Sprint(random.IntN(4) + int(revision%2)*4), fmt.Sprint("new-", revision)},
				[]string{fmt.Sprint(random.IntN(4) + int(1-revision%2)*4)})}}
		if revision%250 == 0 {
			older, _, _ := history[revision-20].Segment("long")
			c.Members, c.Segments = nil, []*evaluator.CompiledSegment{older}
		}
		history = append(history, history[revision-1].With(c))
		index, server := random.IntN(len(followers)), history[revision]
		a := &followers[index]
		if other := followers[random.IntN(len(followers))]; other.revision > a.revision {
			server = other.snapshot
		}
		got := a.catchUpFromServer(t, server, a.revision-random.Uint64N(min(a.revision, 3)), index > 0)
		require.True(t, index > 0 || got == 0, "only who asks gets edits")
		edits += got
		want, changed, _ := history[server.Revision()].Segment("long")
		have, at, _ := a.snapshot.Segment("long")
		require.Equal(t, string(want.Record()), string(have.Record()))
		require.Equal(t, changed, at)
	}
	require.Greater(t, edits, 200)
}

func TestMemberEdits_MismatchRequiresSnapshot(t *testing.T) {
	before := snapshotWithLongSegment(t)
	for _, edit := range []*hoistv1.MemberEdit{
		{Segment: "other", Revision: 2, Append: []string{"ann"}, Included: 1},
		{Segment: "long", Revision: 2, Append: []string{"ann"}, Included: 1500},
		{Segment: "long", Revision: 2, Append: []string{""}, Included: 1501},
	} {
		a := &assembly{snapshot: before, epoch: "e", revision: 1}
		require.ErrorAs(t, a.addDifference(&hoistv1.Difference{Epoch: "e", From: 1, To: 2, MemberEdits: []*hoistv1.MemberEdit{edit}}),
			new(*gapError))
		require.Same(t, before, a.snapshot)
	}
}

func TestMemberEdits_ReachSubscribersOfThePreviousSchemaVersion(t *testing.T) {
	a, before := assembly{snapshot: evaluator.EmptySnapshot("")}, snapshotWithLongSegment(t)
	request := stream.Request{SchemaVersion: evaluator.NewestSchemaVersion - 1, MemberEdits: true}
	a.follow(t, before, request)

	long, _, _ := before.Segment("long")
	after := before.With(evaluator.Changes{Revision: 2, Members: []evaluator.MemberEdit{long.Plan([]string{"new"}, nil)}})
	request.At = stream.Position{Epoch: a.epoch, Revision: a.revision}
	require.Equal(t, 1, a.follow(t, after, request))
	want, _, _ := after.Segment("long")
	have, _, _ := a.snapshot.Segment("long")
	require.Equal(t, string(want.Record()), string(have.Record()))
}
