package chaos

import (
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// newest returns the current version of a flag.
func (e *modelEnv) newest(key string) flagAt {
	versions := e.flags[key]
	if len(versions) == 0 {
		return flagAt{}
	}
	return versions[len(versions)-1]
}

// at returns the version of a flag that was current after an index.
func (e *modelEnv) at(key string, index uint64) flagAt {
	versions := e.flags[key]
	after, _ := slices.BinarySearchFunc(versions, index+1, func(f flagAt, index uint64) int {
		if f.from < index {
			return -1
		}
		return 1
	})
	if after == 0 {
		return flagAt{}
	}
	return versions[after-1]
}

// transaction holds the uncommitted changes of one command.
type transaction struct {
	env   *modelEnv
	index uint64
	flags map[string]flagAt // the new versions of the touched flags
}

// flag returns a flag including the uncommitted changes.
func (t *transaction) flag(key string) flagAt {
	if f, ok := t.flags[key]; ok {
		return f
	}
	return t.env.newest(key)
}

// expect checks the expected revision against the flag, also for a batch of one command, and otherwise against the environment.
func (t *transaction) expect(c fsm.Command, expected uint64) (code string, current uint64) {
	if b, ok := c.(fsm.Batch); ok && len(b.Commands) == 1 {
		c = b.Commands[0]
	}
	current = t.env.revision
	if _, key, _ := modelled(c); key != "" {
		current = t.env.newest(key).revision
	}
	switch {
	case current == expected:
		return "", 0
	// The client expected the flag not to exist.
	case expected == 0:
		return string(model.KindExists), current
	}
	return string(model.KindConflict), current
}

// do applies one command or a whole batch. If it returns an error kind, the caller discards the transaction.
func (t *transaction) do(c fsm.Command) (code string) {
	if b, ok := c.(fsm.Batch); ok {
		for _, inner := range b.Commands {
			if code := t.do(inner); code != "" {
				return code
			}
		}
		return ""
	}
	_, key, _ := modelled(c)
	f := t.flag(key)
	if put, ok := c.(fsm.PutFlag); ok {
		f.exists, f.enabled, f.value = true, put.Flag.Enabled, valueOf(put.Flag)
		t.flags[key] = f
		return ""
	}
	if !f.exists {
		return string(model.KindNotFound)
	}
	switch c := c.(type) {
	case fsm.DeleteFlag:
		f = flagAt{}
	case fsm.SetEnabled:
		f.enabled = c.Enabled
	case fsm.Kill:
		f.killed = true
	case fsm.Unkill:
		f.killed = false
	}
	t.flags[key] = f
	return ""
}

// commit stores the changes and returns the number of audit events: one per changed definition and one per kill or unkill.
func (t *transaction) commit() (rows int) {
	for _, key := range slices.Sorted(maps.Keys(t.flags)) {
		old, f := t.env.newest(key), t.flags[key]
		declared := old.exists != f.exists || old.value != f.value || old.enabled != f.enabled
		switched := old.killed != f.killed
		if !declared && !switched {
			continue
		}
		f.from = t.index
		if declared {
			rows++
			if f.exists {
				f.revision = t.index
			}
		}
		if switched && f.exists {
			rows++
		}
		t.env.flags[key] = append(t.env.flags[key], f)
		t.env.revision = t.index
	}
	return rows
}
