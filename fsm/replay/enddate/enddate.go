// Package enddate reads and edits the end dates of a flag's individual targets and of a segment's listed keys. It has no clock. The state
// machine calls it, so a change of its results needs a state version. See "End dates" in fsm/DESIGN.md.
package enddate

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/canonical"
)

// Dates maps keys to times in RFC 3339, or to evaluator.NoEndDate.
type Dates map[string]string

// InRecord returns the dates of a canonical record without decoding its keys and rules. record may be nil.
func InRecord(record []byte) Dates {
	field := canonical.EndDates(record)
	if field == nil {
		return nil
	}
	holder, err := evaluator.SegmentOf(slices.Concat([]byte(`{"key":""`), field, []byte("}")))
	if err != nil {
		panic("enddate: a canonical record does not decode: " + err.Error())
	}
	return holder.Until
}

// Format returns the date for a time in unix ms.
func Format(at int64) string { return time.UnixMilli(at).UTC().Format(time.RFC3339Nano) }

// Parse returns a date in unix ms, or 0 if it is not a time.
func Parse(date string) int64 {
	at, err := time.Parse(time.RFC3339, date)
	if err != nil {
		return 0
	}
	return at.UnixMilli()
}

// At returns the date of a key in unix ms, or 0 if it has none.
func (d Dates) At(key string) int64 {
	if d[key] == "" {
		return 0
	}
	return Parse(d[key])
}

// First returns the earliest date in unix ms, or 0 if there is none.
func (d Dates) First() (first int64) {
	for _, date := range d {
		if at := Parse(date); first == 0 || at < first {
			first = at
		}
	}
	return first
}

// Latest returns at most count dates, and omits the earliest ones.
func (d Dates) Latest(count int) Dates {
	if len(d) <= count {
		return d
	}
	keys, kept := d.Keys(), Dates{}
	slices.SortStableFunc(keys, func(a, b string) int { return cmp.Compare(d.At(b), d.At(a)) })
	for _, key := range keys[:count] {
		kept[key] = d[key]
	}
	return kept
}

// Keys returns the keys, sorted.
func (d Dates) Keys() []string { return slices.Sorted(maps.Keys(d)) }

// Filter returns the dates of the keys that keep selects, or nil if there are none.
func (d Dates) Filter(keep func(key string) bool) (kept Dates) {
	for key, date := range d {
		if !keep(key) {
			continue
		}
		if kept == nil {
			kept = Dates{}
		}
		kept[key] = date
	}
	return kept
}

// With returns a copy in which the dates of other replace those of d. The copy is never nil.
func (d Dates) With(other Dates) Dates {
	all := make(Dates, len(d)+len(other))
	maps.Copy(all, d)
	maps.Copy(all, other)
	return all
}

// Due returns the dates up to a time in unix ms.
func (d Dates) Due(now int64) Dates {
	return d.Filter(func(key string) bool { return d.At(key) > 0 && d.At(key) <= now })
}

// LeftOut returns the dates of a write whose keys it must leave out at a time in unix ms. A past date that is already stored stays,
// because a freeze or a kill may be holding it.
func (d Dates) LeftOut(stored Dates, now int64) Dates {
	return d.Due(now).Filter(func(key string) bool { return d.At(key) != stored.At(key) })
}
