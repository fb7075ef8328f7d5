package fsm

import (
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// A ring of a rollout adds a rule with segments to the served flag. Those references are in no definition, and so not in the graph.

// ringEdges returns the references of rings and previews by the node name of their flag, or nil. They include the rings of later steps,
// because a step must not fail.
func (l *rolloutList) ringEdges() (edges map[string][]referenceEdge) {
	for _, r := range l.LiveRollouts() {
		var segments []string
		if r.Phase.Live() {
			for _, ring := range r.Plan().Rings {
				segments = append(segments, ring.Segments...)
			}
		}
		if blueGreen := r.Plan().BlueGreen; blueGreen != nil {
			segments = append(segments, blueGreen.Preview.Segments...)
		}
		for _, key := range segments {
			if edges == nil {
				edges = map[string][]referenceEdge{}
			}
			node := nodeName(model.ObjectFlag, r.Flag)
			edges[node] = append(edges[node], referenceEdge{nodeName(model.ObjectSegment, key), 1})
		}
	}
	return edges
}

// checkRings rejects a command after which the rings of rollouts form a cycle or exceed a limit. A violation from an earlier state version
// rejects nothing, so that it can be repaired.
func (c referenceChecker) checkRings() error {
	if c.state.version < stateversion.RingReferences {
		return nil
	}
	at := slices.IndexFunc(c.changedEdits, (*itemEdit).mayAddReferences)
	if at < 0 {
		return nil
	}
	rings := c.env.ringEdges()
	if len(rings) == 0 {
		return nil
	}
	after := graphWalk{env: c.env, seen: map[string]referenceDepth{}, rings: rings}
	before := graphWalk{env: c.before, seen: map[string]referenceDepth{}, rings: c.before.ringEdges()}
	check := func(w *graphWalk, name string) error {
		w.path = nil // a walk that finds a cycle leaves its path
		depth, cycle := w.depthBelow(name)
		if cycle != nil {
			return c.cycleError(c.changedEdits[at], cycle)
		}
		return c.checkLimits(c.changedEdits[at], name, depth)
	}
	for _, name := range c.withReferrers(slices.Sorted(maps.Keys(rings))) {
		if err := check(&after, name); err != nil && check(&before, name) == nil {
			return err
		}
	}
	return nil
}

// mayAddReferences reports whether the command wrote a definition with references, or changed the overrides of a flag with a rollout.
func (ie *itemEdit) mayAddReferences() bool {
	return ie.after != nil && ie.after != ie.before && ie.after.refs != nil ||
		ie.overridesChanged() && slices.ContainsFunc(ie.overrides, func(x model.Override) bool {
			_, isRollout := rolloutOf(x)
			return isRollout
		})
}

// withReferrers appends to the nodes all served items that depend on them, in a deterministic order.
func (c referenceChecker) withReferrers(nodes []string) []string {
	seen := map[string]bool{}
	for _, node := range nodes {
		seen[node] = true
	}
	for i := 0; i < len(nodes); i++ {
		kind, key, _ := strings.Cut(nodes[i], "/")
		for _, referrer := range c.env.Referrers(model.ObjectKind(kind), key) {
			if !seen[referrer] && !c.isArchived(referrer) {
				seen[referrer], nodes = true, append(nodes, referrer)
			}
		}
	}
	return nodes
}
