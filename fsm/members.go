package fsm

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
)

// EditMembers puts keys on the include list of a segment, and takes others off. It carries these keys only, however long the list is, and
// two of them never conflict.
type EditMembers struct {
	Scope
	Key    string   `json:"key"`
	Add    []string `json:"add,omitempty"`
	Remove []string `json:"remove,omitempty"`
}

const verbEditMembers = "segment.members"

var editMembersRow = row{number: 59, edits: true, decode: decode[EditMembers], rights: rights{verbEditMembers: {Role: RoleEditor, Reach: ReachEnvironment}}}

// Verb names the change for audit rows and rights.
func (EditMembers) Verb() string { return verbEditMembers }

func (EditMembers) row() *row            { return &editMembersRow }
func (c EditMembers) target() Target     { return c.Target(ObjectSegment, c.Key) }
func (c EditMembers) in(s Scope) Command { c.Scope = s; return c }
func (EditMembers) since() int           { return 3 }

func (c EditMembers) check() evaluator.Problems {
	problems := checkKey("/key", c.Key)
	if len(c.Add)+len(c.Remove) == 0 {
		problems = append(problems, problem("/add", "command.required", "name at least one key to add or remove")...)
	}
	added := make(map[string]bool, len(c.Add))
	for _, key := range c.Add {
		added[key] = true
	}
	for i, key := range c.Remove {
		if added[key] {
			problems = append(problems, problem(fmt.Sprintf("/remove/%d", i), "members.both", fmt.Sprintf("%.80q is to be added too; name it once", key))...)
		}
	}
	return problems
}

// apply judges the result as if it had been written whole.
func (c EditMembers) apply(d *draft) error {
	t := d.at(ObjectSegment, c.Key)
	if t.now == nil {
		return missingItem(c)
	}
	if served, _, ok := d.env.snapshot.Segment(c.Key); ok && t.now == t.before {
		if edit := served.Plan(c.Add, c.Remove); served.Takes(edit) {
			t.editMembers(c, served, edit)
			return nil
		}
	}
	return d.putSegment(c, c.On(t.defined()))
}

// editMembers is the shortcut for a long list: it comes to the same record without decoding or compiling it.
func (t *touch) editMembers(c Command, served *evaluator.CompiledSegment, edit evaluator.MemberEdit) {
	if len(edit.Append)+len(edit.Remove) == 0 {
		return
	}
	t.define(c, served.Rewrite(t.now.Record, edit), served.References())
	t.ready = worked{form: form{digest: digestOf(t.now.Record)}, members: &edit}
}

// On is the segment after the edit. New keys go to the end of the list; s does not change.
func (c EditMembers) On(s *evaluator.Segment) *evaluator.Segment {
	gone, missing := make(map[string]bool, len(c.Remove)), make(map[string]bool, len(c.Add))
	for _, key := range c.Remove {
		gone[key] = true
	}
	for _, key := range c.Add {
		missing[key] = true
	}
	next := *s
	next.Include = make([]string, 0, len(s.Include)+len(c.Add))
	for _, key := range s.Include {
		if !gone[key] {
			next.Include = append(next.Include, key)
			delete(missing, key)
		}
	}
	for _, key := range c.Add {
		if missing[key] {
			next.Include = append(next.Include, key)
			delete(missing, key)
		}
	}
	return &next
}
