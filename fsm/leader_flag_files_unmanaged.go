package fsm

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/definitions/unmanaged"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// This file keeps unmanaged keys out of the merge of flag files. Both the files and their record get the stored keys, so the keys are
// neither an edit nor drift. Apply must never reach it.

// withUnmanagedKeys returns an item of the files with the stored keys, if it leaves them to the server.
func withUnmanagedKeys[T any](h itemHistory, definition *T) *T {
	it := enddate.Of(definition)
	if !unmanaged.Is(it) {
		return definition
	}
	return enddate.Definition[T](unmanaged.WithKeysFrom(it, decodeDatedItem(h.kind, h.current)))
}

// leaveOutLostKeys leaves out an item whose files remove the annotation in an apply that overwrites drift. The stored keys would become
// drift and be removed at once, although no file has them.
func (m *filesMerger) leaveOutLostKeys(h itemHistory, files enddate.Item) {
	if m.Keeps() || unmanaged.Is(files) || !hasUnmanagedKeys(h.kind, h.current) {
		return
	}
	if len(files.Unlisted(decodeDatedItem(h.kind, h.current).AllKeys())) > 0 {
		m.leftOut[h.node] = "overwriting drift would remove its unmanaged keys; keep the annotation " + unmanaged.Annotation +
			", list those keys, or first remove them with a command"
	}
}

// CheckUnmanagedKeys is [unmanaged.Check] for the declared definition.
func (edit DeclaredEdit) CheckUnmanagedKeys() evaluator.Problems {
	return unmanaged.Check(decodeDatedItem(edit.Kind, edit.Definition))
}

func hasUnmanagedKeys(kind model.ObjectKind, definition []byte) bool {
	return unmanaged.MayBe(definition) && unmanaged.Is(decodeDatedItem(kind, definition))
}

// addsUnmanagedAnnotation reports whether a difference is the annotation that an export proposes. It overwrites nothing that a user has
// written.
func addsUnmanagedAnnotation(d merge.Difference) bool {
	return d.Path == "annotations/"+unmanaged.Annotation && d.Before == ""
}

// withoutKeyEdits returns a record from which the files have not changed any unmanaged key.
func (h itemHistory) withoutKeyEdits(record, files []byte) []byte {
	switch {
	case hasUnmanagedKeys(h.kind, files):
		return withKeysOf(h.kind, record, files)
	case hasUnmanagedKeys(h.kind, record): // the files manage the keys again, and have never had the stored ones, which become drift
		return withKeysOf(h.kind, record, nil)
	}
	return record
}

// withKeysOf is [unmanaged.WithKeysFrom] for canonical JSON.
func withKeysOf(kind model.ObjectKind, definition, other []byte) []byte {
	return unmanaged.WithKeysFrom(decodeDatedItem(kind, definition), decodeDatedItem(kind, other)).Canonical()
}

// countUnmanagedKeys returns the number of stored keys that no files have.
func (h itemHistory) countUnmanagedKeys() int {
	if !hasUnmanagedKeys(h.kind, h.current) {
		return 0
	}
	return len(decodeDatedItem(h.kind, h.current).AllKeys())
}
