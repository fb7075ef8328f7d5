package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// View is what an environment served at one revision.
type View struct {
	Snapshot *evaluator.Snapshot // lacks the objects that are unknown
	unknown  map[node]string     // why an object cannot be reconstructed
}

// Unknown is a flag whose result cannot be reconstructed.
type Unknown struct{ Key, Reason string }

// View compiles the environment as of the point. It shares the compiled forms of unchanged objects with the current snapshot.
func (p *Past) View() (*View, error) {
	flags, segments := p.currentObjects()
	v := &View{Snapshot: evaluator.EmptySnapshot(p.env.Snapshot().Epoch()), unknown: map[node]string{}}
	changes := evaluator.Changes{Revision: p.Revision}
	for _, f := range flags {
		if _, changed := p.objects[flagNode(f.Key())]; !changed {
			changes.Flags = append(changes.Flags, f)
		}
	}
	for _, s := range segments {
		if _, changed := p.objects[segmentNode(s.Key())]; !changed {
			changes.Segments = append(changes.Segments, s)
		}
	}
	for n, o := range p.objects {
		if err := v.compile(&changes, n, o); err != nil {
			return nil, err
		}
	}
	v.Snapshot = v.Snapshot.With(changes)
	return v, nil
}

// compile adds an object to changes. An object that is absent or unknown is removed.
func (v *View) compile(changes *evaluator.Changes, n node, o object) error {
	delete(v.unknown, n)
	switch {
	case o.recordLost:
		v.unknown[n] = fmt.Sprintf("the definition of %s %q at revision %d is no longer retained", n.kind, n.key, changes.Revision)
	case o.overridesLost:
		v.unknown[n] = fmt.Sprintf("the audit log lacks the kills, rollouts, experiments and schedules of flag %q at revision %d",
			n.key, changes.Revision)
	}
	var err error
	switch absent := o.record == nil || o.overridesLost; {
	case absent && n.kind == model.ObjectFlag:
		changes.RemovedFlags = append(changes.RemovedFlags, n.key)
	case absent:
		changes.RemovedSegments = append(changes.RemovedSegments, n.key)
	case n.kind == model.ObjectFlag:
		err = compileFlag(changes, o)
	default:
		err = compileSegment(changes, o)
	}
	if err != nil {
		return fmt.Errorf("%s at revision %d: %w", n, changes.Revision, err)
	}
	return nil
}

func compileFlag(changes *evaluator.Changes, o object) error {
	f, err := evaluator.FlagOf(o.record)
	if err != nil {
		return err
	}
	compiled, err := evaluator.Compile(model.Effective(f, o.overrides))
	changes.Flags = append(changes.Flags, compiled)
	return err
}

func compileSegment(changes *evaluator.Changes, o object) error {
	s, err := evaluator.SegmentOf(o.record)
	if err != nil {
		return err
	}
	compiled, err := evaluator.CompileSegment(s)
	changes.Segments = append(changes.Segments, compiled)
	return err
}

// Served returns a flag that was served. reason is set instead if the flag, or anything that it depends on, is unknown.
func (v *View) Served(key string) (flag *evaluator.Compiled, reason string) {
	flag, _, ok := v.Snapshot.Flag(key)
	if ok && flag.Archived() {
		return nil, ""
	}
	if len(v.unknown) > 0 {
		for _, n := range dependencies(v.Snapshot, key) {
			if reason := v.unknown[n]; reason != "" {
				return nil, reason
			}
		}
	}
	return flag, ""
}

// Keys returns the sorted keys of all flags, including archived and unknown ones.
func (v *View) Keys() []string {
	var keys []string
	for _, f := range v.Snapshot.Flags() {
		keys = append(keys, f.Key())
	}
	for n := range v.unknown {
		if n.kind == model.ObjectFlag {
			keys = append(keys, n.key)
		}
	}
	slices.Sort(keys)
	return keys
}

// references returns the flags and segments that an object refers to directly.
func references(s *evaluator.Snapshot, n node) []node {
	var refs evaluator.References
	if n.kind == model.ObjectSegment {
		if segment, _, ok := s.Segment(n.key); ok {
			refs = segment.References()
		}
	} else if flag, _, ok := s.Flag(n.key); ok {
		refs = flag.References()
	}
	return nodesOf(refs)
}

func nodesOf(refs evaluator.References) (out []node) {
	for _, r := range refs.Flags {
		out = append(out, flagNode(r.Flag))
	}
	for _, r := range refs.Segments {
		out = append(out, segmentNode(r.Segment))
	}
	return out
}

// dependencies returns a flag and everything that it refers to, directly or indirectly.
func dependencies(s *evaluator.Snapshot, key string) []node {
	return reachable([]node{flagNode(key)}, func(n node) []node { return references(s, n) })
}

// reachable returns the start nodes and all nodes that can be reached from them, each once, nearest first.
func reachable(start []node, next func(node) []node) []node {
	found, seen := slices.Clone(start), map[node]bool{}
	for _, n := range start {
		seen[n] = true
	}
	for i := 0; i < len(found); i++ {
		for _, n := range next(found[i]) {
			if !seen[n] {
				seen[n], found = true, append(found, n)
			}
		}
	}
	return found
}

func sortedNodes[T any](m map[node]T) []node {
	return slices.SortedFunc(maps.Keys(m), func(a, b node) int {
		return cmp.Or(strings.Compare(string(a.kind), string(b.kind)), strings.Compare(a.key, b.key))
	})
}
