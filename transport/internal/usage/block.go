// Package usage counts flag evaluations by application, stores the counts outside the Raft log, and merges those of all servers.
//
// Handlers count into a [Meter]. A server drains its meters and the reports of subscribers into a [Store]; an edge drains them into a
// [Relay], which passes them upstream. A Store also returns the cluster-wide view. See "Usage counts" in transport/DESIGN.md.
package usage

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// kind is what a record counts.
type kind uint8

const (
	kindFlag      kind = iota // evaluations of a flag, by variant
	kindBulk                  // reads of all flags; see BulkRead, and errorReportsKey
	kindUnknown               // evaluations of a key that is not a flag
	kindAttribute             // an attribute name, by type; it has no counts
	kinds
)

// The name and the variants of the kindBulk record. The name is not a valid flag key.
const (
	bulkKey             = "*"
	variantRequest      = "request"
	variantSubscription = "subscription"
)

// other replaces an application or a variant for which a block has no capacity. Its counts are kept.
const other = "(other)"

// limits bound one block. Client tokens are public, so they have their own limits and cannot use up those of server tokens.
type limits struct {
	applications int
	names        [kinds]int // 0: no limit, because the state bounds the number of flags
	bytes        int        // estimated memory of variants and cells
}

var (
	serverLimits = limits{applications: 200, names: [kinds]int{kindUnknown: 1000, kindAttribute: 500}, bytes: 64 << 20}
	clientLimits = limits{applications: 50, names: [kinds]int{kindUnknown: 100, kindAttribute: 100}, bytes: 16 << 20}
)

const (
	maxVariants  = 100 // per record; a flag has at most 64 at a time
	cellBytes    = 16
	variantBytes = 64 // without its series
)

// Application identifies the origin of evaluations.
type Application struct {
	Name        string
	ClientToken bool
}

func (a Application) limits() *limits {
	if a.ClientToken {
		return &clientLimits
	}
	return &serverLimits
}

// recordKey identifies a record. A flag that is deleted and created again gets another record.
type recordKey struct {
	kind    kind
	name    string
	created uint64 // the flag's creation revision; 0 for other kinds, and on an edge
}

// record holds the counts of one name. It has a time series for each variant, but only a total for each application: a series for each
// application would need gigabytes for 10,000 flags and 50 applications.
type record struct {
	variants []variant
	cells    []cell // sorted by application and variant
}

type variant struct {
	name   string
	series []uint64 // one count for each slot; see block.seriesLength
}

// cell is one application's use of one variant.
type cell struct {
	application uint16 // index into block.applications
	variant     uint8  // index into record.variants
	uncounted   bool   // a use was reported without a count
	last        uint32 // unix seconds
	count       uint64
}

// span is a period in unix seconds.
type span struct{ From, To int64 }

// isValid reports whether both times are in the range of cell.last. From can follow To after a clock correction.
func (s span) isValid() bool { return min(s.From, s.To) >= 0 && max(s.From, s.To) <= math.MaxUint32 }

// block holds the usage of one environment during a period that is divided into slots: an hour of minutes, a day of hours, or the window
// of a query. A block without slots has no time series. It is not safe for concurrent use.
type block struct {
	start, step  int64 // unix seconds; seconds per slot
	slots        int
	focus        string // if set, every other flag has a single slot
	applications []Application
	index        map[Application]uint16
	records      map[recordKey]*record
	truncated    [kinds]bool // entries of this kind were dropped at a limit
	damaged      []span      // periods whose files could not be read

	serverUsed, clientUsed limits
}

func newBlock(start, step int64, slots int) *block {
	return &block{start: start, step: step, slots: slots, index: map[Application]uint16{}, records: map[recordKey]*record{}}
}

func (b *block) end() int64 { return b.start + b.step*int64(b.slots) }

func (b *block) used(a Application) *limits {
	if a.ClientToken {
		return &b.clientUsed
	}
	return &b.serverUsed
}

// count adds n evaluations at a time within the block. If n is 0, it records a use without a count.
func (b *block) count(key recordKey, a Application, variantName string, n uint64, at int64) {
	if r, v := b.addCell(key, a, variantName, cell{count: n, uncounted: n == 0, last: uint32(at)}); r != nil {
		b.addToSeries(&r.variants[v], at, n)
	}
}

// addCell merges the count and the time of c into the application's cell. It returns the record and the index of the variant, or nil if
// the limit for new names is reached.
func (b *block) addCell(key recordKey, a Application, variantName string, c cell) (*record, uint8) {
	used, limit := b.used(a), a.limits()
	r := b.records[key]
	if r == nil {
		if most := limit.names[key.kind]; most > 0 && used.names[key.kind] >= most {
			b.truncated[key.kind] = true
			return nil, 0
		}
		used.names[key.kind]++
		r, key.name = &record{}, strings.Clone(key.name)
		b.records[key] = r
	}
	c.application, c.variant = b.applicationIndex(a), b.variantIndex(r, a, variantName, b.seriesLength(key))
	i, found := slices.BinarySearchFunc(r.cells, c, compareCells)
	if !found && used.bytes >= limit.bytes {
		c.application = b.applicationIndex(Application{other, a.ClientToken})
		i, found = slices.BinarySearchFunc(r.cells, c, compareCells)
	}
	if found {
		old := &r.cells[i]
		old.count, old.last, old.uncounted = sum(old.count, c.count), max(old.last, c.last), old.uncounted || c.uncounted
	} else {
		r.cells = slices.Insert(r.cells, i, c)
		used.bytes += cellBytes
	}
	return r, c.variant
}

func compareCells(a, b cell) int {
	return cmp.Or(cmp.Compare(a.application, b.application), cmp.Compare(a.variant, b.variant))
}

// applicationIndex returns the index of an application, which it adds if the limit allows that.
func (b *block) applicationIndex(a Application) uint16 {
	if i, ok := b.index[a]; ok {
		return i
	}
	if a.Name != other {
		if b.used(a).applications >= a.limits().applications {
			return b.applicationIndex(Application{other, a.ClientToken})
		}
		b.used(a).applications++
	}
	b.index[a] = uint16(len(b.applications))
	b.applications = append(b.applications, a)
	return b.index[a]
}

// variantIndex returns the index of a variant, which it adds at the application's expense if the limits allow that.
func (b *block) variantIndex(r *record, a Application, name string, slots int) uint8 {
	if i := r.find(name); i >= 0 {
		return uint8(i)
	}
	if name != other && (len(r.variants) >= maxVariants || b.used(a).bytes >= a.limits().bytes) {
		return b.variantIndex(r, a, other, slots)
	}
	b.used(a).bytes += variantBytes + len(name) + 8*slots
	r.variants = append(r.variants, variant{strings.Clone(name), make([]uint64, slots)})
	return uint8(len(r.variants) - 1)
}

// seriesLength returns the number of slots in the series of a record. Only flags have a series.
func (b *block) seriesLength(key recordKey) int {
	switch {
	case key.kind != kindFlag:
		return 0
	case b.focus != "" && key.name != b.focus:
		return 1
	}
	return b.slots
}

func (r *record) find(name string) int {
	return slices.IndexFunc(r.variants, func(v variant) bool { return v.name == name })
}

// addToSeries adds n to the slot of a time. Times before the block are ignored. Later times, which come from a clock that is ahead, go to
// the last slot.
func (b *block) addToSeries(v *variant, at int64, n uint64) {
	if n == 0 || len(v.series) == 0 || at < b.start {
		return
	}
	slot := len(v.series) - 1
	if slot > 0 { // a query for totals saves a division for each stored count
		slot = min(int((at-b.start)/b.step), slot)
	}
	v.series[slot] = sum(v.series[slot], n)
}

// selection chooses the records that a merge or a decoder keeps.
type selection struct {
	keep      func(recordKey) bool // nil keeps all
	anonymous bool                 // keeps only the series and the last use of each flag, not its applications
}

func (s selection) has(key recordKey) bool { return s.keep == nil || s.keep(key) }

// merge adds the selected records of from, without the cells and slots that precede b. Each slot of from must lie within one slot of b.
func (b *block) merge(from *block, s selection) {
	for key, source := range from.records {
		if !s.has(key) {
			continue
		}
		var merged [maxVariants + 1]bool // by variant of source: its series was added
		for _, c := range source.cells {
			if int64(c.last) < b.start {
				continue
			}
			a, v := Application{}, &source.variants[c.variant]
			if !s.anonymous || key.kind != kindFlag {
				a = from.applications[c.application]
			}
			r, i := b.addCell(key, a, v.name, c)
			if r == nil || merged[c.variant] {
				continue
			}
			merged[c.variant] = true
			for slot, n := range v.series {
				b.addToSeries(&r.variants[i], from.start+int64(slot)*from.step, n)
			}
		}
	}
	for k := range kinds {
		b.truncated[k] = b.truncated[k] || from.truncated[k]
	}
	for _, period := range from.damaged {
		if period.To > b.start {
			b.damaged = append(b.damaged, period)
		}
	}
}

// sum adds two counts without overflow, which a client could otherwise use to reset a count.
func sum(a, b uint64) uint64 {
	if a > math.MaxUint64-b {
		return math.MaxUint64
	}
	return a + b
}
