package evaluator

// A page splits when it has pageSize entries, and a directory sheet points to 2^sheetBits pages. A write copies one page, one sheet and the
// list of sheets: about 3 KiB in total, at 10,000 entries as at 250,000.
const (
	pageSize  = 64
	sheetBits = 7
)

// maxDirectory limits the directory to 2^22 pages. Only deliberately colliding keys reach it; their page then grows instead of splitting.
const maxDirectory = 22

// Index is a persistent hash table with string keys. A write copies one page and the path to it, so a reader holds a version of the whole
// table through one pointer and never locks. Each entry records the revision of its last change and each page its highest revision, so
// Since skips unchanged pages. The zero Index is empty.
//
// It uses extendible hashing: the upper bits of a key's hash select a page in the directory, a full page splits on the next bit, and the
// directory doubles when a page needs more bits than the directory has. The directory is divided into sheets so that a write does not copy
// all of it.
//
//	upper bits   00  01  10  11
//	page          A   A   B   C      A uses only one bit, so two directory slots point to it
type Index[T any] struct {
	directory []sheet[T] // one sheet of 2^depth slots, or several of 2^sheetBits
	depth     uint8
	len       int
}

// sheet is a section of the directory. A page with a smaller depth than the directory occupies several adjacent slots.
type sheet[T any] []*page[T]

// page holds the entries whose hashes share a prefix, with a small hash table over them. Only the Owner that created a page may modify it,
// because readers may hold any other page.
type page[T any] struct {
	slots   []uint16 // open addressing: entry index + 1, or 0 if free; the length is a power of two
	entries []entry[T]
	highest uint64 // highest revision written to the page
	depth   uint8
	owner   *Owner // the creator, which may modify the page in place
}

type entry[T any] struct {
	key      string
	value    T
	revision uint64 // revision of the last Put
}

// Len returns the number of entries.
func (i *Index[T]) Len() int { return i.len }

// Get returns the value stored under key.
func (i *Index[T]) Get(key string) (value T, ok bool) {
	if e := i.find(key, hashText(key)); e != nil {
		return e.value, true
	}
	return value, false
}

// find returns the entry of key, whose hash is given, or nil.
func (i *Index[T]) find(key string, hash uint64) *entry[T] {
	if len(i.directory) == 0 {
		return nil
	}
	return i.page(hash).find(key, hash)
}

// page returns the page for hash. The index must not be empty.
func (i *Index[T]) page(hash uint64) *page[T] {
	slot := hash >> (64 - i.depth)
	return i.directory[slot>>sheetBits][slot&(1<<sheetBits-1)]
}

func (p *page[T]) find(key string, hash uint64) *entry[T] {
	// All entries of a page share the upper bits of the hash, so the lower bits select the slot.
	mask := uint64(len(p.slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		slot := p.slots[i]
		if slot == 0 {
			return nil
		}
		if e := &p.entries[slot-1]; e.key == key {
			return e
		}
	}
}

// All calls yield for every entry in no particular order until it returns false.
func (i *Index[T]) All(yield func(key string, value T, revision uint64) bool) {
	i.walk(0, true, yield)
}

// Since calls yield for every entry whose revision is higher than the given one, in no particular order, until it
// returns false. Its cost grows with the pages that changed, not with the entries.
func (i *Index[T]) Since(revision uint64, yield func(key string, value T, revision uint64) bool) {
	i.walk(revision, false, yield)
}

func (i *Index[T]) walk(revision uint64, all bool, yield func(string, T, uint64) bool) {
	var last *page[T]
	for _, sheet := range i.directory {
		for _, p := range sheet {
			// The directory slots of one page are adjacent, so comparing with the previous page skips repeats.
			if p == last || (!all && p.highest <= revision) {
				continue
			}
			last = p
			if !p.walk(revision, all, yield) {
				return
			}
		}
	}
}

func (p *page[T]) walk(revision uint64, all bool, yield func(string, T, uint64) bool) bool {
	for i := range p.entries {
		e := &p.entries[i]
		if (all || e.revision > revision) && !yield(e.key, e.value, e.revision) {
			return false
		}
	}
	return true
}

// With returns an index that holds value under key and is otherwise the same. The receiver does not change.
func (i *Index[T]) With(key string, value T, revision uint64) *Index[T] {
	e := i.Edit()
	e.Put(key, value, revision)
	return e.Done()
}

// Without returns an index without key. It is the receiver itself when key is not there.
func (i *Index[T]) Without(key string) *Index[T] {
	if i.find(key, hashText(key)) == nil {
		return i
	}
	e := i.Edit()
	e.Delete(key)
	return e.Done()
}
