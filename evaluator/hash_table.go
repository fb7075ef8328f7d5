package evaluator

// A page splits when it has pageSize entries, and a directory sheet points to 2^sheetBits pages. A write copies one page, one sheet and the
// list of sheets: about 3 KiB in total, at 10,000 entries as at 250,000.
const (
	pageSize  = 64
	sheetBits = 7
)

// maxDirectory limits the directory to 2^22 pages. Only deliberately colliding keys reach it; their page then grows instead of splitting.
const maxDirectory = 22

// hashTable implements Index for values of any type.
//
// It uses extendible hashing: the upper bits of a key's hash select a page in the directory, a full page splits on the next bit, and the
// directory doubles when a page needs more bits than the directory has. The directory is divided into sheets so that a write does not copy
// all of it.
//
//	upper bits   00  01  10  11
//	page          A   A   B   C      A uses only one bit, so two directory slots point to it
type hashTable struct {
	directory []sheet // one sheet of 2^depth slots, or several of 2^sheetBits
	depth     uint8
	len       int
}

// sheet is a section of the directory. A page with a smaller depth than the directory occupies several adjacent slots.
type sheet []*page

// page holds the entries whose hashes share a prefix, with a small hash table over them. Only the Owner that created a page may modify it,
// because readers may hold any other page.
type page struct {
	slots   []uint16 // open addressing: entry index + 1, or 0 if free; the length is a power of two
	entries []entry
	highest uint64 // highest revision written to the page
	depth   uint8
	owner   *Owner // the creator, which may modify the page in place
}

type entry struct {
	key      string
	value    any
	revision uint64 // revision of the last Put
}

// valueOf returns the value of an entry of an Index[*T], or nil if the entry is nil.
func valueOf[T any](e *entry) *T {
	if e == nil {
		return nil
	}
	value, _ := e.value.(*T)
	return value
}

// get returns the value stored under key.
func (t *hashTable) get(key string) (value any, ok bool) {
	if e := t.find(key, hashText(key)); e != nil {
		return e.value, true
	}
	return nil, false
}

// find returns the entry of key, whose hash is given, or nil.
func (t *hashTable) find(key string, hash uint64) *entry {
	if len(t.directory) == 0 {
		return nil
	}
	return t.page(hash).find(key, hash)
}

// page returns the page for hash. The table must not be empty.
func (t *hashTable) page(hash uint64) *page {
	slot := hash >> (64 - t.depth)
	return t.directory[slot>>sheetBits][slot&(1<<sheetBits-1)]
}

func (p *page) find(key string, hash uint64) *entry {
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

// walk calls yield for all entries, or for those after a revision, until it returns false.
func (t *hashTable) walk(revision uint64, all bool, yield func(string, any, uint64) bool) {
	var last *page
	for _, sheet := range t.directory {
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

func (p *page) walk(revision uint64, all bool, yield func(string, any, uint64) bool) bool {
	for i := range p.entries {
		e := &p.entries[i]
		if (all || e.revision > revision) && !yield(e.key, e.value, e.revision) {
			return false
		}
	}
	return true
}
