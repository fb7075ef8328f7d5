package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm/model"
)

// diffTemplates returns the commands that make the templates of from match to; from may be nil. Pruning requires to.StatesTemplates, so
// that files without a templates list never delete a template.
func diffTemplates(scope model.Scope, from *Environment, to Content, prune bool) (out []Command) {
	var stored templateList
	if from != nil {
		stored = from.templateList
	}
	for _, old := range stored.Templates() {
		if prune && to.StatesTemplates && !slices.ContainsFunc(to.Templates, func(t *model.PlanTemplate) bool { return t.Key == old.Key }) {
			out = append(out, DeleteTemplate{Scope: scope, Key: old.Key})
		}
	}
	for _, t := range to.Templates {
		if old, ok := stored.Template(t.Key); !ok || !slices.Equal(old.Record(), t.Record()) {
			out = append(out, PutTemplate{Scope: scope, Template: t})
		}
	}
	return out
}

// diff compares with the current template, because templates have no history.
func (put PutTemplate) diff(env *Environment, d *CommandDiff) {
	d.After.Templates = []*model.PlanTemplate{put.Template}
	if old, ok := env.Template(put.Template.Key); ok {
		d.Lines = changedFields("", old.Record(), put.Template.Record())
	} else {
		d.Action = actionCreate
	}
	if previous, ok := env.DefaultTemplate(); ok && put.Template.Default && previous.Key != put.Template.Key {
		d.Lines = append(d.Lines, "replaces "+previous.Key+" as the default")
	} else if put.Template.Default && d.Action == actionCreate {
		d.Lines = append(d.Lines, "becomes the default")
	}
}

func (DeleteTemplate) diff(_ *Environment, d *CommandDiff) { d.Action = actionDelete }

// changedFields returns one line per difference between two canonical JSON values, such as `plan/generate/hold "1h0m0s" → "5m0s"`. A nil
// value is an absent field. Lists of different lengths are shown whole, because their items cannot be paired.
func changedFields(path string, previous, current jsontext.Value) (lines []string) {
	if slices.Equal(previous, current) {
		return nil
	}
	var oldFields, newFields map[string]jsontext.Value
	var oldItems, newItems []jsontext.Value
	switch {
	case json.Unmarshal(previous, &oldFields) == nil && json.Unmarshal(current, &newFields) == nil:
		names := slices.AppendSeq(slices.Collect(maps.Keys(oldFields)), maps.Keys(newFields))
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			lines = append(lines, changedFields(path+"/"+name, oldFields[name], newFields[name])...)
		}
	case json.Unmarshal(previous, &oldItems) == nil && json.Unmarshal(current, &newItems) == nil && len(oldItems) == len(newItems):
		for i := range oldItems {
			lines = append(lines, changedFields(fmt.Sprintf("%s/%d", path, i), oldItems[i], newItems[i])...)
		}
	default:
		lines = []string{
			fmt.Sprintf("%s %s → %s", strings.TrimPrefix(path, "/"), cmp.Or(string(previous), "(none)"), cmp.Or(string(current), "(none)")),
		}
	}
	return lines
}
