package requests

import (
	"maps"
	"slices"
	"strings"
)

// edit is a command of the CLI, together with what its author means by it.
type edit struct {
	command []string
	flag    string // empty for an edit of the segment
	subject string // the value that it writes; a request writes each value once
	apply   func(m model, at slot)
}

func editFlag(key, subject string, apply func(*flag), command ...string) edit {
	return edit{command: command, flag: key, subject: key + " " + subject, apply: func(m model, _ slot) { apply(m.flags[key]) }}
}

func enable(key string) edit {
	return editFlag(key, "switch", func(f *flag) { f.enabled = true }, "flag", "enable", key)
}

// disable also ends a schedule that currently enables the flag.
func disable(key string) edit {
	return edit{command: []string{"flag", "disable", key}, flag: key, subject: key + " switch", apply: func(m model, at slot) {
		f := m.flags[key]
		if f.enabled = false; f.schedule.enables && f.schedule.activeAt(at) {
			f.schedule = schedule{}
		}
	}}
}

func setDefault(key string, r result) edit {
	option := "--default=" + r.String()
	if r == split {
		option = "--split=on=25%,off=75%"
	}
	return editFlag(key, "default", func(f *flag) { f.defaultResult = r }, "flag", "set", key, option)
}

func addTarget(key, user string, r result) edit {
	return editFlag(key, user, func(f *flag) { f.targets[user] = r }, "flag", "target", key, r.String(), user)
}

func removeTarget(key, user string, r result) edit {
	return editFlag(key, user, func(f *flag) {
		if f.targets[user] == r {
			delete(f.targets, user)
		}
	}, "flag", "target", key, r.String(), user, "--remove")
}

// addRule lets the CLI derive the ID from the condition, so that concurrent requests can add rules with the same ID.
func addRule(key string, r rule) edit {
	return editFlag(key, "rule for "+r.value, func(f *flag) { f.rules = append(f.rules, r) },
		"flag", "rule", "add", key, "--if", r.attribute+" in "+r.value, "--then", r.then.String())
}

func removeRule(key, id string) edit {
	return editFlag(key, "rule "+id, func(f *flag) { f.rules = slices.DeleteFunc(f.rules, func(r rule) bool { return r.id == id }) },
		"flag", "rule", "remove", key, id, "--yes")
}

func unkill(key string) edit {
	return editFlag(key, "kill", func(f *flag) { f.killed = false }, "flag", "unkill", key)
}

func addMember(segment, user string) edit {
	return edit{command: []string{"segment", "add", segment, user}, subject: user, apply: func(m model, _ slot) { m.members[user] = true }}
}

func removeMember(segment, user string) edit {
	return edit{command: []string{"segment", "remove", segment, user}, subject: user,
		apply: func(m model, _ slot) { delete(m.members, user) }}
}

func pick[T any](e *episode, options ...T) T { return options[e.random.IntN(len(options))] }

// pickFlag prefers one flag, so that most requests interact.
func (e *episode) pickFlag() string {
	return pick(e, e.flags[0], e.flags[0], e.flags[0], e.flags[0], e.flags[0], e.flags[1])
}

func (e *episode) generateModel() model {
	m := model{flags: map[string]*flag{}, members: map[string]bool{"globex": true, "wonka": true}}
	for _, key := range e.flags {
		f := &flag{definition: definition{
			enabled:       e.disjoint || e.isPlan || e.random.IntN(2) == 0,
			targets:       maps.Clone(pick(e, map[string]result{}, map[string]result{"wayne": on}, map[string]result{"stark": off})),
			defaultResult: pick(e, off, off, off, on),
			rules:         []rule{{"germany", "country", "DE", off}, {"staff", "plan", "staff", on}, {id: "trial", then: on}},
		}}
		m.flags[key] = f
	}
	return m
}

// generateUserEdit returns an edit that concerns only one user. seen is the content that its author sees.
func (e *episode) generateUserEdit(seen model, user string) edit {
	key := e.pickFlag()
	targeted, isTarget := seen.flags[key].targets[user]
	switch choice := e.random.IntN(3); {
	case choice == 0 && seen.members[user]:
		return removeMember(e.segment, user)
	case choice == 0:
		return addMember(e.segment, user)
	case choice == 1 && isTarget:
		return removeTarget(key, user, targeted)
	}
	return addTarget(key, user, pick(e, on, on, off))
}

// generateEdit returns any edit of a flag or of the segment.
func (e *episode) generateEdit(seen model) edit {
	key := e.pickFlag()
	f := seen.flags[key]
	removable := slices.DeleteFunc(slices.Clone(f.rules), func(r rule) bool { return r.id == "" })
	switch choice := e.random.IntN(12); {
	case choice < 3 && f.killed:
		return unkill(key)
	case choice < 2 && !f.enabled, choice == 0:
		return enable(key)
	case choice < 3:
		return disable(key)
	case choice < 6:
		return setDefault(key, pick(e, on, on, split, off))
	case choice == 6:
		attribute, value, _ := strings.Cut(pick(e, "country=FR", "plan=pro", "country=US"), "=")
		return addRule(key, rule{attribute: attribute, value: value, then: pick(e, on, off)})
	case choice == 7 && len(removable) > 0:
		return removeRule(key, pick(e, removable...).id)
	}
	return e.generateUserEdit(seen, pick(e, users...).key())
}

func (e *episode) generateSchedule(key string) edit {
	s := schedule{enables: !e.model.flags[key].enabled, start: pick[slot](e, 1, 2)}
	s.end = pick(e, s.start+1, lastSlot+1)
	command := []string{"flag", "schedule", "create", key, "--value=on", "--at", e.formatSlot(s.start)}
	if s.enables {
		command[4] = "--enable"
	}
	if s.end <= lastSlot {
		command = append(command, "--until", e.formatSlot(s.end))
	}
	return editFlag(key, "schedule", func(f *flag) { f.schedule = s }, command...)
}
