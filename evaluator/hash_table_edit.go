package evaluator

import (
	"math/bits"
	"slices"
)

// tableEdit implements Edit for values of any type.
type tableEdit struct {
	next          hashTable
	owner         *Owner // identifies the pages that this edit may modify in place
	privateSheets []bool // which sheets of next are private copies; nil while the directory itself is shared
	defaultOwner  Owner
}

// begin starts an edit of t. A nil owner stands for this edit alone.
func (e *tableEdit) begin(t *hashTable, owner *Owner) {
	e.next, e.owner = *t, owner
	if owner == nil {
		e.owner = &e.defaultOwner
	}
	if len(t.directory) == 0 {
		e.next.directory, e.privateSheets = []sheet{{newPage(0, 1, e.owner)}}, []bool{true}
	}
}

// finish returns the edited table.
func (e *tableEdit) finish() hashTable {
	edited := e.next
	e.next.directory = nil // another put now panics, instead of changing a page that readers hold
	return edited
}

// with returns a copy of the table that holds value under key.
func (t *hashTable) with(key string, value any, revision uint64) hashTable {
	var e tableEdit
	e.begin(t, nil)
	e.put(key, value, revision)
	return e.finish()
}

// without returns a copy of the table without key.
func (t *hashTable) without(key string) hashTable {
	var e tableEdit
	e.begin(t, nil)
	e.delete(key)
	return e.finish()
}

// put stores value under key with the revision of this change.
func (e *tableEdit) put(key string, value any, revision uint64) {
	hash := hashText(key)
	p := e.writablePage(hash)
	p.highest = max(p.highest, revision)
	if old := p.find(key, hash); old != nil {
		old.value, old.revision = value, revision
		return
	}
	for len(p.entries) >= pageSize && p.depth < maxDirectory {
		e.split(p, hash)
		p = e.writablePage(hash)
		p.highest = max(p.highest, revision)
	}
	p.insert(entry{key: key, value: value, revision: revision}, hash)
	e.next.len++
}

// reserve creates the pages for a total number of entries at once. Splitting pages as they fill would move each entry several times.
func (e *tableEdit) reserve(entries int) {
	const minEntries, meanLoad = 16 * pageSize, pageSize * 3 / 4 // few pages exceed the mean by a third
	if entries < minEntries || entries < 4*e.next.len {
		return
	}
	old := e.next
	depth := uint8(min(bits.Len(uint(entries/meanLoad)), maxDirectory))
	pages := make([]*page, 1<<depth)
	for i := range pages {
		pages[i] = newPage(depth, min(entries>>depth*4/3, pageSize), e.owner)
	}
	e.next = hashTable{depth: depth}
	e.setDirectory(pages)
	old.walk(0, true, func(key string, value any, revision uint64) bool {
		e.put(key, value, revision)
		return true
	})
}

// delete removes key and reports whether it was there.
func (e *tableEdit) delete(key string) bool {
	hash := hashText(key)
	if e.next.find(key, hash) == nil {
		return false
	}
	p := e.writablePage(hash)
	i := slices.IndexFunc(p.entries, func(one entry) bool { return one.key == key })
	p.entries = slices.Delete(p.entries, i, i+1)
	// The deletion shifted later entries, and clearing one slot would break probe sequences, so rebuild the slots.
	p.rehash(len(p.slots))
	e.next.len--
	return true
}

// writablePage returns the page for hash, copying it first unless this edit's owner created it.
func (e *tableEdit) writablePage(hash uint64) *page {
	p := e.next.page(hash)
	if p.owner == e.owner {
		return p
	}
	mine := &page{slots: slices.Clone(p.slots), highest: p.highest, depth: p.depth, owner: e.owner}
	mine.entries = append(make([]entry, 0, len(p.entries)+1), p.entries...) // most edits add one
	e.replace(hash, mine)
	return mine
}

// replace stores p in every directory slot that its hash prefix covers.
func (e *tableEdit) replace(hash uint64, p *page) {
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
func (e *tableEdit) split(p *page, hash uint64) {
	if p.depth == e.next.depth {
		e.growDirectory()
	}
	halves := [2]*page{newPage(p.depth+1, pageSize/2, e.owner), newPage(p.depth+1, pageSize/2, e.owner)}
	for _, one := range p.entries {
		h := hashText(one.key)
		// The next most significant bit of the hash selects the half.
		half := halves[h>>(63-p.depth)&1]
		half.insert(one, h)
		half.highest = max(half.highest, one.revision)
	}
	bit := uint64(1) << (63 - p.depth)
	e.replace(hash&^bit, halves[0])
	e.replace(hash|bit, halves[1])
}

// growDirectory increases the directory's depth by one, so that every page occupies twice as many slots.
func (e *tableEdit) growDirectory() {
	slots := make([]*page, 0, 2<<e.next.depth)
	for _, sheet := range e.next.directory {
		for _, p := range sheet {
			slots = append(slots, p, p)
		}
	}
	e.next.depth++
	e.setDirectory(slots)
}

// setDirectory divides the pages into sheets that this edit owns.
func (e *tableEdit) setDirectory(slots []*page) {
	e.next.directory = nil
	for one := range slices.Chunk(slots, 1<<sheetBits) {
		e.next.directory = append(e.next.directory, one)
	}
	e.privateSheets = slices.Repeat([]bool{true}, len(e.next.directory))
}

func newPage(depth uint8, buf int, owner *Owner) *page {
	p := &page{depth: depth, owner: owner, entries: make([]entry, 0, buf)}
	p.slots = make([]uint16, slotsFor(buf))
	return p
}

// slotsFor returns a power of two that keeps the load factor at or below one half.
func slotsFor(entries int) int {
	n := 4
	for n < 2*entries {
		n *= 2
	}
	return n
}

// insert adds an entry whose key is not in the page yet.
func (p *page) insert(one entry, hash uint64) {
	p.entries = append(p.entries, one)
	if 2*len(p.entries) > len(p.slots) {
		p.rehash(2 * len(p.slots))
		return
	}
	p.occupy(hash, len(p.entries))
}

// rehash rebuilds the page's hash table with the given number of slots.
func (p *page) rehash(slots int) {
	p.slots = make([]uint16, slots)
	for i := range p.entries {
		p.occupy(hashText(p.entries[i].key), i+1)
	}
}

// occupy stores place in the first free slot of hash's linear probe sequence.
func (p *page) occupy(hash uint64, place int) {
	mask := uint64(len(p.slots) - 1)
	i := hash & mask
	for p.slots[i] != 0 {
		i = (i + 1) & mask
	}
	p.slots[i] = uint16(place)
}
