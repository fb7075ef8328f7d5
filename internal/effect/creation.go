package effect

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// creations is the flags that a write creates, including those that serve only the caller's default and so change no result.
type creations struct {
	keys      []string // sorted
	enabled   int
	scheduled int
	exact     bool // false if the write may create further flags
}

// findCreations returns the created flags among the affected ones. complete reports whether those are all flags that the write affects.
func (d *describer) findCreations(affected []fsm.AffectedFlag, complete bool) creations {
	c, after := creations{exact: complete}, d.at(moment{}).after
	for _, a := range affected {
		was, is := d.write.Before.Flag(a.Key), d.write.After.Flag(a.Key)
		if was.Definition != nil || is.Definition == nil && !is.Unknown {
			continue
		}
		if was.Unknown || is.Unknown {
			c.exact = false
			continue
		}
		c.keys = append(c.keys, a.Key)
		if f := after.effective(a.Key); !f.Archived && (f.Enabled || f.Kind == evaluator.KindConfig) {
			c.enabled++
		}
		if slices.ContainsFunc(is.Overrides, func(x model.Override) bool { return x.Schedule != nil }) {
			c.scheduled++
		}
	}
	return c
}

// summarizes reports whether the summary counts a flag as created instead of quoting its sentence.
func (c creations) summarizes(key string) bool {
	_, found := slices.BinarySearch(c.keys, key)
	return found && len(c.keys) > maxSummarized
}

// text returns the sentence for all created flags, or "" if they are few enough for a sentence each.
func (c creations) text() string {
	count := len(c.keys)
	if count <= maxSummarized {
		return ""
	}
	enabled := fmt.Sprintf("%d of the %d %s", c.enabled, count, plural(c.enabled, "is", "are"))
	switch c.enabled {
	case 0:
		enabled = fmt.Sprintf("none of the %d is", count)
	case count:
		enabled = fmt.Sprintf("all %d are", count)
	}
	scheduled := ifTrue(c.scheduled > 0, fmt.Sprintf(", and %d %s", c.scheduled, plural(c.scheduled, "has a schedule", "have schedules")))
	return fmt.Sprintf("Creates %s%d flags: %s; %s enabled%s.",
		ifTrue(!c.exact, "at least "), count, quoteList(c.keys, "and"), enabled, scheduled)
}

// isDisabled reports whether a flag is disabled by its definition, and nothing overrides that.
func (s *side) isDisabled(key string) bool {
	f := s.view.Flag(key).Definition
	return f != nil && f.Kind != evaluator.KindConfig && !f.Enabled && !s.effective(key).Enabled
}

// creationText returns the sentence for the present of a flag that did not exist before the write.
func (d *difference) creationText() string {
	if is, uniform := uniformResult(d.after); uniform {
		return "New flag" + ifTrue(d.disabled, ", disabled") + ": everyone gets " + d.resultText(is) + "."
	}
	return "New flag. " + d.statementsText() + d.restText()
}
