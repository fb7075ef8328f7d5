package fsm

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
)

// This file presents the merged flags of flag files and Terraform to [State.UnderOverrides]. Apply must never reach it.

// findAuthoredFlags fills m.overridden.
func (m *filesMerger) findAuthoredFlags(e *Environment, files Content) {
	// An export has only copied the stored value, so it is the base even if the apply overwrites drift.
	keeping := filesMerger{Options: m.Options}
	keeping.Force, keeping.Overwrites = false, false
	for _, f := range files.Flags {
		if !e.hasEffects(f.Key) {
			continue
		}
		h, authored := e.historyOf(model.ObjectFlag, f.Key), authoredFlag{base: f, edited: f}
		if record, _ := keeping.baseOf(h, fileRecordOf(h.versions)); record != nil && m.isInScope(h.node) {
			authored.base = mustDecodeFlag(record)
		}
		m.overridden[f.Key] = authored
	}
}

// editOf returns the edit that an apply makes with a merged flag that has overrides.
func (m *filesMerger) editOf(s *State, e *Environment, merged *evaluator.Flag) flagEdit {
	authored := m.overridden[merged.Key]
	if m.isWithheld[nodeName(model.ObjectFlag, merged.Key)] {
		authored = authored.onlyDisable()
	}
	return s.newFlagEdit(e, e.declaredEdit(authored, merged))
}

// leaveOutOverridden adds to leftOut the flags whose edits an override would hide or release, and reports whether it has found any.
func (m *filesMerger) leaveOutOverridden(s *State, e *Environment, merged Content) (hasAdded bool) {
	for _, f := range merged.Flags {
		node := nodeName(model.ObjectFlag, f.Key)
		if !e.hasEffects(f.Key) || m.leftOut[node] != "" {
			continue
		}
		if why := s.whyLeftOut(e, m.editOf(s, e, f).FlagEdit); why != "" {
			m.leftOut[node], hasAdded = why, true
		}
	}
	return hasAdded
}

// addNamedPaths sets [drift.Item.NamedPaths].
func (m *filesMerger) addNamedPaths(s *State, e *Environment, merged Content) {
	for _, f := range merged.Flags {
		if !e.hasEffects(f.Key) {
			continue
		}
		edit, node := m.editOf(s, e, f), nodeName(model.ObjectFlag, f.Key)
		for _, x := range edit.overrides {
			if outcome, _ := edit.outcomeUnder(x); outcome == needsNoCommand { // leaveOutOverridden has reported the error
				continue
			}
			at := slices.IndexFunc(m.items, func(it drift.Item) bool { return it.Node == node })
			if at < 0 {
				at, m.items = len(m.items), append(m.items, drift.Item{Node: node})
			}
			m.items[at].NamedPaths = append(m.items[at].NamedPaths, controlledPath(x, f))
		}
	}
}

// WithNamedPaths returns the commands of [Diff], extended so that the named paths of the items of [State.MergeFiles] take effect.
func (s *State) WithNamedPaths(e *Environment, commands []Command, items []drift.Item) (_ []Command, err error) {
	for _, it := range items {
		if len(it.NamedPaths) == 0 {
			continue
		}
		_, key := it.Object()
		written := *e.storedFlag(key)
		put := PutFlag{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, Flag: &written}
		at := slices.IndexFunc(commands, func(c Command) bool { return writesFlag(c, key) })
		if at < 0 {
			at, commands = len(commands), append(commands, put)
		}
		switch c := commands[at].(type) {
		case PutFlag:
			put = c
		case SetEnabled:
			written.Enabled = c.Enabled
		}
		extended, hidden := s.UnderOverrides(e, FlagEdit{PutFlag: put, Named: it.NamedPaths, Previous: e.storedFlag(key)})
		commands, err = slices.Replace(commands, at, at+1, extended...), cmp.Or(err, hidden)
	}
	return commands, err
}

// writesFlag reports whether a command of [Diff] writes the definition of a flag.
func writesFlag(c Command, key string) bool {
	switch c.(type) {
	case PutFlag, SetEnabled:
		return c.target().Key == key
	}
	return false
}
