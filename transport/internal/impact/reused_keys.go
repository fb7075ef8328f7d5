package impact

import (
	"bytes"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// reusePeriod is how long after the deletion of a flag its code may still be deployed. Usage cannot show that, because the counts of a
// flag are deleted with it.
const reusePeriod = 30 * 24 * time.Hour

// reusedKeyWarnings warns about each new flag that has the key of a recently deleted flag, unless it restores a version of that flag.
func (c *changes) reusedKeyWarnings(w Write) problem.List {
	var out findings
	for _, f := range c.flags {
		if _, _, existed := c.before.Flag(f.Key()); existed {
			continue
		}
		history := w.Before.History(model.ObjectFlag, f.Key()) // newest first
		if len(history) == 0 || time.Since(time.UnixMilli(history[0].At)) > reusePeriod {
			continue
		}
		created, exists := w.After.Flag(f.Key())
		if exists && !slices.ContainsFunc(history, func(v fsm.Version) bool { return bytes.Equal(v.Record, created.Record) }) {
			out.warnings = append(out.warnings, problem.New(problem.ReusedKey,
				"new flag %s has the key of a flag that was deleted at %s, so it also controls any remaining code of that flag",
				f.Key(), problem.TimeText(history[0].At)).About(model.ObjectFlag, f.Key()).
				WithRemedy("for a different feature, choose another key"))
		}
	}
	return mergeFindings([]findings{out})
}
