package evaluator_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

func ownedFlag(t *testing.T, key, owner string, edit func(*evaluator.Flag)) *evaluator.Compiled {
	f := &evaluator.Flag{Key: key, Owner: owner, Type: evaluator.TypeBoolean, Enabled: true,
		Variants: []evaluator.Variant{{Key: "on", Value: new(evaluator.Bool(true))}, {Key: "off", Value: new(evaluator.Bool(false))}},
		Default:  &evaluator.Serve{Variant: "on"}}
	if edit != nil {
		edit(f)
	}
	compiled, err := evaluator.Compile(f)
	require.NoError(t, err)
	return compiled
}

func TestSnapshot_OwnerChangeKeepsFlagRevision(t *testing.T) {
	before := evaluator.EmptySnapshot("e").With(evaluator.Changes{Revision: 1, Flags: []*evaluator.Compiled{ownedFlag(t, "a", "x", nil)}})
	require.Equal(t, "x", before.Flags()[0].Owner())
	changed := before.With(evaluator.Changes{Revision: 2, Flags: []*evaluator.Compiled{ownedFlag(t, "a", "y", nil)}})
	for _, s := range []*evaluator.Snapshot{changed, evaluator.RestoreSnapshot(changed.Parts())} {
		_, revision, _ := s.Flag("a")
		require.Equal(t, []uint64{2, 1, 1}, []uint64{s.Revision(), revision, s.ScopeRevision(false)})
		require.Equal(t, "y", s.Flags()[0].Owner())
		d, _ := s.Since(1)
		require.True(t, d.Empty())
		d, _ = s.SinceWithOwners(1)
		require.Len(t, d.Flags, 1)
	}
}

// recordsByName returns the records of a snapshot by name.
func recordsByName(s *evaluator.Snapshot) map[string]string {
	all := map[string]string{}
	for _, f := range s.Flags() {
		all[f.Key()] = string(f.Record())
	}
	for _, segment := range s.Segments() {
		all["/"+segment.Key()] = string(segment.Record())
	}
	return all
}

// ownedRecordsWithDependencies returns the records of an owner's flags and of their dependencies.
func ownedRecordsWithDependencies(s *evaluator.Snapshot, owner string) map[string]string {
	all := map[string]string{}
	var follow func(evaluator.References)
	add := func(f *evaluator.Compiled) {
		if all[f.Key()] = string(f.Record()); !f.Archived() {
			follow(f.References())
		}
	}
	follow = func(refs evaluator.References) {
		for _, r := range refs.Flags {
			if f, _, ok := s.Flag(r.Flag); ok {
				add(f)
			}
		}
		for _, r := range refs.Segments {
			if segment, _, ok := s.Segment(r.Segment); ok {
				all["/"+r.Segment] = string(segment.Record())
				follow(segment.References())
			}
		}
	}
	for _, f := range s.Flags() {
		if f.Owner() == owner {
			add(f)
		}
	}
	return all
}

// randomChange changes items that refer only to higher numbers, which need not exist.
func randomChange(t *testing.T, random *rand.Rand, revision uint64) evaluator.Changes {
	c := evaluator.Changes{Revision: revision}
	for _, i := range random.Perm(6)[:1+random.IntN(3)] {
		key, other := fmt.Sprint("k", i), fmt.Sprint("k", i+1+random.IntN(2))
		clauses := [][]evaluator.Clause{
			{{Operator: evaluator.OpSegment, Values: []evaluator.Value{evaluator.String(other)}}},
			{{Operator: evaluator.OpPrerequisite, Attribute: other, Values: []evaluator.Value{evaluator.String("on")}}},
			{{Operator: evaluator.OpIn, Attribute: "plan", Values: []evaluator.Value{evaluator.String("pro")}}},
		}[random.IntN(3)]
		switch random.IntN(8) {
		case 0:
			c.RemovedFlags = append(c.RemovedFlags, key)
		case 1:
			c.RemovedSegments = append(c.RemovedSegments, key)
		case 2, 3:
			segment, err := evaluator.CompileSegment(&evaluator.Segment{Key: key, Rules: []evaluator.SegmentRule{{If: clauses}}})
			require.NoError(t, err)
			c.Segments = append(c.Segments, segment)
		default:
			c.Flags = append(c.Flags, ownedFlag(t, key, []string{"x", "y", ""}[random.IntN(3)], func(f *evaluator.Flag) {
				f.Archived, f.Rules = random.IntN(8) == 0, []evaluator.Rule{{ID: "r", If: clauses, Then: evaluator.Serve{Variant: "on"}}}
			}))
		}
	}
	return c
}

func TestLiveFilter_HoldsSelectedFlagsAndDependencies(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, seed := range proptest.Seeds(t, 20) {
		random := rand.New(rand.NewPCG(seed, 1))
		all := evaluator.NewLive(evaluator.EmptySnapshot("e"))
		filtered := all.Filter(func(_, owner string) bool { return owner == "x" }, true)
		seen := []*evaluator.Snapshot{filtered.Snapshot()}
		for revision := uint64(1); revision <= 150; revision++ {
			s := all.Snapshot().With(randomChange(t, random, revision))
			if random.IntN(20) == 0 { // as on an edge that receives a snapshot
				parts := s.Parts()
				parts.Floor = parts.Revision
				s = evaluator.RestoreSnapshot(parts)
			}
			if all.Publish(s); random.IntN(3) == 0 {
				continue
			}
			want, now, last := ownedRecordsWithDependencies(s, "x"), filtered.Snapshot(), seen[len(seen)-1]
			require.Equal(t, want, recordsByName(now), "seed %d, revision %d", seed, revision)
			require.Equal(t, s.Revision(), now.Revision())
			if _, err := filtered.Wait(ended, last); err != nil {
				require.Equal(t, want, recordsByName(last), "seed %d: Wait missed revision %d", seed, revision)
			}

			earlier := seen[random.IntN(len(seen))]
			d, ok := now.Since(earlier.Revision())
			require.True(t, ok)
			resumed := earlier.With(evaluator.Changes{
				Revision: d.To, Flags: d.Flags, Segments: d.Segments, RemovedFlags: d.RemovedFlags, RemovedSegments: d.RemovedSegments,
			})
			require.True(t, maps.Equal(want, recordsByName(resumed)), "seed %d: difference from %d to %d", seed, d.From, d.To)
			seen = append(seen, now)
		}
	}
}

func TestLiveFilter_WaitSkipsOtherFlags(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	all := evaluator.NewLive(evaluator.EmptySnapshot("e"))
	filtered := all.Filter(func(_, owner string) bool { return owner == "x" }, true)
	seen := filtered.Snapshot()
	all.Publish(all.Snapshot().With(evaluator.Changes{Revision: 1, Flags: []*evaluator.Compiled{ownedFlag(t, "a", "y", nil)}}))
	_, err := filtered.Wait(ended, seen)
	require.ErrorIs(t, err, context.Canceled)

	all.Publish(all.Snapshot().With(evaluator.Changes{Origin: &evaluator.Origin{WithoutOwners: true}}))
	now, err := filtered.Wait(ended, seen)
	require.NoError(t, err)
	require.Empty(t, now.Epoch(), "without owners the scope is unknown")
}
