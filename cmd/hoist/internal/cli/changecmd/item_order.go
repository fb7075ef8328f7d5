package changecmd

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// rankItem orders a diff that is cut. Removed and then added definitions come last, so that they cannot displace a change to an existing
// one. sign is one of itemSigns.
func rankItem(sign, kind string) int {
	switch {
	case sign != "+" && sign != "-":
		return 0
	case !slices.Contains([]fsm.ItemKind{fsm.ItemFlag, fsm.ItemConfig, fsm.ItemSegment}, fsm.ItemKind(kind)):
		return 1
	case sign == "-":
		return 2
	}
	return 3
}

// sortItems returns a copy of the items in the order of rankItem.
func sortItems(items []*hoistv1.ChangedItem) []*hoistv1.ChangedItem {
	return slices.SortedStableFunc(slices.Values(items), func(a, b *hoistv1.ChangedItem) int {
		return rankItem(itemSigns[a.GetChange()], a.GetKind()) - rankItem(itemSigns[b.GetChange()], b.GetKind())
	})
}
