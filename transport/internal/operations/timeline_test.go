package operations_test

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/limit"
)

// hourlySwitches returns a schedule that turns a flag on and off in turns, the given number of times.
func hourlySwitches(flag string, count int) fsm.Command {
	s := &model.Schedule{Flag: flag, Variant: "on", Base: "off"}
	for i := range count {
		s.Levels = append(s.Levels, model.Level{At: model.Instant(hoursAhead(i + 1).UnixMilli()), Weight: (i + 1) % 2 * 100_000})
	}
	return fsm.PutSchedule{Scope: dev, Schedule: s}
}

// scheduleRequest schedules commands in dev for some hours from now, and returns the ID of the request.
func (f *fixture) scheduleRequest(hours int, commands ...fsm.Command) string {
	f.t.Helper()
	receipt := f.apply(fsm.OpenChange{Scope: dev, Title: "later", StartAt: hoursAhead(hours).UnixMilli(), Commands: commands})
	c, _ := f.env(dev).Opened(receipt.Revision)
	require.Equal(f.t, fsm.ChangeScheduled, c.Status)
	return c.ID
}

func TestEvaluateFuture_IsAdmittedByMemory(t *testing.T) {
	f := newFixture(t, withMemoryLimit(limit.SmallRequest))
	f.putFlags(dev, flagServing(t, "long", "off"), flagServing(t, "short", "off"))
	f.apply(hourlySwitches("long", 256))
	f.apply(hourlySwitches("short", 1))
	forecast := func(key string, hours int) error {
		_, err := f.History.EvaluateAt(t.Context(), dev, &hoistv1.EvaluateAtRequest{Key: key, At: hoursAhead(hours).Format(time.RFC3339)})
		return err
	}
	requireRejected(t, forecast("", 300), apierror.KindTooLarge, phrase.MemoryNeeded)
	requireRejected(t, forecast("long", 300), apierror.KindTooLarge, phrase.MemoryNeeded)
	require.NoError(t, forecast("short", 300), "another flag")
	require.NoError(t, forecast("", 10), "an earlier time")

	batch := fsm.Batch{Scope: dev}
	for i := range 3000 {
		batch.Commands = append(batch.Commands, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, fmt.Sprint("flag-", i))})
	}
	f.apply(batch)
	requireRejected(t, forecast("", 10), apierror.KindTooLarge, phrase.MemoryNeeded)
}

func TestEvaluateFuture_SortsResultsAndStopsWhenCallerLeaves(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "a", "off"), flagServing(t, "b", "off"), flagServing(t, "c", "off"))
	f.apply(hourlySwitches("b", 1))
	ctx, leave := context.WithCancel(t.Context())
	out, err := operations.EvaluateFuture(ctx, nil, f.state(), dev, "", &evaluator.Context{}, "at", hoursAhead(2))
	require.NoError(t, err)
	var results []string
	for _, e := range out.GetEvaluations() {
		results = append(results, e.GetKey()+"="+e.GetVariant())
	}
	require.Equal(t, []string{"a=off", "b=on", "c=off"}, results)
	leave()
	_, err = operations.EvaluateFuture(ctx, nil, f.state(), dev, "", &evaluator.Context{}, "at", hoursAhead(2))
	require.ErrorIs(t, err, context.Canceled)
}

func TestEvaluateFuture_OmitsFlagThatWillBeDeleted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "old"), booleanFlag(t, "pay"))
	f.scheduleRequest(1, fsm.DeleteFlag{Scope: dev, Key: "old"})
	variants, err := evaluatedVariantsAt(f, "", timeFromNow(2*time.Hour))
	require.NoError(t, err)
	require.Equal(t, map[string]string{"pay": "on"}, variants)
	_, err = evaluatedVariantsAt(f, "old", timeFromNow(2*time.Hour))
	requireRejected(t, err, model.KindNotFound, "it will not exist then")
}

func TestBlockedWarning_FollowsReferencesToScheduledRequests(t *testing.T) {
	t.Parallel()
	put := func(flag *evaluator.Flag) fsm.Command { return fsm.PutFlag{Scope: dev, Flag: flag} }
	deleteBeta := fsm.DeleteSegment{Scope: dev, Key: "beta"}
	for name, c := range map[string]struct {
		requests []fsm.Command
		write    *evaluator.Flag
		blocked  int
	}{
		"an unrelated flag":                  {[]fsm.Command{put(flagServing(t, "pay", "off")), deleteBeta}, booleanFlag(t, "new"), 0},
		"another field of the flag":          {[]fsm.Command{put(flagServing(t, "pay", "off"))}, booleanFlag(t, "pay", "shop"), 0},
		"the field of the request":           {[]fsm.Command{put(booleanFlag(t, "pay", "web"))}, booleanFlag(t, "pay", "shop"), 1},
		"a flag that uses a deleted segment": {[]fsm.Command{deleteBeta}, flagForSegment(t, "new", "beta"), 1},
		"a key that differs only in case":    {[]fsm.Command{put(booleanFlag(t, "new"))}, booleanFlag(t, "New"), 1},
		"the flag of an earlier request": {[]fsm.Command{
			fsm.Batch{Commands: []fsm.Command{put(booleanFlag(t, "pay", "web")), put(flagServing(t, "search", "off")), deleteBeta}},
			put(booleanFlag(t, "search")),
		}, booleanFlag(t, "pay", "shop"), 2},
	} {
		f := newFixture(t)
		f.putFlags(dev, booleanFlag(t, "pay"), booleanFlag(t, "search", "shop"))
		f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1")})
		for i, command := range c.requests {
			if batch, ok := command.(fsm.Batch); ok {
				f.scheduleRequest(i+1, batch.Commands...)
			} else {
				f.scheduleRequest(i+1, command)
			}
		}
		warnings := f.mustPut(dev, c.write).GetWarnings()
		require.Len(t, linesWith(warnings, "will fail at its scheduled time"), c.blocked, "%s: %q", name, warnings)
	}
}

// A dry run of a request makes more than a hundred allocations.
func TestWrite_DoesNotTryUnrelatedRequests(t *testing.T) {
	const requests = 50
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	toggle := func() {
		f.mustSetEnabled(dev, "pay", false)
		f.mustSetEnabled(dev, "pay", true)
	}
	alone := testing.AllocsPerRun(5, toggle)
	for i := range requests {
		key := fmt.Sprint("flag-", i)
		f.putFlags(dev, booleanFlag(t, key), flagServing(t, key+"-scheduled", "off"))
		f.apply(hourlySwitches(key+"-scheduled", 1))
		f.scheduleRequest(2, fsm.PutFlag{Scope: dev, Flag: flagServing(t, key, "off")})
	}
	perRequest := (testing.AllocsPerRun(5, toggle) - alone) / 2 / requests
	require.Less(t, perRequest, 40.0)
}

// The controller computes both times after every write.
func TestNextReminderAndReadinessCheck_DoNotCopySchedules(t *testing.T) {
	const schedules = 200
	f := newFixture(t)
	for i := range schedules {
		key := fmt.Sprint("flag-", i)
		f.putFlags(dev, flagServing(t, key, "off"))
		f.apply(hourlySwitches(key, 1))
	}
	state, env := f.state(), f.env(dev)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	env.NextReminder()
	state.NextReadinessCheck(env, 0)
	runtime.ReadMemStats(&after)
	require.Less(t, (after.TotalAlloc-before.TotalAlloc)/schedules, uint64(200), "bytes for each schedule")
}
