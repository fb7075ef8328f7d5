package enddate

import (
	"github.com/hoistflags/hoist/evaluator"
)

// This file decides what a client's definition means for the stored dates.

// Inherit returns a written item with the dates that it omits for its keys, and without the unchanged dates of the keys that it removes.
//
// A target whose list has become an ordinary rule keeps its date, so that validation rejects the write. The key would otherwise be served
// for ever.
func (it Item) Inherit(stored Item) Item {
	old := stored.Dates()
	if len(old)+len(it.Dates()) == 0 {
		return it
	}
	dates, listings, converted := old.With(it.Dates()), it.Listings(old), it.inOrdinaryRules(stored)
	for key := range stored.inOrdinaryRules(stored) {
		delete(converted, key)
	}
	return it.WithDates(dates.Filter(func(key string) bool {
		return old[key] == "" || listings[key] != "" || converted[key] || dates.At(key) != old.At(key)
	}))
}

// inOrdinaryRules returns the dated targets of stored that the item selects by key in an ordinary rule that can serve the same variant.
func (it Item) inOrdinaryRules(stored Item) map[string]bool {
	if it.Flag == nil {
		return nil
	}
	found, variants := map[string]bool{}, stored.Listings(stored.Dates())
	for _, r := range it.Flag.Rules {
		for c := range evaluator.AllClauses(r.If) {
			if r.IsTargetList() || c.Attribute != "targetingKey" || c.Negate {
				continue
			}
			for _, v := range c.Values {
				key := string(v.AppendJSON(nil)) // a file may have lost the quotes of a numeric key
				if v.Kind() == evaluator.KindString {
					key = v.AsString()
				}
				if variants[key] != "" && (r.Then.Split != nil || r.Then.Variant == variants[key]) {
					found[key] = true
				}
			}
		}
	}
	return found
}

// Unedited returns the dates of those keys that the item and base both list, in the same way and with the same date or none.
func (it Item) Unedited(base Item, keys Dates) Dates {
	own, earlier := it.Listings(keys), base.Listings(keys)
	return keys.Filter(func(key string) bool {
		return own[key] != "" && own[key] == earlier[key] && it.Dates()[key] == base.Dates()[key]
	})
}

// Undated returns the dates of those keys that the item lists with neither a date nor evaluator.NoEndDate.
func (it Item) Undated(keys Dates) Dates {
	return it.Listed(keys.Filter(func(key string) bool { return it.Dates()[key] == "" }))
}

// Unlisted returns the dates whose keys the item does not list.
func (it Item) Unlisted(dates Dates) Dates {
	listings := it.Listings(dates)
	return dates.Filter(func(key string) bool { return listings[key] == "" })
}

// AsWritten returns a canonical record as a write at the time now, in unix ms, would store it over another. Either record may be empty.
// It is for diffs, which must not show a key that the write leaves out.
func AsWritten(record, stored []byte, now int64) []byte {
	ended := InRecord(record).LeftOut(InRecord(stored), now)
	if len(ended) == 0 {
		return record
	}
	var it Item
	it.Segment, _ = evaluator.SegmentOf(record)
	if it.Segment == nil { // a flag has a type, which a segment rejects
		it.Flag, _ = evaluator.FlagOf(record)
	}
	return it.WithoutKeys(ended).Canonical()
}

// Notice is what a write does to the dates of one item that its author may not expect.
type Notice struct {
	Node    string // such as "flag/reports"
	LeftOut Dates  // the keys that it leaves out, because their dates have passed
	Removed Dates  // the stored dates that a copied or restored definition lacks, although it lists their keys
	Revived Dates  // the past dates of the expired keys that such a definition lists without a date
}

// Expiry is the next removal of keys from one flag or segment.
type Expiry struct {
	Node string
	At   int64 // unix ms
}

// Replacing returns the dates for a write whose author has seen the earlier ones, and has therefore omitted them on purpose.
func (d Dates) Replacing(earlier Dates) Dates {
	removals := Dates{}
	for key := range earlier {
		removals[key] = evaluator.NoEndDate
	}
	return removals.With(d)
}
