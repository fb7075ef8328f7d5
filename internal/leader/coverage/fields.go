package coverage

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/definitions/valuediff"
)

// maxFields is the number of edited fields above which an object counts as replaced. It keeps the record small.
const maxFields = 50

// objectEdit is the edit of the object that a variant or a config serves.
type objectEdit struct {
	result exposure.Diagram   // the whole edited object
	users  exposure.Diagram   // the users who get that result with the request, and the unedited object without it
	fields []exposure.Diagram // one result for each edited field
}

// objectEdits returns the edits of the objects of a flag, if the rows are compared by field.
func (l *lists) objectEdits(before, after *exposure.Translator, key string) (edits []objectEdit) {
	was, is := before.TranslateFlag(key), after.TranslateFlag(key)
	for _, v := range is.Variants {
		if !l.byField || v.Value == nil || v.Value.Kind() != evaluator.KindObject {
			continue
		}
		at := slices.IndexFunc(was.Variants, func(old evaluator.Variant) bool { return old.Key == v.Key })
		if at < 0 {
			continue
		}
		fields := valuediff.Fields(was.Variants[at].Value, v.Value)
		if len(fields) == 0 || len(fields) > maxFields {
			continue
		}
		edit := objectEdit{result: after.Result(v.Key, v.Value)}
		hadVariant := after.Combine(exposure.Agreeing, was.Results, after.Result(v.Key, was.Variants[at].Value))
		edit.users = after.Combine(exposure.Where, after.Combine(exposure.Agreeing, is.Results, edit.result), hadVariant)
		for _, f := range fields {
			edit.fields = append(edit.fields, after.Leaf(v.Key+" "+f.Path+"="+f.After))
		}
		edits = append(edits, edit)
	}
	return edits
}
