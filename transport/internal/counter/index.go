package counter

import (
	"math/bits"
	"sync/atomic"
	"unsafe"
)

// index is an open-addressing hash table that is read without a lock. It identifies a flag by the address of its key, because hashing the
// key would cost more than counting. An edited flag has a new address, and so gets a second entry for the same cell.
type index struct {
	slots []atomic.Pointer[indexEntry] // the length is a power of two, and at least half are nil
	used  int                          // guarded by Counter.mu
}

// indexEntry is immutable. It holds the compiled flag's own key, so that the address cannot be reused.
type indexEntry struct {
	variantKey
	cell
}

// newIndex returns an index with capacity for at least twice the given number of entries.
func newIndex(entries int) *index {
	return &index{slots: make([]atomic.Pointer[indexEntry], 4<<bits.Len(uint(entries)))}
}

func hash(flag, variant string) int {
	h := uint64(uintptr(unsafe.Pointer(unsafe.StringData(flag))))
	if n := len(variant); n > 0 {
		h ^= uint64(n)<<24 | uint64(variant[0])<<16 | uint64(variant[n/2])<<8 | uint64(variant[n-1])
	}
	return int(h * 0x9e3779b97f4a7c15 >> 40)
}

// find returns the entry for a variant of the flag whose key is at the address of flag, or nil. idx may be nil.
func (idx *index) find(flag, variant string) *indexEntry {
	if idx == nil {
		return nil
	}
	for i := hash(flag, variant); ; i++ {
		e := idx.slots[i&(len(idx.slots)-1)].Load()
		if e == nil || identical(e.flag, flag) && (identical(e.variant, variant) || e.variant == variant) {
			return e
		}
	}
}

// identical reports whether two strings are the same bytes in memory. Unlike ==, it makes no call.
func identical(a, b string) bool {
	return unsafe.StringData(a) == unsafe.StringData(b) && len(a) == len(b)
}

// insert adds an entry, and reports false if the index is nil or full.
func (idx *index) insert(e *indexEntry) bool {
	if idx == nil || 2*idx.used >= len(idx.slots) {
		return false
	}
	idx.used++
	for i := hash(e.flag, e.variant); ; i++ {
		if idx.slots[i&(len(idx.slots)-1)].CompareAndSwap(nil, e) {
			return true
		}
	}
}
