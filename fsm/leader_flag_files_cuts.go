package fsm

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
)

// This file carries out the cuts of flag files that change no definition. For example, the files disable a flag that an operator has
// disabled already, and that a window keeps enabled. Apply sees only definitions, so the command must name such a cut. Apply must never
// reach this file.

// findCuts fills m.cuts.
func (m *filesMerger) findCuts(e *Environment, files Content) {
	// An export has only copied the stored value, so it is the base even if the apply overwrites drift.
	keeping := filesMerger{Options: m.Options}
	keeping.Force, keeping.Overwrites = false, false
	for _, f := range files.Flags {
		if !e.hasEffects(f.Key) {
			continue
		}
		h := e.historyOf(model.ObjectFlag, f.Key)
		record, _ := keeping.baseOf(h, fileRecordOf(h.versions))
		if record == nil || !m.isInScope(h.node) {
			continue
		}
		base := mustDecodeFlag(record)
		m.cuts[f.Key] = selectOverrides(e.Overrides(f.Key), func(x model.Override) bool {
			return isCutBetween(x, base, f) && !x.Schedule.Declared() // the files lower a ramp by its levels
		})
	}
}

// repeatedCuts returns the schedules that the files cut, and that storing a merged flag would not cut.
func (m *filesMerger) repeatedCuts(e *Environment, merged *evaluator.Flag) []model.Override {
	return selectOverrides(m.cuts[merged.Key], func(x model.Override) bool { return !isCutBetween(x, e.storedFlag(merged.Key), merged) })
}

// uncarriedCut returns why a flag must be left out because its write cannot name a repeated cut, or "".
func (m *filesMerger) uncarriedCut(e *Environment, merged *evaluator.Flag) string {
	cuts := m.repeatedCuts(e, merged)
	// A client with its own record makes the write itself, from the merged definition alone.
	if len(cuts) == 0 || m.Bases == nil {
		return ""
	}
	return fmt.Sprintf("that value is stored already, and schedule %[1]s would keep serving more users; "+
		"to end that, run hoist flag schedule delete %[1]s%[2]s", cuts[0].Schedule.PublicID(), changeOption(e))
}

// addRepeatedCuts sets [drift.Item.RepeatedCuts] for the flags that are not withheld.
func (m *filesMerger) addRepeatedCuts(e *Environment, merged Content) {
	for _, f := range merged.Flags {
		cuts := m.repeatedCuts(e, f)
		if len(cuts) == 0 {
			continue
		}
		node := nodeName(model.ObjectFlag, f.Key)
		if m.isWithheld[node] {
			continue
		}
		at := slices.IndexFunc(m.items, func(it drift.Item) bool { return it.Node == node })
		if at < 0 {
			at, m.items = len(m.items), append(m.items, drift.Item{Node: node})
		}
		for _, x := range cuts {
			path := ifElse(x.Controls == model.TargetEnabled, merge.PathEnabled, servePath(x.Controls))
			m.items[at].RepeatedCuts = append(m.items[at].RepeatedCuts, path)
		}
	}
}

// WithRepeatedCuts returns the commands of [Diff] with a PutFlag that carries out the repeated cuts of each item of [State.MergeFiles].
func (s *State) WithRepeatedCuts(e *Environment, commands []Command, items []drift.Item) []Command {
	for _, it := range items {
		if len(it.RepeatedCuts) == 0 {
			continue
		}
		_, key := it.Object()
		stored := *e.storedFlag(key)
		put := PutFlag{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, Flag: &stored}
		at := slices.IndexFunc(commands, func(c Command) bool { return writesFlag(c, key) })
		if at < 0 {
			at, commands = len(commands), append(commands, put)
		}
		switch c := commands[at].(type) {
		case PutFlag:
			put = c
		case SetEnabled:
			stored.Enabled = c.Enabled
		}
		commands[at] = s.WithCuts(put, it.RepeatedCuts)
	}
	return commands
}

// writesFlag reports whether a command of [Diff] writes the definition of a flag.
func writesFlag(c Command, key string) bool {
	switch c.(type) {
	case PutFlag, SetEnabled:
		return c.target().Key == key
	}
	return false
}
