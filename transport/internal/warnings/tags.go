package warnings

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// replacedTagsWarning names the tags that a write drops while it adds others, because its author may have meant only to add.
func replacedTagsWarning(edit flagEdit) problem.List {
	if edit.old == nil || edit.written == nil {
		return nil
	}
	subtract := func(tags, others []string) []string {
		return slices.DeleteFunc(slices.Clone(tags), func(tag string) bool { return slices.Contains(others, tag) })
	}
	dropped := subtract(edit.old.Tags, edit.written.Tags)
	if len(dropped) == 0 || len(subtract(edit.written.Tags, edit.old.Tags)) == 0 {
		return nil
	}
	warning := problem.New(problem.Removed, "the new tags of flag %s replace %s", edit.key, JoinFirst(dropped, maxFlagWarnings))
	return problem.List{warning.About(model.ObjectFlag, edit.key)}
}
