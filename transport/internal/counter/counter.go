// Package counter counts flag evaluations for usage reports, in the Go SDK and on servers and edges. It also counts the Go SDK's
// requests for rollouts; see Request.
//
// Counting a flag and variant that was counted recently takes no lock and does not allocate. Each count has one slot per processor, so
// that cores do not share a cache line. Memory is bounded whatever keys and attributes the caller passes.
package counter

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	maxVariants    = 100_000 // distinct pairs of flag and variant
	maxUnknownKeys = 100
	maxKeyBytes    = 256
	countsPerTake  = 2000 // keeps a report below the size limit of requests
	idleTakes      = 10   // a flag's cell is freed after this many calls of Take without an evaluation
)

// Counter counts the evaluations of one application in one environment. It is safe for concurrent use. The zero value is ready to use, and
// a nil Counter records nothing.
type Counter struct {
	index   atomic.Pointer[index]           // finds the cells of variants without the lock
	unknown atomic.Pointer[map[string]cell] // replaced on every change
	dropped atomic.Uint64

	attributes attributeSet
	sample     contextSample

	mu       sync.Mutex // guards the fields below, and changes of index and unknown
	variants map[variantKey]*variantCell
	cells    cellAllocator
	backlog  []*hoistv1.VariantCount // counts that did not fit into the last result of Take
}

type variantKey struct{ flag, variant string }

type variantCell struct {
	cell
	entry *indexEntry // the newest entry for the cell; nil if only Add has used it
	idle  int         // consecutive calls of Take that found no evaluation
}

// Evaluated counts one evaluation of flag. variant is that of the result, or empty if none was served. about may be nil, and is not
// retained.
func (c *Counter) Evaluated(flag *evaluator.Compiled, variant string, about *evaluator.Context) {
	if c == nil {
		return
	}
	var n int64
	if e := c.index.Load().find(flag.Key(), variant); e != nil {
		n = e.add(1)
	}
	if n <= 0 {
		n = c.addAndIndex(flag.Key(), variant)
	}
	if inspected(n) {
		c.attributes.record(about)
	}
	if c.sample.attempts.Load() > 0 {
		c.sample.record(about)
	}
}

// Context records the attributes of a bulk evaluation, which is not counted for any flag. about may be nil, and is not retained.
func (c *Counter) Context(about *evaluator.Context) {
	if c != nil {
		c.attributes.record(about)
	}
}

// addAndIndex counts an evaluation whose cell is not in the index, and returns the result of cell.add.
func (c *Counter) addAndIndex(flag, variant string) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.variantCell(flag, variant)
	if v == nil {
		c.dropped.Add(1)
		return 1
	}
	if x := c.index.Load(); x.find(flag, variant) == nil {
		v.entry = &indexEntry{variantKey{flag, variant}, v.cell}
		if !x.insert(v.entry) {
			c.rebuildIndex()
		}
	}
	return v.add(1)
}

// variantCell returns the cell of a variant, creating it if necessary. It returns nil at the limit. The caller holds c.mu.
func (c *Counter) variantCell(flag, variant string) *variantCell {
	v := c.variants[variantKey{flag, variant}]
	if v == nil && len(c.variants) < maxVariants {
		if c.variants == nil {
			c.variants = map[variantKey]*variantCell{}
		}
		v = &variantCell{cell: c.cells.allocate()}
		c.variants[variantKey{strings.Clone(flag), strings.Clone(variant)}] = v
	}
	return v
}

// rebuildIndex replaces the index with one that has only the newest entry of each cell. The caller holds c.mu.
func (c *Counter) rebuildIndex() {
	x := newIndex(len(c.variants))
	for _, v := range c.variants {
		if v.entry != nil {
			x.insert(v.entry)
		}
	}
	c.index.Store(x)
}

// Add counts n evaluations that happened elsewhere. It takes a lock, and retains neither string. n is capped at 2^40.
func (c *Counter) Add(flag, variant string, n uint64) {
	if c == nil {
		return
	}
	n = min(n, 1<<40)
	c.mu.Lock()
	defer c.mu.Unlock()
	if v := c.variantCell(Clip(flag, maxKeyBytes), Clip(variant, maxKeyBytes)); v != nil {
		v.add(int64(n))
	} else {
		c.dropped.Add(n)
	}
}

// Unknown counts one evaluation of a key that names no flag. about may be nil. Neither argument is retained.
func (c *Counter) Unknown(key string, about *evaluator.Context) {
	if c == nil {
		return
	}
	key = Clip(key, maxKeyBytes)
	var n int64
	keys := load(&c.unknown)
	if known, ok := keys[key]; ok {
		n = known.add(1)
	} else if len(keys) >= maxUnknownKeys {
		n = int64(c.dropped.Add(1))
	}
	if n <= 0 {
		n = c.addUnknown(key)
	}
	if inspected(n) {
		c.attributes.record(about)
	}
}

// addUnknown counts an unknown key that had no cell, and returns the result of cell.add.
func (c *Counter) addUnknown(key string) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys := load(&c.unknown)
	known, ok := keys[key]
	if !ok {
		if len(keys) >= maxUnknownKeys {
			return int64(c.dropped.Add(1))
		}
		known = c.cells.allocate()
		c.unknown.Store(with(keys, key, known))
	}
	return known.add(1)
}

// Take returns what was recorded since the last call, sorted, or nil if there is nothing. Every evaluation appears in exactly one result.
// If more is true, the counts did not fit, and the next call returns the rest.
func (c *Counter) Take() (usage *hoistv1.ApplicationUsage, more bool) {
	if c == nil {
		return nil, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	u := &hoistv1.ApplicationUsage{}
	if len(c.backlog) == 0 {
		c.backlog = c.takeCounts()
		u.UnknownKeys, u.DroppedEvaluations = c.takeUnknown(), c.dropped.Swap(0)
		u.Attributes, u.AttributesTruncated = c.attributes.take()
		u.SampledContexts = c.sample.take()
	}
	n := min(len(c.backlog), countsPerTake)
	u.Counts, c.backlog = c.backlog[:n:n], c.backlog[n:]
	if len(c.backlog) == 0 {
		c.backlog = nil
	}
	if n+len(u.UnknownKeys)+len(u.Attributes)+len(u.SampledContexts) == 0 && u.DroppedEvaluations == 0 && !u.AttributesTruncated {
		return nil, false
	}
	return u, c.backlog != nil
}

// takeCounts resets the cells of variants, and frees those that are idle. The caller holds c.mu.
func (c *Counter) takeCounts() (counts []*hoistv1.VariantCount) {
	before := len(c.variants)
	for key, v := range c.variants {
		n := v.take()
		v.idle++
		if n > 0 {
			v.idle = 0
		} else if v.idle >= idleTakes {
			n = v.retire()
			delete(c.variants, key)
		}
		if n > 0 {
			counts = append(counts, &hoistv1.VariantCount{Flag: key.flag, Variant: key.variant, Count: n})
		}
	}
	if len(c.variants) < before {
		c.rebuildIndex()
	}
	slices.SortFunc(counts, func(a, b *hoistv1.VariantCount) int {
		return cmp.Or(cmp.Compare(a.Flag, b.Flag), cmp.Compare(a.Variant, b.Variant))
	})
	return counts
}

// takeUnknown frees the cells of all unknown keys, so that each report has the whole limit. The caller holds c.mu.
func (c *Counter) takeUnknown() (counts []*hoistv1.UnknownKeyCount) {
	keys := load(&c.unknown)
	c.unknown.Store(nil)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		counts = append(counts, &hoistv1.UnknownKeyCount{Key: key, Count: keys[key].retire()})
	}
	return counts
}

// Clip returns text as valid UTF-8 of at most limit bytes. One invalid string would make a whole report impossible to encode.
func Clip(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "?")
}

// load returns a copy-on-write map, which is nil before the first write.
func load[V any](p *atomic.Pointer[map[string]V]) map[string]V {
	if m := p.Load(); m != nil {
		return *m
	}
	return nil
}

// with returns a copy of m with one more entry. It copies the key, which may point into a request buffer.
func with[V any](m map[string]V, key string, value V) *map[string]V {
	next := make(map[string]V, len(m)+1)
	maps.Copy(next, m)
	next[strings.Clone(key)] = value
	return &next
}
