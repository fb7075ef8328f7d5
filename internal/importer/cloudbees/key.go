package cloudbees

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

const maxKey = 128

// toKey converts a name to a valid key. Each run of invalid characters becomes one hyphen.
func toKey(name string) string {
	var b strings.Builder
	dash := false
	for _, r := range name {
		if r < 0x80 && (r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("._-", r)) {
			b.WriteRune(r)
			dash = false
			continue
		}
		if !dash {
			b.WriteByte('-')
		}
		dash = true
	}
	key := b.String()
	key = strings.TrimLeft(key[:min(len(key), maxKey)], "._-")
	return cmp.Or(strings.TrimRight(key, "-"), "x")
}

// keyAllocator assigns unique keys to the names of one kind. Valid keys are unchanged. Other names are converted in bytewise order, and
// collisions get a suffix starting at -2.
type keyAllocator struct {
	keys  map[string]string // by name
	taken map[string]bool
}

// newKeyAllocator sorts the names, so that every import of a tree yields the same keys.
func newKeyAllocator(names []string) *keyAllocator {
	n := &keyAllocator{keys: map[string]string{}, taken: map[string]bool{}}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	for _, name := range names {
		if evaluator.ValidKey(name) {
			n.keys[name], n.taken[name] = name, true
		}
	}
	for _, name := range names {
		if !evaluator.ValidKey(name) {
			n.keys[name] = n.reserve(toKey(name))
		}
	}
	return n
}

// reserve claims key, or the first unused key with a numeric suffix.
func (a *keyAllocator) reserve(key string) string {
	out := key
	for i := 2; a.taken[out]; i++ {
		suffix := "-" + strconv.Itoa(i)
		out = key[:min(len(key), maxKey-len(suffix))] + suffix
	}
	a.taken[out] = true
	return out
}
