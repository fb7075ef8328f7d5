package archive

import (
	"errors"
	"maps"
	"os"

	"github.com/hoistflags/hoist/fsm/model"
)

// Frame returns the on-disk encoding of an event.
func Frame(event *model.Written) []byte { return appendFrame(nil, event) }

// FailOnce makes the next sync fail. If lost is set, the unsynced data is also discarded, as the kernel may do.
func (a *Archive) FailOnce(err error, lost bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sync = func(*os.File) error {
		a.sync = (*os.File).Sync
		if lost {
			size := a.last().size
			// replaces the unsynced data with zeros
			err = errors.Join(err, os.Truncate(a.last().path, a.synced), os.Truncate(a.last().path, size))
		}
		return err
	}
}

// ForgetReleaseTerms makes the index of the active segment like that of an older release.
func (a *Archive) ForgetReleaseTerms() {
	maps.DeleteFunc(a.live.terms, func(term string, _ []uint32) bool { return term == termHasReleases || term[0] == termRelease })
}
