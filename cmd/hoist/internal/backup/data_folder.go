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

	"github.com/dustin/go-humanize"

	"github.com/hoistflags/hoist/cluster/storage"
)

// DataDirSetting is the [Store.Setting] of the default destination.
const DataDirSetting = "data_dir"

const (
	maxUsedDivisor = 10 // the backups in a data directory take at most a tenth of its disk
	marginFactor   = 2  // a new backup leaves the reserve and twice its own size free, which the next one needs with its temporary copy
)

// dataFolder stores backups in the data directory, where they must yield disk space to the Raft log.
type dataFolder struct {
	folder
	space func() (free, size uint64, err error)

	// These are set by attach.
	serverID string
	reserve  func(size uint64) uint64
}

// DataFolder returns the default destination, which is the folder "backups" in the data directory.
func DataFolder(dataDir string, logger *slog.Logger) Store {
	return &dataFolder{folder: folder{filepath.Join(dataDir, "backups"), logger}, space: storage.Directory(dataDir).Space}
}

func (*dataFolder) Setting() string { return DataDirSetting }

// attach implements spaceLimited.
func (f *dataFolder) attach(serverID string, reserve func(size uint64) uint64) {
	f.serverID, f.reserve = serverID, reserve
}

// Put keeps the newest backup until its successor is verified. Together they may exceed their part of the disk until then.
//
// The source's temporary copy is on the same disk, so the space that is free now will also be free once the new backup has replaced it.
func (f *dataFolder) Put(ctx context.Context, name string, file *io.SectionReader, verify func(back io.Reader) error) error {
	if err := f.makeSpace(ctx, uint64(file.Size()), marginFactor*uint64(file.Size()), ""); err != nil {
		return err
	}
	if err := f.folder.Put(ctx, name, file, verify); err != nil {
		return err
	}
	if err := f.makeSpace(ctx, 0, 0, name); err != nil {
		f.logger.Warn("the backups in the data directory exceed their limits", "error", err)
	}
	return nil
}

// Trim implements spaceLimited.
func (f *dataFolder) Trim(ctx context.Context) error { return f.makeSpace(ctx, 0, 0, "") }

// Prepare implements spaceLimited. It expects a backup of the size of the newest.
func (f *dataFolder) Prepare(ctx context.Context) error {
	files, err := f.ownBackups(ctx)
	if err != nil {
		return err
	}
	expected := totalSize(files[max(len(files)-1, 0):])
	if free, size, err := f.space(); err == nil && free < f.reserve(size)+expected { // Trim reports the error
		return f.makeSpace(ctx, 0, (1+marginFactor)*expected, "") // room for the copy alone is not worth a deletion
	}
	return f.Trim(ctx)
}

// makeSpace deletes the oldest backups until the others and a further needed bytes are within their part of the disk, and the reserve and
// the margin are free. It never deletes the backup named keep, which is the newest by default. If deleting all others would not free
// enough, it deletes none, and returns an error.
func (f *dataFolder) makeSpace(ctx context.Context, needed, margin uint64, keep string) error {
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
	files, err := f.ownBackups(ctx)
	if err != nil {
		return err
	}
	used := totalSize(files)
	if keep == "" && len(files) > 0 {
		keep = files[len(files)-1].Name()
	}
	deletable := slices.DeleteFunc(files, func(file os.FileInfo) bool { return file.Name() == keep })
	wanted := f.reserve(size) + margin
	if free+totalSize(deletable) < wanted {
		return fmt.Errorf("a backup must leave %s of the data directory's disk free, but only %s are; free some space, or set backup_dir",
			humanize.IBytes(wanted), humanize.IBytes(free))
	}
	for _, old := range deletable {
		if free >= wanted && used+needed <= size/maxUsedDivisor {
			break
		}
		if err := f.Remove(ctx, old.Name()); err != nil {
			return err
		}
		f.logger.Info("deleted an old backup to keep disk space free", "place", f.dir, "file", old.Name())
		used, free = used-uint64(old.Size()), free+uint64(old.Size())
	}
	return nil
}

// ownBackups returns the server's scheduled backups, oldest first. Those with an earlier cluster ID count too, and so do those without a
// server ID, because a data directory has one server.
func (f *dataFolder) ownBackups(ctx context.Context) (files []os.FileInfo, err error) {
	names, err := f.Names(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(names, compareTimes)
	for _, name := range names {
		by, at := parseName(name)
		isForeign := by.serverID != "" && by.serverID != f.serverID
		if at.IsZero() || isForeign {
			continue
		}
		file, err := os.Stat(filepath.Join(f.dir, name))
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

func totalSize(files []os.FileInfo) (bytes uint64) {
	for _, file := range files {
		bytes += uint64(file.Size())
	}
	return bytes
}
