package history

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

var randomFlagKeys = []string{"f0", "f1", "f2", "f3"}

// commandGenerator draws commands over a few keys, so that they interact and the state's histories overflow. Many are rejected.
type commandGenerator struct {
	*fixture
	*rand.Rand
}

func pickRandom[T any](g commandGenerator, list ...T) T { return list[g.IntN(len(list))] }

func (g commandGenerator) randomMember() string { return fmt.Sprint("user-", g.IntN(3)) }

func (g commandGenerator) randomCommand() fsm.Command {
	key := pickRandom(g, randomFlagKeys...)
	switch g.IntN(16) {
	case 0:
		return fsm.Batch{
			Scope: devScope, Commands: []fsm.Command{g.randomEdit(key), g.randomEdit(key), g.randomEdit(pickRandom(g, randomFlagKeys...))},
		}
	case 1:
		return startRolloutToBCommand(key, 30_000, 70_000)
	case 2, 3, 4:
		if all := g.devEnvironment().Rollouts(); len(all) > 0 {
			newest := slices.MaxFunc(all, func(a, b *model.Rollout) int { return int(a.Revision) - int(b.Revision) })
			return fsm.TransitionRollout{
				Scope: devScope, ID: newest.ID, Reason: "test",
				Action: pickRandom(g, model.RolloutActionPromote, model.RolloutActionPromote, model.RolloutActionPromoteFull,
					model.RolloutActionAbort, model.RolloutActionRetry),
			}
		}
	case 5:
		return putExperimentCommand(fmt.Sprint("x", g.now/60_000), key, 50_000)
	case 6, 7:
		if all := g.devEnvironment().Experiments(); len(all) > 0 {
			c := fsm.TransitionExperiment{
				Scope: devScope, Key: pickRandom(g, all...).Key,
				Action: pickRandom(g, model.ExperimentStart, model.ExperimentStart, model.ExperimentPause,
					model.ExperimentResume, model.ExperimentShip),
			}
			if c.Action == model.ExperimentShip {
				c.Variant = "b"
			}
			return c
		}
	case 8:
		if due, ok := g.devEnvironment().NextSchedule(); ok {
			return due.Command(devScope)
		}
		return pickRandom[fsm.Command](g, fsm.KillRollouts{Scope: devScope}, fsm.DropSchedule{Scope: devScope, Flag: key})
	case 9:
		soon, later := model.Instant(g.now+3000), model.Instant(g.now+20_000)
		return fsm.PutSchedule{Scope: devScope, Schedule: pickRandom(g,
			&model.Schedule{Flag: key, Action: model.ActionValue, Variant: "b", Start: soon, End: later},
			&model.Schedule{Flag: key, Action: model.ActionDisable, Start: soon, Permanent: true},
			&model.Schedule{
				Flag: key, Variant: "b", Base: "a", Levels: []model.Level{{At: soon, Weight: 50_000}, {At: later, Weight: 100_000}},
			})}
	}
	return g.randomEdit(key)
}

func (g commandGenerator) randomEdit(key string) fsm.Command {
	switch g.IntN(16) {
	case 0:
		return pickRandom[fsm.Command](g, fsm.DeleteFlag{Scope: devScope, Key: key}, fsm.DeleteSegment{Scope: devScope, Key: "small"},
			fsm.SetArchived{Scope: devScope, Key: key, Archived: true})
	case 1:
		return fsm.SetEnabled{Scope: devScope, Key: key, Enabled: g.IntN(2) == 0}
	case 2, 3:
		return killCommand(key)
	case 4, 5, 6, 7:
		return unkillCommand(key)
	case 8:
		return putSegmentCommand("small", g.randomMember())
	case 9, 10:
		return pickRandom(g, fsm.EditMembers{Scope: devScope, Key: "long", Add: []string{g.randomMember()}},
			fsm.EditMembers{Scope: devScope, Key: "long", Remove: []string{g.randomMember()}})
	}
	return g.putFlagServingCommand(key, pickRandom(g, "a", "a", "a", "b"), pickRandom(g, "", ruleServingBToSegment("small"),
		ruleServingBToSegment("long"))+pickRandom(g, "", "", prerequisiteOnVariantA(pickRandom(g, randomFlagKeys...))))
}

// servedState is an environment as it really was after an entry.
type servedState struct {
	revision uint64
	at       int64
	env      *fsm.Environment
}

// applyRandomHistory applies random commands and returns the environment after each. Halfway, the cluster moves to the newest state
// version, and the server restarts from a snapshot.
func applyRandomHistory(t *testing.T, seed uint64, version int) (*fixture, []servedState) {
	f := newFixtureAtStateVersion(t, version)
	g := commandGenerator{f, rand.New(rand.NewPCG(seed, 0))}
	long := putSegmentCommand("long")
	for i := range 1100 { // long enough to be stored as edits
		long.Segment.Include = append(long.Segment.Include, fmt.Sprint("other-", i))
	}
	f.mustApply(putSalesMetricCommand, long)
	const length = 900
	var served []servedState
	for i := range length {
		if i == length/2 {
			f.mustApply(fsm.RaiseVersion{Version: fsm.StateVersion})
			f.restoreSnapshot(f.store.State())
		}
		if g.IntN(20) == 0 { // the same key in another environment
			elsewhere := f.putFlagServingCommand("f0", pickRandom(g, "a", "b"), "")
			elsewhere.Environment = "staging"
			f.mustApply(elsewhere)
		}
		if f.tryApply(g.randomCommand()) == nil {
			served = append(served, servedState{f.revision(), f.now, f.devEnvironment()})
		}
	}
	return f, served
}

// requireSameView compares a reconstruction with the snapshot that was served, and returns the number of unknown flags.
func requireSameView(t *testing.T, want servedState, p *Past) (unknown int) {
	view, err := p.View()
	require.NoError(t, err)
	for _, key := range randomFlagKeys {
		got, reason := view.Served(key)
		real, _, ok := want.env.Snapshot().Flag(key)
		switch {
		case reason != "":
			unknown++
		case !ok || real.Archived():
			require.Nil(t, got, "%s at revision %d", key, want.revision)
		default:
			require.NotNil(t, got, "%s at revision %d", key, want.revision)
			require.Equal(t, string(real.Record()), string(got.Record()), "revision %d", want.revision)
			for i := range 3 {
				subject := userContext(t, fmt.Sprint("user-", i))
				require.Equal(t, describeEvaluation(want.env.Snapshot(), key, subject), describeEvaluation(view.Snapshot, key, subject),
					"%s at revision %d", key, want.revision)
			}
		}
	}
	return unknown
}

func describeEvaluation(s *evaluator.Snapshot, key string, subject *evaluator.Context) string {
	r := s.Evaluate(key, subject)
	return r.Variant + string(r.ErrorCode)
}

func describeResult(r Result) string {
	if r.Flag == nil {
		return string(evaluator.ErrorFlagNotFound)
	}
	return r.Variant + string(r.ErrorCode)
}

// requireSameChanges compares the replay with the differences between the snapshots that were served. It counts the causes by target kind
// and by verb.
func requireSameChanges(t *testing.T, served []servedState, p *Past, subject *evaluator.Context, causes map[string]int) (unknown int) {
	changed, lost, err := p.Changes(t.Context(), subject, "", len(served))
	require.NoError(t, err)
	for _, key := range randomFlagKeys {
		var want, got []string
		for i, s := range served[1:] {
			before := describeEvaluation(served[i].env.Snapshot(), key, subject)
			after := describeEvaluation(s.env.Snapshot(), key, subject)
			if before != after {
				want = append(want, fmt.Sprint(s.revision, " ", before, " ", after))
			}
		}
		incomplete := slices.ContainsFunc(lost, func(u Unknown) bool { return u.Key == key })
		for _, f := range changed {
			for _, c := range f.Changes {
				if f.Key != key {
					break
				}
				got = append(got, fmt.Sprint(c.Revision, " ", describeResult(c.Before), " ", describeResult(c.After)))
				require.NotEmpty(t, c.Causes, "%s at revision %d", key, c.Revision)
				for _, cause := range c.Causes {
					require.Equal(t, c.Revision, cause.Index)
					causes[cause.Verb]++
				}
			}
			if f.Key == key && !incomplete {
				require.Equal(t, describeEvaluation(served[0].env.Snapshot(), key,
					subject) == describeEvaluation(served[len(served)-1].env.Snapshot(), key, subject), f.ChangedBack)
			}
		}
		if incomplete {
			require.Subset(t, want, got, key)
		} else {
			require.Equal(t, want, got, key)
		}
	}
	return len(lost)
}

// requireSameForEachFlag compares the reconstruction of each flag alone with that of the whole environment.
func requireSameForEachFlag(t *testing.T, whole *Past, stored Archive, subject *evaluator.Context) {
	describe := func(p *Past, key string) (lines []string) {
		view, err := p.View()
		require.NoError(t, err)
		_, reason := view.Served(key)
		changed, unknown, err := p.Changes(t.Context(), subject, key, 1000)
		lines = append(lines, fmt.Sprint(describeEvaluation(view.Snapshot, key, subject), reason, unknown, err))
		for _, f := range changed {
			for _, c := range f.Changes {
				lines = append(lines, fmt.Sprint(f.ChangedBack, c.Revision, describeResult(c.Before), describeResult(c.After), c.Causes))
			}
		}
		return lines
	}
	for _, key := range randomFlagKeys {
		alone, err := Load(t.Context(), whole.log.state, whole.env, stored, whole.point, key)
		require.NoError(t, err)
		require.Equal(t, describe(whole, key), describe(alone, key), key)
	}
}

// Whatever is reconstructed equals what was served. With an archive that was written at the newest state version, everything is.
func TestLoad_MatchesServedSnapshots(t *testing.T) {
	for name, c := range map[string]struct {
		version             int
		noArchive, complete bool
	}{
		"archive":         {version: fsm.StateVersion, complete: true},
		"no archive":      {version: fsm.StateVersion, noArchive: true},
		"earlier release": {version: 3},
	} {
		t.Run(name, func(t *testing.T) {
			unknown, causes := 0, map[string]int{}
			for _, seed := range proptest.Seeds(t, 3) {
				f, served := applyRandomHistory(t, seed, c.version)
				var stored Archive = f.archive
				if c.noArchive {
					stored = nil
				}
				for i := int(seed % 16); i < len(served); i += 16 {
					at := Point{Revision: served[i].revision}
					if i%32 < 16 {
						at = Point{Time: time.UnixMilli(served[i].at + 999)}
					}
					p, err := Load(t.Context(), f.store.State(), f.devEnvironment(), stored, at, "")
					require.NoError(t, err, "seed %d", seed)
					unknown += requireSameView(t, served[i], p)
					if i%160 < 16 {
						unknown += requireSameChanges(t, served[i:], p, userContext(t, fmt.Sprint("user-", seed%3)), causes)
						requireSameForEachFlag(t, p, stored, userContext(t, fmt.Sprint("user-", seed%3)))
					}
				}
			}
			if c.complete || proptest.UsesDefaultSeed() {
				require.Equal(t, c.complete, unknown == 0, "%d results are unknown", unknown)
			}
			if c.complete && proptest.UsesDefaultSeed() {
				verbs := []string{
					"flag.put", "flag.delete", "flag.kill", "segment.put", "segment.members",
					"rollout.start", "experiment.start", "schedule.move",
				}
				for _, verb := range verbs {
					require.Positive(t, causes[verb], "no result changed by %s: %v", verb, causes)
				}
			}
		})
	}
}

// A revert restores the definitions that it does not report as skipped, keeps every kill, rollout and experiment, and can be reverted.
func TestRevert_RestoresRandomHistories(t *testing.T) {
	complete := 0
	for _, seed := range proptest.Seeds(t, 3) {
		f, served := applyRandomHistory(t, seed, fsm.StateVersion)
		g := commandGenerator{f, rand.New(rand.NewPCG(seed, 1))}
		for range 15 {
			for range 10 {
				f.tryApply(g.randomCommand())
			}
			before := servedState{revision: f.revision(), env: f.devEnvironment()}
			for _, target := range []servedState{pickRandom(g, served...), before} {
				if revertAndRequireRestored(t, f, target) {
					complete++
				}
			}
		}
	}
	if proptest.UsesDefaultSeed() {
		require.Greater(t, complete, 20)
	}
}

// revertAndRequireRestored reverts to target, and reports whether nothing was skipped.
func revertAndRequireRestored(t *testing.T, f *fixture, target servedState) bool {
	before := f.devEnvironment()
	plan, err := f.mustLoadPast(Point{Revision: target.revision}).Revert(t.Context(), model.Actor{}, nil)
	require.NoError(t, err)
	f.mustApply(plan.Batch)
	skipped := func(key string) bool {
		return slices.ContainsFunc(plan.Notes, func(n Note) bool { return n.Kind == NoteSkipped && n.Key == key })
	}
	schedules := func(env *fsm.Environment, key string) []*model.Schedule {
		return slices.DeleteFunc(env.Schedules(), func(s *model.Schedule) bool { return s.Flag != key })
	}
	for _, key := range randomFlagKeys {
		want := target.env
		if skipped(key) {
			want = before
		}
		require.Equal(t, string((&Past{env: want}).currentRecord(flagNode(key))),
			string((&Past{env: f.devEnvironment()}).currentRecord(flagNode(key))))
		require.ElementsMatch(t, schedules(want, key), schedules(f.devEnvironment(), key))
		for _, x := range before.Overrides(key) {
			if x.Schedule == nil {
				require.Contains(t, f.devEnvironment().Overrides(key), x)
			}
		}
	}
	if slices.ContainsFunc(plan.Notes, func(n Note) bool { return n.Kind == NoteSkipped }) {
		return false
	}
	require.Equal(t, sortedContent(target.env), sortedContent(f.devEnvironment()))
	return true
}

// sortedContent returns the records of all flags and segments. It sorts the keys of segments, because their order is no change.
func sortedContent(env *fsm.Environment) (records []string) {
	content := env.Content()
	for _, flag := range content.Flags {
		records = append(records, string(flag.Canonical()))
	}
	for _, segment := range content.Segments {
		sorted := *segment
		sorted.Include = slices.Sorted(slices.Values(segment.Include))
		records = append(records, string(sorted.Canonical()))
	}
	return records
}
