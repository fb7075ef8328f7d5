package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
)

// simulatedDisk has 1,000 bytes, which a data folder shares with other data. Its reserve is 50 bytes.
type simulatedDisk struct {
	*dataFolder
	otherBytes atomic.Uint64
}

// otherFiles are not the scheduled backups of this server.
var otherFiles = []string{"manual.backup", "hoist-one-00000001_bb-20250101T000000.000Z.backup"}

func nameOfDay(day int) string { // each has another cluster ID, in descending order
	return fmt.Sprintf("hoist-one-%08d_aa-202601%02dT000000.000Z.backup", 99-day, day)
}

// newSimulatedDisk returns a disk with a backup of each size, from day 1 on.
func newSimulatedDisk(t *testing.T, otherBytes uint64, sizes ...int) *simulatedDisk {
	d := &simulatedDisk{dataFolder: DataFolder(t.TempDir(), slog.New(slog.DiscardHandler)).(*dataFolder)}
	d.otherBytes.Store(otherBytes)
	d.space = func() (free, size uint64, err error) {
		files, err := d.ownBackups(t.Context())
		return 1000 - d.otherBytes.Load() - totalSize(files), 1000, err
	}
	d.attach("aa", func(uint64) uint64 { return 50 })
	require.NoError(t, os.Mkdir(d.dir, 0o700))
	for _, name := range otherFiles {
		require.NoError(t, os.WriteFile(filepath.Join(d.dir, name), nil, 0o600))
	}
	for i, size := range sizes {
		require.NoError(t, os.WriteFile(filepath.Join(d.dir, nameOfDay(i+1)), make([]byte, size), 0o600))
	}
	return d
}

func (d *simulatedDisk) requireDays(t *testing.T, days ...int) {
	t.Helper()
	want := slices.Clone(otherFiles)
	for _, day := range days {
		want = append(want, nameOfDay(day))
	}
	names, err := d.Names(t.Context())
	require.NoError(t, err)
	require.ElementsMatch(t, want, names)
}

func TestDataFolder_TakesATenthAndLeavesTheReserve(t *testing.T) {
	for name, c := range map[string]struct {
		otherBytes uint64
		existing   []int
		size       int
		isCorrupt  bool
		days       []int // that remain; the new backup is of day 9
		err        string
	}{
		"exactly at both limits": {otherBytes: 810, existing: []int{30, 30}, size: 40, days: []int{1, 2, 9}},
		"above a tenth":          {existing: []int{30, 30}, size: 41, days: []int{2, 9}},
		"a deletion makes room":  {otherBytes: 811, existing: []int{30, 30}, size: 40, days: []int{2, 9}},
		"only one fits":          {existing: []int{60}, size: 100, days: []int{9}},
		"corrupt successor":      {existing: []int{60}, size: 100, isCorrupt: true, days: []int{1}, err: "corrupt"},
		"too large":              {existing: []int{30, 30}, size: 101, days: []int{1, 2}, err: "more than a tenth"},
		"no deletion makes room": {otherBytes: 881, existing: []int{30, 30}, size: 20, days: []int{1, 2}, err: "must leave 90 B"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSimulatedDisk(t, c.otherBytes, c.existing...)
			file := io.NewSectionReader(bytes.NewReader(make([]byte, c.size)), 0, int64(c.size))
			err := d.Put(t.Context(), nameOfDay(9), file, func(io.Reader) error {
				if c.isCorrupt {
					return errors.New("corrupt")
				}
				return nil
			})
			if c.err == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.err)
			}
			d.requireDays(t, c.days...)
		})
	}
}

func TestScheduler_YieldsTheDataDirectorysDiskBetweenBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newSimulatedDisk(t, 0, 30, 30, 30)
		b := newFolderSchedulers(t, Config{Every: 24 * time.Hour, Keep: 7, Stores: []Store{d}})[0]
		b.source = sourceFunc(func() (cluster.Manifest, []byte, error) {
			return cluster.Manifest{}, nil, errors.New("a temporary copy was written to the full disk")
		})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go b.run(ctx)
		time.Sleep(trimInterval + time.Second)
		d.requireDays(t, 1, 2, 3)

		d.otherBytes.Store(870)
		time.Sleep(trimInterval)
		d.requireDays(t, 2, 3)

		d.otherBytes.Store(930) // deleting day 2 would not restore the reserve
		time.Sleep(retryDelay)
		d.requireDays(t, 2, 3)
		require.Contains(t, b.Status(time.Now()).GetError(), "must leave 140 B")
	})
}
