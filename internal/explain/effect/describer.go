package effect

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// describer compares the two sides of a write at one moment: the present, or a moment of a timeline.
type describer struct {
	write    *fsm.WriteEffect
	compared *comparison
	segments map[string]*segmentPair
}

// effective returns what a flag serves on the side, or nil if it does not exist.
func (s *side) effective(key string) *evaluator.Flag {
	if f := effectiveFlag(s.view, key); f != nil {
		return f.WithRanges(nil)
	}
	return nil
}

// effectiveFlag returns a flag with its overrides, or nil if it does not exist.
func effectiveFlag(view *fsm.EnvironmentView, key string) *evaluator.Flag {
	state := view.Flag(key)
	if state.Definition == nil {
		return nil
	}
	return model.Effective(state.Definition, state.Overrides)
}

// describeUnknown describes a flag whose earlier state the history has lost, as it does for the overrides of a deleted flag.
func (d *describer) describeUnknown(key string) flagEffect {
	if after := d.write.After.Flag(key); after.Definition == nil && !after.Unknown {
		gone := &difference{after: []decision{{kind: defaultDecision, serve: constant(result{})}}}
		row := gone.rowOf(&claim{users: audience{decision: &gone.after[0]}, after: gone.after[0].serve})
		row.Flag, row.Before = key, "unknown"
		return flagEffect{rows: []Row{row}}
	}
	return flagEffect{unknown: choose(d.write.Creates(model.ObjectFlag, key), UnknownCreation, Unknown)}
}

// dependencies returns a flag and the flags that it depends on, before or after the write. known is false if the history lacks a part.
func (d *describer) dependencies(key string) (flags []string, known bool) {
	flags, known = []string{key}, true
	for next := 0; next < len(flags); next++ {
		for _, view := range []*fsm.EnvironmentView{d.write.Before, d.write.After} {
			known = known && !view.Flag(flags[next]).Unknown
			for _, node := range view.References(flags[next]) {
				key, isFlag := splitNode(node)
				reach := segmentReach{flags: []string{key}, known: true}
				if !isFlag {
					reach = d.segmentReach(key)
				}
				known = known && reach.known
				for _, flag := range reach.flags {
					flags = appendOnce(flags, flag)
				}
			}
		}
	}
	return flags, known
}

func appendOnce(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// splitNode returns the key of a node such as "flag/checkout" or "segment/beta".
func splitNode(node string) (key string, isFlag bool) {
	kind, key, _ := strings.Cut(node, "/")
	return key, kind == string(model.ObjectFlag)
}

func appendNodes(nodes []string, refs evaluator.References) []string {
	for _, r := range refs.Flags {
		nodes = append(nodes, itemnode.Flag(r.Flag))
	}
	for _, r := range refs.Segments {
		nodes = append(nodes, itemnode.Segment(r.Segment))
	}
	return nodes
}

// reachable returns the start nodes and all that next leads to.
func reachable(start []string, next func(node string) []string) map[string]bool {
	seen := map[string]bool{}
	for queue := slices.Clone(start); len(queue) > 0; queue = queue[1:] {
		if !seen[queue[0]] {
			seen[queue[0]], queue = true, append(queue, next(queue[0])...)
		}
	}
	return seen
}
