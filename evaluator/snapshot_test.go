package evaluator_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// referenceModel is a simple reference model of an environment, against which snapshots are checked.
type referenceModel struct {
	flags    map[string]string // key to record
	segments map[string]string
}

func (m referenceModel) clone() referenceModel {
	return referenceModel{maps.Clone(m.flags), maps.Clone(m.segments)}
}

func referenceModelOf(s *evaluator.Snapshot) referenceModel {
	w := referenceModel{map[string]string{}, map[string]string{}}
	for _, f := range s.Flags() {
		w.flags[f.Key()] = string(f.Record())
	}
	for _, g := range s.Segments() {
		w.segments[g.Key()] = string(g.Record())
	}
	return w
}

func (m referenceModel) apply(d evaluator.Difference) referenceModel {
	next := m.clone()
	for _, f := range d.Flags {
		next.flags[f.Key()] = string(f.Record())
	}
	for _, g := range d.Segments {
		next.segments[g.Key()] = string(g.Record())
	}
	for _, key := range d.RemovedFlags {
		delete(next.flags, key)
	}
	for _, key := range d.RemovedSegments {
		delete(next.segments, key)
	}
	return next
}

func generateChanges(t *rapid.T, revision uint64) evaluator.Changes {
	c := evaluator.Changes{Revision: revision, At: int64(revision) * 1000}
	for _, i := range rapid.SliceOfNDistinct(rapid.IntRange(0, 7), 0, 4, rapid.ID).Draw(t, "touched") {
		key := fmt.Sprintf("k%d", i)
		switch rapid.IntRange(0, 3).Draw(t, "what") {
		case 0:
			c.RemovedFlags = append(c.RemovedFlags, key)
		case 1:
			c.RemovedSegments = append(c.RemovedSegments, key)
		case 2:
			c.Segments = append(c.Segments,
				compileSegment(&testing.T{}, fmt.Sprintf(`{"key":%q,"include":["u%d"]}`, key, rapid.IntRange(0, 2).Draw(t, "member"))))
		default:
			text := fmt.Sprintf(`{"key":%q,%s,"clientVisible":%v,"prerequisites":[%s],"default":{"variant":%q}}`,
				key, onOffFields, rapid.Bool().Draw(t, "visible"),
				rapid.SampledFrom([]string{``, `{"flag":"k7","variants":["on"]}`, `{"flag":"k6","variants":["on"]}`}).Draw(t, "needs"),
				rapid.SampledFrom([]string{"on", "off"}).Draw(t, "variant"))
			if strings.Contains(text, `"flag":"`+key+`"`) {
				continue
			}
			c.Flags = append(c.Flags, compileFlag(&testing.T{}, text))
		}
	}
	return c
}

// The difference between any two snapshots of a history transforms the first into the second, also after a restore. Flags matches the model
// whether or not it was computed incrementally.
func TestSince_ReturnsExactDifference(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		history := []*evaluator.Snapshot{evaluator.EmptySnapshot("e")}
		for i := range rapid.IntRange(1, 12).Draw(t, "steps") {
			if rapid.Bool().Draw(t, "look") {
				history[i].Flags()
			}
			next := history[i].With(generateChanges(t, uint64(10+i)))
			if rapid.IntRange(0, 5).Draw(t, "restore") == 0 {
				next = evaluator.RestoreSnapshot(next.Parts())
			}
			history = append(history, next)
		}
		last := history[len(history)-1]
		for _, s := range history {
			d, ok := last.Since(s.Revision())
			require.True(t, ok)
			require.Equal(t, referenceModelOf(last), referenceModelOf(s).apply(d))
			require.True(t, slices.IsSortedFunc(d.Flags, func(a, b *evaluator.Compiled) int { return strings.Compare(a.Key(), b.Key()) }))
			require.True(t, slices.IsSorted(d.RemovedFlags))
		}
		flags := last.Flags()
		require.True(t, slices.IsSortedFunc(flags, func(a, b *evaluator.Compiled) int { return strings.Compare(a.Key(), b.Key()) }))
		require.Len(t, flags, last.Len())
		for _, f := range flags {
			found, _, _ := last.Flag(f.Key())
			require.Same(t, found, f)
		}
		again := evaluator.RestoreSnapshot(last.Parts())
		require.Equal(t, last.Parts(), again.Parts())
	})
}

func TestSnapshotFlags_IncludesTwoChangesOfOneRevision(t *testing.T) {
	flag := func(key string) []*evaluator.Compiled {
		return []*evaluator.Compiled{compileFlag(t, fmt.Sprintf(`{"key":%q,%s,"default":{"variant":"on"}}`, key, onOffFields))}
	}
	s := evaluator.EmptySnapshot("e").With(evaluator.Changes{Revision: 3, Flags: flag("b")})
	require.Len(t, s.Flags(), 1)
	s = s.With(evaluator.Changes{Revision: 3, Flags: flag("a")})
	require.Len(t, s.Flags(), 2)
	require.Equal(t, "a", s.Flags()[0].Key())
}

func TestSince_IsEmptyForFutureRevision(t *testing.T) {
	s := snapshotAtRevision7(t, `{"key":"f",`+onOffFields+`,"default":{"variant":"on"}}`)
	d, ok := s.Since(900)
	require.True(t, ok)
	require.True(t, d.Empty())
	require.EqualValues(t, 900, d.To)
}

func TestSnapshotWith_IgnoresUnchangedRecords(t *testing.T) {
	const text = `{"key":"f",` + onOffFields + `,"default":{"variant":"on"}}`
	s := snapshotAtRevision7(t, text)
	prose := compileFlag(t, strings.Replace(text, `"key":"f"`, `"key":"f","description":"other words"`, 1))
	require.Same(t, s, s.With(evaluator.Changes{Revision: 8, Flags: []*evaluator.Compiled{prose}, RemovedFlags: []string{"nobody"}}))
}

// After tombstones are pruned, a subscriber that is further behind needs a full snapshot.
func TestSince_FailsAfterTombstonesArePruned(t *testing.T) {
	const hour = 3_600_000
	var keys []string
	changes := evaluator.Changes{Revision: 1}
	for i := range 10_600 {
		key := fmt.Sprintf("f%d", i)
		keys = append(keys, key)
		changes.Flags = append(changes.Flags, compileFlag(t, fmt.Sprintf(`{"key":%q,%s,"default":{"variant":"on"}}`, key, onOffFields)))
	}
	s := evaluator.EmptySnapshot("e").With(changes)
	for i, key := range keys[:10_500] { // one per second
		s = s.With(evaluator.Changes{Revision: uint64(2 + i), At: int64(i), RemovedFlags: []string{key}})
	}
	_, ok := s.Since(1)
	require.True(t, ok, "more than ten thousand, but none older than an hour")
	s = s.With(evaluator.Changes{Revision: 20_000, At: 2 * hour, RemovedFlags: keys[10_500:10_501]})
	_, ok = s.Since(1)
	require.False(t, ok, "old and beyond ten thousand")
	d, ok := s.Since(600)
	require.True(t, ok)
	require.Len(t, d.RemovedFlags, 10_500-599+1)
	require.Greater(t, s.Parts().Floor, uint64(1))
	_, ok = evaluator.RestoreSnapshot(s.Parts()).Since(1)
	require.False(t, ok, "the floor survives a restore")
}

func snapshotAfterPut(s *evaluator.Snapshot, t *testing.T, texts ...string) *evaluator.Snapshot {
	changes := evaluator.Changes{Revision: s.Revision() + 1}
	for _, text := range texts {
		changes.Flags = append(changes.Flags, compileFlag(t, text))
	}
	return s.With(changes)
}

func TestScopeRevision_AdvancesOnlyForAffectedScopes(t *testing.T) {
	flag := func(key, more, variant string) string {
		return fmt.Sprintf(`{"key":%q,%s%s,"default":{"variant":%q}}`, key, onOffFields, more, variant)
	}
	const visible, archived = `,"clientVisible":true`, `,"archived":true`
	needs := func(key string) string { return fmt.Sprintf(`,"prerequisites":[{"flag":%q,"variants":["on"]}]`, key) }
	s := snapshotAfterPut(evaluator.EmptySnapshot("e"), t, flag("base", "", "on"),
		flag("middle", needs("base"), "on"), flag("alone", "", "on"),
		flag("shown", visible+needs("middle"), "on"), flag("old", archived, "on"))
	check := func(what string, next *evaluator.Snapshot, all, client bool) {
		t.Helper()
		require.Equal(t, all, next.ScopeRevision(false) == next.Revision(), "%s: all", what)
		require.Equal(t, client, next.ScopeRevision(true) == next.Revision(), "%s: client", what)
		again := evaluator.RestoreSnapshot(next.Parts())
		require.Equal(t, next.ScopeRevision(false), again.ScopeRevision(false))
		require.Equal(t, next.ScopeRevision(true), again.ScopeRevision(true))
	}
	check("a hidden flag alone", snapshotAfterPut(s, t, flag("alone", "", "off")), true, false)
	check("a hidden flag under a hidden one under a visible one", snapshotAfterPut(s, t, flag("base", "", "off")), true, true)
	check("a visible flag", snapshotAfterPut(s, t, flag("shown", visible, "off")), true, true)
	check("a visible flag becomes hidden", snapshotAfterPut(s, t, flag("shown", needs("middle"), "on")), true, true)
	check("an archived flag", snapshotAfterPut(s, t, flag("old", archived, "off")), false, false)
	check("an archived flag is removed", s.With(evaluator.Changes{Revision: 9, RemovedFlags: []string{"old"}}), false, false)
	check("a flag is removed", s.With(evaluator.Changes{Revision: 9, RemovedFlags: []string{"alone"}}), true, false)
	check("any segment", s.With(evaluator.Changes{Revision: 9, Segments: []*evaluator.CompiledSegment{compileSegment(t, `{"key":"g"}`)}}),
		true, true)
	released := snapshotAfterPut(s, t, flag("shown", visible, "on"))
	check("no longer referred to", snapshotAfterPut(released, t, flag("base", "", "off")), true, false)
	restored := evaluator.RestoreSnapshot(s.Parts())
	check("references survive a restore", snapshotAfterPut(restored, t, flag("base", "", "off")), true, true)
}

func TestClosureRevision_FollowsDependencies(t *testing.T) {
	s := snapshotAfterPut(evaluator.EmptySnapshot("e"), t,
		`{"key":"base",`+onOffFields+`,"default":{"variant":"on"}}`,
		`{"key":"top",`+onOffFields+`,"prerequisites":[{"flag":"base","variants":["on"]}],"default":{"variant":"on"}}`,
		flagServingOnIfClauses("member", `{"operator":"segment","values":["g"]}`),
		flagServingOnIfClauses("alone", `{"attribute":"a","operator":"exists"}`))
	s = s.With(evaluator.Changes{Revision: 5, Segments: []*evaluator.CompiledSegment{
		compileSegment(t, `{"key":"g","rules":[{"if":[{"attribute":"base","operator":"prerequisite","values":["on"]}]}]}`)}})
	s = s.With(evaluator.Changes{
		Revision: 7, Flags: []*evaluator.Compiled{compileFlag(t, `{"key":"base",`+onOffFields+`,"default":{"variant":"off"}}`)},
	})
	for key, revision := range map[string]uint64{"base": 7, "top": 7, "member": 7, "alone": 1, "unknown": 7} {
		require.Equal(t, revision, s.ClosureRevision(key), key)
	}
	s = s.With(evaluator.Changes{Revision: 9, Segments: []*evaluator.CompiledSegment{compileSegment(t, `{"key":"h"}`)}})
	require.EqualValues(t, 9, s.ClosureRevision("member"), "any segment counts for who uses segments")
	require.EqualValues(t, 7, s.ClosureRevision("top"))
}

// Readers of a snapshot see one consistent state regardless of concurrent publishes. Run with -race.
func TestSnapshot_IsImmutableUnderConcurrentWrites(t *testing.T) {
	flag := func(variant string, n int) string {
		return fmt.Sprintf(`{"key":"f%d",%s,"default":{"variant":%q}}`, n, onOffFields, variant)
	}
	start := evaluator.EmptySnapshot("e")
	for i := range 300 {
		start = snapshotAfterPut(start, t, flag("on", i))
	}
	live := evaluator.NewLive(start)
	done := make(chan struct{})
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			c := evaluator.NewContext("u")
			for {
				s := live.Snapshot()
				first := s.Evaluate("f0", c)
				for i := range 300 {
					r := s.Evaluate(fmt.Sprintf("f%d", i), c)
					if r.Variant != first.Variant || r.Revision != s.Revision() {
						t.Errorf("torn snapshot at %d: %+v", s.Revision(), r)
						return
					}
				}
				if len(s.Flags()) != 300 {
					t.Error("flags lost")
				}
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}
	for step := range 40 {
		changes := evaluator.Changes{Revision: live.Snapshot().Revision() + 1}
		for i := range 300 {
			changes.Flags = append(changes.Flags, compileFlag(t, flag([]string{"off", "on"}[step%2], i)))
		}
		live.Publish(live.Snapshot().With(changes))
	}
	close(done)
	readers.Wait()
}
