package cluster

import (
	"fmt"
	"time"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm/model"
)

// exitError converts a fatal state machine error into an exit reason. The entry either needs a newer release, or is a checksum that shows
// that this replica has diverged.
func exitError(e *model.UnsupportedEntryError) *storage.ExitError {
	return &storage.ExitError{Code: e.ExitCode, Detail: e.Detail}
}

// Fatal returns a channel that delivers the reason why the process must exit. That is a *storage.ExitError, or a plain error for a
// misconfiguration that was only detected on contact with other servers. At most one error is delivered.
func (n *Node) Fatal() <-chan error { return n.fatal }

// fail reports a fatal error on the Fatal channel. Only the first error is kept.
func (n *Node) fail(err error) {
	n.failed.Store(true)
	select {
	case n.fatal <- err:
		n.log.Error("this server is stopping because of a fatal error", "error", err)
	default:
	}
}

// watchFiles fails the node if its data directory is deleted or replaced. The node could otherwise keep acknowledging writes that would be
// gone after a restart.
func (n *Node) watchFiles() {
	if n.stores.Lost == nil {
		return
	}
	tick := time.NewTicker(diskCheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-n.ctx.Done():
			return
		}
		if err := n.stores.Lost(); err != nil {
			n.failf(
				storage.ExitDisk,
				"%v, so its writes are not durable: put the data directory back, or start the server with an empty one and let it join the others",
				err,
			)
			return
		}
	}
}

func (n *Node) failf(code int, format string, args ...any) {
	n.fail(&storage.ExitError{Code: code, Detail: fmt.Sprintf(format, args...)})
}
