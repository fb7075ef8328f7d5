package requests

import (
	"encoding/json"
	"maps"
	"slices"
)

// result is what a flag serves to a user. The values are ordered by exposure.
type result int

const (
	off   result = iota
	split        // 25 % on; the model does not bucket users
	on
)

func (r result) String() string { return [...]string{"off", "split", "on"}[r] }

// slot is a time at which requests and schedules can be due. Slot 0 is the period in which the editors work.
type slot int

const lastSlot slot = 3

// user is an evaluation context.
type user map[string]string

func (u user) key() string { return u["targetingKey"] }

var users = []user{
	{"targetingKey": "acme", "plan": "pro", "country": "DE"},
	{"targetingKey": "globex", "plan": "free", "country": "US"},
	{"targetingKey": "initech", "plan": "free", "country": "FR"},
	{"targetingKey": "umbrella", "plan": "staff", "country": "US"},
	{"targetingKey": "hooli", "plan": "free", "country": "US"},
	{"targetingKey": "stark", "plan": "pro", "country": "FR"},
	{"targetingKey": "wayne", "plan": "free", "country": "CH"},
	{"targetingKey": "wonka", "plan": "free", "country": "DE"},
}

// rule matches one value of an attribute, or the members of the episode's segment if attribute is empty.
type rule struct {
	id, attribute, value string
	then                 result
}

// definition is the part of a flag that files and promotions write.
type definition struct {
	enabled       bool
	targets       map[string]result
	rules         []rule
	defaultResult result
}

func (d definition) clone() definition {
	d.targets, d.rules = maps.Clone(d.targets), slices.Clone(d.rules)
	return d
}

// schedule enables a flag or sets its default to on. The zero value is never active.
type schedule struct {
	enables    bool
	start, end slot // end is exclusive
}

func (s schedule) activeAt(at slot) bool { return s.start <= at && at < s.end }

type flag struct {
	definition
	schedule schedule
	killed   bool
}

// model is the expected content of the environment: the flags of one episode, and the members of its segment.
type model struct {
	flags   map[string]*flag
	members map[string]bool
	fields  map[string]int // of the config; nil if the episode has none
}

func (m model) clone() model {
	copied := model{flags: map[string]*flag{}, members: maps.Clone(m.members), fields: maps.Clone(m.fields)}
	for key, f := range m.flags {
		copied.flags[key] = &flag{definition: f.clone(), schedule: f.schedule, killed: f.killed}
	}
	return copied
}

// probe is one evaluation: a flag, and an index into users.
type probe struct {
	flag string
	user int
}

func (p probe) String() string { return users[p.user].key() + " of flag " + p.flag }

func (m model) probes() (all []probe) {
	for _, key := range slices.Sorted(maps.Keys(m.flags)) {
		for i := range users {
			all = append(all, probe{key, i})
		}
	}
	return all
}

func (m model) evaluate(p probe, at slot) result {
	if m.flags[p.flag].killed {
		return off
	}
	return m.evaluateWithoutKills(p, at)
}

func (m model) evaluateWithoutKills(p probe, at slot) result {
	f, u := m.flags[p.flag], users[p.user]
	scheduled := f.schedule.activeAt(at)
	if !f.enabled && !(scheduled && f.schedule.enables) {
		return off
	}
	if targeted, ok := f.targets[u.key()]; ok {
		return targeted
	}
	for _, r := range f.rules {
		if r.attribute == "" && m.members[u.key()] || r.attribute != "" && u[r.attribute] == r.value {
			return r.then
		}
	}
	if scheduled && !f.schedule.enables {
		return on
	}
	return f.defaultResult
}

type object = map[string]any

// encodeFile returns a flag file with the definitions and the segment of the model.
func (m model) encodeFile(segment string) string {
	var flags []object
	for _, key := range slices.Sorted(maps.Keys(m.flags)) {
		flags = append(flags, m.flags[key].encode(key, segment))
	}
	file, _ := json.Marshal(object{"flags": flags, "segments": []object{{"key": segment, "include": slices.Sorted(maps.Keys(m.members))}}})
	return string(file)
}

func (d definition) encode(key, segment string) object {
	rules := []object{}
	add := func(id string, clause object, then result) {
		rules = append(rules, object{"id": id, "if": []object{clause}, "then": then.String()})
	}
	for _, variant := range []result{on, off} {
		keys := slices.DeleteFunc(slices.Sorted(maps.Keys(d.targets)), func(key string) bool { return d.targets[key] != variant })
		if len(keys) > 0 {
			add("targets-"+variant.String(), object{"attribute": "targetingKey", "operator": "in", "values": keys}, variant)
		}
	}
	for _, r := range d.rules {
		if r.attribute == "" {
			add(r.id, object{"operator": "segment", "values": []string{segment}}, r.then)
		} else {
			add(r.id, object{"attribute": r.attribute, "operator": "in", "values": []string{r.value}}, r.then)
		}
	}
	encoded := object{"key": key, "type": "boolean", "enabled": d.enabled, "rules": rules, "default": d.defaultResult.String()}
	if d.defaultResult == split {
		encoded["default"] = json.RawMessage(`{"split": {"on": "25%", "off": "75%"}}`)
	}
	return encoded
}
