package cloudbees

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/internal/manifest"
)

// rejectCycles rejects flags that depend on themselves and groups that contain themselves.
func (im *importer) rejectCycles() {
	flags := referenceGraph{edges: map[string][]referenceEdge{}}
	for _, x := range im.experiments {
		if x.archived || x.hasErrors || x.flag == "" {
			continue
		}
		x.visitConditions(func(c *condition) {
			if c.dependency != nil {
				flags.edges[x.flag] = append(flags.edges[x.flag], referenceEdge{to: c.dependency.flag, at: c.dependency.at})
			}
		})
	}
	flags.reportCycles(func(path []string, at position) {
		first := im.flags[path[0]]
		im.report(first.file, at, manifest.SeverityError, "dependency-cycle", "the flag depends on itself: "+strings.Join(path, " -> "))
		for _, name := range path {
			im.flags[name].hasErrors = true
			im.failed[im.flags[name].file] = true
		}
	})
	groups, byName := referenceGraph{edges: map[string][]referenceEdge{}}, map[string]*targetGroup{}
	for _, g := range im.sourceTree.groups {
		if g.hasErrors {
			continue
		}
		byName[g.name] = g
		g.visitConditions(func(c *condition) {
			if c.group != nil {
				for _, name := range c.group.names {
					groups.edges[g.name] = append(groups.edges[g.name], referenceEdge{to: name, at: c.group.at})
				}
			}
		})
	}
	groups.reportCycles(func(path []string, at position) {
		im.report(byName[path[0]].file, at, manifest.SeverityError, "group-cycle", "the group contains itself: "+strings.Join(path, " -> "))
		for _, name := range path {
			byName[name].hasErrors = true
			im.failed[byName[name].file] = true
		}
	})
}

type referenceEdge struct {
	to string
	at position
}

// referenceGraph holds the references between objects, by name.
type referenceGraph struct{ edges map[string][]referenceEdge }

// reportCycles reports each cycle once. It visits names in sorted order, so the findings are deterministic. at is the position of the
// reference from the cycle's first member to the next.
func (g referenceGraph) reportCycles(report func(path []string, at position)) {
	const open, done = 1, 2
	state := map[string]int{}
	var path []string
	var visit func(name string)
	visit = func(name string) {
		state[name] = open
		path = append(path, name)
		for _, e := range g.edges[name] {
			switch _, exists := g.edges[e.to]; {
			case !exists || state[e.to] == done:
			case state[e.to] == open:
				cycle := append(slices.Clone(path[slices.Index(path, e.to):]), e.to)
				at := e.at
				if len(cycle) > 2 {
					at = g.firstReference(cycle)
				}
				report(cycle, at)
			default:
				visit(e.to)
			}
		}
		path = path[:len(path)-1]
		state[name] = done
	}
	names := make([]string, 0, len(g.edges))
	for name := range g.edges {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		if state[name] == 0 {
			visit(name)
		}
	}
}

// firstReference returns the position of the reference from a cycle's first member to the second.
func (g referenceGraph) firstReference(cycle []string) position {
	for _, e := range g.edges[cycle[0]] {
		if e.to == cycle[1] {
			return position{line: e.at.line, column: e.at.column}
		}
	}
	return position{}
}

// skipDependents skips every file that refers to a skipped file, directly or indirectly. Without the reference it would target different
// users.
func (im *importer) skipDependents() {
	im.unidentified.buildFlag, im.unidentified.group = im.findUnidentifiedFile(experimentsFolder), im.findUnidentifiedFile(groupsFolder)
	// Skipping a file can invalidate others, so iterate to a fixed point.
	for again := true; again; {
		again = false
		broken := map[string]bool{}
		for _, g := range im.sourceTree.groups {
			broken[g.name] = broken[g.name] || g.hasErrors
		}
		for _, g := range im.sourceTree.groups {
			g.visitConditions(func(c *condition) {
				if !g.hasErrors && im.refersToInvalid(g.file, c, broken) {
					g.hasErrors, again = true, true
				}
			})
		}
		for _, x := range im.experiments {
			x.visitConditions(func(c *condition) {
				if !x.hasErrors && im.refersToInvalid(x.file, c, broken) {
					x.hasErrors, again = true, true
				}
			})
		}
	}
}

// findUnidentifiedFile finds a file that is too broken to tell which flag or group it defines. Any unresolved reference may point to it.
func (im *importer) findUnidentifiedFile(folder string) string {
	named := map[string]bool{}
	for _, x := range im.experiments {
		named[x.file] = x.flag != ""
	}
	for _, g := range im.sourceTree.groups {
		named[g.file] = g.name != ""
	}
	for _, file := range sortedNames(im.failed) {
		if im.failed[file] && !named[file] && strings.HasPrefix(file, folder+"/") {
			return file
		}
	}
	return ""
}

// refersToInvalid reports whether a condition refers to a file with errors, and adds a finding if so.
func (im *importer) refersToInvalid(from string, c *condition, broken map[string]bool) bool {
	if c.dependency != nil {
		to, file := im.flags[c.dependency.flag], im.unidentified.buildFlag
		if to != nil {
			file = to.file
		}
		if to != nil && to.hasErrors || to == nil && file != "" {
			im.report(from, c.dependency.at, manifest.SeverityError, "reference-invalid",
				fmt.Sprintf("flag %q, on which this depends, has errors in %s (correct that file)", c.dependency.flag, file))
			return true
		}
	}
	return c.group != nil && im.refersToInvalidGroup(from, c.group, broken)
}

// refersToInvalidGroup does the same for a group test.
func (im *importer) refersToInvalidGroup(file string, m *membership, broken map[string]bool) bool {
	for _, name := range m.names {
		if _, present := im.groups[name]; broken[name] || !present && im.unidentified.group != "" {
			im.report(file, m.at, manifest.SeverityError, "reference-invalid",
				fmt.Sprintf("target group %q has errors in its file (correct that file)", name))
			return true
		}
	}
	return false
}
