package importer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// A server's limits on the length of a reference chain of flags and of segments.
const maxFlagChain, maxSegmentChain = 9, 4

// dependencyNode is a definition in the reference graph.
type dependencyNode struct {
	*Item
	dependencies      []string // such as "flag checkout"
	entered, resolved bool     // depth-first search state: entered but not resolved means a cycle
	flags, segments   int      // lengths of the longest chains that start here
}

// dependencyGraph holds the nodes by the names in node.dependencies.
type dependencyGraph map[string]*dependencyNode

// finish excludes the items that a server would reject, and their dependents.
func (b *Builder) finish() *Result {
	slices.SortStableFunc(b.flags, func(x, y *Flag) int { return cmp.Compare(x.Key, y.Key) })
	slices.SortStableFunc(b.segments, func(x, y *Segment) int { return cmp.Compare(x.Key, y.Key) })
	g, r := dependencyGraph{}, &Result{}
	for _, f := range b.flags {
		f.inferType()
		f.fitToLimits()
		g.add(f.Item, f.Def.Check, f.Def.References)
		r.Items = append(r.Items, f.Item)
	}
	for _, s := range b.segments {
		s.fitToLimits()
		g.add(s.Item, s.Def.Check, s.Def.References)
		r.Items = append(r.Items, s.Item)
	}
	b.rejectKeyCollisions(r.Items)
	for _, name := range Sorted(g) {
		g.resolve(g[name])
	}
	for _, f := range b.flags {
		if f.Status != LeftOut {
			b.insertDisabledRules(f, g)
			r.Content.Flags = append(r.Content.Flags, &f.Def)
		}
	}
	for _, s := range b.segments {
		if s.Status != LeftOut {
			r.Content.Segments = append(r.Content.Segments, &s.Def)
		}
	}
	r.Limits = b.limits
	return r
}

// rejectKeyCollisions excludes the items whose keys are equal, ignoring case.
func (b *Builder) rejectKeyCollisions(items []*Item) {
	remedy := "rename one at the source"
	if len(b.projects) > 1 && b.options.Project == "" {
		remedy = "import each --project on its own, or " + remedy
	}
	if len(b.sources) > 1 {
		remedy = "import each --resource (" + formatPaths(b.sources) + ") into its own environment, or " + remedy
	}
	seen := map[string]*Item{}
	for _, it := range items {
		name := string(it.Kind) + " " + strings.ToLower(it.Key)
		duplicate := seen[name]
		if seen[name] = it; duplicate == nil {
			continue
		}
		why := "two items have this key"
		if duplicate.Key != it.Key {
			why = duplicate.Key + " and " + it.Key + " differ only in case"
		}
		duplicate.Exclude("%s; %s", why, remedy)
		it.Exclude("%s; %s", why, remedy)
	}
}

func (g dependencyGraph) add(it *Item, check func() evaluator.Problems, references func() evaluator.References) {
	name, n := string(it.Kind)+" "+it.Key, &dependencyNode{Item: it}
	if g[name] = n; it.Status == LeftOut {
		return
	}
	if problems := check(); len(problems) > 0 {
		it.Exclude("%s (%s); change it at the source, or write it by hand", problems[0].Text(), problems[0].Field)
		return
	}
	refs := references()
	for _, r := range refs.Flags {
		n.dependencies = append(n.dependencies, string(model.ObjectFlag)+" "+r.Flag)
	}
	for _, r := range refs.Segments {
		n.dependencies = append(n.dependencies, string(model.ObjectSegment)+" "+r.Segment)
	}
}

// resolve propagates the status of n's dependencies to n, and measures the longest chain that starts at it.
func (g dependencyGraph) resolve(n *dependencyNode) {
	if n.entered {
		return
	}
	n.entered = true
	for _, name := range n.dependencies {
		other := g[name]
		if other == nil {
			n.Exclude("it needs %s, which is not in this import; import the full payload that the SDKs fetch", name)
			continue
		}
		switch g.resolve(other); {
		case !other.resolved:
			n.Exclude("it is in a cycle with %s; break the cycle at the source", name)
		case other.Status == LeftOut:
			n.Exclude("it needs %s, which is left out; fix that first", name)
		case other.Status == Different:
			n.Differs("it needs %s, which has a difference", name)
		}
		n.flags, n.segments = max(n.flags, other.flags), max(n.segments, other.segments)
	}
	if n.Kind == model.ObjectFlag {
		n.flags++
	} else {
		n.segments++
	}
	if n.flags > maxFlagChain || n.segments > maxSegmentChain {
		n.Exclude("a chain of dependencies has at most %d flags and %d segments; shorten the chain", maxFlagChain, maxSegmentChain)
	}
	n.resolved = true
}
