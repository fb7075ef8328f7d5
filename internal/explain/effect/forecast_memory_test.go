package effect

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// nodeWithSchedules returns a node whose flags each have a schedule that switches the given number of times in March, once an hour.
func nodeWithSchedules(t testing.TB, flags, levels int) *node {
	n, batch := newNode(t), fsm.Batch{Scope: dev}
	for i := range flags {
		s := &model.Schedule{Flag: fmt.Sprint("f", i), Variant: "on", Base: "off"}
		for level := range levels {
			s.Levels = append(s.Levels,
				model.Level{At: model.Instant(march.UnixMilli() + int64(level)*3600_000), Weight: (level + 1) % 2 * weightSum})
		}
		batch.Commands = append(batch.Commands, putBooleanCommand(s.Flag, enabledServingOff), fsm.PutSchedule{Scope: dev, Schedule: s})
	}
	n.mustApply(batch)
	return n
}

// forecastAll forecasts all flags for the time after their schedules.
func (n *node) forecastAll(ctx context.Context, reserve func(int) error, visit func(FlagForecast) error) error {
	q := ForecastQuery{User: parseUser("{}"), Now: today, At: march.AddDate(0, 1, 0), Reserve: reserve}
	_, err := ForecastAt(ctx, n.store.State(), n.devEnv(), q, visit)
	return err
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestForecastAt_HoldsNoMoreMemoryThanItReserves(t *testing.T) {
	for name, size := range map[string]struct{ flags, levels int }{"many timelines": {1000, 2}, "a long timeline": {1, 256}} {
		n, reserved, visited, held := nodeWithSchedules(t, size.flags, size.levels), 0, 0, 0
		before := liveHeap()
		require.NoError(t, n.forecastAll(t.Context(), func(bytes int) error { reserved += bytes; return nil }, func(f FlagForecast) error {
			if visited++; visited == size.flags {
				held = liveHeap() - before
			}
			require.NotNil(t, f.DecidedBy)
			return nil
		}))
		assert.Equal(t, size.flags, visited, name)
		assert.Less(t, held, reserved, name)
		assert.Less(t, reserved, 16<<20, name)
	}
}

// Each step can decode and compile the flag again.
func TestForecastAt_ReservesDefinitionForEachStep(t *testing.T) {
	const steps, size = 20, 4 << 10
	reservedFor := func(flag fsm.Command) (reserved int) {
		n := newNode(t)
		n.mustApply(flag, alternatingLevelsCommand(steps))
		require.NoError(t, n.forecastAll(t.Context(), func(bytes int) error { reserved += bytes; return nil },
			func(FlagForecast) error { return nil }))
		return reserved
	}
	assert.Greater(t, reservedFor(putFMatching(keysJSON(paddingKeys(size))))-reservedFor(putF("off")), steps*size*recordCopies)
}

func TestForecastAt_StopsInsideTimeline(t *testing.T) {
	n, full := nodeWithSchedules(t, 1, 256), errors.New("no memory")
	for _, want := range []error{full, context.Canceled} {
		ctx, cancel := context.WithCancel(t.Context())
		reservations := 0
		err := n.forecastAll(ctx, func(int) error {
			if reservations++; reservations == 10 && errors.Is(want, full) {
				return full
			} else if reservations == 10 {
				cancel()
			}
			return nil
		}, func(FlagForecast) error { return errors.New("an interrupted timeline has no result") })
		cancel()
		require.ErrorIs(t, err, want)
		assert.Equal(t, 10, reservations)
	}
}

// BenchmarkForecastAt forecasts all flags, of which each has a schedule.
func BenchmarkForecastAt(b *testing.B) {
	for _, flags := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(flags), func(b *testing.B) {
			n := nodeWithSchedules(b, flags, 2)
			for b.Loop() {
				require.NoError(b, n.forecastAll(b.Context(), func(int) error { return nil }, func(FlagForecast) error { return nil }))
			}
		})
	}
}
