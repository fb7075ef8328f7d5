package fsm

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Flags and segments are the nodes of one graph per environment; what a definition names are its edges. The evaluator
// binds references late, so this file is what keeps every one of them good.

// referrerSet holds the names of the nodes that refer to one node.
type referrerSet = evaluator.Index[struct{}]

func nodeName(kind ObjectKind, key string) string { return string(kind) + "/" + key }

// Referrers lists what names the flag or segment, as "flag/checkout" or "segment/beta", sorted.
func (d *declarations) Referrers(kind ObjectKind, key string) []string {
	set, ok := d.referrers.Get(nodeName(kind, key))
	if !ok {
		return nil
	}
	names := make([]string, 0, set.Len())
	set.All(func(name string, _ struct{}, _ uint64) bool {
		names = append(names, name)
		return true
	})
	slices.Sort(names)
	return names
}

// edges lists the names of the nodes an item refers to.
func (it *item) edges() []string {
	links := it.links()
	out := make([]string, 0, len(links))
	for _, l := range links {
		out = append(out, l.to)
	}
	return out
}

// links are the edges with how often each is made.
func (it *item) links() []edge {
	if it == nil || it.refs == nil {
		return nil
	}
	out := make([]edge, 0, len(it.refs.Flags)+len(it.refs.Segments))
	for _, f := range it.refs.Flags {
		out = append(out, edge{nodeName(ObjectFlag, f.Flag), f.Times})
	}
	for _, s := range it.refs.Segments {
		out = append(out, edge{nodeName(ObjectSegment, s.Segment), s.Times})
	}
	return out
}

func (d *declarations) node(name string) (*item, bool) {
	kind, key, _ := strings.Cut(name, "/")
	return d.item(ObjectKind(kind), key)
}

// references judges what flags and segments name, once a command has done all it does.
type references struct{ *draft }

func (d *draft) references() references { return references{d} }

// judge looks at everything the command changed, when all of it is in place. So the order of the commands in a batch does not
// matter: a flag may come before the segment that it names.
func (d references) judge() error {
	for _, t := range d.moved {
		if err := d.recorder().overtaken(t); err != nil {
			return err
		}
		if t.now == nil {
			if err := d.refuseReferred(t, "deleted"); err != nil {
				return err
			}
			if err := d.rollouts().guardDeletion(t); err != nil {
				return err
			}
			continue
		}
		if err := d.judgeEdges(t); err != nil {
			return err
		}
		if err := d.rollouts().guard(t); err != nil {
			return err
		}
		if err := d.schedules().guard(t); err != nil {
			return err
		}
		if err := d.policies().judge(t); err != nil {
			return err
		}
		if t.before != nil && t.before != t.now && t.kind == ObjectFlag {
			if err := d.judgeNarrowed(t); err != nil {
				return err
			}
		}
	}
	return d.judgeCase()
}

// judgeCase refuses a new segment whose key differs from another's only in case, from state version 2 on. Flags need no search: in their
// index both have one place.
func (d references) judgeCase() error {
	fresh := map[string]string{}
	for _, t := range d.moved {
		if t.kind == ObjectSegment && t.before == nil && t.now != nil {
			fresh[strings.ToLower(t.key)] = t.key
		}
	}
	if len(fresh) == 0 || d.state.version < 2 {
		return nil
	}
	others := map[string]string{}
	d.env.segments.All(func(key string, _ *item, _ uint64) bool {
		if made, ok := fresh[strings.ToLower(key)]; ok && made != key {
			others[made] = max(key, others[made]) // the index has no order, and every server gives the same answer
		}
		return true
	})
	for _, made := range slices.Sorted(maps.Keys(others)) {
		return alike(Scope{Tenant: d.env.tenant, Environment: d.env.key}.Target(ObjectSegment, made), made, others[made])
	}
	return nil
}

// refuseReferred refuses to take away what others still name.
func (d references) refuseReferred(t *touch, done string) error {
	names := slices.DeleteFunc(d.env.Referrers(t.kind, t.key), d.archived)
	if len(names) == 0 {
		return nil
	}
	shown := strings.Join(names[:min(5, len(names))], ", ")
	if more := len(names) - 5; more > 0 {
		shown += fmt.Sprintf(" and %d more", more)
	}
	e := &Error{Kind: KindConflict, Target: d.name(t), Detail: fmt.Sprintf("it cannot be %s: %s refer to it; change them first", done, shown)}
	if t.before != nil {
		e.Revision = t.before.Revision
	}
	return e
}

// archived tells whether a node is a flag that is kept but not served. What such a flag names may be deleted: its references are
// judged when the flag comes back.
func (d references) archived(node string) bool {
	it, ok := d.env.node(node)
	return ok && strings.HasPrefix(node, string(ObjectFlag)+"/") && archivedRecord(it.Record)
}

// judgeEdges asks whether everything a definition names exists, without a cycle and not too deep. References that are
// as before were judged before, unless their target changed: that is judged where the target is.
func (d references) judgeEdges(t *touch) error {
	old, now := t.before, t.now
	if now.refs == nil || t.kind == ObjectFlag && archivedRecord(now.Record) {
		return nil
	}
	if old != nil && old.refs != nil && sameReferences(old.refs, now.refs) && !(t.kind == ObjectFlag && archivedRecord(old.Record)) {
		return nil
	}
	var problems evaluator.Problems
	for _, ref := range now.refs.Flags {
		if code, message := d.dangling(ref); code != "" {
			problems = append(problems, problem(t.pointer(ObjectFlag, ref.Flag), code, message)...)
		}
	}
	for _, ref := range now.refs.Segments {
		key := ref.Segment
		if _, ok := d.env.item(ObjectSegment, key); !ok {
			problems = append(problems, problem(t.pointer(ObjectSegment, key), "reference.segment.missing",
				fmt.Sprintf("segment %q does not exist; create it first", key))...)
		}
	}
	if len(problems) > 0 {
		return &Error{Kind: KindInvalid, Target: d.name(t), Problems: problems, Detail: "it names what does not exist; correct the named fields"}
	}
	return d.judgePaths(t)
}

func sameReferences(a, b *evaluator.References) bool {
	return slices.Equal(a.Segments, b.Segments) && slices.EqualFunc(a.Flags, b.Flags, func(x, y evaluator.FlagReference) bool {
		return x.Flag == y.Flag && x.Times == y.Times && slices.Equal(x.Variants, y.Variants)
	})
}

// dangling says what is wrong with a reference to a flag; an empty code means nothing.
func (d references) dangling(ref evaluator.FlagReference) (code, message string) {
	it, ok := d.env.item(ObjectFlag, ref.Flag)
	if !ok {
		return "reference.flag.missing", fmt.Sprintf("flag %q does not exist; create it first", ref.Flag)
	}
	target := d.flag(it)
	if target.Archived {
		return "reference.flag.archived", fmt.Sprintf("flag %q is archived; bring it back or name another", ref.Flag)
	}
	for _, v := range ref.Variants {
		if !hasVariant(target, v) {
			return "reference.variant.missing", fmt.Sprintf("flag %q has no variant %q", ref.Flag, v)
		}
	}
	return "", ""
}

func hasVariant(f *evaluator.Flag, key string) bool {
	return slices.ContainsFunc(f.Variants, func(v evaluator.Variant) bool { return v.Key == key })
}

// flag is the declared flag of an item, decoded once per command if the command touched it.
func (d references) flag(it *item) *evaluator.Flag {
	if t, ok := d.byNode[nodeName(ObjectFlag, it.Key)]; ok {
		return t.declared()
	}
	return it.Flag()
}

// judgeNarrowed refuses to archive a flag that others name, or to take away a variant that they ask for.
func (d references) judgeNarrowed(t *touch) error {
	if _, named := d.env.referrers.Get(nodeName(t.kind, t.key)); !named {
		return nil
	}
	was, is := t.before.Flag(), t.declared()
	if is.Archived && !was.Archived {
		return d.refuseReferred(t, "archived")
	}
	lost := slices.ContainsFunc(was.Variants, func(v evaluator.Variant) bool { return !hasVariant(is, v.Key) })
	if !lost {
		return nil
	}
	for _, name := range slices.DeleteFunc(d.env.Referrers(t.kind, t.key), d.archived) {
		referrer, _ := d.env.node(name)
		for _, ref := range referrer.refs.Flags {
			if ref.Flag != t.key {
				continue
			}
			if _, message := d.dangling(ref); message != "" {
				return &Error{Kind: KindConflict, Target: d.name(t), Revision: t.before.Revision,
					Detail: fmt.Sprintf("%s still asks for a variant that is taken away: %s; change that first", name, message)}
			}
		}
	}
	return nil
}

// pointer finds the place in a definition that names the target, as a JSON pointer: /rules/0/if/1/values/0 is a segment in
// the second clause of the first rule.
func (t *touch) pointer(kind ObjectKind, key string) string {
	if t.kind == ObjectSegment {
		for i, r := range t.defined().Rules {
			if at := clausePointer(r.If, kind, key); at != "" {
				return fmt.Sprintf("/rules/%d/if%s", i, at)
			}
		}
		return ""
	}
	f := t.declared()
	for i, p := range f.Prerequisites {
		if kind == ObjectFlag && p.Flag == key {
			return fmt.Sprintf("/prerequisites/%d/flag", i)
		}
	}
	for i, r := range f.Rules {
		if at := clausePointer(r.If, kind, key); at != "" {
			return fmt.Sprintf("/rules/%d/if%s", i, at)
		}
	}
	return ""
}

func clausePointer(clauses []evaluator.Clause, kind ObjectKind, key string) string {
	for i, c := range clauses {
		if kind == ObjectFlag && c.Operator == "prerequisite" && c.Attribute == key {
			return fmt.Sprintf("/%d/attribute", i)
		}
		if at := clausePointer(c.Clauses, kind, key); at != "" {
			return fmt.Sprintf("/%d/clauses%s", i, at)
		}
		if kind == ObjectSegment && c.Operator == "segment" {
			for j, v := range c.Values {
				if v.Kind() == evaluator.KindString && v.AsString() == key {
					return fmt.Sprintf("/%d/values/%d", i, j)
				}
			}
		}
	}
	return ""
}
