package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// EditMembers adds keys to and removes keys from the include list of a segment. It carries only those keys, regardless of the list's
// length, and two such commands never conflict.
type EditMembers struct {
	model.Scope
	Key    string   `json:"key"`
	Add    []string `json:"add,omitempty"`
	Remove []string `json:"remove,omitempty"`
}

const verbEditMembers = "segment.members"

var editMembersDescriptor = descriptor{number: 59, edits: true, decode: decode[EditMembers], rights: rights{verbEditMembers: {Role: model.RoleEditor, Reach: model.ReachEnvironment}}}

// Verb returns the name of the command in audit events and permissions.
func (EditMembers) Verb() string { return verbEditMembers }

func (EditMembers) descriptor() *descriptor      { return &editMembersDescriptor }
func (c EditMembers) target() model.Target       { return c.Target(model.ObjectSegment, c.Key) }
func (c EditMembers) in(s model.Scope) batchable { c.Scope = s; return c }
func (EditMembers) since() int                   { return 3 }

func (c EditMembers) check() evaluator.Problems {
	problems := checkKey("/key", c.Key)
	if len(c.Add)+len(c.Remove) == 0 {
		problems = append(problems, problem("/add", "command.required", "name at least one key to add or remove")...)
	}
	added := commonKeys(c.Add, c.Remove)
	for i, key := range c.Remove {
		if added[key] && len(problems) < evaluator.MaxProblems {
			problems = append(problems, problem(fmt.Sprintf("/remove/%d", i), "members.both", textf("%.80q is in both add and remove; list it once", key))...)
		}
	}
	return problems
}

// commonKeys returns a map that is true for the keys that are in both lists. Only the shorter list is put into the map.
func commonKeys(a, b []string) map[string]bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	common := make(map[string]bool, len(a))
	for _, key := range a {
		common[key] = false
	}
	for _, key := range b {
		if _, ok := common[key]; ok {
			common[key] = true
		}
	}
	return common
}

// apply validates the result as if the whole segment had been written.
func (c EditMembers) apply(d *draft) error {
	t := d.at(model.ObjectSegment, c.Key)
	if t.now == nil {
		return missingItem(c)
	}
	served, _, ok := d.env.snapshot.Segment(c.Key)
	if !ok || t.now != t.before {
		return d.putSegment(c, c.onTouch(t))
	}
	plan := c.plan(t.memo, served)
	if len(plan.edit.Append)+len(plan.edit.Remove) == 0 {
		return nil
	}
	// Near the key limit, plan.incremental can differ between servers. It may only select a fast path, and must not affect what is stored.
	var ready precomputed
	if plan.incremental {
		ready.members, t.segment = &plan.edit, nil
	} else if err := d.putSegment(c, c.onTouch(t)); err != nil || !plan.staysLong {
		return err
	}
	type key struct {
		base *version
		plan *editPlan
	}
	base := t.before.newest()
	next := memoized(t.memo, key{base, plan}, func() *version { return base.withEdit(plan.edit) })
	ready.form, ready.edit = next.form, next.edit
	t.now, t.verb, t.ready = newItem(t.key, next.Record, served.References()), c.Verb(), ready
	return nil
}

// editPlan is the effect of an EditMembers on a served segment. It is immutable.
type editPlan struct {
	edit        evaluator.MemberEdit
	incremental bool // the edit is added to the overlay of the served segment; otherwise the segment is recompiled
	staysLong   bool // the edit is stored as a delta
}

// The largest edit that is added to an overlay, which cannot be precomputed because it holds the revision. A larger edit gains little from
// an overlay: it exceeds a stream frame, or fills a quarter of the largest overlay.
const (
	maxIncrementalKeys  = 32_000
	maxIncrementalBytes = 1 << 20
)

func (c EditMembers) plan(m *memo, served *evaluator.CompiledSegment) *editPlan {
	type key struct {
		served      *evaluator.CompiledSegment
		add, remove sliceID[string]
	}
	return memoized(m, key{served, idOf(c.Add), idOf(c.Remove)}, func() *editPlan {
		p := &editPlan{edit: served.Plan(c.Add, c.Remove)}
		p.incremental = len(p.edit.Append)+len(p.edit.Remove) <= maxIncrementalKeys &&
			keyBytes(p.edit.Append)+keyBytes(p.edit.Remove) <= maxIncrementalBytes && served.Takes(p.edit)
		p.staysLong = p.incremental || served.StaysLong(p.edit)
		return p
	})
}

// onTouch is On for the current definition of a touched segment.
func (c EditMembers) onTouch(t *touch) *evaluator.Segment {
	type key struct {
		segment     *evaluator.Segment
		add, remove sliceID[string]
	}
	s := t.defined()
	return memoized(t.memo, key{s, idOf(c.Add), idOf(c.Remove)}, func() *evaluator.Segment { return c.On(s) })
}

// On returns a copy of the segment with the edit applied. New keys are appended to the list.
func (c EditMembers) On(s *evaluator.Segment) *evaluator.Segment {
	gone, missing := make(map[string]bool, len(c.Remove)), make(map[string]bool, len(c.Add))
	for _, key := range c.Remove {
		gone[key] = true
	}
	for _, key := range c.Add {
		missing[key] = true
	}
	next := *s
	next.Include = make([]string, 0, len(s.Include)+len(c.Add))
	for _, key := range s.Include {
		if !gone[key] {
			next.Include = append(next.Include, key)
			delete(missing, key)
		}
	}
	for _, key := range c.Add {
		if missing[key] {
			next.Include = append(next.Include, key)
			delete(missing, key)
		}
	}
	return &next
}

// Copying, hashing and archiving a million keys would dominate the cost of a small edit. A version of a long list therefore stores only a
// delta with the digest of the previous version, and the full segment is rebuilt on demand.

// editRecord is the record of a delta version, in histories and in the audit archive.
type editRecord struct {
	Number int      `json:"edit"` // number of deltas since the last full version, including this one
	Of     string   `json:"of"`   // digest of the previous record
	Remove []string `json:"remove,omitempty"`
	Append []string `json:"append,omitempty"`
}

// storedEdit is an editRecord with the version that it is based on. It keeps that version in memory even after the history has evicted it.
type storedEdit struct {
	editRecord
	previous *version
	base     int // size of the last full record in bytes
	bytes    int // total size of the deltas since then, including this one
}

// maxEdits limits consecutive deltas, to bound the work of a reader. A full version is also written when the deltas together are larger
// than the segment.
const maxEdits = 1024

// withEdit returns the version that results from applying an edit to v.
func (v *version) withEdit(e evaluator.MemberEdit) *version {
	r := editRecord{Number: 1, Of: v.digest.Hex(), Remove: e.Remove, Append: e.Append}
	if v.edit != nil {
		r.Number += v.edit.Number
	}
	next := &version{Version: Version{Record: mustEncode(r)}}
	next.digest = digestOf(next.Record)
	if next.linkTo(v, r); r.Number > maxEdits || next.edit.bytes > next.edit.base {
		return next.whole()
	}
	return next
}

// linkTo makes v a delta that is based on previous.
func (v *version) linkTo(previous *version, r editRecord) {
	v.edit = &storedEdit{editRecord: r, previous: previous, base: previous.size(), bytes: len(v.Record)}
	if previous.edit != nil {
		v.edit.bytes += previous.edit.bytes
	}
}

// size returns the approximate size of the full record.
func (v *version) size() int {
	if v.edit != nil {
		return v.edit.base
	}
	return len(v.Record)
}

// withBase returns a history preceded by the older versions that its deltas depend on.
func withBase(history []*version) []*version {
	if len(history) == 0 || history[0].edit == nil {
		return history
	}
	var older []*version
	for v := history[0]; v.edit != nil; v = v.edit.previous {
		older = append(older, v.edit.previous)
	}
	slices.Reverse(older)
	return append(older, history...)
}

// whole returns the version with the record and digest of the full flag or segment, applying deltas if needed.
func (v *version) whole() *version {
	if v.edit == nil {
		return v
	}
	chain := withBase([]*version{v})
	edits := make([]evaluator.MemberEdit, len(chain)-1)
	for i, one := range chain[1:] {
		edits[i] = evaluator.MemberEdit{Remove: one.edit.Remove, Append: one.edit.Append}
	}
	out := &version{Version: v.Version}
	out.Record = evaluator.EditRecord(chain[0].Record, edits...)
	out.digest = digestOf(out.Record)
	return out
}

// segment decodes the full segment of a version.
func (v *version) segment(m *memo) *evaluator.Segment {
	type key struct {
		record sliceID[byte]
		edit   *storedEdit
	}
	return memoized(m, key{idOf(v.Record), v.edit}, func() *evaluator.Segment { return mustDecode(evaluator.SegmentOf(v.whole().Record)) })
}

// setVersions sets the history of a new item.
func (it *item) setVersions(history []*version) {
	if it.versions = history; it.newest().edit != nil {
		it.joined = sync.OnceValue(it.newest().whole)
	}
}

// whole returns the full form of the newest version. The result is cached on the item and not on the version, so that the next edit frees
// it.
func (it *item) whole() *version {
	if it.joined != nil {
		return it.joined()
	}
	return it.newest()
}

// segmentRecord returns the item as a SegmentRecord with the full definition.
func (it *item) segmentRecord() *SegmentRecord {
	r := SegmentRecord(it.FlagRecord)
	r.Record = it.whole().Record
	return &r
}

func readEdit(record []byte) (r editRecord, ok bool) {
	if !bytes.HasPrefix(record, []byte(`{"edit":`)) { // flag and segment records start with their key
		return r, false
	}
	read := new(editRecord)
	err := json.Unmarshal(record, read, json.RejectUnknownMembers(true))
	return *read, err == nil
}

// MembershipEdit returns the edit of an audit event whose record holds only added and removed keys. ok is false for a full record.
func MembershipEdit(record []byte) (edit EditMembers, ok bool) {
	r, ok := readEdit(record)
	return EditMembers{Add: r.Append, Remove: r.Remove}, ok
}

var errLostBase = errors.New("a membership edit does not follow the version that it is based on")

// linkVersions computes the digests of loaded versions, which are oldest first, and links each delta to its predecessor. It reverses
// withBase.
func linkVersions(versions []*version) ([]*version, error) {
	for i, v := range versions {
		v.form = formOf(v.Record)
		r, ok := readEdit(v.Record)
		if !ok {
			continue
		}
		if i == 0 || versions[i-1].digest.Hex() != r.Of {
			return nil, errLostBase
		}
		if versions[i-1].edit == nil { // EditRecord does not validate its input
			s, err := evaluator.SegmentOf(versions[i-1].Record)
			if err != nil || len(s.Include) == 0 || !bytes.Equal(s.Canonical(), versions[i-1].Record) {
				return nil, errLostBase
			}
		}
		v.linkTo(versions[i-1], r)
	}
	return versions[countEvicted(versions):], nil
}

// WholeRecord returns the full flag or segment after an audit event. If the event holds only a delta, WholeRecord calls older for that many
// preceding events of the same target, newest first. It returns nil if any of their records is missing.
func WholeRecord(row model.Written, older func(rows int) ([]model.Written, error)) ([]byte, error) {
	r, ok := readEdit(row.Record)
	if !ok {
		return row.Record, nil
	}
	rows, err := older(r.Number)
	if err != nil {
		return nil, err
	}
	var versions []*version
	for _, one := range slices.Backward(slices.Insert(rows, 0, row)) {
		versions = append(versions, &version{Version: Version{Record: one.Record}})
	}
	if versions, err = linkVersions(versions); errors.Is(err, errLostBase) {
		return nil, nil
	}
	return versions[len(versions)-1].whole().Record, nil
}
