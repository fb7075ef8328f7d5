package effect

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// replacedMembersText returns the sentence about the existing segments whose members a promotion changes, or "" if there are none. The
// row of a flag names only the segment, which would suggest that its members stay the same.
func replacedMembersText(write *fsm.WriteEffect) string {
	d := &describer{write: write}
	var keys []string
	for _, node := range write.WrittenNodes() {
		if key, ok := itemnode.CutSegment(node); ok && d.segment(key).changesMembers() {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return ""
	}
	slices.Sort(keys)
	text := "Changes the members of " + english.PluralWord(len(keys), "segment ", "segments ") + quoteList(keys, "and")
	if lists := d.segment(keys[0]).lists; len(keys) == 1 && lists != nil && len(lists.dropped) > 0 {
		text += fmt.Sprintf(", which loses %d included %s", len(lists.dropped), english.PluralWord(len(lists.dropped), "key", "keys"))
	}
	return text + "."
}

// changesMembers reports whether the write may have changed the lists or rules of a segment that exists before and after it.
func (p *segmentPair) changesMembers() bool {
	return p.changed && p.before != nil && p.after != nil
}
