package fsm

import "github.com/hoistflags/hoist/fsm/replay/enddate"

// Items returns the items that a promotion changed or, while it is open, would change now. It is empty for a promotion that ended without
// being executed, or whose images were dropped.
func (s *State) Items(e *Environment, c *Change) []ChangeItem {
	switch {
	case c.Kind != ChangePromotion:
		return nil
	case c.detail != nil && (c.Executed > 0 || len(c.detail.images) > 0):
		out := make([]ChangeItem, 0, len(c.detail.images))
		for i := range c.detail.images {
			m := &c.detail.images[i]
			item := ChangeItem{Kind: m.itemKind(e), Key: m.key, Change: m.change, After: e.recordOf(m)}
			if m.before != nil {
				item.Before = m.before.Record
			}
			out = append(out, item)
		}
		return out
	case !c.Open():
		return nil
	}
	p, ok := planPromotion(s, e, s.withCurrentMerge(e, c))
	if !ok {
		return nil
	}
	out := make([]ChangeItem, 0, len(p.steps))
	for i := range p.steps {
		x := p.steps[i].itemDiff()
		after := enddate.AsWritten(x.Source, x.Target, max(s.now, c.StartTime()))
		out = append(out, ChangeItem{Kind: x.Kind, Key: x.Key, Change: x.Change, Before: x.Target, After: after})
	}
	return out
}
