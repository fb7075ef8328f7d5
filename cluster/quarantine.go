package cluster

import (
	"fmt"
	"path/filepath"

	"github.com/hoistflags/hoist/cluster/storage"
)

// quarantine moves corrupt data aside so that the node can rejoin its cluster as a new server. It cannot keep its ID, because under that ID
// it may have cast votes or acknowledged entries that it has lost. Nothing is moved unless another server is known from which to recover
// the data.
func (j *joiner) quarantine(why *storage.CorruptError) error {
	dir := storage.Directory(j.node.cfg.DataDir)
	seeds, err := j.savedSeeds(dir)
	if err != nil {
		j.node.log.Warn("the saved addresses of the other servers cannot be read; --join still works", "error", err)
	}
	if len(seeds) == 0 && len(j.node.cfg.Join) == 0 {
		return &storage.ExitError{
			Code: storage.ExitDisk,
			Detail: fmt.Sprintf("%s, and no other server is known that has a copy; restore a backup into an empty data directory "+
				"(hoist cluster restore FILE), or name a member with --join", why),
		}
	}
	q := storage.NewQuarantine(dir, why)
	const message = "the data of this server is corrupt and was quarantined; it rejoins its cluster as a new server once a majority of the others is running"
	j.node.log.Error(message, "because", why, "old_server", q.ServerID, "directory", filepath.Join(j.node.cfg.DataDir, q.Directory))
	return q.Execute(dir)
}

// resumeQuarantine finishes a quarantine that a crash interrupted.
func (j *joiner) resumeQuarantine() (err error) {
	if j.node.cfg.DataDir != "" && j.node.cfg.Hooks.Stores == nil {
		j.rejoining, err = storage.ResumeQuarantine(storage.Directory(j.node.cfg.DataDir))
	}
	return err
}

// endQuarantine ends the quarantine once this node is a member again.
func (j *joiner) endQuarantine() {
	if !j.rejoining {
		return
	}
	if err := storage.EndQuarantine(storage.Directory(j.node.cfg.DataDir)); err != nil {
		j.node.log.Warn("rejoin.json could not be deleted; delete it by hand, or the next start waits to join again", "error", err)
		return
	}
	j.node.log.Info("this server is a member again; the quarantined data (quarantine-*) can be deleted")
}
