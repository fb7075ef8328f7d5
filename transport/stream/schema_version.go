package stream

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// schemaVersionOf returns the definition format in which to serve a subscriber. All subscribers that support this release's newest format
// share it.
func schemaVersionOf(requested uint32) int {
	return int(min(max(requested, evaluator.FirstSchemaVersion), evaluator.NewestSchemaVersion))
}

// view is a snapshot as seen by subscribers that support definitions up to a given format. A record is sent only if they can also decode
// all its dependencies, because a flag without one of its segments would be served to the wrong users.
type view struct {
	*evaluator.Snapshot
	schemaVersion int                // the newest format that the subscribers support
	seen          map[string]closure // memoized by flag key, or by "/" and the segment key

	scoped bool // the snapshot is filtered
	owners bool // records carry the owners of flags
}

// closure summarizes a flag or segment together with its transitive dependencies.
type closure struct {
	schemaVersion int    // the format needed to decode all of them
	newest        uint64 // the latest revision of any of them
}

func newView(s *evaluator.Snapshot, schemaVersion int) *view {
	return &view{Snapshot: s, schemaVersion: schemaVersion, seen: map[string]closure{}}
}

// Unreadable returns the keys of the flags that a subscriber of a schema version does not receive in full, because of their own definition
// or a dependency. That includes flags that it receives without the rules of an experiment or rollout.
func Unreadable(s *evaluator.Snapshot, schemaVersion uint32) (keys []string) {
	v := newView(s, schemaVersionOf(schemaVersion))
	if v.readsAll() {
		return nil
	}
	for _, f := range s.Flags() {
		if f.Constant() == nil && (!v.reads(f.SchemaVersion()) || !v.reads(v.flag(f).schemaVersion)) {
			keys = append(keys, f.Key())
		}
	}
	return keys
}

// readsAll reports whether the subscribers support every format.
func (v *view) readsAll() bool { return v.schemaVersion >= evaluator.NewestSchemaVersion }

func (v *view) reads(schemaVersion int) bool { return schemaVersion <= v.schemaVersion }

// mayHaveLacked reports whether a segment may have been withheld from the subscribers, although only its members have changed since.
func (v *view) mayHaveLacked(g *evaluator.CompiledSegment) bool {
	return !v.readsAll() && (!v.reads(g.SchemaVersion()) || len(g.References().Segments) > 0)
}

func (v *view) flag(f *evaluator.Compiled) closure {
	_, revision, _ := v.Flag(f.Key())
	return v.flagAt(f, revision)
}

// flagAt is like flag, for a caller that knows the flag's revision.
func (v *view) flagAt(f *evaluator.Compiled, revision uint64) closure {
	if v.readsAll() || f.Constant() != nil {
		return closure{evaluator.FirstSchemaVersion, revision}
	}
	schemaVersion := f.SchemaVersion()
	if !v.reads(schemaVersion) {
		_, schemaVersion = f.RecordWithoutNewerRules()
	}
	return v.closureOf(f.Key(), closure{schemaVersion, revision}, f.References())
}

func (v *view) segment(g *evaluator.CompiledSegment) closure {
	_, revision, _ := v.Segment(g.Key())
	if v.readsAll() {
		return closure{evaluator.FirstSchemaVersion, revision}
	}
	return v.closureOf("/"+g.Key(), closure{g.SchemaVersion(), revision}, g.References())
}

// closureOf merges the closures of an item's references into own, and memoizes the result. The item is recorded before its references are
// followed, so that a cycle terminates.
func (v *view) closureOf(name string, own closure, refs evaluator.References) closure {
	if c, ok := v.seen[name]; ok {
		return c
	}
	v.seen[name] = own
	add := func(c closure) { own = closure{max(own.schemaVersion, c.schemaVersion), max(own.newest, c.newest)} }
	for _, r := range refs.Flags {
		if f, _, ok := v.Flag(r.Flag); ok {
			add(v.flag(f))
		}
	}
	for _, r := range refs.Segments {
		if g, _, ok := v.Segment(r.Segment); ok {
			add(v.segment(g))
		}
	}
	v.seen[name] = own
	return own
}

// addDependents extends a difference with the items that depend on a changed item, because they may have become decodable or undecodable.
func (v *view) addDependents(d evaluator.Difference) evaluator.Difference {
	if v.readsAll() {
		return d
	}
	// Filter by the latest change of the whole closure, not only of the item itself. d may also list items with an older revision.
	listed := map[string]bool{}
	for _, f := range d.Flags {
		listed[f.Key()] = true
	}
	for _, g := range d.Segments {
		listed["/"+g.Key()] = true
	}
	d.Flags = slices.DeleteFunc(slices.Clone(v.Flags()), func(f *evaluator.Compiled) bool {
		return v.flag(f).newest <= d.From && !listed[f.Key()]
	})
	d.Segments = slices.DeleteFunc(v.Segments(), func(g *evaluator.CompiledSegment) bool {
		return v.segment(g).newest <= d.From && !listed["/"+g.Key()]
	})
	return d
}

// pack adds the records that changed after from to p.
func (v *view) pack(p *packer, flags []*evaluator.Compiled, segments []*evaluator.CompiledSegment, from uint64) {
	add := func(kind hoistv1.RecordKind, key, owner string, revision uint64, c closure, body []byte) {
		if !v.owners {
			owner = ""
		}
		if v.scoped {
			revision = v.Revision() // the item may have entered the scope long after its last change, and SDKs must report it as changed
		} else if revision <= from {
			revision = c.newest // so that an edge also forwards the change to its subscribers
		}
		if v.reads(c.schemaVersion) {
			p.add(kind, key, owner, revision, body)
		} else {
			p.add(kind, key, owner, revision, nil)
			p.records[len(p.records)-1].Form = uint32(c.schemaVersion)
		}
	}
	for _, f := range flags {
		_, revision, _ := v.Flag(f.Key())
		body := f.Record()
		switch {
		case v.reads(f.SchemaVersion()):
		case f.Constant() != nil: // every format can express a constant result, so kills reach old subscribers
			body = f.ConstantRecord()
		default:
			body, _ = f.RecordWithoutNewerRules()
		}
		add(hoistv1.RecordKind_RECORD_KIND_FLAG, f.Key(), f.Owner(), revision, v.flagAt(f, revision), body)
	}
	for _, g := range segments {
		_, revision, _ := v.Segment(g.Key())
		add(hoistv1.RecordKind_RECORD_KIND_SEGMENT, g.Key(), "", revision, v.segment(g), g.Record())
	}
}
