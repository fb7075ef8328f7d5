package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/hoistflags/hoist/cluster/storage"
)

// DataDirSetting is the [Store.Setting] of the default destination.
const DataDirSetting = "data_dir"

// The limits of the backups in a data directory, as divisors of the disk's size. The disk reserve is at most a quarter of the disk too, so
// these backups never cause a write to be rejected.
const (
	maxUsedDivisor = 10
	minFreeDivisor = 4
)

// dataFolder stores backups in the data directory, where they must yield disk space to the Raft log.
type dataFolder struct {
	folder
	space func() (free, size uint64, err error)
}

// DataFolder returns the default destination, which is the folder "backups" in the data directory.
func DataFolder(dataDir string, logger *slog.Logger) Store {
	return dataFolder{folder{filepath.Join(dataDir, "backups"), logger}, storage.Directory(dataDir).Space}
}

func (dataFolder) Setting() string { return DataDirSetting }

// Put keeps the newest backup until its successor is verified. Together they may exceed their part of the disk until then.
func (f dataFolder) Put(ctx context.Context, name string, file *io.SectionReader, verify func(back io.Reader) error) error {
	if err := f.makeSpace(ctx, uint64(file.Size()), ""); err != nil {
		return err
	}
	if err := f.folder.Put(ctx, name, file, verify); err != nil {
		return err
	}
	if err := f.makeSpace(ctx, 0, name); err != nil {
		f.logger.Warn("the backups in the data directory exceed their limits", "error", err)
	}
	return nil
}

// Trim implements spaceLimited.
func (f dataFolder) Trim(ctx context.Context) error { return f.makeSpace(ctx, 0, "") }

// makeSpace deletes the oldest backups until the others and a further needed bytes are within the limits. It never deletes the backup named
// keep, which is the newest by default. It returns an error if a backup of that size must not be written.
func (f dataFolder) makeSpace(ctx context.Context, needed uint64, keep string) error {
	free, size, err := f.space()
	switch {
	case errors.Is(err, errors.ErrUnsupported): // only backup_keep limits the folder on this platform
		return nil
	case err != nil:
		return err
	case needed > size/maxUsedDivisor:
		return fmt.Errorf("a backup of %s would take more than a tenth of the data directory's disk, which has %s",
			humanize.IBytes(needed), humanize.IBytes(size))
	}
	files, used, err := f.backups(ctx)
	if err != nil {
		return err
	}
	if keep == "" && len(files) > 0 {
		keep = files[len(files)-1].Name()
	}
	leavesEnoughFree := func() bool { return free >= size/minFreeDivisor+needed }
	for _, old := range files {
		if old.Name() == keep || leavesEnoughFree() && used+needed <= size/maxUsedDivisor {
			continue
		}
		if err := f.Remove(ctx, old.Name()); err != nil {
			return err
		}
		f.logger.Info("deleted an old backup to keep disk space free", "place", f.dir, "file", old.Name())
		used, free = used-uint64(old.Size()), free+uint64(old.Size())
	}
	if !leavesEnoughFree() {
		return fmt.Errorf("a backup must leave a quarter of the data directory's disk free, but only %s of %s are free",
			humanize.IBytes(free), humanize.IBytes(size))
	}
	return nil
}

// backups returns the scheduled backups, oldest first, and their total size. Those with an earlier server name or cluster ID count too.
func (f dataFolder) backups(ctx context.Context) (files []os.FileInfo, bytes uint64, err error) {
	names, err := f.Names(ctx)
	if err != nil {
		return nil, 0, err
	}
	for _, name := range names {
		if timeInName(name).IsZero() {
			continue
		}
		file, err := os.Stat(filepath.Join(f.dir, name))
		if err != nil {
			return nil, 0, err
		}
		files, bytes = append(files, file), bytes+uint64(file.Size())
	}
	slices.SortFunc(files, func(a, b os.FileInfo) int { return timeInName(a.Name()).Compare(timeInName(b.Name())) })
	return files, bytes, nil
}

// timeInName parses the timestamp in the name of any server's scheduled backup. It returns the zero time for any other file.
func timeInName(name string) time.Time {
	text, isBackup := strings.CutSuffix(name, fileSuffix)
	at, err := time.Parse(timeLayout, text[strings.LastIndexByte(text, '-')+1:])
	if !isBackup || err != nil {
		return time.Time{}
	}
	return at
}
