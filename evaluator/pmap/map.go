// Package pmap is a persistent hash table with string keys.
//
// Its types must not have methods. The compiler compiles every method of a generic type again in each package that can reach the type,
// even through an unexported field, and nearly all packages reach these types through fsm.State or evaluator.Snapshot.
package pmap

import "slices"

// A page splits when it has pageSize entries, and a directory sheet points to 2^sheetBits pages. A write copies one page, one sheet and the
// list of sheets: about 3 KiB in total, at 10,000 entries as at 250,000.
const (
	pageSize  = 64
	sheetBits = 7
)

// maxDirectory limits the directory to 2^22 pages. Only deliberately colliding keys reach it; their page then grows instead of splitting.
const maxDirectory = 22

// Map is a persistent hash table with string keys. A write copies one page and the path to it, so a reader holds a version of the whole
// table through one pointer and never locks. Each entry records the revision of its last change and each page its highest revision, so
// Since skips unchanged pages. The zero Map is empty.
//
// It uses extendible hashing: the upper bits of a key's hash select a page in the directory, a full page splits on the next bit, and the
// directory doubles when a page needs more bits than the directory has. The directory is divided into sheets so that a write does not copy
// all of it.
//
//	upper bits   00  01  10  11
//	page          A   A   B   C      A uses only one bit, so two directory slots point to it
type Map[T any] struct {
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
	entries []Entry[T]
	highest uint64 // highest revision written to the page
	depth   uint8
	owner   *Owner // the creator, which may modify the page in place
}

// Entry is a stored value with its revision.
type Entry[T any] struct {
	key      string
	Value    T
	Revision uint64 // revision of the last Put
}

// Len returns the number of entries.
func Len[T any](m *Map[T]) int { return m.len }

// Get returns the value stored under key.
func Get[T any](m *Map[T], key string) (value T, ok bool) {
	if e := Find(m, key, Hash(key)); e != nil {
		return e.Value, true
	}
	return value, false
}

// Find returns the entry of key, whose hash is given, or nil.
func Find[T any](m *Map[T], key string, hash uint64) *Entry[T] {
	if len(m.directory) == 0 {
		return nil
	}
	return findInPage(pageOf(m, hash), key, hash)
}

// pageOf returns the page for hash. The map must not be empty.
func pageOf[T any](m *Map[T], hash uint64) *page[T] {
	slot := hash >> (64 - m.depth)
	return m.directory[slot>>sheetBits][slot&(1<<sheetBits-1)]
}

func findInPage[T any](p *page[T], key string, hash uint64) *Entry[T] {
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
func All[T any](m *Map[T], yield func(key string, value T, revision uint64) bool) {
	walk(m, 0, true, yield)
}

// SortedKeys returns the keys of m in ascending order.
func SortedKeys[T any](m *Map[T]) []string {
	keys := make([]string, 0, Len(m))
	All(m, func(key string, _ T, _ uint64) bool {
		keys = append(keys, key)
		return true
	})
	slices.Sort(keys)
	return keys
}

// Since calls yield for every entry whose revision is higher than the given one, in no particular order, until it
// returns false. Its cost grows with the pages that changed, not with the entries.
func Since[T any](m *Map[T], revision uint64, yield func(key string, value T, revision uint64) bool) {
	walk(m, revision, false, yield)
}

func walk[T any](m *Map[T], revision uint64, all bool, yield func(string, T, uint64) bool) {
	var last *page[T]
	for _, sheet := range m.directory {
		for _, p := range sheet {
			// The directory slots of one page are adjacent, so comparing with the previous page skips repeats.
			if p == last || (!all && p.highest <= revision) {
				continue
			}
			last = p
			if !walkPage(p, revision, all, yield) {
				return
			}
		}
	}
}

func walkPage[T any](p *page[T], revision uint64, all bool, yield func(string, T, uint64) bool) bool {
	for i := range p.entries {
		e := &p.entries[i]
		if (all || e.Revision > revision) && !yield(e.key, e.Value, e.Revision) {
			return false
		}
	}
	return true
}

// With returns a map that holds value under key and is otherwise the same. It does not change m.
func With[T any](m *Map[T], key string, value T, revision uint64) *Map[T] {
	e := Begin(m)
	Put(e, key, value, revision)
	return Done(e)
}

// Without returns a map without key. It is m itself when key is not there.
func Without[T any](m *Map[T], key string) *Map[T] {
	if Find(m, key, Hash(key)) == nil {
		return m
	}
	e := Begin(m)
	Delete(e, key)
	return Done(e)
}
