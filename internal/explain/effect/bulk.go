package effect

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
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

// The ranks order Effect.Flags. The flags whose rows are folded come last, and a new flag never displaces an existing one in the summary.
const (
	rankWritten = iota
	rankDependent
	rankCreated
	rankFollower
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

// notes returns a sentence about all deleted flags, and one about all created flags, if they are too many for a sentence each.
func (b bulk) notes() (notes []string) {
	if max(len(b.created), len(b.deleted)) <= maxSummarized {
		return nil
	}
	atLeast := ifTrue(!b.write.HasCompleteHistory(), "at least ")
	if len(b.deleted) > maxSummarized {
		isServed := func(key string) bool { return !b.write.Before.Flag(key).Definition.Archived }
		notes = append(notes, deletionText(b.deleted, atLeast, !slices.ContainsFunc(b.deleted, isServed)))
	}
	if len(b.created) > maxSummarized {
		notes = append(notes,
			fmt.Sprintf("Creates %s%d flags: %s%s.", atLeast, len(b.created), quoteList(b.created, "and"), b.enabledText()))
	}
	return notes
}

func deletionText(keys []string, atLeast string, allArchived bool) string {
	return fmt.Sprintf("Deletes %s%d %s%s: %s; %s users %sget the caller's default.", atLeast, len(keys), ifTrue(allArchived, "archived "),
		english.PluralWord(len(keys), "flag", "flags"), quoteList(keys, "and"),
		english.PluralWord(len(keys), "its", "their"), ifTrue(allArchived, "already "))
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
	subject := fmt.Sprintf("%d of the %d %s", enabled, count, english.PluralWord(enabled, "is", "are"))
	switch enabled {
	case 0:
		subject = fmt.Sprintf("none of the %d is", count)
	case count:
		subject = fmt.Sprintf("all %d are", count)
	}
	return "; " + subject + " enabled" + ifTrue(0 < enabled && enabled < count, " ("+quoteList(enabledKeys, "and")+")") +
		ifTrue(scheduled > 0, fmt.Sprintf(", and %d %s", scheduled, english.PluralWord(scheduled, "has a schedule", "have schedules")))
}

// isDisabled reports whether a flag is disabled by its definition, and nothing overrides that.
func (s *side) isDisabled(key string) bool {
	f := s.view.Flag(key).Definition
	return f != nil && f.Kind != evaluator.KindConfig && !f.Enabled && !s.effective(key).Enabled
}
