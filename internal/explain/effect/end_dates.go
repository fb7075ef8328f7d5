package effect

import (
	"bytes"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/canonical"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// Each end date costs a timeline one rewrite of its flag or segment, and an item can have a thousand. This file selects the dates that a
// timeline plays. For example, if a write extends one of 1,000 trials, the dates that are not played leave their keys listed both
// with and without the write, so those keys cause no difference.

// ownerExpiry precedes the node in the owner of an expiry, as in "until/segment/trials".
const ownerExpiry = "until/"

const (
	expiryBytesPerWork = 256 // of the record that an expiry rewrites
	maxExpiryWork      = 200 // up to which all dates of an item are played
)

func expiryCost(record []byte) int { return stepCost + len(record)/expiryBytesPerWork }

// hasEndDates reports whether a node has dates before or after the write.
func (d *describer) hasEndDates(node string) bool {
	before, _ := d.write.Before.DatedRecord(node)
	after, _ := d.write.After.DatedRecord(node)
	return canonical.EndDates(before) != nil || canonical.EndDates(after) != nil
}

// datedNodes returns the nodes with end dates among some flags and the segments that they use, now or after some requests, sorted. It
// returns none if the write only kills one of the flags, because the response to a kill must not wait for dates that the kill hides.
func (f *future) datedNodes(flags []string, requests []int) (nodes []string) {
	if slices.ContainsFunc(flags, f.onlyKills) {
		return nil
	}
	var used []string
	for _, i := range requests {
		used = append(used, f.requests[i].Uses...)
	}
	for _, flag := range flags {
		if f.present.hasEndDates(itemnode.Flag(flag)) {
			nodes = append(nodes, itemnode.Flag(flag))
		}
		used = append(used, f.referencesOf(itemnode.Flag(flag))...)
	}
	for _, node := range used {
		if key, isFlag := splitNode(node); !isFlag {
			nodes = append(nodes, f.present.segmentReach(key).dated...)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func (f *future) onlyKills(flag string) bool {
	w := f.present.write
	if !model.Killed(w.After.Flag(flag).Overrides) || model.Killed(w.Before.Flag(flag).Overrides) {
		return false
	}
	before, _ := w.Before.DatedRecord(itemnode.Flag(flag))
	after, _ := w.After.DatedRecord(itemnode.Flag(flag))
	return bytes.Equal(before, after)
}

// skippedDates returns the dates of a node that no timeline plays. If playing all is too much work, an effect plays those that the write
// edits, a forecast those of its user, and an outlook the first ones.
func (f *future) skippedDates(node string) enddate.Dates {
	if skipped, ok := f.skipped[node]; ok {
		return skipped
	}
	w := f.present.write
	record, _ := w.After.DatedRecord(node)
	dates := enddate.InRecord(record)
	var times []int64
	for key := range dates {
		times = append(times, dates.At(key))
	}
	slices.Sort(times)
	times = slices.Compact(times)
	switch key, isFlag := splitNode(node); {
	case len(times)*expiryCost(record) <= maxExpiryWork:
		dates = nil
	case f.user != nil:
		attributes := bytes.ToLower(f.user.AppendCanonical(nil))
		dates = dates.Filter(func(key string) bool {
			quoted := evaluator.String(key).AppendJSON(nil)
			return !bytes.Contains(attributes, bytes.ToLower(quoted[1:len(quoted)-1]))
		})
	case f.isOneSided:
		last := times[min(len(times), maxUpcoming)-1]
		dates = dates.Filter(func(key string) bool { return dates.At(key) > last })
	case isFlag:
		dates = enddate.Of(w.After.Flag(key).Definition).Unedited(enddate.Of(w.Before.Flag(key).Definition), dates)
	default:
		before, _ := w.Before.DatedRecord(node)
		earlier := enddate.InRecord(before)
		dates = dates.Filter(func(key string) bool { return earlier[key] == dates[key] })
	}
	f.skipped[node] = dates
	return dates
}

// addDatedWrites makes the branch watch the items with dates that were written since an earlier state.
func (b *branch) addDatedWrites(before *fsm.Environment) {
	env := b.Environment()
	for _, node := range fsm.EffectBetween(before, env).WrittenNodes() {
		if len(env.PendingEndDates(node)) > 0 {
			b.dated = appendOnce(slices.Clip(b.dated), node)
		}
	}
}

// expiryOf returns the next expiry of a node.
func (b *branch) expiryOf(env *fsm.Environment, node string) (s step, ok bool) {
	all := env.PendingEndDates(node)
	if len(all) == 0 {
		return s, false
	}
	skipped := b.future.skippedDates(node)
	dates := all.Filter(func(key string) bool { return skipped[key] != all[key] })
	key, isFlag := splitNode(node)
	return step{kind: expiry, flag: ifTrue(isFlag, key), owner: ownerExpiry + node, due: dates.First(), dates: dates}, len(dates) > 0
}

func (s step) expiringNode() string { return strings.TrimPrefix(s.owner, ownerExpiry) }

func (b *branch) expire(s step, now int64) error {
	if record, _ := b.View().DatedRecord(s.expiringNode()); !b.future.spend(expiryCost(record) - stepCost) {
		return errTooLarge
	}
	return b.Expire(s.expiringNode(), s.dates.Due(now))
}

// followsExpiry reports whether an expiry was the last write to a flag, or to an item that it depends on.
func (f *future) followsExpiry(flag string) bool {
	for node := range reachable([]string{itemnode.Flag(flag)}, f.referencesOf) {
		if _, hasExpired := f.present.write.Before.DatedRecord(node); hasExpired {
			return true
		}
	}
	return false
}
