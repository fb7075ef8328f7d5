package history

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// applyAndSkipAuditEvent applies a command whose audit event never reaches the archive.
func (f *fixture) applyAndSkipAuditEvent(c fsm.Command) {
	require.NoError(f.t, f.applyWithoutArchiving(c).Err)
	require.NoError(f.t, f.archive.Skip(f.store.State().AuditHead()))
}

func TestLoad_RejectsPointsOutsideHistory(t *testing.T) {
	f := newFixtureAtStateVersion(t, fsm.StateVersion)
	first := f.mustApply(f.putFlagServingCommand("f", "a", ""))
	early := Point{Time: time.UnixMilli(f.now - 1)}
	_, err := f.loadPast(early)
	require.ErrorContains(t, err, "the retained history begins at "+formatTime(f.now))
	_, err = f.loadPast(Point{Revision: f.revision() + 1})
	require.ErrorContains(t, err, "does not exist yet")

	p, err := LoadSince(t.Context(), f.store.State(), f.devEnvironment(), f.archive, early, "")
	require.NoError(t, err, "nothing has expired, so the list of changes is complete")
	require.Contains(t, p.Notes[0], "the retained history begins at")

	f.applyAndSkipAuditEvent(killCommand("f"))
	afterGap := f.mustApply(unkillCommand("f"))
	f.mustApply(killCommand("f"))
	_, err = f.loadPast(first)
	require.ErrorContains(t, err, fmt.Sprintf("audit events 2 to 2 are missing on this server; the history resumes at %s (revision %d)",
		formatTime(f.now-1000), afterGap.Revision))
	f.mustLoadPast(afterGap)

	recreated := f.mustApply(fsm.DeleteEnvironment(devScope),
		fsm.CreateEnvironment{Tenant: devScope.Tenant, Environment: devScope.Environment})
	_, err = f.loadPast(afterGap)
	require.ErrorContains(t, err, fmt.Sprintf("environment dev was created at %s (revision %d)", formatTime(f.now), recreated.Revision))
}

func TestLoad_ReportsExpiredDefinitions(t *testing.T) {
	f := newFixtureAtStateVersion(t, fsm.StateVersion)
	expired := f.mustApply(f.putFlagServingCommand("busy", "a", ""), f.putFlagServingCommand("quiet", "a", ""),
		f.putFlagServingCommand("dependent", "a", prerequisiteOnVariantA("busy")))
	var err error
	f.archive, err = archive.Open(t.TempDir())
	require.NoError(t, err)
	defer f.archive.Close()
	require.NoError(t, f.archive.Skip(f.store.State().AuditHead()))
	f.restoreSnapshot(f.store.State()) // a restart drops the definitions that the state keeps with its events
	retained := f.mustApply(f.putFlagServingCommand("quiet", "b", ""))
	for i := range 21 {
		f.mustApply(f.putFlagServingCommand("busy", []string{"b", "a"}[i%2], `,"description":"edited"`))
	}
	_, err = LoadSince(t.Context(), f.store.State(), f.devEnvironment(), f.archive, expired, "")
	require.ErrorContains(t, err, "the retained history begins at")

	p := f.mustLoadPast(retained)
	changed, unknown, err := p.Changes(t.Context(), userContext(t, "u"), "", 5)
	require.NoError(t, err)
	reason := fmt.Sprintf(`the definition of flag "busy" at revision %d is no longer retained`, retained.Revision)
	require.Equal(t, []Unknown{{"busy", reason}, {"dependent", reason}}, unknown)
	require.Equal(t, 20, changed[0].Total, "the first change has no known result before it")
	require.Len(t, changed[0].Changes, 5)
	require.Equal(t, f.revision(), changed[0].Changes[4].Revision)
	require.False(t, changed[0].ChangedBack)
	_, err = p.Revert(t.Context(), model.Actor{}, nil)
	require.ErrorContains(t, err, `flag "busy" had then is no longer retained`)
}

func TestLoad_RejectsPeriodDiscardedByRestore(t *testing.T) {
	f := newFixtureAtStateVersion(t, fsm.StateVersion)
	kept := f.mustApply(f.putFlagServingCommand("f", "a", ""))
	backup := f.store.State()
	f.mustApply(killCommand("f"))
	discarded := Point{Time: time.UnixMilli(f.now)}
	f.restoreSnapshot(backup.WithNewEpoch("restored", "cluster"))
	f.applyWithoutArchiving(f.putFlagServingCommand("f", "b", ""))
	restored := Point{Time: time.UnixMilli(f.now)}

	// The archive still holds the kill, under the sequence number of the new write.
	_, err := f.loadPast(discarded)
	require.ErrorContains(t, err, "the cluster was restored")
	require.Empty(t, f.mustLoadPast(restored).Notes)
	p := f.mustLoadPast(kept)
	require.Contains(t, p.Notes[0], "the cluster was restored")
	changed, _, err := p.Changes(t.Context(), userContext(t, "u"), "f", 10)
	require.NoError(t, err)
	require.Equal(t, "flag.put", changed[0].Changes[0].Causes[0].Verb)
}

func TestChanges_NamesCauseThroughDependencies(t *testing.T) {
	f := newFixtureAtStateVersion(t, fsm.StateVersion)
	start := f.mustApply(putSalesMetricCommand, putSegmentCommand("beta", "other"),
		f.putFlagServingCommand("base", "a", ruleServingBToSegment("beta")),
		f.putFlagServingCommand("top", "a", prerequisiteOnVariantA("base")), f.putFlagServingCommand("unrelated", "a", ""))
	f.mustApply(fsm.Batch{
		Scope: devScope, Commands: []fsm.Command{
			putSegmentCommand("beta", "u"), f.putFlagServingCommand("unrelated", "b", ""),
			f.putFlagServingCommand("top", "a", prerequisiteOnVariantA("base")+`,"description":"new"`),
		},
	})
	f.mustApply(putSegmentCommand("beta", "other"), putSegmentCommand("beta", "other", "another"))
	id := model.RolloutID("p", f.mustApply(startRolloutToBCommand("base", 99_999)).Revision)
	f.mustApply(fsm.TransitionRollout{Scope: devScope, ID: id, Action: model.RolloutActionAbort, Reason: "test"})
	f.mustApply(
		putExperimentCommand("x", "base", 99_999),
		fsm.TransitionExperiment{Scope: devScope, Key: "x", Action: model.ExperimentStart},
		fsm.TransitionExperiment{Scope: devScope, Key: "x", Action: model.ExperimentKeep},
	)
	f.mustApply(fsm.PutSchedule{
		Scope: devScope, Schedule: &model.Schedule{
			Flag: "base", Action: model.ActionDisable, Start: model.Instant(f.now + 1500), End: model.Instant(f.now + 2500),
		},
	})
	for range 2 {
		due, _ := f.devEnvironment().NextSchedule()
		f.mustApply(due.Command(devScope))
	}

	changed, unknown, err := f.mustLoadPast(start).Changes(t.Context(), userContext(t, "u"), "top", 100)
	require.NoError(t, err)
	require.Empty(t, unknown)
	require.Len(t, changed, 1)
	require.True(t, changed[0].ChangedBack)
	var got []string
	for _, c := range changed[0].Changes {
		require.Len(t, c.Causes, 1)
		got = append(got, c.After.Variant+" "+c.Causes[0].Verb+" "+c.Causes[0].Target)
	}
	require.Equal(t, []string{
		"off segment.put segment/beta", "a segment.put segment/beta", "off rollout.start rollout/" + id, "a rollout.abort rollout/" + id,
		"off experiment.start experiment/x", "a experiment.keep experiment/x", "off schedule.move flag/base", "a schedule.move flag/base",
	},
		got)

	_, _, err = f.mustLoadPast(start).Changes(t.Context(), userContext(t, "u"), "typo", 100)
	require.ErrorContains(t, err, `flag "typo" has not existed`)
}

// BenchmarkChanges_10000Writes replays a day on 1,000 flags, each with a rule on one of 20 segments of 200 keys. A tenth of the writes edit
// a segment, a fifth kill or unkill a flag, and the rest replace a flag.
func BenchmarkChanges_10000Writes(b *testing.B) {
	f := newFixtureAtStateVersion(b, fsm.StateVersion)
	putSegment := func(i, round int) fsm.Command {
		s := putSegmentCommand(fmt.Sprint("s", i%20))
		for k := range 200 {
			s.Segment.Include = append(s.Segment.Include, fmt.Sprint("user-", k+round%2))
		}
		return s
	}
	putFlag := func(i, round int) fsm.Command {
		return f.putFlagServingCommand(fmt.Sprint("f", i%1000), []string{"a", "b"}[round%2], ruleServingBToSegment(fmt.Sprint("s", i%20)))
	}
	for i := range 1000 {
		f.mustApply(putSegment(i, 0), putFlag(i, 0))
	}
	since := Point{Time: time.UnixMilli(f.now)}
	for i := range 1000 {
		f.mustApply(putSegment(i, 1+i/20), killCommand(fmt.Sprint("f", i)), unkillCommand(fmt.Sprint("f", i)))
		for k := 7 * i; k < 7*i+7; k++ {
			f.mustApply(putFlag(k, 1+k/1000))
		}
	}
	subject := userContext(b, "user-0")
	for b.Loop() {
		changed, unknown, err := f.mustLoadPast(since).Changes(b.Context(), subject, "", 100)
		require.NoError(b, err)
		require.Len(b, changed, 1000)
		require.Empty(b, unknown)
	}
}
