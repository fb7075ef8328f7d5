package fsm

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
)

// declarations are the flags and segments of an environment as people declared them, with their histories and with what refers to what.
// An override changes nothing here.
type declarations struct {
	flags        *evaluator.Index[*item] // by folded key: keys that differ only in case meet here
	segments     *evaluator.Index[*item]
	referrers    *evaluator.Index[*referrerSet] // by node name, see reference.go
	deleted      *evaluator.Index[[]*version]   // histories of deleted items, by node name
	deletedOrder []string                       // oldest first
	declaredAt   uint64                         // revision of the last declared change
	declared     sum                            // see DeclaredHash
	sorted       *sortedRecords                 // never nil, and of this copy alone
}

func newDeclarations(created uint64) declarations {
	return declarations{
		flags:      &evaluator.Index[*item]{},
		segments:   &evaluator.Index[*item]{},
		referrers:  &evaluator.Index[*referrerSet]{},
		deleted:    &evaluator.Index[[]*version]{},
		declaredAt: created,
		sorted:     &sortedRecords{},
	}
}

// sortedRecords keeps the lists in key order once somebody asked for them. Readers fill it while others read; two that do so at
// once store equal lists.
type sortedRecords struct {
	flags    atomic.Pointer[[]*FlagRecord]
	segments atomic.Pointer[[]*SegmentRecord]
}

// DeclaredRevision is that of the last change of a declared flag, config or segment here.
func (d *declarations) DeclaredRevision() uint64 { return d.declaredAt }

// DeclaredHash covers the declared flags and segments and nothing else: two environments with the same content have
// the same hash.
func (d *declarations) DeclaredHash() string {
	hash := d.declared
	d.segments.All(func(_ string, it *item, _ uint64) bool {
		if v := it.newest(); v.edit != nil { // its digest depends on how the list came about
			hash.remove(declaredLeaf(ObjectSegment, it.Key, v))
			hash.add(declaredLeaf(ObjectSegment, it.Key, it.whole()))
		}
		return true
	})
	return hash.hex()
}

// Len is how many flags, archived ones included, and segments there are.
func (d *declarations) Len() (flags, segments int) { return d.flags.Len(), d.segments.Len() }

// Flag returns a declared flag, archived or not.
func (d *declarations) Flag(key string) (*FlagRecord, bool) {
	it, ok := d.item(ObjectFlag, key)
	if !ok {
		return nil, false
	}
	return &it.FlagRecord, true
}

// Segment returns a segment.
func (d *declarations) Segment(key string) (*SegmentRecord, bool) {
	it, ok := d.item(ObjectSegment, key)
	if !ok {
		return nil, false
	}
	return it.segmentRecord(), true
}

// Flags returns every declared flag sorted by key, archived ones included. The slice is shared: do not change it.
func (d *declarations) Flags() []*FlagRecord {
	if p := d.sorted.flags.Load(); p != nil {
		return *p
	}
	list := make([]*FlagRecord, 0, d.flags.Len())
	d.flags.All(func(_ string, it *item, _ uint64) bool {
		list = append(list, &it.FlagRecord)
		return true
	})
	slices.SortFunc(list, func(a, b *FlagRecord) int { return strings.Compare(a.Key, b.Key) })
	d.sorted.flags.Store(&list)
	return list
}

// Segments returns every segment sorted by key. The slice is shared: do not change it.
func (d *declarations) Segments() []*SegmentRecord {
	if p := d.sorted.segments.Load(); p != nil {
		return *p
	}
	list := make([]*SegmentRecord, 0, d.segments.Len())
	d.segments.All(func(_ string, it *item, _ uint64) bool {
		list = append(list, it.segmentRecord())
		return true
	})
	slices.SortFunc(list, func(a, b *SegmentRecord) int { return strings.Compare(a.Key, b.Key) })
	d.sorted.segments.Store(&list)
	return list
}

// History returns the versions still held, newest first, also those of a deleted item.
func (d *declarations) History(kind ObjectKind, key string) []Version {
	versions := d.versions(kind, key)
	out := make([]Version, 0, len(versions))
	for _, v := range slices.Backward(versions) {
		out = append(out, v.whole().Version)
	}
	return out
}

// versions is the history of an item, oldest first, also of one that was deleted.
func (d *declarations) versions(kind ObjectKind, key string) []*version {
	if it, ok := d.item(kind, key); ok {
		return it.versions
	}
	versions, _ := d.deleted.Get(nodeName(kind, key))
	return versions
}

// item finds a flag or segment by its exact key. The index also finds a flag whose key differs in case.
func (d *declarations) item(kind ObjectKind, key string) (*item, bool) {
	it, ok := d.table(kind).Get(indexKey(kind, key))
	if !ok || it.Key != key {
		return nil, false
	}
	return it, true
}

func (d *declarations) table(kind ObjectKind) *evaluator.Index[*item] {
	if kind == ObjectSegment {
		return d.segments
	}
	return d.flags
}

// indexKey folds the case of flag keys, so that two which differ only in case find each other. Keys are ASCII.
func indexKey(kind ObjectKind, key string) string {
	if kind == ObjectFlag {
		return strings.ToLower(key)
	}
	return key
}

// FlagRecord is one declared flag as stored. It is immutable.
type FlagRecord struct {
	Key       string
	Revision  uint64 // of the last change of the declaration
	Created   uint64 // revision of the creation
	UpdatedAt int64  // leader time of the last change, unix ms
	Record    []byte // canonical JSON of the declared flag
}

// SegmentRecord is one segment as stored; its fields are those of a FlagRecord.
type SegmentRecord FlagRecord

// Flag decodes the record anew at each call.
func (r *FlagRecord) Flag() *evaluator.Flag { return mustDecode(evaluator.FlagOf(r.Record)) }

// Segment decodes the record anew at each call.
func (r *SegmentRecord) Segment() *evaluator.Segment {
	return mustDecode(evaluator.SegmentOf(r.Record))
}

// mustDecode is for records that the state itself wrote: one that does not decode cannot be (Load verifies each of them).
func mustDecode[T any](v *T, err error) *T {
	if err != nil {
		panic("fsm: a stored record does not decode: " + err.Error())
	}
	return v
}

// Version is one past form of an item.
type Version struct {
	Revision uint64
	At       int64 // leader time, unix ms
	Actor    Actor
	Verb     string
	Record   []byte // canonical JSON; nil for a deletion
	Files    bool   // the files of an apply hold it, see files.go
}

// item is what is kept per flag or segment. It is immutable; a change makes a new one that shares the older versions.
type item struct {
	FlagRecord                       // of a segment, Record may be only an edit: see whole
	refs       *evaluator.References // nil when it refers to nothing
	versions   []*version            // oldest first; the last is the record itself
	joined     func() *version       // set when the last is an edit
}

// version is a Version with what is known of its record. It is immutable and shared by all histories it stands in.
type version struct {
	Version
	form
	edit *storedEdit // set when the record is only an edit, see members.go
}

// form is what is asked of a record so often that it is never read again for it. It is zero for no record.
type form struct {
	digest   digest
	archived bool
	ranges   bool // some split may have places of its own
}

func formOf(record []byte) form {
	if record == nil {
		return form{}
	}
	return form{digest: digestOf(record), archived: archivedRecord(record), ranges: hasRanges(record)}
}

// How much history stays in the state: the last 20 versions of an item, fewer when they are large together.
const (
	maxVersions     = 20
	maxVersionBytes = 4 << 20
)

func (it *item) newest() *version { return it.versions[len(it.versions)-1] }

func (it *item) form() *form { return &it.whole().form }

func (it *item) digest() digest { return it.form().digest }

// trimmed says how many of the oldest versions have to go. The newest always stays, however large it is.
func trimmed(versions []*version) int {
	bytes, keep := 0, 0
	for keep < len(versions) && keep < maxVersions {
		bytes += versions[len(versions)-1-keep].size()
		if keep > 0 && bytes > maxVersionBytes {
			break
		}
		keep++
	}
	return len(versions) - keep
}
