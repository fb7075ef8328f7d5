// Package impact works out what a write means for clients: which results change for recent contexts, and which mistakes the clients'
// reports reveal. It compares an environment before and after the write, so it needs no knowledge of the individual commands.
package impact

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

// affectedKeys returns the sorted keys of all flags whose results can change.
func affectedKeys(write *fsm.WriteEffect) (keys []string) {
	affected, _ := write.Affected(0) // it is complete without a limit
	for _, f := range affected {
		keys = append(keys, f.Key)
	}
	return keys
}

// closure reports whether a predicate holds for a flag or for any of its transitive dependencies. Stored references have no cycles.
type closure struct {
	snapshot *evaluator.Snapshot
	flag     func(*evaluator.Compiled) bool
	segment  func(*evaluator.CompiledSegment) bool
	known    map[string]bool // by flag key, or by "/" and the segment key
}

func newClosure(s *evaluator.Snapshot, flag func(*evaluator.Compiled) bool, segment func(*evaluator.CompiledSegment) bool) *closure {
	return &closure{s, flag, segment, map[string]bool{}}
}

func (c *closure) ofFlag(f *evaluator.Compiled) bool {
	return c.flag(f) || f.Constant() == nil && c.ofReferences(f.Key(), f.References())
}

func (c *closure) ofReferences(name string, refs evaluator.References) bool {
	holds, ok := c.known[name]
	if ok || len(refs.Flags)+len(refs.Segments) == 0 {
		return holds
	}
	for _, r := range refs.Flags {
		f, _, ok := c.snapshot.Flag(r.Flag)
		holds = holds || ok && c.ofFlag(f)
	}
	for _, r := range refs.Segments {
		s, _, ok := c.snapshot.Segment(r.Segment)
		holds = holds || ok && (c.segment(s) || c.ofReferences("/"+r.Segment, s.References()))
	}
	c.known[name] = holds
	return holds
}
