package effect

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/phrase"
)

// bulk is the flags that a write creates and deletes, including those that serve only the caller's default and so change no result.
type bulk struct {
	write            *fsm.WriteEffect
	created, deleted []string // sorted
}

func findBulk(write *fsm.WriteEffect, affected []fsm.AffectedFlag) bulk {
	b := bulk{write: write}
	for _, a := range affected {
		if write.Creates(model.ObjectFlag, a.Key) {
			b.created = append(b.created, a.Key)
		} else if write.Deletes(model.ObjectFlag, a.Key) {
			b.deleted = append(b.deleted, a.Key)
		}
	}
	return b
}

// The ranks order Effect.Flags. The flags that the summary can quote come first, and a new flag never displaces an existing one there.
const (
	rankWritten = iota
	rankDependent
	rankCreated
	rankSummarizedDeletion
	rankSummarizedCreation
)

func (b bulk) rank(a fsm.AffectedFlag) int {
	_, isCreated := slices.BinarySearch(b.created, a.Key)
	_, isDeleted := slices.BinarySearch(b.deleted, a.Key)
	switch {
	case isCreated && len(b.created) > maxSummarized:
		return rankSummarizedCreation
	case isDeleted && len(b.deleted) > maxSummarized:
		return rankSummarizedDeletion
	case isCreated:
		return rankCreated
	case a.Written:
		return rankWritten
	}
	return rankDependent
}

// bulkText is the lines about all deleted and all created flags. Deletions that change results come first in a summary, and the rest last.
type bulkText struct{ first, last string }

// text omits the created or the deleted flags if they are few enough for a sentence each.
func (b bulk) text() (t bulkText) {
	if max(len(b.created), len(b.deleted)) <= maxSummarized {
		return t
	}
	var last []string
	atLeast := ifTrue(!b.write.HasCompleteHistory(), "at least ")
	if len(b.created) > maxSummarized {
		last = append(last, phrase.BulkCreation+
			fmt.Sprintf("%s%d flags: %s%s.", atLeast, len(b.created), quoteList(b.created, "and"), b.enabledText()))
	}
	if len(b.deleted) > maxSummarized {
		if slices.ContainsFunc(b.deleted, func(key string) bool { return !b.write.Before.Flag(key).Definition.Archived }) {
			t.first = deletionText(b.deleted, atLeast, false)
		} else {
			last = append(last, deletionText(b.deleted, atLeast, true))
		}
	}
	t.last = strings.Join(last, "\n")
	return t
}

func deletionText(keys []string, atLeast string, allArchived bool) string {
	return fmt.Sprintf("Deletes %s%d %s%s: %s; %s users %sget the caller's default.", atLeast, len(keys), ifTrue(allArchived, "archived "),
		plural(len(keys), "flag", "flags"), quoteList(keys, "and"), plural(len(keys), "its", "their"), ifTrue(allArchived, "already "))
}

// enabledText counts the created flags that are enabled or have schedules. It returns "" if the history has lost the overrides of any.
func (b bulk) enabledText() string {
	var enabledKeys []string
	scheduled := 0
	for _, key := range b.created {
		state := b.write.After.Flag(key)
		if state.Unknown {
			return ""
		}
		if f := model.Effective(state.Definition, state.Overrides); !f.Archived && (f.Enabled || f.Kind == evaluator.KindConfig) {
			enabledKeys = append(enabledKeys, key)
		}
		if slices.ContainsFunc(state.Overrides, func(x model.Override) bool { return x.Schedule != nil }) {
			scheduled++
		}
	}
	count, enabled := len(b.created), len(enabledKeys)
	subject := fmt.Sprintf("%d of the %d %s", enabled, count, plural(enabled, "is", "are"))
	switch enabled {
	case 0:
		subject = fmt.Sprintf("none of the %d is", count)
	case count:
		subject = fmt.Sprintf("all %d are", count)
	}
	return "; " + subject + " enabled" + ifTrue(0 < enabled && enabled < count, " ("+quoteList(enabledKeys, "and")+")") +
		ifTrue(scheduled > 0, fmt.Sprintf(", and %d %s", scheduled, plural(scheduled, "has a schedule", "have schedules")))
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
