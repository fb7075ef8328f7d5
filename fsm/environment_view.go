package fsm

import (
	"math"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// EnvironmentView reads an environment as it was before or after a write. It is not safe for concurrent use.
type EnvironmentView struct {
	env      *Environment
	revision uint64               // latestRevision for the environment as it is
	edits    map[string]*itemEdit // the edits of a draft, which take precedence
	decoded  map[string]*evaluator.Flag
	cache    *State // its cache has the decoded flags too; may be nil

	// The view of a Fork reads the forked nodes from fork.
	forked map[string]bool
	fork   *EnvironmentView
}

const (
	latestRevision = math.MaxUint64
	// maxDecodedFlags limits the memory of a view.
	maxDecodedFlags = 1024
)

// FlagState is everything that decides what a flag serves, now and later, apart from the flags and segments that it refers to.
type FlagState struct {
	Definition *evaluator.Flag // nil if the flag does not exist; it must not be modified
	Overrides  []model.Override
	Unknown    bool // the history no longer has the definition or the overrides
}

// Scope returns the tenant and the key of the environment.
func (v *EnvironmentView) Scope() model.Scope {
	return model.Scope{Tenant: v.env.tenant, Environment: v.env.key}
}

// Flag returns the state of a flag.
func (v *EnvironmentView) Flag(key string) FlagState {
	version, known := v.version(model.ObjectFlag, key)
	if version == nil {
		return FlagState{Unknown: !known}
	}
	f := v.decoded[key]
	if f == nil {
		if record := (&FlagRecord{Record: version.Record}); v.cache != nil {
			f = v.cache.DecodeAndCache(record)
		} else {
			f = record.Flag()
		}
		if v.decoded == nil || len(v.decoded) == maxDecodedFlags {
			v.decoded = map[string]*evaluator.Flag{}
		}
		v.decoded[key] = f
	}
	overrides, known := v.overrides(key)
	return FlagState{Definition: f, Overrides: overrides, Unknown: !known}
}

// References returns the nodes that a flag refers to, such as "segment/beta", including the rings of its rollouts. It decodes the
// definition only if that is not the current one.
func (v *EnvironmentView) References(flag string) (nodes []string) {
	version, _ := v.version(model.ObjectFlag, flag)
	if version == nil {
		return nil
	}
	it, exists := v.env.item(model.ObjectFlag, flag)
	if !exists || it.newestVersion() != version {
		it = newItem(flag, nil, v.Flag(flag).Definition.References())
	}
	overrides, _ := v.overrides(flag)
	nodes = it.referencedNodes()
	for _, key := range v.ringSegments(overrides) {
		nodes = append(nodes, nodeName(model.ObjectSegment, key))
	}
	return nodes
}

// Segment returns the record of a segment, or nil if it does not exist. A long include list lacks the edits of single keys since it was
// last stored whole, in which case exact is false. known is false if the history no longer has the segment.
func (v *EnvironmentView) Segment(key string) (record []byte, exact, known bool) {
	version, known := v.version(model.ObjectSegment, key)
	if version == nil {
		return nil, true, known
	}
	return withBase([]*itemVersion{version})[0].Record, version.delta == nil, true
}

// ExactSegment returns the record of a segment with all edits of single keys, which it must apply. It returns nil if the segment does not
// exist, or may be larger than maxBytes.
func (v *EnvironmentView) ExactSegment(key string, maxBytes int) []byte {
	version, _ := v.version(model.ObjectSegment, key)
	if version == nil || version.maxSize() > maxBytes {
		return nil
	}
	return version.fullVersion().Record
}

// Rollout returns the rollout that owns an override if it had not ended. Only its plan is certain to be as it was.
func (v *EnvironmentView) Rollout(x model.Override) (*model.Rollout, bool) {
	kind, id := splitNode(x.Owner)
	if kind != model.ObjectRollout {
		return nil, false
	}
	r, ok := v.env.Rollout(id)
	return r, ok && (r.Phase.Live() || r.Revision > v.revision)
}

// version returns nil for an item that does not exist.
func (v *EnvironmentView) version(kind model.ObjectKind, key string) (version *itemVersion, known bool) {
	if v.fork != nil && v.forked[nodeName(kind, key)] {
		return v.fork.version(kind, key)
	}
	it, exists := v.env.item(kind, key)
	if v.edits != nil {
		if t, ok := v.edits[nodeName(kind, key)]; ok {
			return t.editedVersion(), true
		}
	}
	if v.revision == latestRevision {
		if !exists {
			return nil, true
		}
		return it.newestVersion(), true
	}
	versions := v.env.versions(kind, key)
	for _, version := range slices.Backward(versions) {
		switch {
		case version.Revision > v.revision:
		case version.Record == nil:
			return nil, true
		default:
			return version, true
		}
	}
	return nil, len(versions) == 0 || exists && it.Created == versions[0].Revision || isWholeHistory(versions)
}

// isWholeHistory reports whether a history is too short to have lost a version.
func isWholeHistory(versions []*itemVersion) bool {
	size := 0
	for _, v := range versions {
		size += v.fullSize()
	}
	return len(versions) < maxVersions && size < maxVersionBytes/2
}

// editedVersion returns the item after the edit as a version without revision or author, or nil if it is deleted.
func (ie *itemEdit) editedVersion() *itemVersion {
	switch ie.after {
	case nil:
		return nil
	case ie.before:
		return ie.before.newestVersion()
	}
	return &itemVersion{Version: Version{Record: ie.after.Record, Verb: ie.verb}, recordInfo: *ie.recordInfo(), delta: ie.precomputed.delta}
}

func (v *EnvironmentView) overrides(flag string) (overrides []model.Override, known bool) {
	if v.fork != nil && v.forked[nodeName(model.ObjectFlag, flag)] {
		return v.fork.overrides(flag)
	}
	if v.edits != nil {
		if t, ok := v.edits[nodeName(model.ObjectFlag, flag)]; ok {
			return t.overrides, true
		}
	}
	if v.revision == latestRevision {
		return v.env.Overrides(flag), true
	}
	return v.env.OverridesAt(flag, v.revision)
}

// owner returns the owner of a flag or segment, or "" if it has none or does not exist.
func (v *EnvironmentView) owner(kind model.ObjectKind, key string) string {
	if version, _ := v.version(kind, key); version != nil {
		return version.owner()
	}
	return ""
}

// ringSegments returns the segments that decide who gets the candidate of a rollout, now or in a later step.
func (v *EnvironmentView) ringSegments(overrides []model.Override) (keys []string) {
	for _, x := range overrides {
		if x.Effect != nil {
			for _, ring := range x.Effect.Rings {
				keys = append(keys, ring.Segments...)
			}
		}
		if r, live := v.Rollout(x); live {
			for _, step := range r.Steps() {
				if ring, ok := r.Plan().Ring(step.SetRing); ok {
					keys = append(keys, ring.Segments...)
				}
			}
		}
	}
	return keys
}
