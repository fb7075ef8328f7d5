package enddate

import (
	"iter"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// Item is a flag or a segment. The zero value is an item that does not exist. Its methods do not modify the definition, and their results
// share memory with it.
type Item struct {
	Flag    *evaluator.Flag
	Segment *evaluator.Segment
}

// Of returns the item of an evaluator.Flag or an evaluator.Segment.
func Of[T any](definition *T) (it Item) {
	it.Flag, _ = any(definition).(*evaluator.Flag)
	it.Segment, _ = any(definition).(*evaluator.Segment)
	return it
}

// Definition reverses Of.
func Definition[T any](it Item) *T {
	if flag, ok := any(it.Flag).(*T); ok {
		return flag
	}
	segment, _ := any(it.Segment).(*T)
	return segment
}

// Canonical returns the record of the item, or nil if it does not exist.
func (it Item) Canonical() []byte {
	switch {
	case it.Flag != nil:
		return it.Flag.Canonical()
	case it.Segment != nil:
		return it.Segment.Canonical()
	}
	return nil
}

// Dates returns the item's dates, which must not be modified.
func (it Item) Dates() Dates {
	switch {
	case it.Flag != nil:
		return it.Flag.Until
	case it.Segment != nil:
		return it.Segment.Until
	}
	return nil
}

// WithDates returns a copy of the item that has these dates, except for those that are evaluator.NoEndDate.
func (it Item) WithDates(dates Dates) Item {
	return it.WithUntil(dates.Filter(func(key string) bool { return dates[key] != evaluator.NoEndDate }))
}

// WithUntil returns a copy of the item for a write. Unlike WithDates, it keeps the entries that are evaluator.NoEndDate.
func (it Item) WithUntil(until Dates) Item {
	if it.Flag != nil {
		it.Flag = new(*it.Flag)
		it.Flag.Until = until
	} else if it.Segment != nil {
		it.Segment = new(*it.Segment)
		it.Segment.Until = until
	}
	return it
}

// Listings returns how the item lists each of the keys: the variant of a target, "include" or "exclude". It omits unlisted keys.
func (it Item) Listings(keys Dates) map[string]string {
	if len(keys) == 0 {
		return nil
	}
	listings := make(map[string]string, len(keys))
	for key, listing := range it.listings {
		if keys[key] != "" && listings[key] == "" {
			listings[key] = listing
		}
	}
	return listings
}

func (it Item) listings(yield func(key, listing string) bool) {
	if it.Flag != nil {
		Targets(it.Flag)(yield)
	}
	if it.Segment == nil {
		return
	}
	for _, key := range it.Segment.Include {
		if !yield(key, "include") {
			return
		}
	}
	for _, key := range it.Segment.Exclude {
		if !yield(key, "exclude") {
			return
		}
	}
}

// Targets yields the individual targets of a flag with their variants, in the order of its rules.
func Targets(f *evaluator.Flag) iter.Seq2[string, string] {
	return func(yield func(key, variant string) bool) {
		for _, r := range f.Rules {
			if !r.IsTargetList() {
				continue
			}
			for _, v := range r.If[0].Values {
				if v.Kind() == evaluator.KindString && !yield(v.AsString(), r.Then.Variant) {
					return
				}
			}
		}
	}
}

// AllKeys returns every key that can have a date, each with the value evaluator.NoEndDate.
func (it Item) AllKeys() Dates {
	keys := Dates{}
	for key := range it.listings {
		keys[key] = evaluator.NoEndDate
	}
	return keys
}

// ListsKeys reports whether the item has a key that can have a date.
func (it Item) ListsKeys() bool {
	for range it.listings {
		return true
	}
	return false
}

// Listed returns the dates whose keys the item lists.
func (it Item) Listed(dates Dates) Dates {
	listings := it.Listings(dates)
	return dates.Filter(func(key string) bool { return listings[key] != "" })
}

// WithKeysOf returns the item without the keys that another item does not list.
func (it Item) WithKeysOf(other Item) Item { return it.WithoutKeys(other.Unlisted(it.AllKeys())) }

// WithoutKeys returns the item without some keys and their dates. A list of targets that becomes empty is removed, unless its ID is one
// of keptRules.
func (it Item) WithoutKeys(keys Dates, keptRules ...string) Item {
	if len(keys) == 0 || it == (Item{}) {
		return it
	}
	isRemoved := func(key string) bool { return keys[key] != "" }
	it = it.WithDates(it.Dates().Filter(func(key string) bool { return !isRemoved(key) }))
	if s := it.Segment; s != nil {
		s.Include, s.Exclude = slices.DeleteFunc(slices.Clone(s.Include), isRemoved), slices.DeleteFunc(slices.Clone(s.Exclude), isRemoved)
		return it
	}
	isRemovedValue := func(v evaluator.Value) bool { return v.Kind() == evaluator.KindString && isRemoved(v.AsString()) }
	var rules []evaluator.Rule
	for _, r := range it.Flag.Rules {
		if r.IsTargetList() && slices.ContainsFunc(r.If[0].Values, isRemovedValue) {
			r.If = slices.Clone(r.If)
			r.If[0].Values = slices.DeleteFunc(slices.Clone(r.If[0].Values), isRemovedValue)
			if len(r.If[0].Values) == 0 && !slices.Contains(keptRules, r.ID) {
				continue
			}
		}
		rules = append(rules, r)
	}
	it.Flag.Rules = rules
	return it
}
