package manifest

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// checkCycles rejects flags and segments that refer to themselves, directly or indirectly.
func (p *parser) checkCycles() {
	to := map[string][]string{}
	for _, f := range p.content.Flags {
		if names := referencedNames(f.References()); len(names) > 0 {
			to["flag "+f.Key] = names
		}
	}
	for _, s := range p.content.Segments {
		to["segment "+s.Key] = referencedNames(s.References())
	}
	// Depth-first search: reaching a name that is already on the path closes a cycle.
	done, rejected := map[string]bool{}, map[string]bool{}
	var path []string
	var visit func(name string)
	visit = func(name string) {
		if at := slices.Index(path, name); at >= 0 {
			p.reportCycle(path[at:])
			for _, member := range path[at:] {
				rejected[member] = true
			}
			return
		}
		if done[name] || len(to[name]) == 0 {
			return
		}
		path = append(path, name)
		for _, next := range to[name] {
			visit(next)
		}
		path, done[name] = path[:len(path)-1], true
	}
	for _, o := range p.objects {
		visit(o.name())
	}
	p.content.Flags = slices.DeleteFunc(p.content.Flags, func(f *evaluator.Flag) bool { return rejected["flag "+f.Key] })
	p.content.Segments = slices.DeleteFunc(p.content.Segments, func(s *evaluator.Segment) bool { return rejected["segment "+s.Key] })
}

func referencedNames(refs evaluator.References) []string {
	var names []string
	for _, r := range refs.Flags {
		names = append(names, "flag "+r.Flag)
	}
	for _, r := range refs.Segments {
		names = append(names, "segment "+r.Segment)
	}
	return names
}

// reportCycle reports every member of a cycle, because all of them are excluded.
func (p *parser) reportCycle(members []string) {
	for i, name := range members {
		o := p.objects[slices.IndexFunc(p.objects, func(o parsedObject) bool { return o.name() == name })]
		cycle := slices.Concat(members[i:], members[:i], []string{name})
		p.file = o.file
		p.addError(o.position, name, "", "reference.cycle", "the references form a cycle: %s", strings.Join(cycle, " -> "))
	}
}

// FindingAt returns a finding that has only the file, line and column that define an object, or its field at a JSON pointer. It is empty
// if the sources do not define the object. It parses the sources again, because it is only needed after a later check has rejected an
// object.
func FindingAt(kind model.ObjectKind, key, field string, sources ...Source) Finding {
	for _, o := range readSources(sources, true).objects {
		if o.kind == kind && o.key == key {
			at := fieldPosition(o.node, o.sources.Resolve(field))
			return Finding{File: o.file, Line: at.line, Column: at.column}
		}
	}
	return Finding{}
}
