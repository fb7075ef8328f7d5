package cluster

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/fault"
)

// This file detects defects of the state machine. Unlike a disk fault, a defect is the same on all servers, so it must never be treated
// as corruption: every server would quarantine its data.

const defectRunbook = "docs/operations/runbooks.md#state-machine-defects"

// panicError is a panic that was caught.
type panicError struct {
	value any
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprintf("panic: %v", e.value) }

// catchPanic returns the error of do, or a *panicError.
func catchPanic(do func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &panicError{value, debug.Stack()}
		}
	}()
	return do()
}

// tryApply is Store.Apply. After a panic it returns a *panicError, and the store has none of the entries.
func tryApply(store *fsm.Store, entries []fsm.Entry) (outcomes []fsm.Outcome, err error) {
	err = catchPanic(func() error {
		for i := range entries {
			fault.BeforeApply(entries[i].Data)
		}
		outcomes = store.Apply(entries)
		return nil
	})
	return outcomes, err
}

// applyOrFindDefect is Store.Apply. After a panic it applies the entries one at a time, so that those before the failing entry take effect
// and the fatal error names its revision.
func (m *stateMachine) applyOrFindDefect(entries []fsm.Entry) []fsm.Outcome {
	outcomes, err := tryApply(m.store, entries)
	caught, panicked := errors.AsType[*panicError](err)
	if !panicked {
		return outcomes
	}
	m.log.Error("applying the log caused a panic, which is a defect of hoist; please report it",
		"first_entry", entries[0].Index, "last_entry", entries[len(entries)-1].Index, "error", err, "stack", string(caught.stack))
	outcomes = make([]fsm.Outcome, len(entries))
	halted := false
	for i, e := range entries {
		if halted {
			outcomes[i].Err = errHalted
			continue
		}
		if one, err := tryApply(m.store, entries[i:i+1]); err == nil {
			outcomes[i] = one[0]
		} else {
			outcomes[i].Err = entryDefectError(e.Index, err)
		}
		_, halted = errors.AsType[*model.UnsupportedEntryError](outcomes[i].Err)
	}
	return outcomes
}

func entryDefectError(index uint64, cause error) error {
	return &model.UnsupportedEntryError{ExitCode: storage.ExitDefect, Detail: fmt.Sprintf(
		"revision %d cannot be applied, which is a defect of hoist (%v); if all servers stop here, start a release without the defect, "+
			"or run: hoist cluster recover --stop-before %[1]d", index, cause)}
}

// unloadableSnapshot is a stored snapshot with valid checksums whose content does not load.
type unloadableSnapshot struct {
	meta *raft.SnapshotMeta
	err  error
}

// noFallbackError reports that snapshots do not load, and that older data cannot replace them.
func noFallbackError(snapshots []unloadableSnapshot) error {
	causes := make([]string, len(snapshots))
	for i, s := range snapshots {
		causes[i] = fmt.Sprintf("snapshot %s does not load (%v)", s.meta.ID, s.err)
	}
	return &storage.ExitError{Code: storage.ExitDefect, Detail: strings.Join(causes, ", ") +
		", and the log does not continue an older snapshot; if other servers run, start this one with an empty data directory; " +
		"otherwise start the release that wrote the data, run hoist cluster recover --recompute-hash if only the hash differs, " +
		"or restore a backup"}
}
