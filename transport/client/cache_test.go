package client

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/system/sealed"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// sampleSnapshot is a snapshot with flags, segments and a removal.
func sampleSnapshot(t testing.TB) *evaluator.Snapshot {
	t.Helper()
	f, err := decodeFlag(
		[]byte(
			`{"key":"a","type":"string","enabled":true,"variants":[{"key":"v","value":"x"}],"rules":[{"id":"r","if":[{"operator":"segment","values":["s"]}],"then":{"variant":"v"}}],"default":{"variant":"v"}}`,
		))
	require.NoError(t, err)
	b, err := decodeFlag(
		[]byte(`{"key":"b","type":"string","enabled":true,"variants":[{"key":"v","value":"y"}],"default":{"variant":"v"}}`))
	require.NoError(t, err)
	g, err := decodeSegment([]byte(`{"key":"s","include":["u1","u2"]}`))
	require.NoError(t, err)
	return evaluator.EmptySnapshot("epoch").
		With(evaluator.Changes{Revision: 3, At: 30, Flags: []*evaluator.Compiled{f, b}}).
		With(evaluator.Changes{Revision: 5, At: 50, Segments: []*evaluator.CompiledSegment{g}}).
		With(evaluator.Changes{Revision: 8, At: 80, RemovedFlags: []string{"b"}})
}

func writeCacheFile(t testing.TB, s *evaluator.Snapshot) (*cache, cacheState) {
	t.Helper()
	c := &cache{path: filepath.Join(t.TempDir(), "flags"), environment: "dev", logger: slog.New(slog.DiscardHandler)}
	k := cacheState{snapshot: s, position: Position{Epoch: s.Epoch(), Revision: 12, KnownAt: time.UnixMilli(1_700_000_000_000).UTC()}}
	require.NoError(t, c.save(k))
	return c, k
}

func TestCache_RoundTripsSnapshot(t *testing.T) {
	c, k := writeCacheFile(t, sampleSnapshot(t))
	got, err := c.load()
	require.NoError(t, err)
	require.Equal(t, k.position, got.position)
	want, have := k.snapshot.Parts(), got.snapshot.Parts()
	require.Len(t, have.Flags, len(want.Flags))
	require.Equal(t, want.Flags[0].Record(), have.Flags[0].Record())
	require.Equal(t, want.Segments[0].Record(), have.Segments[0].Record())
	want.Flags, have.Flags, want.Segments, have.Segments = nil, nil, nil, nil
	require.Equal(t, want, have)
	d, ok := got.snapshot.Since(5)
	require.True(t, ok)
	require.Equal(t, []string{"b"}, d.RemovedFlags, "removals survive")
	names, err := filepath.Glob(c.path + "*")
	require.NoError(t, err)
	require.Equal(t, []string{c.path}, names, "nothing else is left in the folder")
}

func TestCache_RejectsCorruptFile(t *testing.T) {
	c, _ := writeCacheFile(t, sampleSnapshot(t))
	data, err := os.ReadFile(c.path)
	require.NoError(t, err)
	data[len(data)/2] ^= 1
	require.NoError(t, os.WriteFile(c.path, data, 0o600))
	_, err = c.load()
	require.ErrorIs(t, err, sealed.ErrDamaged)
	require.ErrorContains(t, err, c.path)
}

func TestCache_RejectsFileOfOtherEnvironment(t *testing.T) {
	c, _ := writeCacheFile(t, sampleSnapshot(t))
	c.environment = "production"
	_, err := c.load()
	require.ErrorContains(t, err, `environment "dev"`)
}

func FuzzCacheFile(f *testing.F) {
	c, _ := writeCacheFile(f, sampleSnapshot(f))
	data, err := sealed.Read(c.path)
	require.NoError(f, err)
	f.Add(data)
	f.Fuzz(func(_ *testing.T, data []byte) {
		_, _ = c.decode(data) // must not panic
		_, _, _, _ = readRecords(data, 3, decodeFlag)
	})
}

// After a disk rollback the same epoch continues from a lower revision.
func TestCache_ReplacesFileOfAbandonedHistory(t *testing.T) {
	c, k := writeCacheFile(t, sampleSnapshot(t))
	saved := func() uint64 {
		require.NoError(t, c.save(k))
		got, err := c.load()
		require.NoError(t, err)
		return got.position.Revision
	}
	k.position.Revision, k.position.KnownAt = 9, k.position.KnownAt.Add(time.Minute)
	require.EqualValues(t, 12, saved(), "within one history, the higher revision stays")
	c.historySince.Store(new(k.position.KnownAt.Add(-time.Second)))
	require.EqualValues(t, 9, saved())
}

// Earlier releases did not record the token, so the tenant of their files is known only if the client names it.
func TestCache_FileWithoutTokenHashResumesOnlyForNamedTenant(t *testing.T) {
	for tenant, wantEpoch := range map[string]string{"": "", "shop": "epoch"} {
		c, k := writeCacheFile(t, sampleSnapshot(t))
		c.tenant = tenant
		require.NoError(t, c.save(k))
		empty := evaluator.EmptySnapshot("")
		r := &Replica{logger: c.logger, live: evaluator.NewLive(empty), kills: newEarlyKills(empty)}
		r.state.Store(r.newStatusVersion(Status{}))
		r.cache = newCache(ReplicaConfig{CacheFile: c.path, Tenant: tenant, Environment: "dev", Token: "secret"})
		r.restore()
		require.Equal(t, "v", r.Evaluate("a", &evaluator.Context{}).Variant)
		require.False(t, r.start.otherToken)
		request, _ := r.resume(false)
		require.Equal(t, wantEpoch, request.GetEpoch())
	}
}

func TestCacheSaver_SavesKillsAtOnce(t *testing.T) {
	flagChange := func(t *testing.T, revision uint64, enabled bool) evaluator.Changes {
		f, err := decodeFlag(fmt.Appendf(nil,
			`{"key":"a","type":"string","enabled":%t,"variants":[{"key":"v","value":"x"}],"default":{"variant":"v"}}`, enabled))
		require.NoError(t, err)
		return evaluator.Changes{Revision: revision, Flags: []*evaluator.Compiled{f}}
	}
	serve := func(r *Replica, s *evaluator.Snapshot) {
		r.publish(s, s.Revision(), s.Epoch() != r.Position().Epoch)
		synctest.Wait() // the saver sees the snapshot before its position
		r.setStatus(Status{Position: Position{Epoch: s.Epoch(), Revision: s.Revision(), KnownAt: time.Now()}})
	}
	for name, c := range map[string]struct {
		change  func(*testing.T, *Replica)
		isSaved bool
	}{
		"edit": {func(t *testing.T, r *Replica) { serve(r, r.live.Snapshot().With(flagChange(t, 9, true))) }, false},
		"kill": {func(t *testing.T, r *Replica) { serve(r, r.live.Snapshot().With(flagChange(t, 9, false))) }, true},
		"early kill": {func(t *testing.T, r *Replica) {
			r.kills.add(&hoistv1.Difference{Epoch: "epoch", To: 9}, flagChange(t, 9, false).Flags)
		}, true},
		"recovery": {func(t *testing.T, r *Replica) { serve(r, evaluator.EmptySnapshot("new").With(flagChange(t, 2, false))) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				file, saved := writeCacheFile(t, sampleSnapshot(t))
				saved.position.KnownAt = time.Now()
				require.NoError(t, os.Remove(file.path))
				r := &Replica{
					logger: file.logger, cache: file, start: newStartup(),
					live: evaluator.NewLive(saved.snapshot), kills: newEarlyKills(saved.snapshot),
				}
				r.state.Store(r.newStatusVersion(Status{Position: saved.position}))
				ctx, stop := context.WithCancel(t.Context())
				var saver sync.WaitGroup
				defer saver.Wait()
				defer stop()
				saver.Go(func() { r.runCacheSaver(ctx, saved) })
				synctest.Wait()

				c.change(t, r)
				synctest.Wait()
				got, err := file.load()
				if !c.isSaved {
					require.ErrorIs(t, err, os.ErrNotExist, "other changes wait for the next regular save")
					return
				}
				require.NoError(t, err)
				flag, _, _ := got.snapshot.Flag("a")
				require.True(t, isSwitchedOff(flag))
			})
		})
	}
}
