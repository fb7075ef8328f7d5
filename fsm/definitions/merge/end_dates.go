package merge

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// An end date is a part of its own, so that dating a key does not conflict with removing it. It follows its key: the merged definition
// has no date for a key that it does not list.

const pathEndDates = "until"

// EndDatePath returns the path of the end date of a target or of a segment's key.
func EndDatePath(key string) string { return pathEndDates + "/" + escape(key) }

func divideEndDates(all parts, dates enddate.Dates) {
	for key := range dates {
		if at := dates.At(key); at != 0 {
			all[EndDatePath(key)] = part{value: stringJSON(enddate.Format(at)), label: fmt.Sprintf("the end date of %q", key), isStep: true}
		}
	}
}

// prepareEndDates returns the inputs of a merge without the expired keys that the edit leaves alone, as if they had never been listed. An
// expiry then cannot conflict, even if it has removed a whole rule. The returned edit also names each key whose date it changes, so that it
// conflicts with the removal of that key.
func prepareEndDates[T any](edit Edit[T], writes []Write[T], keyPath func(string) string) (Edit[T], []Write[T]) {
	named := setOf(edit.Named)
	writes, edit.Named = slices.Clone(writes), slices.Clip(edit.Named)
	for i, w := range writes {
		if !w.IsExpiry {
			continue
		}
		earlier, left := edit.definitions(writes[:i]), enddate.Of(w.Definition).Dates()
		expired := enddate.Of(earlier[len(earlier)-1]).Dates().Filter(func(key string) bool {
			return left[key] == "" && !named[keyPath(key)] && !named[EndDatePath(key)]
		})
		expired = enddate.Of(edit.Edited).Unedited(enddate.Of(edit.Base), expired)
		without := func(definition *T) *T { return enddate.Definition[T](enddate.Of(definition).WithoutKeys(expired)) }
		edit.Edited, edit.Base = without(edit.Edited), without(edit.Base)
		for j := range i {
			writes[j].Definition = without(writes[j].Definition)
		}
	}
	own, base := enddate.Of(edit.Edited), enddate.Of(edit.Base).Dates()
	for key := range own.Listed(base.With(own.Dates())) {
		if own.Dates().At(key) != base.At(key) && !edit.IsRevert {
			edit.Named = append(edit.Named, keyPath(key))
		}
	}
	return edit, writes
}

// mergeEndDates returns merged with the dates of the keys that it lists. A key that only the edit lists has the date of the edit.
func mergeEndDates(c comparison, merged, own, stored enddate.Item) enddate.Item {
	all := stored.Dates().With(own.Dates())
	dates, listings, storedListings := enddate.Dates{}, merged.Listings(all), stored.Listings(all)
	for key := range all {
		date := pick(c, EndDatePath(key), own, stored).Dates()[key]
		if storedListings[key] == "" {
			date = own.Dates()[key]
		}
		if listings[key] == "" || storedListings[key] == "" { // the key itself conflicts, if anything does
			delete(c.conflicts, EndDatePath(key))
		}
		if listings[key] != "" && date != "" {
			dates[key] = date
		}
	}
	return merged.WithDates(dates)
}
