package pmap

import (
	"math/bits"
	"slices"
)

// Edit batches writes into one new Map, copying each touched page and sheet once. It is not safe for concurrent use and ends with Done.
type Edit[T any] struct {
	next          Map[T]
	owner         *Owner // identifies the pages that this edit may modify in place
	privateSheets []bool // which sheets of next are private copies; nil while the directory itself is shared
	defaultOwner  Owner
}

// Owner identifies a sequence of edits of which only the last result is kept. Each edit modifies in place the pages that an earlier one
// copied, so an intermediate result must not be read once the next edit has begun.
type Owner struct{ _ byte }

// Begin starts an edit. It does not change m.
func Begin[T any](m *Map[T]) *Edit[T] { return BeginAs(m, nil) }

// BeginAs starts an edit for an owner; a nil owner is equivalent to Begin. If an edit of the same owner produced m, m is modified.
func BeginAs[T any](m *Map[T], owner *Owner) *Edit[T] {
	e := &Edit[T]{next: *m, owner: owner}
	if owner == nil {
		e.owner = &e.defaultOwner
	}
	if len(m.directory) == 0 {
		e.next.directory, e.privateSheets = []sheet[T]{{newPage[T](0, 1, e.owner)}}, []bool{true}
	}
	return e
}

// Done returns the edited map; the edit must not be used again.
func Done[T any](e *Edit[T]) *Map[T] {
	x := e.next
	e.next.directory = nil // another Put now panics, instead of changing a page that readers hold
	return &x
}

// GetEdited returns the value stored under key, as edited so far.
func GetEdited[T any](e *Edit[T], key string) (value T, ok bool) { return Get(&e.next, key) }

// Put stores value under key with the revision of this change.
func Put[T any](e *Edit[T], key string, value T, revision uint64) {
	hash := Hash(key)
	p := writablePage(e, hash)
	p.highest = max(p.highest, revision)
	if old := findInPage(p, key, hash); old != nil {
		old.Value, old.Revision = value, revision
		return
	}
	for len(p.entries) >= pageSize && p.depth < maxDirectory {
		split(e, p, hash)
		p = writablePage(e, hash)
		p.highest = max(p.highest, revision)
	}
	insert(p, Entry[T]{key: key, Value: value, Revision: revision}, hash)
	e.next.len++
}

// Reserve makes room for at least the given total number of entries, if that is several times the current number. Splitting pages as they
// fill would move each entry several times.
func Reserve[T any](e *Edit[T], entries int) {
	const minEntries, meanLoad = 16 * pageSize, pageSize * 3 / 4 // few pages exceed the mean by a third
	if entries < minEntries || entries < 4*e.next.len {
		return
	}
	old := e.next
	depth := uint8(min(bits.Len(uint(entries/meanLoad)), maxDirectory))
	pages := make([]*page[T], 1<<depth)
	for i := range pages {
		pages[i] = newPage[T](depth, min(entries>>depth*4/3, pageSize), e.owner)
	}
	e.next = Map[T]{depth: depth}
	setDirectory(e, pages)
	All(&old, func(key string, value T, revision uint64) bool {
		Put(e, key, value, revision)
		return true
	})
}

// Delete removes key and reports whether it was there.
func Delete[T any](e *Edit[T], key string) bool {
	hash := Hash(key)
	if Find(&e.next, key, hash) == nil {
		return false
	}
	p := writablePage(e, hash)
	i := slices.IndexFunc(p.entries, func(one Entry[T]) bool { return one.key == key })
	p.entries = slices.Delete(p.entries, i, i+1)
	// The deletion shifted later entries, and clearing one slot would break probe sequences, so rebuild the slots.
	rehash(p, len(p.slots))
	e.next.len--
	return true
}

// writablePage returns the page for hash, copying it first unless this edit's owner created it.
func writablePage[T any](e *Edit[T], hash uint64) *page[T] {
	p := pageOf(&e.next, hash)
	if p.owner == e.owner {
		return p
	}
	mine := &page[T]{slots: slices.Clone(p.slots), highest: p.highest, depth: p.depth, owner: e.owner}
	mine.entries = append(make([]Entry[T], 0, len(p.entries)+1), p.entries...) // most edits add one
	replace(e, hash, mine)
	return mine
}

// replace stores p in every directory slot that its hash prefix covers.
func replace[T any](e *Edit[T], hash uint64, p *page[T]) {
	if e.privateSheets == nil {
		e.next.directory, e.privateSheets = slices.Clone(e.next.directory), make([]bool, len(e.next.directory))
	}
	// A page with a smaller depth than the directory occupies several adjacent slots.
	span := 1 << (e.next.depth - p.depth)
	first := int(hash>>(64-e.next.depth)) &^ (span - 1)
	for i := first; i < first+span; i++ {
		n := i >> sheetBits
		if !e.privateSheets[n] {
			e.next.directory[n], e.privateSheets[n] = slices.Clone(e.next.directory[n]), true
		}
		e.next.directory[n][i&(1<<sheetBits-1)] = p
	}
}

// split replaces page p, which contains hash, with two pages whose depth is one greater.
func split[T any](e *Edit[T], p *page[T], hash uint64) {
	if p.depth == e.next.depth {
		growDirectory(e)
	}
	halves := [2]*page[T]{newPage[T](p.depth+1, pageSize/2, e.owner), newPage[T](p.depth+1, pageSize/2, e.owner)}
	for _, one := range p.entries {
		h := Hash(one.key)
		// The next most significant bit of the hash selects the half.
		half := halves[h>>(63-p.depth)&1]
		insert(half, one, h)
		half.highest = max(half.highest, one.Revision)
	}
	bit := uint64(1) << (63 - p.depth)
	replace(e, hash&^bit, halves[0])
	replace(e, hash|bit, halves[1])
}

// growDirectory increases the directory's depth by one, so that every page occupies twice as many slots.
func growDirectory[T any](e *Edit[T]) {
	slots := make([]*page[T], 0, 2<<e.next.depth)
	for _, sheet := range e.next.directory {
		for _, p := range sheet {
			slots = append(slots, p, p)
		}
	}
	e.next.depth++
	setDirectory(e, slots)
}

// setDirectory divides the pages into sheets that this edit owns.
func setDirectory[T any](e *Edit[T], slots []*page[T]) {
	e.next.directory = nil
	for one := range slices.Chunk(slots, 1<<sheetBits) {
		e.next.directory = append(e.next.directory, one)
	}
	e.privateSheets = slices.Repeat([]bool{true}, len(e.next.directory))
}

func newPage[T any](depth uint8, buf int, owner *Owner) *page[T] {
	p := &page[T]{depth: depth, owner: owner, entries: make([]Entry[T], 0, buf)}
	p.slots = make([]uint16, SlotsFor(buf))
	return p
}

// SlotsFor returns a power of two that keeps the load factor at or below one half.
func SlotsFor(entries int) int {
	n := 4
	for n < 2*entries {
		n *= 2
	}
	return n
}

// insert adds an entry whose key is not in the page yet.
func insert[T any](p *page[T], one Entry[T], hash uint64) {
	p.entries = append(p.entries, one)
	if 2*len(p.entries) > len(p.slots) {
		rehash(p, 2*len(p.slots))
		return
	}
	occupy(p, hash, len(p.entries))
}

// rehash rebuilds the page's hash table with the given number of slots.
func rehash[T any](p *page[T], slots int) {
	p.slots = make([]uint16, slots)
	for i := range p.entries {
		occupy(p, Hash(p.entries[i].key), i+1)
	}
}

// occupy stores place in the first free slot of hash's linear probe sequence.
func occupy[T any](p *page[T], hash uint64, place int) {
	mask := uint64(len(p.slots) - 1)
	i := hash & mask
	for p.slots[i] != 0 {
		i = (i + 1) & mask
	}
	p.slots[i] = uint16(place)
}
