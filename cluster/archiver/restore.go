package archiver

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/fsm"
)

// A restore replaces the state with one of a new epoch. The archives follow in three steps:
//
//	leader     Stage unpacks the backup's archives into folders named after the new epoch, before the state is replaced
//	leader     enterEpoch swaps them in when its state has that epoch
//	followers  enterEpoch sets aside the events of the old history, and the missing events are fetched from peers

// epochStatus records how far the archive has followed the state into an epoch. Values are immutable.
type epochStatus struct {
	epoch    string
	unproven bool // the archive ends too early to be compared with the state, so it may belong to another history
	complete bool // it has caught up with the state once
}

// Export writes the archived events of state to w.
func (a *Archiver) Export(w *tar.Writer, state *fsm.State) error {
	if status := a.status.Load(); status.unproven || status.epoch != state.Epoch() {
		return fmt.Errorf("the %s archive is being restored", a.folder)
	}
	head, _ := a.logOf(state).AuditHead()
	return a.Archive.Export(w, a.folder, head)
}

// Complete reports whether the archive has caught up with the state since the epoch began.
func (a *Archiver) Complete(epoch string) bool {
	status := a.status.Load()
	return status.epoch == epoch && status.complete
}

const stagedInfix = ".restore-"

func (a *Archiver) stagedDir(epoch string) string {
	return filepath.Join(a.cfg.DataDir, a.folder+stagedInfix+epoch)
}

// Stage unpacks and indexes exported archives for the epoch that a restore is about to begin. The running archives do not change.
func Stage(r *tar.Reader, epoch string, archivers ...*Archiver) (err error) {
	dirs := map[string]string{}
	for _, a := range archivers {
		if err := a.discardStaged(); err != nil { // left by a restore that failed
			return err
		}
		dirs[a.folder] = a.stagedDir(epoch)
		defer func() {
			if err != nil {
				err = errors.Join(err, a.discardStaged())
			}
		}()
	}
	for {
		file, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		folder, name, _ := strings.Cut(file.Name, "/")
		if dirs[folder] == "" {
			return fmt.Errorf("unexpected file %q", file.Name)
		}
		if err := archive.ImportFile(dirs[folder], name, r); err != nil {
			return err
		}
	}
	for _, dir := range dirs {
		staged, err := archive.Open(dir)
		if err != nil {
			return err
		}
		if err := staged.Close(); err != nil {
			return err
		}
	}
	return nil
}

// StageNewEvents appends the events that a restore added to a backup's state, because the installed snapshot lacks their records. It does
// nothing unless they continue the archive that is staged for the state's epoch.
func (a *Archiver) StageNewEvents(state *fsm.State) error {
	dir, newEvents := a.stagedDir(state.Epoch()), a.logOf(state).NewEvents()
	if _, err := os.Stat(dir); len(newEvents) == 0 || errors.Is(err, os.ErrNotExist) {
		return nil
	}
	staged, err := archive.Open(dir)
	if err != nil {
		return err
	}
	if head, _ := staged.Head(); newEvents[0].Seq == head+1 {
		err = staged.Append(newEvents)
	}
	return errors.Join(err, staged.Close())
}

func (a *Archiver) discardStaged() error {
	entries, err := os.ReadDir(a.cfg.DataDir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), a.folder+stagedInfix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(a.cfg.DataDir, e.Name())))
		}
	}
	return err
}

// enterEpoch aligns the archive with the first state that it sees of an epoch.
func (a *Archiver) enterEpoch(at *fsm.State) error {
	adopted, err := a.adoptStaged(at.Epoch())
	if err != nil { // archiving must continue; Verify reports the resulting gap
		a.cfg.Log.Error("the archive of the restored backup cannot be used", "log", a.folder,
			"error", err, "folder", a.stagedDir(at.Epoch()))
	}
	state := a.logOf(at)
	if err := a.truncateDiverged(state); err != nil {
		return err
	}
	a.status.Store(&epochStatus{epoch: at.Epoch(), unproven: a.restored && !adopted && a.head() > 0 && a.head()+1 < oldestSeq(state)})
	return nil
}

// adoptStaged replaces the archive with the one staged for epoch, unless it already has all those events. It reports whether the archive
// holds the staged events afterwards.
func (a *Archiver) adoptStaged(epoch string) (bool, error) {
	dir := a.stagedDir(epoch)
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	staged, err := archive.Open(dir)
	if err != nil {
		return false, err
	}
	head, _ := staged.Head()
	covered, unreadable := a.Archive.Covers(staged)
	if err := staged.Close(); err != nil {
		return false, err
	}
	if covered && unreadable == nil {
		return head > 0, os.RemoveAll(dir)
	}
	aside, err := a.Archive.Replace(dir)
	if err != nil {
		return false, err
	}
	a.cfg.Log.Warn("the archive of the restored backup is in use; the previous archive is set aside",
		"log", a.folder, "rows", head, "previous", aside)
	return true, nil
}
